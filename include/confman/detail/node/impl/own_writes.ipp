#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/node/own_writes.hpp"

namespace confman::detail {

// Returns the command with its whole value, if it changes keys or must not overtake such a change.
[[nodiscard]] inline std::optional<command_view> change_in(const write_operation& write) {
  result<command_view> command =
      write.client || write.live ? failure(errc::bad_command) : decode(write.command);
  if (!command ||
      (command->kind > command_kind::compare_erase && command->kind != command_kind::transaction &&
       command->kind != command_kind::session_close))
    return {};
  if (command->upload != 0) command->value = write.uploaded.view();
  return *command;
}

CONFMAN_DECL own_writes::~own_writes() {
  for (const waiter& one : waiting_) one.write->abandon();
}

CONFMAN_DECL bool own_writes::may_be_covered(const command_view& command) const {
  return command.kind == command_kind::transaction ? may_change(command.value, last_.may_cover)
                                                   : last_.may_cover(command.key);
}

CONFMAN_DECL void own_writes::add(write_operation& write, std::optional<std::uint64_t> catalogs) {
  const std::optional<command_view> command = change_in(write);
  if (!command) return to_.submit(write);
  const bool passes = command->kind == command_kind::session_close ||
                      (last_.may_cover && catalogs == last_.catalogs && !may_be_covered(*command));
  if (passes && waiting_.empty()) return to_.submit(write);
  if (waiting_.size() >= capacity_) return write.complete(errc::busy, {});
  waiting_.push_back({&write, 0, passes});
  if (catalogs && !passes) ask(waiting_.back());
}

CONFMAN_DECL void own_writes::ask(waiter& about) {
  const command_view command = change_in(*about.write).value_or(command_view());
  const bool puts = command.kind == command_kind::put || command.kind == command_kind::compare_exchange;
  about.number = ++numbers_;
  to_.ask({about.number,
           command.kind == command_kind::transaction ? std::string(command.value)
                                                     : items_of_write(command.key, puts, command.value),
           command.session, command.sequence});
}

CONFMAN_DECL void own_writes::on_verdict(verdict got) {
  const auto found = std::find_if(waiting_.begin(), waiting_.end(),
                                  [&got](const waiter& one) { return one.number == got.number; });
  if (found != waiting_.end()) found->passed = true;
  if (found != waiting_.end() && got.refused) {
    write_operation& write = *found->write;
    waiting_.erase(found);
    write.why = std::move(got.refused.what);
    write.complete(got.refused.code, {});
  }
  if (got.may_cover) last_ = std::move(got);
  submit_passed();
}

CONFMAN_DECL void own_writes::submit_passed() {
  while (!waiting_.empty() && waiting_.front().passed) {
    write_operation& next = *waiting_.front().write;
    waiting_.pop_front();
    to_.submit(next);
  }
}

CONFMAN_DECL void own_writes::work(tick_count now, bool has_own_catalog) {
  // The writes that wait for the member's catalog come first.
  if (has_own_catalog && !waiting_.empty() && waiting_.front().number == 0)
    for (waiter& one : waiting_)
      if (one.number == 0 && !one.passed) ask(one);
  while (!waiting_.empty() && waiting_.front().write->deadline <= now) {
    write_operation& late = *waiting_.front().write;
    waiting_.pop_front();
    late.why =
        "the write was not validated in time, and has not been sent: check that a majority of the voters "
        "runs, and that no `check` function hangs";
    late.complete(errc::no_leader, {});
    submit_passed();
  }
}

CONFMAN_DECL void own_writes::end(std::optional<std::uint64_t> id, std::error_code why) {
  const auto stays = [id](const waiter& one) { return id && one.write->id != *id; };
  const auto first = std::stable_partition(waiting_.begin(), waiting_.end(), stays);
  const std::deque<waiter> ended(first, waiting_.end());
  waiting_.erase(first, waiting_.end());
  for (const waiter& one : ended) one.write->complete(why, {});
  submit_passed();
}

}  // namespace confman::detail
