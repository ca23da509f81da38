// The compiled bodies of the gossip layer.
#include "confman/detail/gossip/message.hpp"
#include "confman/detail/gossip/phi_accrual.hpp"
#include "confman/detail/gossip/source_table.hpp"
#include "confman/detail/gossip/swim.hpp"

#include "confman/detail/gossip/impl/message.ipp"
#include "confman/detail/gossip/impl/phi_accrual.ipp"
#include "confman/detail/gossip/impl/source_table.ipp"
#include "confman/detail/gossip/impl/swim.ipp"
