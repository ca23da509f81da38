// The compiled bodies of the public face, and the constructors of config_map.
#include "confman/config_map.hpp"
#include "confman/impl/config_map_make_node.hpp"
#include "confman/live_session.hpp"
#include "confman/options.hpp"
#include "confman/restore.hpp"
#include "confman/transaction.hpp"

#include "confman/impl/config_map.ipp"
#include "confman/impl/config_map_blocking.ipp"
#include "confman/impl/config_map_clients.ipp"
#include "confman/impl/config_map_settings.ipp"
#include "confman/impl/live_session.ipp"
#include "confman/impl/options.ipp"
#include "confman/impl/restore.ipp"
#include "confman/impl/scope_keys.ipp"
#include "confman/impl/transaction.ipp"

namespace confman {

template std::shared_ptr<any_node> detail::make_node(node_plan<tcp_transport, file_storage>&&);
template class basic_config_map<tcp_transport, file_storage>;

}  // namespace confman
