#include "confman/check/linearizability.hpp"

#include "confman/check/impl/linearizability.ipp"
#include "confman/check/impl/map_model.ipp"
#include "confman/check/impl/order_search.ipp"
