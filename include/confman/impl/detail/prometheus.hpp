// This unit defines the Prometheus text format.
#pragma once

#include "confman/detail/monitor/impl/prometheus.ipp"
