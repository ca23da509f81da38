// The compiled bodies of the public face, and the constructors of config_map.
#include "confman/config_map.hpp"
#include "confman/detail/features/config_map_make_node.hpp"
#include "confman/live_session.hpp"
#include "confman/options.hpp"
#include "confman/transaction.hpp"

#include "confman/detail/features/impl/config_map.ipp"
#include "confman/detail/features/impl/config_map_blocking.ipp"
#include "confman/detail/features/impl/config_map_clients.ipp"
#include "confman/detail/features/impl/config_map_settings.ipp"
#include "confman/detail/features/impl/scope_keys.ipp"
#include "confman/detail/features/impl/setting_update.ipp"
#include "confman/detail/features/locks/impl/live_session.ipp"
#include "confman/detail/map/impl/transaction.ipp"
#include "confman/detail/node/impl/options.ipp"

namespace confman {

using namespace detail;

template std::shared_ptr<any_node> detail::make_node(node_plan<any_transport, any_storage>&&);
template class basic_config_map<tcp_transport, file_storage>;

}  // namespace confman
