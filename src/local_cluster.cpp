#include "confman/impl/detail/local_cluster.hpp"
