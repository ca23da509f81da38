#include "confman/check/witness.hpp"

#include "confman/check/impl/witness.ipp"
#include "confman/check/impl/witness_class.ipp"
#include "confman/check/impl/witness_transactions.ipp"
#include "confman/check/impl/witness_unknown.ipp"
