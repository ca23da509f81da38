#include "confman/impl/detail/partitioned_client.hpp"
