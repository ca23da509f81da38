#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/partition/log/host_disk.hpp"

namespace confman::detail {

CONFMAN_DECL replica_replay::replica_replay(recovered_replica& out, const stored_replica& stored,
                                            std::size_t kept_bytes, const listener& applied)
    : out_(&out), applied_(&applied), at_(stored.about.base) {
  recovered_log& log = out.log;
  log.state = stored.about.state;
  log.base = at_.at;
  log.base_hash = at_.hash;
  if (log.snapshot) executed_ = {log.snapshot->at, log.snapshot->hash};
  // The last committed entry is kept, and whole runs before it as far as they fit.
  const log_index commit = std::min(log.state.commit, stored.about.last);
  if (commit <= at_.at.index) return;
  left_to_ = commit - 1;
  for (std::size_t i = stored.runs.find(commit) + 1; i-- != 0;) {
    const stored_run& run = stored.runs.all()[i];
    const std::size_t bytes = run.bytes + run.count * sizeof(entry);
    if (bytes > kept_bytes) break;
    kept_bytes -= bytes;
    left_to_ = run.first - 1;
  }
}

CONFMAN_DECL failure replica_replay::add(entry&& e) {
  const log_place before = std::exchange(at_, {{e.term, e.index}, e.hash});
  if (e.index == out_->log.base.index) {
    out_->log.base = at_.at;
    out_->log.base_hash = at_.hash;
    return {};
  }
  if (e.hash != extend_chain(before.hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view()))
    return {errc::log_damaged, "log entry " + std::to_string(e.index.value()) +
                                   " is corrupt: its checksum doesn't match the checksum computed from its "
                                   "contents and the previous entry. Test this host's RAM, keep its data "
                                   "directory for analysis, and let the host rejoin with an empty directory"};
  if (e.index > left_to_) {
    out_->log.entries.push_back(std::move(e));
    return {};
  }
  if (e.index == executed_.at.index + 1 && before.hash != executed_.hash && out_->log.snapshot)
    return snapshot_of_another_log(*out_->log.snapshot);
  return leave(std::move(e));
}

CONFMAN_DECL failure replica_replay::leave(entry&& e) {
  left_entries& left = out_->log.left ? *out_->log.left : out_->log.left.emplace();
  left.end = at_;
  if (left.terms.empty() || left.terms.back().term != e.term) left.terms.push_back(at_.at);
  if (e.type == entry_type::configuration) left.configurations.push_back(e);
  // The snapshot has it already; or a snapshot is missing, which finish() will say.
  if (e.index != executed_.at.index + 1) return {};
  executed_ = at_;
  waiting_bytes_ += cost(e);
  waiting_.push_back(std::move(e));
  return waiting_bytes_ < portion_bytes ? failure() : execute();
}

CONFMAN_DECL failure replica_replay::execute() {
  map_state& map = *out_->map;
  const std::size_t known = map.apply_all(
      waiting_.size(), [this](std::size_t i) -> const entry& { return waiting_[i]; },
      [this](const entry& e, const apply_result& outcome) {
        if (*applied_) (*applied_)(out_->id.group, e, outcome);
      });
  map.publish();
  if (known != waiting_.size()) return map.unreadable(waiting_[known]);
  out_->since.count += known;
  out_->since.bytes += std::exchange(waiting_bytes_, 0);
  waiting_.clear();
  return {};
}

CONFMAN_DECL failure replica_replay::finish() {
  if (failure f = check_recovered(out_->log)) return f;
  return execute();
}

}  // namespace confman::detail
