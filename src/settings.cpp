#include "confman/impl/detail/settings.hpp"
