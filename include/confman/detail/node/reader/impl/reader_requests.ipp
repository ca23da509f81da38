#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/client/retry_rules.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/detail/node/reader/reader_requests.hpp"

namespace confman::detail {

// Deadlines are checked at this interval.
inline constexpr std::chrono::milliseconds reader_sweep{50};

[[nodiscard]] inline std::int64_t order_of(std::uint64_t revision) noexcept {
  return static_cast<std::int64_t>(std::min<std::uint64_t>(revision, INT64_MAX));
}

// Reverses explain_commit().
[[nodiscard]] inline apply_result as_applied(const commit_result& done) {
  apply_result outcome;
  outcome.at = done.at;
  outcome.revision = done.revision;
  outcome.previous_revision = transaction_outcome{done.branch, done.failed ? *done.failed + 1 : 0}.packed();
  return outcome;
}

CONFMAN_DECL void reader_requests::waiter::complete(std::error_code instead) const {
  if (read) return read->complete(instead);
  instead ? write->complete(instead, {}) : write->complete(code, outcome);
}

CONFMAN_DECL reader_requests::reader_requests(const event_loop& on, write_sender& members,
                                              const map_reader& map, const reader_options& o,
                                              std::function<void()> answered,
                                              std::function<void(const failure&)> refused)
    : loop_(on),
      members_(members),
      map_(map),
      options_(o),
      answered_(std::move(answered)),
      refused_(std::move(refused)) {}

CONFMAN_DECL bool reader_requests::full() const noexcept {
  return sent_.size() + for_time_.size() + for_revision_.size() + for_age_.size() >=
         options_.max_pending_requests;
}

// --- writes

CONFMAN_DECL void reader_requests::accept(write_operation& write, const failure& problem) {
  result<command_view> command = only_for_members("leases, locks or ephemeral keys");
  if (!write.live) command = decode(write.command);
  if (!command) {
    write.why = command.error().what;
    return write.complete(command.error().code, {});
  }
  // Another cluster would accept the write, and evaluate its conditions against unrelated revisions.
  if (problem.code == errc::wrong_cluster || problem.code == errc::history_lost) {
    write.why = "nothing was written, because " + problem.what;
    return write.complete(problem.code, {});
  }
  if (failure why = full() ? failure(errc::busy) : send(write, *command)) {
    if (why.code != errc::busy) refused_(why);
    write.why = std::move(why.what);
    write.complete(why.code, {});
  }
}

CONFMAN_DECL failure reader_requests::send(write_operation& write, const command_view& command) {
  const command_kind kind = command.kind;
  if (needs_member(command))
    return only_for_members("explicit sessions (a reader's writes are already applied exactly once)");
  const bool held_here = kind == command_kind::transaction || command.key.starts_with(options_.prefix);
  // update() would retry forever, because it cannot see the key that it compares.
  if ((kind == command_kind::compare_exchange || kind == command_kind::compare_erase) && !held_here)
    return {errc::bad_option, "this reader holds only the keys with the prefix " +
                                  detail::quoted(options_.prefix) +
                                  ", so it can't make a conditional write to " + detail::quoted(command.key) +
                                  worded(": use reader::client(), or widen [[reader_options.prefix]]")};
  const std::int64_t number = ++last_number_;
  if (kind != command_kind::transaction) {
    members_.send_write(command, [this, number](std::error_code code, const apply_result& outcome) {
      written(number, code, outcome);
    });
  } else {
    const result<transaction> items = transaction::decoded(command.value);
    if (!items) return items.error();
    members_.send_commit(*items, [this, number](std::error_code code, const commit_result& outcome) {
      written(number, code, as_applied(outcome));
    });
  }
  sent_.emplace(number, waiter{.write = &write, .held_here = held_here});
  return {};
}

CONFMAN_DECL void reader_requests::written(std::int64_t number, std::error_code code,
                                           const apply_result& outcome) {
  const auto found = sent_.extract(number);
  if (!found) return;
  waiter& one = found.mapped();
  one.code = code;
  one.outcome = outcome;
  // A write that ends with compare_failed also waits, so that the caller can read the conflicting value.
  if (code && code != errc::compare_failed) {
    one.write->why = message_for(code);
    return one.complete({});
  }
  if (!one.held_here) return one.complete({});
  one.deadline = reader_time(loop_) + options_.request_timeout;
  for_revision_.emplace(order_of(outcome.at.index.value()), one);
  answered_();
}

CONFMAN_DECL std::string reader_requests::message_for(std::error_code code) {
  const failure last = members_.last_client_failure();
  if (last.code != code) return {};
  if (needs_operator(code)) refused_(last);
  return last.what;
}

// --- reads

CONFMAN_DECL void reader_requests::accept(read_operation& read, std::uint64_t ticket) {
  if (full()) return read.complete(errc::busy);
  const instant now = reader_time(loop_);
  const waiter one{.read = &read, .deadline = now + options_.request_timeout, .ticket = ticket};
  if (read.mode == read_mode::read_index)
    for_time_.emplace(now.count(), one);
  else
    for_revision_.emplace(order_of(read.token.index.value()), one);
}

CONFMAN_DECL void reader_requests::accept(read_operation& read, readers::duration max_age) {
  if (full()) return read.complete(errc::busy);
  for_age_.emplace(max_age.count(), waiter{.read = &read});
}

// --- deadlines, cancellation and shutdown

CONFMAN_DECL readers::instant reader_requests::complete_due(std::optional<instant> fresh_as_of,
                                                            std::optional<std::uint64_t> proved_ticket,
                                                            instant now) {
  const auto complete = [](waiters& all, waiters::iterator from, waiters::iterator to) {
    while (from != to) all.extract(from++).mapped().complete({});
  };
  if (fresh_as_of) {
    complete(for_age_, for_age_.lower_bound((now - *fresh_as_of).count()), for_age_.end());
    // The age is only a fallback, because it can be too low if the clocks run at different rates.
    const auto is_unproved = [&](const auto& each) {
      return proved_ticket ? each.second.ticket > *proved_ticket : each.first >= fresh_as_of->count();
    };
    complete(for_time_, for_time_.begin(), std::find_if(for_time_.begin(), for_time_.end(), is_unproved));
  }
  if (for_time_.empty() && for_revision_.empty()) return instant::max();
  complete(for_revision_, for_revision_.begin(), for_revision_.upper_bound(order_of(map_.revision())));
  if (now >= sweep_at_) expire_overdue(now);
  return sweep_at_;
}

CONFMAN_DECL void reader_requests::expire_overdue(instant now) {
  sweep_at_ = now + reader_sweep;
  for (waiters* const all : {&for_time_, &for_revision_})
    for (auto next = all->begin(); next != all->end();) {
      const auto each = next++;
      if (each->second.deadline > now) continue;
      const waiter late = all->extract(each).mapped();
      if (late.read || late.code) {
        late.complete(late.read ? errc::timed_out : errc::compare_failed);
        continue;
      }
      late.write->why = "the write was committed as revision " + std::to_string(late.outcome.revision) +
                        worded(
                            ", but this reader didn't receive that revision within "
                            "[[reader_options.request_timeout]]: see the reader's status()");
      late.complete(errc::outcome_unknown);
    }
}

CONFMAN_DECL void reader_requests::cancel(std::uint64_t operation, std::error_code why) {
  for (waiters* const all : {&sent_, &for_time_, &for_revision_, &for_age_})
    for (auto each = all->begin(); each != all->end(); ++each)
      if (const waiter& one = each->second; (one.read ? one.read->id : one.write->id) == operation)
        return all->extract(each).mapped().complete(why);
}

// The successor's higher revision would otherwise pass for the arrival of a write that the restore has lost.
CONFMAN_DECL void reader_requests::on_cluster_replaced() {
  for (waiters* const all : {&sent_, &for_revision_})
    for (auto next = all->begin(); next != all->end();) {
      const auto each = next++;
      if (each->second.read) continue;
      const waiter lost = all->extract(each).mapped();
      lost.write->why =
          "the cluster was restored while this write was pending, so the write may be lost: read the key, "
          "and "
          "repeat the write if necessary";
      lost.complete(errc::outcome_unknown);
    }
}

CONFMAN_DECL void reader_requests::end() {
  for (waiters* const all : {&sent_, &for_time_, &for_revision_, &for_age_})
    for (const auto& [order, one] : std::exchange(*all, {}))
      one.complete(one.read ? errc::stopped : errc::outcome_unknown);
}

}  // namespace confman::detail
