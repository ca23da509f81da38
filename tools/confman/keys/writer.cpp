#include "keys/writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "changes/catalogs.hpp"
#include "confman/detail/map/history_quotas.hpp"
#include "exit_code.hpp"
#include "hosts/space_hints.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

constexpr std::size_t changes_shown = 30;  // before a question
// Each conflict over a layout record means that another import has succeeded.
constexpr int most_layout_attempts = 100;

[[noreturn]] void stop_plan(const failure& why, std::size_t done, std::size_t all) {
  if (done == 0) throw_if_refused(why);
  std::string text = why.what;
  if (why.code == errc::compare_failed) text = "a concurrent write conflicts with this command: " + text;
  if (done == 0 && exit_code_of(why.code) != exit_code::unknown)
    throw command_error(failure(why.code, text + ". Nothing was changed by this command"));
  throw command_error(
      exit_code::unknown,
      fmt::format("{0}. The cluster confirmed {2} of {1}; run the same command again to apply the rest", text,
                  counted(all, "change"), done));
}

// The quota also holds the versions of other keys, so half of it is already too much.
void mention_lost_history(const plan& changes) {
  std::size_t bytes = 0;
  const key_change* large = nullptr;
  for (const key_change& c : changes) {
    if (!c.before) continue;
    bytes += c.key.size() + c.before->size() + detail::kept_version_overhead;
    if (c.before->size() > detail::max_kept_value_bytes) large = &c;
  }
  if (bytes > detail::shared_history_quota / 2)
    tell(
        "confman: warning: this change is too large for the durable history, so `confman rollback` may be "
        "unable to "
        "undo it, and other keys may lose their history. Take a backup or an export first");
  else if (large != nullptr)
    tell(fmt::format(
        "confman: warning: the durable history keeps no value of more than 64 KiB, so `confman rollback` "
        "may be unable to undo the change of {}",
        word(large->key)));
}

}  // namespace

std::string actor_of(const invocation& asked) {
  return asked.has("actor") ? asked.text("actor") : printable(user_at_host());
}

writer::writer(cluster& to, const invocation& asked)
    : to_(to),
      asked_(asked),
      gate_(to, asked),
      actor_(actor_of(asked)),
      comment_(asked.text("comment")),
      plain_(asked.has("no-note")) {
  if (plain_ && asked.has("comment"))
    wrong_usage("--comment can't be combined with --no-note: remove one of them");
  std::erase(comment_, '\r');
  if (const char* const wrong = detail::wrong_note(actor_, comment_)) wrong_usage(wrong);
}

void writer::add_note(transaction& t) const {
  t.note(actor_, comment_);
}

std::optional<written> writer::try_transaction(transaction t) {
  if (plain_) return std::nullopt;
  add_note(t);
  failure error;
  const committed done = to_.commit(t, error);
  if (error.code == errc::compare_failed) error.what = word(done.failed_key) + " has changed";
  if (error.code != errc::format_unsupported) return written{error, done.revision, true, done.failed_key};
  tell(
      "confman: the cluster doesn't accept transactions yet, so keys are written one at a time, without "
      "actor and comment: " +
      error.what);
  plain_ = true;
  return std::nullopt;
}

written writer::write(const std::string& key, const std::optional<std::string>& value,
                      std::optional<std::uint64_t> if_revision) {
  transaction t;
  if (if_revision) t.expect(key, *if_revision);
  if (!if_revision && !value) t.expect_present(key);
  value ? t.put(key, *value) : t.erase(key);
  std::optional<written> noted = try_transaction(std::move(t));
  // A conflict and a refused value already name their key.
  if (noted && noted->error && noted->error.code != errc::compare_failed &&
      noted->error.code != errc::bad_value)
    noted->error.what.insert(0, (value ? "put " : "erase ") + detail::quoted(key) + ": ");
  if (noted && noted->error.code == errc::compare_failed && !if_revision) return {{}, 0, false};
  // A value may be larger than any transaction. The library refuses those that are too large for a put, too.
  const bool too_large =
      noted && (noted->error.code == errc::value_too_large || noted->error.code == errc::bad_option);
  if (noted && !too_large) return *noted;
  const written plain = to_.write(key, value, if_revision);
  if (too_large && !plain.error)
    tell(
        fmt::format("confman: the value of {} is too large for a transaction, so it was written "
                    "without actor and comment (only transactions can record them)",
                    word(key)));
  return plain;
}

