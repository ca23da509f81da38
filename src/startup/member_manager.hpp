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
#include "own_place.hpp"

namespace confman::detail::startup {

// The manager ends when the map stops. Thread safety: any thread may call the public functions.
class member_manager final : private membership_owner {
 public:
  // The map must be running, and must outlive the manager. Throws failure_exception if no thread can start.
  member_manager(linked_map& map, options of_member, membership_options rules, open_choices open,
                 std::shared_ptr<machine_directory> directory);
  member_manager(const member_manager&) = delete;
  member_manager& operator=(const member_manager&) = delete;
  // Stops the map, and waits until the member has stopped.
  ~member_manager();

  // Blocks until the server may start, or must not. It returns `fail` if the map stops first.
  [[nodiscard]] membership_rules::start_verdict wait_for_start();
  // Keeps the directory's start_record from now on. `keys` are those of the settings, which have their
  // values.
  void note_survival_of(std::vector<std::string> keys);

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
  void note_survival(membership_rules::instant now);

  // --- membership_owner
  result<directory_facts> inspect() override { return directory_->inspect(); }
  failure lock() override { return directory_->classify(directory_->lock()); }
  own_place place() override { return place_.current(); }
  void probe(const std::string& address) override;
  void start_member(const member_plan& plan, rejoin how, std::shared_ptr<machine_claim> claim) override;
  std::uint64_t draw_token() override;
  failure mark_moving(bool is_moving) override {
    return directory_->classify(directory_->mark_moving(is_moving));
  }
  void store_list(const stored_list& expected) override;
  void remove_member(const member& who) override;
  void on_delayed_removal(const std::string& why) override;
  std::set<node_id> healthy_peers() override;
  void stop_member() override;
  void ask_peer(std::uint64_t question) override;
  bool member_precedes_reader() override;
  failure set_aside(rejoin how) override;
  failure discard(rejoin how) override { return directory_->classify(directory_->set_aside(how, false)); }
  void mark_copy(incarnation_id directory, const std::string& original) override {
    directory_->mark_copy(directory, original);
  }
  void on_joined() override;
  void show_readiness(bool is_ready) override { directory_->show_readiness(is_ready); }
  [[nodiscard]] bool holder_is_ready() override { return directory_->holder_is_ready(); }

  linked_map& map_;
  linked_node& node_;
  const options options_;
  const std::shared_ptr<machine_directory> directory_;
  const std::shared_ptr<inbox> inbox_;
  const std::shared_ptr<member_log> log_;
  place_watch place_;

  // Only the manager's thread uses these.
  membership_rules rules_;
  std::unique_ptr<running_member> member_;
  std::unique_ptr<running_member> refused_;  // It has stopped, and a repair must first compare its state.
  std::unique_ptr<client> prober_;           // It has a thread, so a healthy member's manager has none.
  membership_status logged_{member_state::joining};
  bool has_warned_ = false;  // The log has said that the machine does not vote.
  bool has_started_ = false;
  std::uint64_t stored_revision_ = 0;  // The settings have taken the stored values of this revision.
  std::size_t peers_asked_ = 0;
  member_list stored_members_;
  std::string removed_last_;  // The log has announced the removal of the member at this address.
  std::optional<start_record> survived_, surviving_;  // The directory has the first.
  membership_rules::instant survives_at_{0};

  std::thread thread_;
};

}  // namespace confman::detail::startup
