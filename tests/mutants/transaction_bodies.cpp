// This file compiles the bodies of transactions, which the library compiles together with its Asio parts.
#include "confman/transaction.hpp"

#include "confman/detail/map/impl/transaction.ipp"
