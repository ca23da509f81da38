// The compiled bodies of the verdict on stopping a host.
#include "confman/detail/partition/impl/shard_stop.ipp"
