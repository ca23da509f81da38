// A reader's node connects reader_runtime to a thread, sockets, the disk, a client and its users' threads.
#pragma once

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/reader/options.hpp"
#include "confman/api/reader/status.hpp"
#include "confman/client.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/background_thread.hpp"
#include "confman/detail/async/mailbox.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/reader/reader_runtime.hpp"
#include "confman/detail/node/reader/relay_port.hpp"
#include "confman/detail/process/process_agent.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/options.hpp"

namespace confman::detail {

class reader_locks;

// This base class constructs the runtime before any_node, which refers to the runtime's map.
class reader_with_runtime : public reader_runtime::owner {
 protected:
  CONFMAN_DECL explicit reader_with_runtime(const reader_options& o);
  ~reader_with_runtime() = default;

  reader_runtime runtime_;
};

// node_base describes the threads and the lifetime. confman::node derives from it to add a member.
class reader_node : protected reader_with_runtime, public any_node, protected request_receiver {
 public:
  // `of_map` holds the same options in the map's form, with the event handlers. If `invalid` is an error, the
  // run fails with it.
  CONFMAN_DECL reader_node(asio::any_io_executor callbacks, bool own_callbacks, const reader_options& o,
                           const options& of_map, failure invalid);
  CONFMAN_DECL ~reader_node() override;

  [[nodiscard]] const std::string& prefix() const noexcept { return options_.prefix; }
  // After close() the client's calls fail with errc::stopped.
  [[nodiscard]] client& members() noexcept { return *client_; }
  // Tells `other` the reader's cluster and its members. If it is null, this first makes a client that logs
  // nothing. Unlike that of members(), its thread ends when the caller destroys it.
  CONFMAN_DECL client& prepare_client(std::unique_ptr<client>& other) const;
  // Stops `other` when this node stops, or at once if it has.
  CONFMAN_DECL void also_stop(const std::shared_ptr<any_node>& other);
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<lock_manager> locks();
  [[nodiscard]] CONFMAN_DECL std::optional<std::chrono::milliseconds> age() const noexcept;
  [[nodiscard]] CONFMAN_DECL reader_status own_status() const;
  CONFMAN_DECL void when_fresh(read_operation& who, std::chrono::milliseconds max_age);
  // Replaces the exclusive use of the directory. Call it before the start.
  void use_store(std::shared_ptr<readers::state_store> store) {
    runtime_.expect_list(store->list());
    store_ = std::move(store);
  }
  // The result refers to this node.
  [[nodiscard]] CONFMAN_DECL process_host as_process_host();

  // --- any_node
  [[nodiscard]] CONFMAN_DECL std::error_code send(node_request& request) override;
  CONFMAN_DECL void send_always(node_request& request) override;
  [[nodiscard]] timeline_id timeline() const noexcept override { return copy_.timeline(); }
  [[nodiscard]] CONFMAN_DECL std::string replaces() const override;
  [[nodiscard]] CONFMAN_DECL node_status status() const override;
  [[nodiscard]] CONFMAN_DECL confman::metrics metrics() const override;

 protected:
  class freshness_request;
  class relay;

  // --- the life cycle
  CONFMAN_DECL void open() override;
  [[nodiscard]] CONFMAN_DECL result<std::optional<readers::saved_state>> open_directory();
  [[nodiscard]] CONFMAN_DECL failure open_port();
  CONFMAN_DECL void leave() override;
  CONFMAN_DECL bool release() override;
  CONFMAN_DECL void on_stopped() override;
  CONFMAN_DECL void on_closed() override;
  [[nodiscard]] CONFMAN_DECL failure explain_exception() const override;

  // --- the event loop
  CONFMAN_DECL void wake(mailbox<node_request>::pushed outcome);
  CONFMAN_DECL void drain();
  CONFMAN_DECL std::size_t take_requests() override;

  // --- any_node, request_receiver
  CONFMAN_DECL void copy(version at, std::string path, std::function<void(result<version>)> done) override;
  CONFMAN_DECL void accept(write_operation& operation) override;
  CONFMAN_DECL void accept(read_operation& operation) override;
  CONFMAN_DECL void accept(cluster_operation& operation) override;
  CONFMAN_DECL void accept_cancel(std::uint64_t operation) override;

  // --- reader_runtime::owner
  CONFMAN_DECL void send_write(const command_view& command, write_handler done) override;
  CONFMAN_DECL void send_commit(const transaction& items, commit_handler done) override;
  [[nodiscard]] failure last_client_failure() const override { return client_->last_failure(); }
  CONFMAN_DECL void pin_client(const readers::cluster_identity& cluster) override;
  CONFMAN_DECL void tell_client(const std::vector<std::string>& addresses) override;
  CONFMAN_DECL void publish(readers::core_status&& seen, bool is_ready) override;
  void on_left() override { begin_stop({}); }
  CONFMAN_DECL void report_refusal(const failure& why) override;
  CONFMAN_DECL void answer(readers::link_id reader, readers::feed_answer&& what) override;
  CONFMAN_DECL void hang_up(readers::link_id reader) override;
  CONFMAN_DECL void save(readers::state_to_save&& what) override;
  CONFMAN_DECL void report(readers::reader_event what, severity level, const failure& why) override;
  using node_base::report;

  // Ends the locks and the session, and waits until the members know that. It may be called again.
  CONFMAN_DECL void close_client();

  const reader_options& options_ = runtime_.options();
  const map_reader& copy_ = runtime_.map();
  options of_relay_;  // The relay sets the cluster's name when the reader learns it.
  asio_loop loop_;
  mailbox<node_request> incoming_;

 private:
  std::unique_ptr<client> client_;
  const std::shared_ptr<reader_locks> locks_;
  std::once_flag locks_used_;

  static constexpr std::int64_t never = INT64_MIN;
  std::atomic<std::int64_t> fresh_as_of_{never};  // It counts microseconds of boot_now().
  mutable std::mutex mutex_;                      // It guards the next five fields.
  reader_status shown_;                           // own_status() adds the age, the state and the readiness.
  std::string replaces_;
  std::optional<readers::cluster_identity> pinned_;
  std::vector<std::string> known_members_;
  std::weak_ptr<any_node> also_stopped_;

  // Only the queue uses the fields below.
  std::shared_ptr<relay> relay_;
  std::optional<relay_port> port_;
  std::shared_ptr<void> observes_certificate_;
  native_file_system files_;
  std::shared_ptr<readers::state_store> store_;
  std::optional<native_file_system::file> lock_;
  background_thread saver_{"confman save"};  // It is last, because its work uses the other fields.
};

}  // namespace confman::detail
