// The compiled bodies of confman::partitioned_client.
#include "confman/partitioned_client.hpp"

#include "confman/detail/client/impl/partitioned_client.ipp"
