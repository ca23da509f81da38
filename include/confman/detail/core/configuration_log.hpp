// The configurations in the log. One is effective as soon as it is appended and gone when truncated
// (thesis, 4.1).
#pragma once

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/api/core/snapshot_meta.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// The payload of a configuration entry: format byte 1, auto_leave (u8), then for each of the four lists
// (incoming, outgoing, learners, learners_next) a count (u32) and for each member id and incarnation (u64
// each), priority (u8), bytes of the address (u16) and the address; little-endian.
[[nodiscard]] CONFMAN_DECL shared_bytes encode_configuration(const configuration& members);
// errc::bad_command when the bytes aren't a configuration, format_unsupported when they are of a format that
// only a later build reads. Checks each length before it allocates memory for it.
[[nodiscard]] CONFMAN_DECL result<configuration> decode_configuration(std::string_view bytes);

// Format byte 1; term, index, chain hash, members_at (u64 each); then the configuration as above.
[[nodiscard]] CONFMAN_DECL shared_bytes encode_snapshot_meta(const snapshot_meta& meta);
// errc::snapshot_damaged when the bytes don't describe a snapshot, format_unsupported when they are of a
// format that only a later build reads.
[[nodiscard]] CONFMAN_DECL result<snapshot_meta> decode_snapshot_meta(std::string_view bytes);

// Invariant: sorted by place; the first one is committed, or the one that the cluster began with.
class configuration_log {
 public:
  using placed = std::pair<log_index, configuration>;

  configuration_log(log_index at, configuration initial) { history_.emplace_back(at, std::move(initial)); }

  [[nodiscard]] const configuration& effective() const noexcept { return history_.back().second; }
  [[nodiscard]] log_index effective_index() const noexcept { return history_.back().first; }

  // Returns the place of the entry that has replaced the bootstrap configuration. It returns 0 if there is
  // none, or if the bootstrap configuration is forgotten.
  [[nodiscard]] log_index first_entry() const noexcept {
    return history_.size() > 1 && !history_.front().first ? history_[1].first : log_index{};
  }

  void append(log_index at, configuration members) { history_.emplace_back(at, std::move(members)); }
  // The configuration in force at `index`, and where it stands. Precondition: not compacted beyond it.
  [[nodiscard]] const placed& at(log_index index) const noexcept {
    const auto after = std::partition_point(history_.begin(), history_.end(),
                                            [index](const placed& p) { return p.first <= index; });
    CONFMAN_ASSERT(after != history_.begin(), "the configuration at this place is forgotten");
    return *std::prev(after);
  }
  // Whether `id` is a member at `index`, and in each configuration after it, without a replacement of its
  // data directory. Precondition: as for at().
  [[nodiscard]] bool names_from(log_index index, node_id id) const noexcept {
    const member* const latest = effective().find_member(id);
    return latest && std::all_of(&at(index), history_.data() + history_.size(), [latest](const placed& p) {
             const member* const m = p.second.find_member(latest->id);
             return m && (!m->incarnation || m->incarnation == latest->incarnation);
           });
  }
  // Returns whether this data directory has a vote in one that a later one has replaced, and that is
  // therefore committed.
  [[nodiscard]] bool had_voter(node_id id, incarnation_id directory) const noexcept {
    return std::any_of(history_.begin(), std::prev(history_.end()), [&](const placed& p) {
      const member* const m = configuration::find(p.second.incoming, id);
      return m && m->incarnation == directory && !p.second.joint();
    });
  }
  // Forgets those that were replaced at or before `index`.
  void compact_to(log_index index) {
    history_.erase(history_.begin(), history_.begin() + (&at(index) - history_.data()));
  }
  // Begins anew with a snapshot's configuration.
  void reset(log_index at, configuration members) {
    history_.clear();
    history_.emplace_back(at, std::move(members));
  }
  void truncate_from(log_index from) {
    while (history_.size() > 1 && history_.back().first >= from) history_.pop_back();
  }

  // See state_visitor.hpp.
  template <class Visitor>
  void visit_state(Visitor& visit) const {
    visit(history_);
  }

 private:
  std::vector<placed> history_;  // never empty
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/core/impl/configuration_log.ipp"
#endif
