// All processes of a machine share its data directory. docs/format/log.md lists the files.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/reader/state_file.hpp"
#include "confman/detail/startup/membership_rules.hpp"
#include "confman/storage/file_system.hpp"
#include "crash_loop.hpp"

namespace confman::detail::startup {

// Every process reads the saved state. Only the one that holds the lock saves it, or runs the member. A
// listed machine keeps both files in a subdirectory, so that its lock outlasts each member. Other processes
// lock the directory only while they save, so that they never keep a member from starting. Thread safety: any
// thread may call any function.
class machine_directory final : public readers::state_store {
 public:
  // `path` is absolute, or empty for a reader without a directory. `inherited` replaces the saved state.
  machine_directory(const std::string& path, bool is_listed, std::string prefix, std::size_t max_bytes,
                    std::optional<readers::saved_state> inherited);

  // Makes load() ignore a state that was saved without any of these members. Call it before the start.
  void expect_members(std::vector<std::string> addresses) { members_ = std::move(addresses); }
  [[nodiscard]] result<std::optional<readers::saved_state>> load() override;
  // It fails with directory_in_use if another process has the lock.
  [[nodiscard]] failure save(const readers::state_to_save& what) override;
  [[nodiscard]] std::uint64_t list() const override { return members_.empty() ? 0 : digest_of(members_); }

  // membership_owner describes these functions.
  [[nodiscard]] result<directory_facts> inspect() const;
  [[nodiscard]] failure lock();
  [[nodiscard]] failure set_aside(rejoin how, bool keeps);
  void on_joined();
  void mark_copy(incarnation_id directory, const std::string& original);
  [[nodiscard]] failure mark_moving(bool is_moving);
  void show_readiness(bool is_ready);
  [[nodiscard]] bool holder_is_ready();

  // Returns the record as it was, and adds this start to it if the process can take the lock.
  [[nodiscard]] start_record count_start();
  void uncount_start();
  // It does nothing unless this process has the lock, and returns whether it has.
  bool store(const start_record& starts);

  // Removes what describes the previous cluster. A saved state moves to the directory `kept`, if that is set.
  [[nodiscard]] failure forget_cluster(const std::string& kept);

  void unlock();
  // Stores directory_facts::members. Precondition: This process has the lock.
  void store_members(const member_list& members);
  [[nodiscard]] bool has_failed_sync() const;
  // Gives an error of lock() or set_aside() the code sync_failed if a sync has caused it.
  [[nodiscard]] failure classify(failure why) const;
  // Returns an error if the process may no longer write to the directory.
  [[nodiscard]] failure check_access() const;
  // Returns where set_aside() keeps the files.
  [[nodiscard]] std::string damaged_path() const { return own_ + "/damaged"; }

 private:
  // load() has found a state of this timeline, at this path.
  using loaded_file = std::pair<timeline_id, std::string>;

  [[nodiscard]] std::optional<loaded_file> take_loaded();
  [[nodiscard]] start_record read_starts() const;
  void keep_other_history(timeline_id next);
  // The caller holds mutex_ for these three functions.
  [[nodiscard]] failure lock_machine();
  [[nodiscard]] bool holds_lock();
  [[nodiscard]] failure move_aside(bool keeps);

  const std::shared_ptr<native_file_system> files_;
  const std::string path_, own_;
  const bool is_listed_;
  const std::string prefix_;
  const std::size_t max_bytes_;
  std::vector<std::string> members_;
  std::mutex mutex_;  // It guards the fields below.
  std::optional<loaded_file> loaded_;
  std::optional<readers::saved_state> inherited_;
  std::optional<native_file_system::file> lock_;
  bool shows_ready_ = false;
};

}  // namespace confman::detail::startup
