#include "confman/impl/detail/partition_operations.hpp"
