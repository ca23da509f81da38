#include "confman/impl/detail/prometheus.hpp"
