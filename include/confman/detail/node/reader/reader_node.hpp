// A reader's node connects readers::reader_core to time, sockets, the disk and its users' requests.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "confman/api/reader/options.hpp"
#include "confman/api/reader/status.hpp"
#include "confman/client.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/background_thread.hpp"
#include "confman/detail/async/mailbox.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/reader/reader_links.hpp"
#include "confman/detail/node/reader/reader_requests.hpp"
#include "confman/detail/node/reader/relay_port.hpp"
#include "confman/detail/reader/reader_core.hpp"
#include "confman/options.hpp"

namespace confman::detail {

// This base class constructs the core before any_node, which refers to the core's map.
class reader_with_core : public readers::reader_owner {
 protected:
  CONFMAN_DECL explicit reader_with_core(const reader_options& o);
  ~reader_with_core() = default;

  readers::reader_core core_;
};

// node_base describes the threads and the lifetime.
class reader_node final : private reader_with_core,
                          public any_node,
                          private request_receiver,
                          private reader_links::receiver {
 public:
  // `of_map` holds the same options in the map's form, with the event handlers. If `invalid` is an error, the
  // run fails with it.
  CONFMAN_DECL reader_node(asio::any_io_executor callbacks, bool own_callbacks, reader_options o,
                           const options& of_map, failure invalid);
  CONFMAN_DECL ~reader_node() override;

  [[nodiscard]] const std::string& prefix() const noexcept { return options_.prefix; }
  // After close() the client's calls fail with errc::stopped.
  [[nodiscard]] client& members() noexcept { return *client_; }
  [[nodiscard]] CONFMAN_DECL std::optional<std::chrono::milliseconds> age() const noexcept;
  [[nodiscard]] CONFMAN_DECL reader_status own_status() const;
  CONFMAN_DECL void when_fresh(read_operation& who, std::chrono::milliseconds max_age);

  // --- any_node
  [[nodiscard]] CONFMAN_DECL std::error_code send(node_request& request) override;
  CONFMAN_DECL void send_always(node_request& request) override;
  [[nodiscard]] CONFMAN_DECL node_status status() const override;
  [[nodiscard]] CONFMAN_DECL confman::metrics metrics() const override;

 private:
  class freshness_request;
  class relay;

  // --- the life cycle
  CONFMAN_DECL void open() override;
  [[nodiscard]] CONFMAN_DECL result<std::optional<readers::saved_state>> open_directory();
  [[nodiscard]] CONFMAN_DECL failure open_port();
  CONFMAN_DECL void leave() override;
  CONFMAN_DECL bool release() override;
  void on_stopped() override { map().watches().close(); }
  CONFMAN_DECL void on_closed() override;
  [[nodiscard]] CONFMAN_DECL failure explain_exception() const override;

  // --- the event loop
  CONFMAN_DECL void wake(mailbox<node_request>::pushed outcome);
  CONFMAN_DECL void drain();
  CONFMAN_DECL std::size_t take_requests() override;
  // Publishes the core's status, completes requests, and sets the timer. It follows each input of the core.
  CONFMAN_DECL void settle();
  // Makes the client refuse members of other clusters than the core's.
  CONFMAN_DECL void pin_client();
  CONFMAN_DECL void wake_by(readers::instant due, readers::instant now);

  // --- any_node, request_receiver
  CONFMAN_DECL void copy(version at, std::string path, std::function<void(result<version>)> done) override;
  CONFMAN_DECL void accept(write_operation& operation) override;
  CONFMAN_DECL void accept(read_operation& operation) override;
  CONFMAN_DECL void accept(cluster_operation& operation) override;
  CONFMAN_DECL void accept_cancel(std::uint64_t operation) override;

  // --- reader_links::receiver
  CONFMAN_DECL void on_feed(readers::link_id source, const readers::feed_answer& answer) override;
  CONFMAN_DECL void on_lost(readers::link_id source, const failure& why) override;
  CONFMAN_DECL void on_gossip_answer(const confman::detail::gossip::message* answer) override;

  // --- readers::reader_owner
  void dial(readers::link_id source, const std::string& address) override { links_->dial(source, address); }
  void ask(readers::link_id source, readers::feed_request&& what) override { links_->ask(source, what); }
  void close(readers::link_id source) override { links_->close(source); }
  void gossip(confman::detail::gossip::envelope&& what) override { links_->send_gossip(what); }
  CONFMAN_DECL void answer(readers::link_id reader, readers::feed_answer&& what) override;
  CONFMAN_DECL void hang_up(readers::link_id reader) override;
  CONFMAN_DECL void save(readers::state_to_save&& what) override;
  CONFMAN_DECL void report(readers::reader_event what, severity level, const failure& why) override;
  using node_base::report;

  const reader_options options_;
  options of_relay_;  // The relay adds the cluster's name when the reader learns it.
  mailbox<node_request> incoming_;
  std::unique_ptr<client> client_;

  static constexpr std::int64_t never = INT64_MIN;
  std::atomic<std::int64_t> fresh_as_of_{never};  // It counts microseconds of boot_now().
  mutable std::mutex mutex_;                      // It guards shown_.
  reader_status shown_;                           // own_status() adds the age, the state and the readiness.

  // Only the queue uses the fields below.
  reader_requests waiting_;
  std::shared_ptr<reader_links> links_;
  std::shared_ptr<relay> relay_;
  std::optional<relay_port> port_;
  // open() creates the timer, because a fork must not share its descriptors.
  std::optional<asio::steady_timer> timer_;
  readers::instant timer_due_ = readers::instant::max();
  readers::instant started_at_{0}, leaves_by_{0};
  std::shared_ptr<void> observes_certificate_;
  std::string last_refusal_;
  readers::cluster_identity cluster_of_client_;
  native_file_system files_;
  std::optional<native_file_system::file> lock_;
  background_thread saver_{"confman save"};  // It is last, because its work uses the other fields.
};

}  // namespace confman::detail
