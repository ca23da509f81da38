// A confman::node shares this state with the member that it runs (ADR 65).
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// A reader says what it has, so that wiped members notice the loss, and a restore skips past its revision.
struct held_state {
  static constexpr std::uint64_t no_list = 1;

  std::uint64_t list =
      0;  // This is the digest of the reader's list, or no_list. It is 0 if nothing was said.
  timeline_id timeline{};  // It is 0 unless the reader has keys, in memory or on disk.
  std::uint64_t revision = 0;
  std::string cluster{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(list, timeline, revision, cluster);
  }
};

// One object serves one start of the member. Thread safety: any thread may use it.
class machine_claim {
 public:
  // Precondition: `start` is not 0, and differs between starts.
  machine_claim(std::uint64_t start, std::uint64_t digest, std::vector<std::string> listed) noexcept
      : token(start), list(digest), listed_(std::move(listed)) {}

  const std::uint64_t token;  // It tells the member from a copy that has the same data directory.
  const std::uint64_t list;

  // --- The node sets these.

  // A new directory takes this id unless it is 0. A restored cluster's id does not follow from its name. It
  // is set before the member starts.
  cluster_id joins{};
  std::string restored_cluster{};  // hear() accepts this cluster's readers with any list, or none.
  std::atomic<bool> may_bootstrap{true};
  // The directory may be a copy, whose stored addresses lead to the original's cluster.
  std::atomic<bool> is_moving{false};
  // Returns whether the member must neither dial this stored address nor name it to a client.
  [[nodiscard]] bool avoids(const std::string& address) const {
    return is_moving && std::find(listed_.begin(), listed_.end(), address) == listed_.end();
  }
  // The members at these addresses were removed because no list had them.
  void set_dropped(std::vector<std::string> addresses) {
    const std::lock_guard lock(mutex_);
    dropped_ = std::move(addresses);
  }
  [[nodiscard]] std::vector<std::string> dropped() const {
    const std::lock_guard lock(mutex_);
    return dropped_;
  }

  // --- The member sets these.

  // A peer has proved that another process runs with this data directory.
  std::atomic<bool> has_original{false};
  // Records a reader with the same list and another timeline than `own`.
  void hear(const held_state& reader, timeline_id own) {
    const bool is_awaited = !restored_cluster.empty() && reader.cluster == restored_cluster;
    if ((reader.list != list && !is_awaited) || !reader.timeline || reader.timeline == own) return;
    const std::lock_guard lock(mutex_);
    other_history_ = reader;
  }
  [[nodiscard]] std::optional<held_state> take_other_history() {
    const std::lock_guard lock(mutex_);
    return std::exchange(other_history_, std::nullopt);
  }
  // Records the address of a member that has connected, even if it is refused.
  void hear_caller(std::string address) {
    const std::lock_guard lock(mutex_);
    caller_ = std::move(address);
  }
  [[nodiscard]] std::optional<std::string> take_caller() {
    const std::lock_guard lock(mutex_);
    return std::exchange(caller_, std::nullopt);
  }

 private:
  const std::vector<std::string> listed_;
  mutable std::mutex mutex_;  // It guards the fields below.
  std::vector<std::string> dropped_;
  std::optional<held_state> other_history_;
  std::optional<std::string> caller_;
};

}  // namespace confman::detail
