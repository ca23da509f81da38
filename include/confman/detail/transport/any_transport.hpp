// A type-erased transport, so that the node is compiled only once.
#pragma once

#include <atomic>
#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/transport/optional_transport.hpp"
#include "confman/detail/transport/peer_formats.hpp"
#include "confman/transport/concepts.hpp"

namespace confman {

class loopback_transport;
class tcp_transport;

namespace detail {

// See docs/develop/custom-policies.md for what each function does. Those that a transport lacks do nothing.
class any_transport {
 public:
  any_transport() = default;
  any_transport(const any_transport&) = delete;
  any_transport& operator=(const any_transport&) = delete;
  virtual ~any_transport() = default;

  [[nodiscard]] virtual failure listen() = 0;
  virtual void start(cluster_id cluster, incarnation_id incarnation, transport_handlers handlers) = 0;
  virtual void stop() = 0;
  virtual void send(message&& m) = 0;
  virtual void flush() = 0;
  virtual failure add_peer(node_id peer, const std::string& address) = 0;
  virtual void remove_peer(node_id peer) = 0;
  virtual void bind_peer(node_id peer, incarnation_id directory) = 0;
  virtual void require_format(format_number format) = 0;
  // Returns nothing if the wrapped transport lacks this function.
  [[nodiscard]] virtual std::optional<result<cluster_id>> ask_cluster(
      incarnation_id incarnation, const std::atomic<bool>& cancelled) const = 0;
};

template <class Transport>
class transport_behind final : public any_transport {
 public:
  explicit transport_behind(std::unique_ptr<Transport> own) : own_(std::move(own)) {}

  [[nodiscard]] failure listen() override { return detail::listen(*own_); }
  void start(cluster_id cluster, incarnation_id incarnation, transport_handlers handlers) override {
    if constexpr (custom) {
      formats_.start(cluster);
      handlers.on_message = [this, next = std::move(handlers.on_message)](message&& m) {
        formats_.received(m);
        next(std::move(m));
      };
      handlers.on_unreachable = [this, next = std::move(handlers.on_unreachable)](node_id peer) {
        formats_.unreachable(peer);
        next(peer);
      };
    }
    detail::start(*own_, cluster, incarnation, std::move(handlers));
  }
  void stop() override { own_->stop(); }
  void send(message&& m) override {
    if (!custom || formats_.sending(m)) own_->send(std::move(m));
  }
  void flush() override { flush_if_possible(*own_); }
  failure add_peer(node_id peer, const std::string& address) override {
    return detail::add_peer(*own_, peer, address);
  }
  void remove_peer(node_id peer) override {
    formats_.remove(peer);
    detail::remove_peer(*own_, peer);
  }
  void bind_peer(node_id peer, incarnation_id directory) override {
    detail::bind_peer(*own_, peer, directory);
  }
  void require_format(format_number format) override {
    formats_.require(format);
    detail::require_format(*own_, format);
  }
  [[nodiscard]] std::optional<result<cluster_id>> ask_cluster(
      incarnation_id incarnation, const std::atomic<bool>& cancelled) const override {
    return detail::ask_cluster(std::as_const(*own_), incarnation, cancelled);
  }

 private:
  // The library's own transports know the format of each peer.
  static constexpr bool custom =
      !std::same_as<Transport, tcp_transport> && !std::same_as<Transport, loopback_transport>;

  peer_formats formats_;
  std::unique_ptr<Transport> own_;
};

}  // namespace detail

}  // namespace confman
