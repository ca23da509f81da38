#include "confman/impl/detail/control.hpp"
