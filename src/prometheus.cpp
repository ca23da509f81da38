// The compiled bodies of confman/prometheus.hpp.
#include "confman/prometheus.hpp"

#include "confman/impl/prometheus_families.ipp"
