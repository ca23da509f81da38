#include "confman/check/linearizability.hpp"

#include "confman/check/detail/impl/linearizability.ipp"
#include "confman/check/detail/impl/map_model.ipp"
#include "confman/check/detail/impl/order_search.ipp"
