// This unit defines local_map and local_cluster.
#pragma once

#include "confman/detail/features/impl/local_cluster.ipp"
