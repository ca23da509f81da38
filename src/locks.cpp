#include "confman/impl/detail/locks.hpp"
