// The oracle knows every committed state, and checks what the processes believe. README.md states the
// invariants and their assumptions.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/detail/map/map_state.hpp"
#include "fleet/machine.hpp"

namespace fleet_sim {

enum class invariant {
  progress,
  one_holder,
  believed_lease,
  lease_kept,
  nothing_left,
  watch_copy,
  reader_state,
  write_order,
  bulk_delay,
  waiting,
  renewal,
  node_service,
  directory_kept,
  change_stands,
  deployment,
  listed_voters,
  clusters_apart,
};

using tags = std::set<std::string, std::less<>>;
using counts = std::map<std::string_view, std::uint64_t>;

// Each value that a process writes begins with a tag that is unique in the run, and may be padded with
// blanks.
[[nodiscard]] inline std::string_view tag_of(std::string_view value) {
  return value.substr(0, value.find(' '));
}

// A copy maps each key to the revision and the tag of its value.
using copy = std::map<std::string, std::pair<std::uint64_t, std::string>, std::less<>>;
[[nodiscard]] copy copy_of(const map_view& view, std::string_view prefix);

// A history is what one cluster has committed since it was founded or restored.
struct history {
  std::string name;
  const history* replaces = nullptr;  // The operator has declared this history the successor of that one.
  timeline_id timeline{};             // It is 0 until a member knows it.
  std::optional<micros> ended{};
  map_state state{};
  chain_hash last_hash{};
  std::map<std::uint64_t, map_snapshot> versions{};
  std::map<std::string, std::uint64_t, std::less<>> written{};  // It maps tags to revisions.
  std::map<std::string, std::uint64_t> fences{};                // It has the last token of each lock.

  [[nodiscard]] bool shows(std::uint64_t revision, std::string_view prefix, const copy& keys) const;
  [[nodiscard]] bool succeeds(const history& other) const {
    return this == &other || (replaces && replaces->succeeds(other));
  }
};

// A holder is a process that was granted a lock, until it releases the lock or crashes.
struct holder {
  const machine* on = nullptr;
  std::string lock;
  std::string who;
  std::string place;
  std::uint64_t revision = 0;
  std::uint64_t fence = 0;
  micros time_to_live = 0;
  std::function<bool()> believes;
  // Invariant 3 applies to the holder. A lock that a member holds for a client ends with its connection, and
  // a process that stops renews nothing.
  bool owns_lease = true;
  history* in = nullptr;
  bool lost = false;
  std::optional<micros> revoked{};
  micros promised_until = 0;  // still_held() has promised a margin that lasts until this time.
  micros since = 0;
};

class oracle {
 public:
  explicit oracle(network& net) : net_(net) {}

  // Halts the run. Only the first failure is kept.
  void fail(invariant which, const std::string& what);
  [[nodiscard]] const std::string& failure_text() const noexcept { return failure_; }
  void count(std::string_view event) { ++counted[event]; }

  history& found(std::string name, const history* replaces = nullptr);
  void restored(history& in, loaded_map&& backup);
  void applied(history& in, const entry& e);
  void named(history& in, timeline_id timeline);

  // Invariants 1 to 3.
  void granted(const std::shared_ptr<holder>& who);
  void check_holders();
  // Returns the process that believes that it holds this lock, if there is one.
  [[nodiscard]] std::shared_ptr<holder> holder_of(std::string_view lock) const;
  // Returns whether the process on this machine has kept a lock under its own lease since that time.
  [[nodiscard]] bool has_held_since(const machine& on, micros time) const;
  // Invariant 4. It describes an ephemeral key whose value is not in `wanted`, if there is one.
  [[nodiscard]] static std::string leftover(const history& in, const tags& wanted);
  // Invariant 5.
  void check_watch(const machine& on, timeline_id timeline, std::uint64_t through, std::string_view prefix,
                   const copy& keys);
  void check_resumable_watch(const watch_batch& batch);
  // `place` is the revision of the holder's place, or 0 if the lock seems free.
  void check_holder_watch(const machine& on, const watch_batch& batch, std::string_view lock,
                          std::uint64_t place);
  // Invariant 6. `possible` has the histories that fit all of the reader's states so far, and begins empty.
  void check_reader(const machine& on, std::vector<const history*>& possible, const map_view& view,
                    std::string_view prefix);
  // Invariant 7. `writer` names a process and a key, and `call` grows with each of that process's calls.
  void write_ended(const std::string& writer, std::uint64_t call, const std::string& tag,
                   std::error_code code, std::uint64_t revision);

  // Invariant 6. `last` is the history that has acknowledged the client's previous write, or null.
  void check_client(const history*& last, const std::string& tag);

  // Suspends invariant 3 for holders whose last renewals fall into the time until `until`.
  void excuse(micros until, const machine* only = nullptr);

  counts counted;
  std::list<history> histories;
  const history* stranger = nullptr;  // No client or reader is configured for this cluster.
  micros disturbed_until = 0;         // Invariant 8 does not apply to calls that begin before this time.

 private:
  void check_holder(holder& who);
  void acknowledged(const std::string& writer, std::uint64_t call, const std::string& tag,
                    std::uint64_t revision);
  void refused(const std::string& tag);

  network& net_;
  std::string failure_;
  std::list<std::weak_ptr<holder>> holders_;
  std::map<const machine*, micros> excused_;
  tags refused_;
  std::map<std::pair<const history*, std::string>, std::map<std::uint64_t, std::uint64_t>> acknowledged_;
};

}  // namespace fleet_sim
