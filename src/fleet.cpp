// The compiled bodies of the fleet layer.
#include "confman/detail/fleet/link.hpp"
#include "confman/detail/fleet/table.hpp"

#include "confman/detail/fleet/impl/catalog_transfers.ipp"
#include "confman/detail/fleet/impl/link.ipp"
#include "confman/detail/fleet/impl/table.ipp"
