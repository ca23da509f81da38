#include "confman/impl/detail/partitions.hpp"
