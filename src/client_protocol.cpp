// The compiled bodies of the clients' protocol. By itself, so that a client doesn't link the member's side.
#include "confman/detail/protocol/protocol.hpp"

#include "confman/detail/protocol/impl/protocol.ipp"
