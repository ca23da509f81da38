// The compiled bodies of the service that a member gives its clients.
#include "confman/service/service.hpp"

#include "confman/service/impl/access.ipp"
#include "confman/service/impl/connection.ipp"
#include "confman/service/impl/listings.ipp"
#include "confman/service/impl/locks.ipp"
#include "confman/service/impl/readers.ipp"
#include "confman/service/impl/requests.ipp"
#include "confman/service/impl/server.ipp"
#include "confman/service/impl/watches.ipp"
#include "confman/service/impl/writes.ipp"
