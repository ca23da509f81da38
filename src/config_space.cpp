// This file compiles the guard of a partitioned cluster's config space.
#include "confman/detail/partition/impl/config_space.ipp"
