// A member_manager runs the membership_rules of a listed machine's process on a thread of its own.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "confman/detail/startup/membership_rules.hpp"
#include "linked_map.hpp"
#include "machine_directory.hpp"

namespace confman::detail::startup {

// The manager ends when the map stops. Thread safety: any thread may call the public functions.
class member_manager final : private membership_owner {
 public:
  // The map must be running, and must outlive the manager. Throws failure_exception if no thread can start.
  member_manager(linked_map& map, options of_member, membership_options rules,
                 std::shared_ptr<machine_directory> directory);
  member_manager(const member_manager&) = delete;
  member_manager& operator=(const member_manager&) = delete;
  // Stops the map, and waits until the member has stopped.
  ~member_manager();

  // Blocks until the server may start, or must not. It returns `fail` if the map stops first.
  [[nodiscard]] membership_rules::start_verdict wait_for_start();

 private:
  struct inbox;
  class signal;
  struct member_log;
  struct running_member;

  void run() noexcept;
  void step();
  void finish() noexcept;
  [[nodiscard]] std::optional<member_facts> look_at_member();
  [[nodiscard]] reader_facts look_at_reader();
  void tell_reader(membership_rules::instant now);
  void log_change();

  // --- membership_owner
  result<directory_facts> inspect() override { return directory_->inspect(); }
  failure lock() override { return directory_->classify(directory_->lock()); }
  void start_member(rejoin how) override;
  void stop_member() override;
  void ask_peer(std::uint64_t question) override;
  bool member_precedes_reader() override;
  failure set_aside(rejoin how) override;
  void on_joined() override;
  void show_readiness(bool is_ready) override { directory_->show_readiness(is_ready); }
  [[nodiscard]] bool holder_is_ready() override { return directory_->holder_is_ready(); }

  linked_map& map_;
  linked_node& node_;
  const options options_;
  const std::shared_ptr<machine_directory> directory_;
  const std::shared_ptr<inbox> inbox_;
  const std::shared_ptr<member_log> log_;

  // Only the manager's thread uses these.
  membership_rules rules_;
  std::unique_ptr<running_member> member_;
  std::unique_ptr<running_member> refused_;  // It has stopped, and a repair must first compare its state.
  membership_status logged_{member_state::joining};
  bool has_warned_ = false;  // The log has said that the machine does not vote.
  bool has_started_ = false;
  std::uint64_t stored_revision_ = 0;  // The settings have taken the stored values of this revision.
  std::size_t peers_asked_ = 0;

  std::thread thread_;
};

}  // namespace confman::detail::startup
