#include "confman/impl/detail/service.hpp"