// A commit across partitions also stores its locks, so it has room for fewer changes.
std::vector<std::span<const key_change>> writer::steps_of(const plan& changes) {
  if (!to_.on_partitions()) return parts_of(changes, max_transaction_bytes);
  return parts_of(changes, max_transaction_bytes / 2, max_transaction_items / 4);
}

std::uint64_t writer::carry_out(const plan& changes) {
  progress_bar bar("writing", progress_bar::unit::keys);
  std::size_t done = 0;
  std::uint64_t revision = 0;
  const auto count = [&](const written& outcome, std::size_t keys) {
    if (outcome.error) stop_plan(outcome.error, done, changes.size());
    revision = outcome.revision;
    bar.show(done += keys, changes.size());
  };
  for (const std::span<const key_change> part : steps_of(changes)) {
    if (const auto outcome = part.size() > 1 ? try_transaction(transaction_of(part)) : std::nullopt)
      count(*outcome, part.size());
    else
      for (const key_change& c : part) count(write(c.key, c.after, c.before_revision), 1);
  }
  return revision;
}

std::optional<std::uint64_t> writer::carry_out_together(const plan& changes, layout_update& update) {
  for (int attempt = 0; attempt < most_layout_attempts && !plain_; ++attempt) {
    plan records;
    try {
      records = update.plan_after(changes).changes;
    } catch (const failure_exception& error) {
      stop_plan(failure(error.code(), error.what()), 0, changes.size());
    }
    if (records.empty()) return carry_out(changes);
    transaction both = transaction_of(records, transaction_of(changes));
    add_note(both);
    if (both.problem()) break;
    const std::optional<written> outcome = try_transaction(std::move(both));
    if (!outcome) break;
    const std::error_code code = outcome->error.code;
    if (!code) {
      clean_up(update);
      return outcome->revision;
    }
    if (code == errc::compare_failed && outcome->failed_key.starts_with(layout_root)) continue;
    // The records may be the cause of these errors.
    if (code == errc::not_allowed || code == errc::state_full || code == errc::value_too_large ||
        code == errc::bad_option)
      break;
    stop_plan(outcome->error, 0, changes.size());
  }
  return std::nullopt;
}

written writer::write_records(const plan& records) {
  written last;
  for (const std::span<const key_change> part : steps_of(records)) {
    if (const auto outcome = part.size() > 1 ? try_transaction(transaction_of(part)) : std::nullopt) {
      last = *outcome;
      if (last.error) return last;
      continue;
    }
    for (const key_change& c : part) {
      last = write(c.key, c.after, c.before_revision);
      if (last.error) return last;
    }
  }
  return last;
}

writer::stored_layouts writer::store_layouts(layout_update& update) {
  constexpr std::size_t least_record_bytes = 128;
  std::size_t record_bytes = usual_record_bytes;
  failure why;
  try {
    for (int attempt = 0; attempt < most_layout_attempts; ++attempt) {
      const layout_plan next = update.plan_after({}, record_bytes);
      const written last = write_records(next.changes);
      why = last.error;
      if (!why && !next.changes.empty()) clean_up(update);
      if (!why) return {.revision = last.revision};
      if (!next.differs) return {};  // Outdated records do no harm.
      // The members may have a low options.max_value_bytes.
      if (why.code == errc::value_too_large && record_bytes > least_record_bytes)
        record_bytes /= 2;
      else if (why.code != errc::compare_failed)
        break;
    }
  } catch (const failure_exception& error) {
    why = failure(error.code(), error.what());
  } catch (const command_error& error) {
    why = failure(error.cause(), error.what());
  }
  update.tell_not_stored(why);
  const exit_code code = exit_code_of(why.code);
  const bool is_specific = code == exit_code::unknown || code == exit_code::not_allowed;
  return {.outcome = is_specific ? code : exit_code::not_done};
}

