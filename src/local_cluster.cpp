// The compiled bodies of local_map and local_cluster.
#include "confman/local_cluster.hpp"

#include "confman/detail/features/impl/local_cluster.ipp"
