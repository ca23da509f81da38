#include "confman/impl/detail/core.hpp"
