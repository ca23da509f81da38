#pragma once

#include "confman/detail/group/group_snapshots.hpp"

namespace confman::detail {

CONFMAN_DECL group_snapshots::group_snapshots(const snapshot_policy& policy, raft_core& core,
                                              group_owner& owner, map_state& map,
                                              std::optional<snapshot_file> newest,
                                              const executed_entries& since)
    : policy_(policy),
      trigger_(policy.log_bytes, policy.log_entries, since),
      core_(core),
      owner_(owner),
      map_(map),
      newest_(std::move(newest)),
      senders_(policy.transfer) {}

CONFMAN_DECL void group_snapshots::tick(tick_count now) {
  now_ = now;
  for (const node_id peer : senders_.tick(now)) core_.snapshot_failed(peer);
  issue_reads();
  if (outgrows_state() || (rewrites() && now >= retry_at_)) take();
}

CONFMAN_DECL void group_snapshots::applied(std::uint64_t entries, std::uint64_t bytes) {
  cut_log();
  trigger_.applied(entries, bytes);
  if (trigger_.due(newest_ ? newest_->bytes : 0) || trigger_.bytes() >= budget_) take();
}

CONFMAN_DECL bool group_snapshots::outgrows_state() const noexcept {
  return trigger_.bytes() >= policy_.small_log_bytes && now_ >= pause_until_ &&
         trigger_.bytes() >=
             log_to_state_ratio * std::max<std::uint64_t>(map_.state_bytes(), newest_ ? newest_->bytes : 0);
}

CONFMAN_DECL void group_snapshots::compact() {
  if (!core_.applied() || now_ < retry_at_) return;
  drops_tail_ = true;
  if (!newest_ || newest_->at.index < core_.applied()) return take();
  if (!ahead_) ahead_ = core_.snapshot();
  cut_log();
}

CONFMAN_DECL void group_snapshots::rewrite() {
  if (newest_)
    for (const node_id peer : senders_.stop_all(*newest_)) core_.snapshot_failed(peer);
  lost_one_ = true;
  newest_.reset();
  ahead_.reset();
  take();
}

// A snapshot counts as deleted only if two consecutive directory listings lack its file, because the first
// listing may be older than the file.
CONFMAN_DECL bool group_snapshots::is_missing(const disk_report& report, const std::string& prefix) {
  const std::optional<version> before = std::exchange(missing_, std::nullopt);
  if (!newest_ || !report.snapshots || report.snapshots->contains({prefix, newest_->at.index.value()}))
    return false;
  if (before != newest_->at) missing_ = newest_->at;
  return !missing_;
}

CONFMAN_DECL void group_snapshots::request(cluster_operation& operation) {
  waiting_.push_back({&operation, core_.applied()});
  if (!core_.applied())
    return fail_waiting(
        {errc::bad_option,
         "no snapshot was taken: this member has not applied any log entry yet; retry when it is ready"});
  if (newest_ && newest_->at.index == core_.applied() && !taking_) return complete_waiting(newest_->at);
  take();
}

CONFMAN_DECL std::vector<cluster_operation*> group_snapshots::take_waiting() {
  std::vector<cluster_operation*> all;
  for (const waiter& w : std::exchange(waiting_, {})) all.push_back(w.operation);
  return all;
}

CONFMAN_DECL void group_snapshots::wanted(const std::vector<node_id>& followers) {
  for (const node_id peer : followers) {
    if (newest_) {
      senders_.start(peer, *newest_, now_);
    } else if (!senders_.sending(peer)) {
      core_.snapshot_failed(peer);
      if (now_ >= retry_at_) take();
    }
  }
  if (!followers.empty()) issue_reads();
}

CONFMAN_DECL void group_snapshots::unreadable(log_index from) {
  const bool helps = newest_ && newest_->at.index > from;
  const bool newer = core_.applied() >= from && (!newest_ || newest_->at.index < core_.applied());
  if (!helps && newer && now_ >= retry_at_) take();
}

CONFMAN_DECL void group_snapshots::unreachable(node_id peer) {
  if (!senders_.sending(peer)) return;
  senders_.stop(peer);
  core_.snapshot_failed(peer);
}

CONFMAN_DECL void group_snapshots::receive(node_id from, snapshot_piece&& piece) {
  act(from, receiver_.accept(from, std::move(piece), core_.commit()));
}

CONFMAN_DECL void group_snapshots::receive(node_id from, const snapshot_piece_response& answer) {
  (void)senders_.answered(from, answer, now_);
  issue_reads();
}

CONFMAN_DECL void group_snapshots::receive(snapshot_erasures&& offered) {
  if (offered.summary.size() <= erasure_bounds::max_encoded_bytes)
    offered_erasures_ = std::move(offered.summary);
}

CONFMAN_DECL failure group_snapshots::taken(const result<snapshot_file>& outcome) {
  const snapshot_meta meta = *std::exchange(taking_, std::nullopt);
  pause_until_ = now_ + std::clamp<tick_count>(50 * (now_ - began_at_), policy_.pause, 60 * policy_.pause);
  if (!outcome) {
    retry_at_ = now_ + policy_.transfer.retry;
    // The log goes on growing; the next attempt comes when as much again was applied.
    if (outcome.error().code == errc::sync_failed) return outcome.error();
    owner_.on_event(outcome.error());
    fail_waiting(outcome.error());
    return {};
  }
  became_durable(*outcome, meta);
  settle(*newest_);
  owner_.on_snapshot(meta);
  complete_waiting(meta.at);
  if (!waiting_.empty()) take();
  return {};
}

CONFMAN_DECL void group_snapshots::read(const piece_read& what, result<shared_bytes> bytes) {
  // A node that has just stopped leading has no term to speak for.
  if (core_.role() != role::leader || !senders_.sending(what.to, what.file)) return;
  if (!bytes) {
    owner_.on_event(bytes.error());
    // What can't be read helps nobody: another one is made.
    if (newest_ == what.file) newest_.reset();
    for (const node_id peer : senders_.stop_all(what.file)) core_.snapshot_failed(peer);
    return;
  }
  // A follower that restarts may need no first piece, or no last one.
  const bool first_or_last = what.offset == 0 || what.offset + what.bytes == what.file.bytes;
  if (first_or_last && !what.file.erasures.empty() && map_.reads() >= extended_messages_format)
    send(what.to, snapshot_erasures{what.file.erasures});
  if (auto piece = senders_.read(what, *std::move(bytes))) send(what.to, *std::move(piece));
}

CONFMAN_DECL result<bool> group_snapshots::received(result<received_piece> outcome) {
  if (!outcome) {
    if (outcome.error().code == errc::sync_failed) return outcome.error();
    owner_.on_event(outcome.error());
    receiver_.failed();
    return false;
  }
  act(receiver_.from(), receiver_.written(outcome->written));
  if (!outcome->loaded) return false;
  loaded_snapshot& loaded = *outcome->loaded;
  if (const std::error_code lost = core_.check_history(receiver_.from(), loaded.map.terms())) {
    set_aside(std::move(loaded));
    return failure(lost, lost.message());
  }
  const bool replaces = core_.install(loaded.meta);
  if (replaces) {
    map_.adopt(std::move(loaded.map));
    newest_ = loaded.file;
    ahead_.reset();
    trigger_.reset();
    owner_.on_installed(loaded.meta);
    settle(loaded.file);
  } else if (!agrees(loaded.meta)) {
    const log_index at = loaded.meta.at.index;
    set_aside(std::move(loaded));
    return failure(errc::log_diverged,
                   "node " + std::to_string(core_.options().self.value()) + ": a snapshot from node " +
                       std::to_string(receiver_.from().value()) + " at log entry " +
                       std::to_string(at.value()) +
                       " differs from this member's log. Either a member's data directory is stale (reverted "
                       "to an earlier state), or a member's disk or RAM is faulty. Keep this member's "
                       "directory until you know the cause");
  } else {
    // The log goes on as it is, and needs no longer hold what this file does.
    owner_.destroy(std::move(loaded.map));
    became_durable(loaded.file, loaded.meta);
    settle(loaded.file);
  }
  send(receiver_.from(), receiver_.installed());
  return replaces;
}

CONFMAN_DECL void group_snapshots::take() {
  if (taking_ || !core_.applied()) return;
  trigger_.reset();
  began_at_ = now_;
  taking_ = core_.describe_snapshot();
  owner_.take_snapshot(map_.capture(), *taking_);
}

CONFMAN_DECL void group_snapshots::set_aside(loaded_snapshot&& refused) {
  owner_.settle_snapshot(refused.file, false, {});
  owner_.destroy(std::move(refused.map));
}

CONFMAN_DECL bool group_snapshots::agrees(const snapshot_meta& meta) const {
  return meta.at.index <= core_.commit() &&
         core_.log().term_at(meta.at.index).value_or(meta.at.term) == meta.at.term &&
         core_.log().hash_at(meta.at.index).value_or(meta.hash) == meta.hash;
}

CONFMAN_DECL void group_snapshots::became_durable(const snapshot_file& file, const snapshot_meta& meta) {
  if (newest_ && file.at.index < newest_->at.index) return;
  newest_ = file;
  ahead_ = meta;
  senders_.renew(file);
  cut_log();
}

CONFMAN_DECL void group_snapshots::cut_log() {
  if (!ahead_ || core_.applied() < ahead_->at.index) return;
  core_.compacted(*ahead_, keep_from(ahead_->at.index));
  drops_tail_ = false;
  ahead_.reset();
}

CONFMAN_DECL log_index group_snapshots::keep_from(log_index at) const {
  const log_view& log = core_.log();
  // A tail that is larger than the state would cost a follower more than the snapshot.
  const std::uint64_t useful = std::max<std::uint64_t>(policy_.small_log_bytes / 2, map_.state_bytes());
  const std::uint64_t most = drops_tail_ ? 0 : std::min({policy_.tail_bytes, useful, budget_ / 2});
  std::uint64_t bytes = 0;
  log_index from = at + 1;
  while (from > log.first_index() && at + 1 - from < policy_.tail_entries) {
    bytes += cost(log.at(from - 1));
    if (bytes > most) break;
    --from;
  }
  if (const std::optional<log_index> oldest = senders_.oldest()) from = std::min(from, *oldest + 1);
  return from;
}

CONFMAN_DECL void group_snapshots::complete_waiting(version at) {
  std::vector<waiter> done;
  std::erase_if(waiting_, [&](const waiter& w) {
    if (w.least > at.index) return false;
    done.push_back(w);
    return true;
  });
  for (const waiter& w : done) w.operation->complete({}, at);
}

CONFMAN_DECL void group_snapshots::fail_waiting(const failure& why) {
  for (cluster_operation* o : take_waiting()) o->complete(why, {});
}

CONFMAN_DECL void group_snapshots::act(node_id from, incoming_snapshot::step&& step) {
  if (step.write) step.write->file.erasures = offered_erasures_;
  if (step.write) owner_.receive_snapshot(*std::move(step.write));
  if (step.answer) send(from, *step.answer);
}

}  // namespace confman::detail
