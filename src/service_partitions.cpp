// The compiled bodies of the client service's requests about partitioned keys and hosts.
#include "confman/detail/service/partition_requests.hpp"

#include "confman/detail/service/impl/partition_requests.ipp"
#include "confman/detail/service/impl/partition_streams.ipp"
