// This unit defines local_map and local_cluster.
#pragma once

#include "confman/detail/config_map/impl/local_cluster.ipp"
