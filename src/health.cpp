// The compiled bodies of a host's health monitor.
#include "confman/detail/node/host/impl/host_monitor.ipp"
#include "confman/detail/partition/impl/health_events.ipp"
#include "confman/detail/partition/impl/health_monitor.ipp"
#include "confman/detail/partition/impl/health_sampler.ipp"
#include "confman/detail/partition/impl/health_view.ipp"
