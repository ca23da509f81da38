#pragma once

#include <algorithm>
#include <bit>
#include <utility>

#include "confman/detail/map/transaction_plan.hpp"
#include "confman/detail/partition/routing/route_texts.hpp"
#include "confman/detail/partition/routing/transaction_coordinator.hpp"

namespace confman::detail {

inline partition_write transaction_coordinator::write_to(const participant& p,
                                                         std::string_view items) const noexcept {
  partition_write write;
  write.partition = p.part.partition;
  write.deadline = deadline_;
  write.value = items;
  return write;
}

// Transaction recovery cleans up the records that are left by then.
inline tick_count transaction_coordinator::time_to_clean_up() const noexcept {
  return calls_.links.below.now() + 4 * calls_.links.options.resend_ticks;
}

inline void transaction_coordinator::begin() {
  name_.clear();
  for (const std::uint64_t half : {calls_.links.random.next(), calls_.links.random.next()})
    for (int shift = 60; shift >= 0; shift -= 4) name_ += "0123456789abcdef"[half >> shift & 15];
  name_ += "." + std::to_string(calls_.links.self.value());
  undecided_.timeout = std::max(undecided_.timeout, calls_.links.options.abandoned_ticks);
  undecided_.others.clear();
  for (participant& p : parts_) {
    p.locked_at = 0;
    p.may_be_locked = false;
    if (&p != &parts_[0]) undecided_.others.push_back(p.part.partition);
  }
  error_ = {};
  answer_ = {};
  answer_.partition = parts_[0].part.partition;
  prepare(0, 1, true);
}

// --- the first phase ---

inline void transaction_coordinator::prepare(std::size_t first, std::size_t end, bool waits) {
  pending_ = end - first;
  for (std::size_t i = first; i != end; ++i) {
    const intent_record intent{answer_.partition, undecided_.timeout, parts_[i].part.items};
    const std::string items = prepare_step(name_, intent, i == 0 ? &undecided_ : nullptr);
    partition_write write = write_to(parts_[i], items);
    write.waits_for_locks = waits;
    write.visible = parts_[i].part.needs_probe;
    calls_.writes.write(write, [this, self = shared_from_this(), i, waits](const stamped_result& result) {
      const bool unknown = result.code == errc::outcome_unknown;
      parts_[i].may_be_locked = !result.code || unknown;
      if (!result.code)
        parts_[i].locked_at = result.revision;
      else if (waits || result.code != errc::lock_taken)
        error_ = unknown ? errc::no_leader : result.code;
      arrived(&transaction_coordinator::prepared);
    });
  }
}

inline void transaction_coordinator::prepared() {
  if (error_) return fail(error_);
  const auto locked = [](const participant& p) { return p.locked_at != 0; };
  const auto missing = std::find_if_not(parts_.begin(), parts_.end(), locked);
  if (missing == parts_.end()) return probe();
  if (std::any_of(missing, parts_.end(), locked)) return begin_anew(true);
  const auto next = static_cast<std::size_t>(missing - parts_.begin());
  if (std::exchange(in_order_, true) || next + 1 == parts_.size()) return prepare(next, next + 1, true);
  prepare(next, parts_.size(), false);
}

// Nobody else changes what is locked, so any replica that has the intent can tell.
inline void transaction_coordinator::probe() {
  pending_ = 1;
  for (participant& p : parts_) {
    answer_.versions.raise(p.part.partition, p.locked_at);
    if (!p.part.needs_probe) continue;
    partition_query query;
    query.what = items_.empty() ? query_kind::read : query_kind::probe;
    query.at_least = p.locked_at;
    query.keys = items_.empty() ? p.keys : std::vector{intent_key(name_)};
    ++pending_;
    calls_.reads.ask(p.part.partition, std::move(query), deadline_,
                     [this, self = shared_from_this(), &p](query_reply&& reply) {
                       if (reply.code) error_ = reply.code == errc::timed_out ? errc::no_leader : reply.code;
                       answer_.time = std::max(answer_.time, hybrid_time(reply.stamp));
                       p.found = std::move(reply);
                       arrived(&transaction_coordinator::probed);
                     });
  }
  arrived(&transaction_coordinator::probed);
}

inline void transaction_coordinator::probed() {
  if (error_) return fail(error_);
  if (items_.empty()) {
    for (participant& p : parts_)
      answer_.entries.insert(answer_.entries.end(), p.found.entries.begin(), p.found.entries.end());
    return confirm();
  }
  std::uint32_t holds = 1, fits = ~0u;
  transaction_item item;
  for (transaction_reader reader(items_); reader.next(item);)
    if (item.kind == item_kind::otherwise) holds = holds << 1 | 1;
  transaction_outcome outcome;
  for (const participant& p : parts_) {
    if (!p.part.needs_probe) continue;
    const probe_result& found = p.found.probed;
    holds &= found.holds;
    fits &= found.fits;
    if (found.failed == 0 || found.failed > p.part.expectations.size()) continue;
    const std::uint32_t failed = p.part.expectations[found.failed - 1];
    if (outcome.failed == 0 || failed < outcome.failed) outcome.failed = failed;
  }
  outcome.branch = branch_ = static_cast<std::uint32_t>(holds == 0 ? 0 : std::countr_zero(holds));
  answer_.applied.previous_revision = outcome.packed();
  if (holds != 0 && (fits >> branch_ & 1) != 0) return decide();
  answer_.error.code = holds == 0 ? errc::compare_failed : errc::bad_option;
  confirm();
}

// --- the second phase ---

inline void transaction_coordinator::decide() {
  const std::string items = decide_step(name_, parts_[0].part.items, undecided_, branch_);
  calls_.writes.write(write_to(parts_[0], items),
                      [this, self = shared_from_this()](const stamped_result& result) {
                        if (result.code == errc::compare_failed) return begin_anew(false);
                        if (result.code && result.code != errc::outcome_unknown) return fail(result.code);
                        answer_.error.code = result.code;
                        answer_.applied.at = result.at;
                        answer_.time = hybrid_time(result.stamp);
                        answer_.versions.raise(answer_.partition, result.revision);
                        // Only the record knows whether it is committed: the locks must stay.
                        if (result.code) return answer();
                        ++calls_.links.counters.committed;
                        resolve();
                      });
}

inline void transaction_coordinator::resolve() {
  pending_ = 1;
  for (std::size_t i = 1; i < parts_.size(); ++i) {
    if (!parts_[i].may_be_locked) continue;
    ++pending_;
    const std::string items = resolve_step(name_, parts_[i].part.items, branch_);
    calls_.writes.write(write_to(parts_[i], items),
                        [this, self = shared_from_this(), i](const stamped_result& result) {
                          // After compare_failed, recovery has done it.
                          parts_[i].may_be_locked = result.code && result.code != errc::compare_failed;
                          if (parts_[i].may_be_locked) error_ = result.code;
                          if (result.code == errc::compare_failed && done_)
                            find_resolution(parts_[i], result.revision);
                          else if (!result.code)
                            answer_.versions.raise(parts_[i].part.partition, result.revision);
                          answer_.time = std::max(answer_.time, hybrid_time(result.stamp));
                          arrived(&transaction_coordinator::resolved);
                        });
  }
  arrived(&transaction_coordinator::resolved);
}

// Recovery has resolved the intent before the revision `latest`, and a probe names that entry. A replica that
// has forgotten it, or runs release 0.2.0, names its current revision instead.
inline void transaction_coordinator::find_resolution(const participant& p, std::uint64_t latest) {
  partition_query query;
  query.what = query_kind::probe;
  query.at_least = latest;
  query.keys = {intent_key(name_)};
  ++pending_;
  const partition_id partition = p.part.partition;
  calls_.reads.ask(partition, std::move(query), deadline_,
                   [this, self = shared_from_this(), partition, latest](query_reply&& reply) {
                     const std::uint64_t named = reply.code ? latest : reply.at.index.value();
                     answer_.versions.raise(partition, std::min(named, latest));
                     arrived(&transaction_coordinator::resolved);
                   });
}

// Later reads on this host must see the commit, so they wait for the locks that are left. Where get(key) may
// not wait, the commit is not acknowledged.
inline void transaction_coordinator::acknowledge() {
  route_links& links = calls_.links;
  for (std::size_t i = 1; i < parts_.size(); ++i) {
    const partition_id partition = parts_[i].part.partition;
    if (parts_[i].may_be_locked ? links.stays_local(partition)
                                : !links.may_show(partition, answer_.versions.changes_of(partition)))
      answer_.error = unconfirmed_commit(partition);
    else if (parts_[i].may_be_locked)
      links.floors().raise_locks(partition, parts_[i].locked_at);
  }
  answer();
}

// It is committed even if a partition couldn't be told. Reads that must see it wait for the lock there.
inline void transaction_coordinator::resolved() {
  const bool answers = bool(done_);
  if (answers) acknowledge();
  deadline_ = time_to_clean_up();
  if (std::exchange(error_, {})) return answers ? resolve() : void();
  const std::string items = forget_step(name_);
  partition_write write = write_to(parts_[0], items);
  write.visible = false;
  calls_.writes.write(write, [](const stamped_result&) {});
}

inline void transaction_coordinator::confirm() {
  const std::string items = decide_step(name_, parts_[0].part.items, undecided_, std::nullopt);
  calls_.writes.write(write_to(parts_[0], items),
                      [this, self = shared_from_this()](const stamped_result& result) {
                        if (result.code == errc::compare_failed) return begin_anew(false);
                        if (result.code)
                          return fail(result.code == errc::outcome_unknown ? errc::no_leader : result.code);
                        answer_.applied.at = result.at;
                        answer();
                      });
  roll_back(false);
}

// Precondition: no try to commit under this name can be applied any more.
inline void transaction_coordinator::roll_back(bool home_too) {
  for (std::size_t i = home_too ? 0 : 1; i < parts_.size(); ++i) {
    participant& p = parts_[i];
    if (!std::exchange(p.may_be_locked, false)) continue;
    const std::string items = i == 0 ? decide_step(name_, p.part.items, undecided_, std::nullopt)
                                     : resolve_step(name_, p.part.items, std::nullopt);
    partition_write write = write_to(p, items);
    write.deadline = time_to_clean_up();
    write.visible = false;
    calls_.writes.write(write, [](const stamped_result&) {});
  }
}

// Without `home_too`, recovery has aborted the transaction, so it needs more time.
inline void transaction_coordinator::begin_anew(bool home_too) {
  constexpr tick_count max_timeout = 64;
  roll_back(home_too);
  ++calls_.links.counters.restarted;
  if (!home_too)
    undecided_.timeout = std::min(2 * undecided_.timeout, max_timeout * calls_.links.options.abandoned_ticks);
  begin();
}

inline void transaction_coordinator::fail(std::error_code why) {
  roll_back(true);
  answer_ = {};
  answer_.partition = parts_[0].part.partition;
  // The sentence names the partition that stood in the way.
  for (auto p = parts_.rbegin(); p != parts_.rend(); ++p)
    if (p->locked_at == 0) answer_.partition = p->part.partition;
  answer_.error.code = why;
  answer();
}

inline void transaction_coordinator::answer() {
  answer_.applied.code = answer_.error.code;
  answer_.applied.revision = answer_.applied.at.index.value();
  std::exchange(done_, nullptr)(std::exchange(answer_, {}));
}

CONFMAN_DECL void transaction_coordinator::commit(const route_calls& calls,
                                                  std::vector<transaction_part> parts, std::string_view items,
                                                  tick_count deadline, route_handler done) {
  const auto self = std::make_shared<transaction_coordinator>(calls, deadline, std::move(done));
  self->items_ = items;
  for (transaction_part& part : parts) self->parts_.emplace_back().part = std::move(part);
  self->begin();
}

CONFMAN_DECL void transaction_coordinator::read(const route_calls& calls,
                                                const std::vector<std::string>& keys, tick_count deadline,
                                                route_handler done) {
  const auto self = std::make_shared<transaction_coordinator>(calls, deadline, std::move(done));
  for (const std::string& key : keys) {
    const partition_id partition = partition_of(key, calls.links.partitions());
    if (self->parts_.empty() || self->parts_.back().part.partition != partition) self->parts_.emplace_back();
    participant& p = self->parts_.back();
    p.part.partition = partition;
    p.part.needs_probe = true;
    append_item(p.part.items, {item_kind::expect_present, key, {}, 0});
    p.keys.push_back(key);
  }
  self->begin();
}

}  // namespace confman::detail
