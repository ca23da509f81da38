// The compiled bodies of the service that a member gives its clients.
#include "confman/detail/service/service.hpp"

#include "confman/detail/service/impl/access.ipp"
#include "confman/detail/service/impl/connection.ipp"
#include "confman/detail/service/impl/listings.ipp"
#include "confman/detail/service/impl/locks.ipp"
#include "confman/detail/service/impl/readers.ipp"
#include "confman/detail/service/impl/requests.ipp"
#include "confman/detail/service/impl/server.ipp"
#include "confman/detail/service/impl/watches.ipp"
#include "confman/detail/service/impl/writes.ipp"
