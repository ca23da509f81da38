// The compiled bodies of confman/prometheus.hpp.
#include "confman/prometheus.hpp"

#include "confman/detail/monitor/impl/prometheus.ipp"
