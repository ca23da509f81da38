#include "confman/impl/detail/partition_service.hpp"
