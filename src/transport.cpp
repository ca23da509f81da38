#include "confman/impl/detail/transport.hpp"
