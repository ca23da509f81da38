// The compiled encodings and descriptions of a cluster's health. Clients need them without the hosts' code.
#include "confman/detail/partition/impl/health_codec.ipp"
#include "confman/detail/partition/impl/health_text.ipp"
