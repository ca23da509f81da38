#include "confman/impl/detail/client.hpp"
