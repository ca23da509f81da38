#include "confman/impl/detail/group.hpp"
