#include "confman/impl/detail/map.hpp"
