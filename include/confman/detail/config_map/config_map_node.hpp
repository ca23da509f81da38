// Defines the constructors of basic_config_map, which create the node behind a map.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/storage/any_storage.hpp"
#include "confman/detail/transport/any_transport.hpp"
#include "confman/transport/tcp_transport.hpp"

namespace confman {

namespace detail {

template <class Transport>
using transport_maker = std::function<std::unique_ptr<Transport>(asio::any_io_executor queue)>;

// The arguments of make_node(). If the options are invalid, the node reports that when it is run.
// `own_callbacks` means that callbacks run on the map's own thread instead of the application's executor.
template <class Transport, class Storage>
struct node_plan {
  asio::any_io_executor application;
  const options& o;
  bool own_callbacks;
  transport_maker<Transport> make_transport;
  storage_traits<Storage> storage;
};

// Creates a member's node. config_map_make_node.hpp defines it. The library compiles one instance, for
// type-erased policies, so that a program contains one copy of the member.
template <class Transport, class Storage>
[[nodiscard]] std::shared_ptr<any_node> make_node(node_plan<Transport, Storage>&& plan);

template <class Transport, class Storage>
[[nodiscard]] std::shared_ptr<any_node> make_node_of(asio::any_io_executor application, const options& o,
                                                     bool own_callbacks, transport_maker<Transport> make) {
  const auto behind = [make = std::move(make)](asio::any_io_executor queue) {
    return std::make_unique<transport_behind<Transport>>(make(std::move(queue)));
  };
  return make_node<any_transport, any_storage>(
      {std::move(application), o, own_callbacks, behind, any_traits_of<Storage>()});
}

// Replaces a custom transport when options.tls is set, because that transport would silently use plain text.
struct transport_without_tls {
  [[nodiscard]] static failure listen() {
    return {
        errc::bad_option,
        worded(
            "[[options.tls]] does not apply to this map's custom transport: leave [[options.tls]] empty and "
            "secure the transport yourself, or use config_map, whose built-in transport supports TLS")};
  }
  void start(cluster_id, incarnation_id, const transport_handlers&) {}
  void stop() {}
  void send(message&&) {}
};

[[nodiscard]] CONFMAN_DECL tcp_options translate_tcp(const options& o);

template <class Transport>
[[nodiscard]] transport_maker<Transport> make_by_options(tcp_options given) {
  return [tcp = std::move(given)](asio::any_io_executor queue) {
    return std::make_unique<Transport>(std::move(queue), tcp);
  };
}

}  // namespace detail

template <class Transport, class Storage>
basic_config_map<Transport, Storage>::basic_config_map(executor_type executor, options o)
    : any_config_map(std::move(o), false) {
  live_as_member(detail::make_node_of<Transport, Storage>(
      std::move(executor), given_options(), false, detail::make_by_options<Transport>(options_of_tcp())));
}

template <class Transport, class Storage>
template <class First, class... Others>
basic_config_map<Transport, Storage>::basic_config_map(executor_type executor, options o,
                                                       First& transport_argument, Others&... others)
    : any_config_map(std::move(o), false) {
  if (given_options().tls) {
    live_as_member(detail::make_node_of<detail::transport_without_tls, Storage>(
        std::move(executor), given_options(), false,
        [](const executor_type&) { return std::make_unique<detail::transport_without_tls>(); }));
    return;
  }
  live_as_member(detail::make_node_of<Transport, Storage>(
      std::move(executor), given_options(), false,
      [self = node_id(given_options().self), &transport_argument, &others...](executor_type queue) {
        return std::make_unique<Transport>(transport_argument, others..., self, std::move(queue));
      }));
}

template <class Transport, class Storage>
basic_config_map<Transport, Storage>::basic_config_map(options o) : any_config_map(std::move(o), true) {
  live_as_member(detail::make_node_of<Transport, Storage>(
      own_executor(), given_options(), true, detail::make_by_options<Transport>(options_of_tcp())));
}

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/config_map/config_map_make_node.hpp"
#endif
