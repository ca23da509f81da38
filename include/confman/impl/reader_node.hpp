// Gives readers::reader_core a thread, time, sockets and a disk, and is a node to the map's public calls.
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

#include "confman/client.hpp"
#include "confman/config.hpp"
#include "confman/impl/reader_links.hpp"
#include "confman/impl/reader_port.hpp"
#include "confman/impl/reader_requests.hpp"
#include "confman/options.hpp"
#include "confman/reader/options.hpp"
#include "confman/reader/reader_core.hpp"
#include "confman/reader/status.hpp"
#include "confman/runtime/any_node.hpp"
#include "confman/runtime/background_thread.hpp"
#include "confman/runtime/mailbox.hpp"
#include "confman/runtime/node_reports.hpp"
#include "confman/runtime/owned_context.hpp"
#include "confman/runtime/readiness.hpp"

namespace confman::detail {

// A base of the node, so that the core's map is there before any_node is.
class reader_with_core : public readers::reader_owner {
 protected:
  CONFMAN_DECL explicit reader_with_core(const reader_options& o);
  ~reader_with_core() = default;

  readers::reader_core core_;
};

// Thread safety: the public functions may be called from any thread; everything else happens on the queue, a
// thread of the node's own. Lifetime: as of a member's node, runtime/node.hpp.
class reader_node final : private reader_with_core,
                          public any_node,
                          private mail_receiver,
                          private reader_links::receiver {
 public:
  // `of_map`: the same options as the map has them, with the functions for events. `invalid`: why the start
  // has to fail.
  CONFMAN_DECL reader_node(asio::any_io_executor host, bool own_callbacks, reader_options o,
                           const options& of_map, failure invalid);
  CONFMAN_DECL ~reader_node() override;

  [[nodiscard]] const std::string& prefix() const noexcept { return options_.prefix; }
  // After close() the client's calls fail with errc::stopped.
  [[nodiscard]] client& members() noexcept { return *client_; }
  [[nodiscard]] CONFMAN_DECL std::optional<std::chrono::milliseconds> age() const noexcept;
  [[nodiscard]] CONFMAN_DECL reader_status own_status() const;
  CONFMAN_DECL void when_fresh(read_operation& who, std::chrono::milliseconds max_age);

  // --- any_node

  [[nodiscard]] CONFMAN_DECL asio::any_io_executor executor() const noexcept override;
  [[nodiscard]] bool on_queue() const noexcept override { return queue_.running_in_this_thread(); }
  [[nodiscard]] bool forked() const noexcept override { return queue_.forked(); }
  CONFMAN_DECL void run(read_operation& finished, std::shared_ptr<void> owner,
                        std::shared_ptr<read_operation> started) override;
  CONFMAN_DECL void begin() override;
  CONFMAN_DECL void stop() override;
  CONFMAN_DECL void close() override;
  [[nodiscard]] bool closing() const noexcept override { return closing_; }
  [[nodiscard]] CONFMAN_DECL std::error_code send(mail& letter) override;
  CONFMAN_DECL void send_always(mail& letter) override;
  [[nodiscard]] bool ready() const noexcept override { return ready_.ready(); }
  CONFMAN_DECL void when_ready(read_operation& who) override;
  CONFMAN_DECL void when_run_and_ready(read_operation& who) override;
  CONFMAN_DECL void stop_waiting(std::uint64_t operation, std::error_code why) override;
  [[nodiscard]] CONFMAN_DECL node_status status() const override;
  [[nodiscard]] CONFMAN_DECL failure last_failure() const override;
  [[nodiscard]] CONFMAN_DECL confman::metrics metrics() const override;
  CONFMAN_DECL void report(event what) override;

 private:
  enum class state { idle, opening, running, leaving, stopped };
  class fresh_letter;
  class relay;

  // --- life
  CONFMAN_DECL void begin_once(state with);
  CONFMAN_DECL void live(asio::io_context& queue);
  CONFMAN_DECL void open();
  [[nodiscard]] CONFMAN_DECL result<std::optional<readers::saved_state>> open_directory();
  [[nodiscard]] CONFMAN_DECL failure open_port();
  CONFMAN_DECL void leave();
  CONFMAN_DECL void finish(const failure& why);

  // --- turns
  CONFMAN_DECL void wake(mailbox<mail>::pushed outcome);
  CONFMAN_DECL void drain();
  CONFMAN_DECL void refuse_late_calls();
  // After each input of the core.
  CONFMAN_DECL void settle();
  // Makes the client refuse members of other clusters than the core's.
  CONFMAN_DECL void pin_client();
  CONFMAN_DECL void wake_by(readers::instant due, readers::instant now);

  // --- any_node, mail_receiver
  CONFMAN_DECL void copy(version at, std::string path, std::function<void(result<version>)> done) override;
  CONFMAN_DECL void accept(write_operation& operation) override;
  CONFMAN_DECL void accept(read_operation& operation) override;
  CONFMAN_DECL void accept(cluster_operation& operation) override;
  CONFMAN_DECL void accept_cancel(std::uint64_t operation) override;

  // --- reader_links::receiver
  CONFMAN_DECL void on_feed(readers::link_id source, const readers::feed_answer& answer) override;
  CONFMAN_DECL void on_lost(readers::link_id source, const failure& why) override;
  CONFMAN_DECL void on_gossip_answer(const confman::gossip::message* answer) override;

  // --- readers::reader_owner
  void dial(readers::link_id source, const std::string& address) override { links_->dial(source, address); }
  void ask(readers::link_id source, readers::feed_request&& what) override { links_->ask(source, what); }
  void close(readers::link_id source) override { links_->close(source); }
  void gossip(confman::gossip::envelope&& what) override { links_->tell(what); }
  CONFMAN_DECL void answer(readers::link_id reader, readers::feed_answer&& what) override;
  CONFMAN_DECL void hang_up(readers::link_id reader) override;
  CONFMAN_DECL void save(readers::state_to_save&& what) override;
  CONFMAN_DECL void report(readers::reader_event what, severity level, const failure& why) override;

  owned_context queue_{"confman reader"};  // before what uses its executor
  const asio::any_io_executor host_;
  const bool own_callbacks_;
  const reader_options options_;
  const failure invalid_;
  options of_relay_;  // it learns the cluster's name
  node_reports reports_;
  readiness ready_;
  mailbox<mail> mail_;
  std::unique_ptr<client> client_;

  std::atomic<state> state_{state::idle};
  std::atomic<bool> prepared_{false}, wanted_{false}, asked_to_stop_{false}, closing_{false};
  std::atomic<bool> closed_{false};  // the queue has ended
  std::mutex late_mutex_;
  std::once_flag begun_;
  // In microseconds of boot_now().
  static constexpr std::int64_t never = INT64_MIN;
  std::atomic<std::int64_t> fresh_as_of_{never};
  mutable std::mutex mutex_;  // guards the next
  reader_status shown_;       // without what own_status() finds elsewhere

  // The queue's.
  read_operation* run_ = nullptr;
  std::shared_ptr<void> run_owner_;
  std::shared_ptr<read_operation> started_;
  reader_requests waiting_;
  std::shared_ptr<reader_links> links_;
  std::shared_ptr<relay> relay_;
  std::optional<relay_port> port_;
  // Made by the thread: the first timer opens descriptors that a fork must not share.
  std::optional<asio::steady_timer> timer_;
  readers::instant timer_due_ = readers::instant::max();
  readers::instant started_at_{0}, leaves_by_{0};
  std::shared_ptr<void> observes_certificate_;
  std::string last_refusal_;
  readers::cluster_identity cluster_of_client_;
  bool broken_ = false;
  native_file_system files_;
  std::optional<native_file_system::file> lock_;
  background_thread saver_{"confman save"};  // last: its work uses the rest
};

}  // namespace confman::detail
