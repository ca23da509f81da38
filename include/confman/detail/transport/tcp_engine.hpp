// The working part of a tcp_transport: one link per peer, and the connections that peers made.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <map>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "confman/detail/transport/tcp_context.hpp"
#include "confman/detail/transport/tcp_link.hpp"
#include "confman/detail/transport/tcp_listener.hpp"
#include "confman/detail/transport/tcp_session.hpp"

namespace confman::detail {

// See tcp_transport for what each function does.
class tcp_engine : public std::enable_shared_from_this<tcp_engine> {
 public:
  CONFMAN_DECL tcp_engine(asio::any_io_executor executor, tcp_options options);

  [[nodiscard]] CONFMAN_DECL failure listen();
  CONFMAN_DECL void start(cluster_id cluster, incarnation_id incarnation, transport_handlers handlers);
  CONFMAN_DECL void stop();
  CONFMAN_DECL void send(message&& m);
  CONFMAN_DECL void flush();
  CONFMAN_DECL failure add_peer(node_id peer, const std::string& address);
  CONFMAN_DECL void bind_peer(node_id peer, incarnation_id directory);
  CONFMAN_DECL void remove_peer(node_id peer);
  CONFMAN_DECL void require_format(format_number format);
  [[nodiscard]] std::uint16_t port() const noexcept { return listener_->port(); }
  // Never change; any thread.
  [[nodiscard]] const tcp_options& options() const noexcept { return context_->options; }
  [[nodiscard]] CONFMAN_DECL bool connected(node_id peer) const noexcept;
  [[nodiscard]] CONFMAN_DECL std::size_t bulk_room(node_id peer) const noexcept;

 private:
  void begin_link(node_id peer, peer_addresses addresses);
  [[nodiscard]] failure check_own_certificate() const;
  void observe_certificate();
  void on_accepted(std::unique_ptr<stream> wire);
  [[nodiscard]] bool make_room();
  void on_peer(const hello& theirs, const asio::ip::address& from, bool again);
  void look_for_company();
  void explain_unreached(const asio::ip::address& local, bool for_long);
  void open_way_in();
  static void close_session(std::map<node_id, std::weak_ptr<tcp_session>>& place, node_id peer);

  std::shared_ptr<tcp_context> context_;
  std::shared_ptr<tcp_listener> listener_;
  asio::steady_timer company_timer_;
  std::map<node_id, peer_addresses> addresses_;  // of the options, and what add_peer() said before start()
  std::map<node_id, std::shared_ptr<tcp_link>> links_;
  std::vector<std::weak_ptr<tcp_session>> sessions_;
  std::shared_ptr<void> observing_;  // options.tls
  bool reached_ = false;             // a peer has connected to this node
  bool looks_for_company_ = false;
  int seconds_together_ = 0;  // a link of this node has been up for so long, and reached_ is false
  int seconds_alone_ = 0;     // none has
  bool flush_scheduled_ = false;
  bool stopped_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_engine.ipp"
#endif
