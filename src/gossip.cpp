// The compiled bodies of the gossip layer.
#include "confman/gossip/message.hpp"
#include "confman/gossip/phi_accrual.hpp"
#include "confman/gossip/source_table.hpp"
#include "confman/gossip/swim.hpp"

#include "confman/gossip/impl/message.ipp"
#include "confman/gossip/impl/phi_accrual.ipp"
#include "confman/gossip/impl/source_table.ipp"
#include "confman/gossip/impl/swim.ipp"
