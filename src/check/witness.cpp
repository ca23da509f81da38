#include "confman/check/witness.hpp"

#include "confman/check/detail/impl/witness.ipp"
#include "confman/check/detail/impl/witness_class.ipp"
#include "confman/check/detail/impl/witness_transactions.ipp"
#include "confman/check/detail/impl/witness_unknown.ipp"
