// This unit defines config_map and its member.
#pragma once

#include "confman/config_map.hpp"
#include "confman/detail/config_map/config_map_make_node.hpp"

#include "confman/detail/async/impl/background_thread.ipp"
#include "confman/detail/async/impl/bound_handler.ipp"
#include "confman/detail/async/impl/latch.ipp"
#include "confman/detail/async/impl/owned_context.ipp"
#include "confman/detail/async/impl/update.ipp"
#include "confman/detail/config_map/impl/config_map.ipp"
#include "confman/detail/config_map/impl/config_map_blocking.ipp"
#include "confman/detail/config_map/impl/config_map_settings.ipp"
#include "confman/detail/config_map/impl/live_session.ipp"
#include "confman/detail/config_map/impl/scope_keys.ipp"
#include "confman/detail/config_map/impl/setting_update.ipp"
#include "confman/detail/monitor/impl/event_dispatcher.ipp"
#include "confman/detail/monitor/impl/node_monitor.ipp"
#include "confman/detail/node/impl/any_node.ipp"
#include "confman/detail/node/impl/control_bridge.ipp"
#include "confman/detail/node/impl/initiate.ipp"
#include "confman/detail/node/impl/large_write.ipp"
#include "confman/detail/node/impl/node_base.ipp"
#include "confman/detail/node/impl/options.ipp"
#include "confman/detail/node/impl/own_writes.ipp"
#include "confman/detail/node/impl/setup_warnings.ipp"
#include "confman/detail/storage/impl/any_storage.ipp"
#include "confman/detail/storage/impl/file_storage.ipp"
#include "confman/detail/storage/impl/storage_traits.ipp"
#include "confman/detail/watch/impl/watch_events.ipp"
#include "confman/detail/watch/impl/watch_handle.ipp"
#include "confman/detail/watch/impl/watch_reader.ipp"
#include "confman/detail/watch/impl/watch_source.ipp"

namespace confman::detail {
template std::shared_ptr<any_node> make_node(node_plan<any_transport, any_storage>&&);
}  // namespace confman::detail

template class confman::basic_config_map<confman::tcp_transport, confman::file_storage>;
