// A linked_map is the map of a node on a listed machine: a reader that uses its process's member while that
// runs (ADR 64). Settings, watches and locks belong to the reader, and so outlast each member.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "confman/api/monitor/membership.hpp"
#include "confman/client.hpp"
#include "confman/detail/node/reader/reader_node.hpp"
#include "confman/detail/startup/write_router.hpp"
#include "confman/reader.hpp"

namespace confman::detail::startup {

// The manager's thread calls the functions for the member. Any thread may call the others.
class linked_node final : public reader_node, private state_follower, private write_router::routes {
 public:
  linked_node(asio::any_io_executor callbacks, const reader_options& o, const options& of_map,
              const options& of_member);

  // Makes the node's stop wait for on_manager_ended(). `wake` is called when is_released() turns true, and
  // when a link() has taken effect.
  void begin_management(std::function<void()> wake);
  // Returns whether the reader has said goodbye, so that the member may stop.
  [[nodiscard]] bool is_released() const noexcept { return released_; }
  using reader_node::close_client;
  using reader_node::report;
  [[nodiscard]] asio::any_io_executor own_queue() noexcept { return queue(); }
  void on_manager_ended();
  // Makes the map ready for the application. Precondition: ready().
  void end_joining() {
    if (!joined_.ready()) joined_.set_ready();
  }

  // The manager sets these for the node's probes, which a callback may call after the manager's end.
  std::atomic<bool> may_proceed{false}, uses_stored_values{false};

  // --- the member

  // Attaches the member that serves status, history and member-only calls. It has opened its directory.
  void set_member(std::shared_ptr<any_config_map> member, std::string cluster);
  // Lets the reader follow the member's state. Call it again until is_in_step().
  void link();
  [[nodiscard]] bool is_linked() const noexcept { return linked_; }
  // Returns whether the reader has had the member's state since that became ready.
  [[nodiscard]] bool is_in_step() const noexcept { return in_step_; }
  // Passes the news to the reader, which chooses its source and the route of its calls.
  void tell(const readers::member_news& news);
  // The member has stopped.
  void clear_member();
  // Returns whether the reader still has records that should be replaced by the member's.
  [[nodiscard]] bool is_sharing() const noexcept { return sharing_; }
  // Sets what the status, the metrics and the process's row say. Returns whether the row may have changed.
  bool show(const membership_status& status, node_id self, bool is_member);

  [[nodiscard]] std::shared_ptr<any_config_map> running_member() const;
  [[nodiscard]] membership_status membership() const;
  [[nodiscard]] std::optional<readers::instant> fresh_as_of() const noexcept;
  [[nodiscard]] process_host host();

  // --- any_node

  [[nodiscard]] std::error_code send(node_request& request) override;
  [[nodiscard]] std::error_code send_whole(node_request& request) override;
  [[nodiscard]] std::shared_ptr<any_config_map> own_member() const override;
  [[nodiscard]] std::optional<failure> check_remotely(std::string_view items) override;
  [[nodiscard]] std::shared_ptr<any_node> call_target() const override;
  [[nodiscard]] node_status status() const override;
  [[nodiscard]] confman::metrics metrics() const override;

 private:
  class own_read;
  class with_resumed_reads;

  [[nodiscard]] std::shared_ptr<any_node> member_node() const;
  [[nodiscard]] std::error_code bypass(any_node& member, node_request& request);
  [[nodiscard]] std::error_code enqueue(node_request& request, std::unique_lock<std::mutex> lock);
  template <class Operation>
  [[nodiscard]] std::error_code forward(Operation& operation);
  [[nodiscard]] std::function<void(read_operation&)> resume_read() noexcept;
  void route();
  void publish_row(fleet::process_row row, std::shared_ptr<const std::string> catalog, row_delivery delivery);

  // --- reader_node
  std::size_t take_requests() override;
  void leave() override;
  bool release() override;
  void copy(version at, std::string path, std::function<void(result<version>)> done) override;
  void accept(write_operation& operation) override;
  void accept(read_operation& operation) override;
  void accept(cluster_operation& operation) override;
  void accept_cancel(std::uint64_t operation) override;
  void accept_wake() override;
  void publish(readers::core_status&& seen, bool is_ready) override;
  void report(readers::reader_event what, severity level, const failure& why) override;

  // --- state_follower, write_router::routes
  void on_version(map_state& map, std::uint64_t after, std::span<const kept_change> latest) override;
  [[nodiscard]] bool to_member(write_operation& write) override;
  void to_client(write_operation& write) override;
  void await_member_timeout(std::uint64_t number) override;
  [[nodiscard]] bool client_is_writing() const override { return runtime_.is_writing(); }

  const bool has_client_rights_;
  const std::uint64_t token_;         // The reader's and the member's copies of the row share it.
  readers::cluster_identity theirs_;  // set_member() writes it before the member's thread reads it.
  std::function<void()> wake_;        // It is written before managed_ is set.
  std::atomic<bool> managed_{false}, released_{false};
  std::atomic<bool> linked_{false}, in_step_{false}, is_fresh_{false}, sharing_{false};
  readiness joined_;

  // Only the reader's thread uses these.
  write_router router_;
  bool was_writing_ = false;

  mutable std::mutex link_mutex_;  // It guards the fields below, and is never held during a call.
  std::shared_ptr<any_config_map> member_;
  std::shared_ptr<any_node> member_node_;
  std::shared_ptr<any_node> target_;  // Callers send to this node directly.
  mutable bool target_was_used_ = false;
  membership_status membership_{member_state::joining};
  node_id self_;
  bool is_member_ = false;  // The row counts as a member's, and goes through the member too.
  std::optional<fleet::process_row> row_;
  std::shared_ptr<const std::string> catalog_;
};

class linked_map final : public any_config_map {
 public:
  // `of_member` must be valid, but its cluster may be empty to accept any. The constructor starts nothing.
  linked_map(const options& of_member, std::shared_ptr<readers::state_store> store);

  [[nodiscard]] const std::shared_ptr<linked_node>& link() const noexcept { return link_; }
  using any_config_map::given_options;

 private:
  std::shared_ptr<linked_node> link_;
};

// Returns whether the members accept this process as a client with all rights. Otherwise it is only as able
// as any other client while its member is down, and its locks end with the member.
[[nodiscard]] bool has_client_rights(const options& of_member);

}  // namespace confman::detail::startup
