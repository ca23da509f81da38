// The compiled bodies of the clients' protocol. By itself, so that a client doesn't link the member's side.
#include "confman/client/protocol.hpp"

#include "confman/client/impl/protocol.ipp"