void writer::clean_up(layout_update& update) {
  try {
    (void)write_records(update.plan_cleanup());
  } catch (const std::runtime_error&) {
    return;  // The command has succeeded, and a later import tries again.
  }
}

void writer::propose_only_layouts(layout_update& update) {
  const bool differs = update.plan_after({}).differs, dry = asked_.has("dry-run");
  if (!differs) {
    tell("there is nothing to change");
    if (!dry && asked_.has("yes")) store_layouts(update);  // This removes damaged and outdated records.
    return;
  }
  tell("there is nothing to change in the keys and values, but the stored types and names differ");
  if (dry) return;
  // A script that passes no --yes relies on success if no key changes.
  if (!asked_.has("yes") && !can_ask()) return tell("add --yes to update them");
  confirm(asked_, "This will update the types and names that `confman export --typed` uses. Continue?");
  if (const exit_code outcome = store_layouts(update).outcome; outcome != exit_code::done)
    throw command_error(outcome, "the import has failed, because the types and names were its only change");
  tell("updated the types and names");
}

void writer::roll_out(const plan& changes, layout_update* update) {
  transaction t = transaction_of(changes);
  add_note(t);
  // The layouts describe the new values, so they must wait for the promotion.
  const bool ends_early = asked_.has("detach") || gate_.pauses();
  if (update && ends_early && update->plan_after(changes).differs)
    tell(
        "confman: with --detach or a pause, the types and names for `confman export --typed` are not "
        "updated: after the "
        "promotion, run this command again without --stages");
  gate_.roll_out(t, [&] {
    if (update) store_layouts(*update);
  });
}

void writer::propose(plan changes, layout_update* update, const std::vector<std::string>& notes) {
  const bool json = asked_.has("json");
  gate_.check(changes);
  const std::string space = in_which_space(to_);
  if (!changes.empty()) {
    // The plan is sorted, so all of its keys begin with what the first and the last have in common.
    std::string common = changes.front().key;
    common.erase(std::ranges::mismatch(common, changes.back().key).in1, common.end());
    changes = read_secrets(to_, common).marked(std::move(changes));
  }
  if (!to_.on_partitions()) mention_lost_history(changes);
  if (changes.empty() || asked_.has("dry-run")) {
    print(json ? plan_json(changes, 0, notes) : plan_text(changes, changes.size()));
    if (changes.empty() && update) return propose_only_layouts(*update);
    return tell(changes.empty() ? "there is nothing to change"
                                : "this would " + plan_summary(changes, false) + space);
  }
  const std::size_t steps = steps_of(changes).size();
  const std::string in_steps = steps == 1 ? "" : fmt::format(", in {} steps (not atomically)", steps);
  if (!asked_.has("yes")) {
    std::string shown = plan_text(changes, changes_shown);
    shown.pop_back();
    tell(shown);
  }
  confirm(asked_, fmt::format("This will {}{}{}. Continue?", plan_summary(changes, false), space,
                              gate_.rolls_out() ? ", by a rollout" : in_steps));
  if (gate_.rolls_out()) return roll_out(changes, update);
  const std::optional<std::uint64_t> together =
      update && steps == 1 ? carry_out_together(changes, *update) : std::nullopt;
  std::uint64_t revision = together ? *together : carry_out(changes);
  // A rollback to the printed revision must find the layouts, too.
  if (update && !together) revision = std::max(revision, store_layouts(*update).revision);
  if (to_.on_partitions()) revision = 0;  // Each partition has its own.
  const std::string at = revision == 0 ? "" : fmt::format(": revision {}", revision);
  gate_.report(revision, fmt::format("{}{}{}{}\n", plan_summary(changes, true), space, in_steps, at),
               [&](json_line& line) { add_plan(line, changes, revision, notes); });
}

}  // namespace confman::cli
