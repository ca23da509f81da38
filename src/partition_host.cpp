#include "confman/impl/detail/partition_host.hpp"
