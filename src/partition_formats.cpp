#include "confman/impl/detail/partition_formats.hpp"
