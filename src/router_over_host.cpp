// The router over the real host: apart, so that a program with another host needs none of that.
#include "confman/detail/partition/impl/router_over_host.ipp"
