#include <algorithm>

#include "confman/sim/detail/history.hpp"

namespace confman::sim::detail {

history::call_id history::begin(node_id at, call_kind kind, std::uint32_t key, std::uint64_t token) {
  const call_id id = calls_.size();
  call c;
  c.kind = kind;
  c.key = key;
  c.floor = kind == call_kind::read_at_least ? token
            : kind == call_kind::read_local  ? shown_[at.value()]
                                             : floor_;
  calls_.push_back(c);
  if (record_) {
    recorded_call r;
    r.at = at;
    r.called = trace_.now();
    r.write = !is_read(kind);
    using freshness = recorded_call::freshness;
    r.fresh = kind == call_kind::read_local      ? freshness::local
              : kind == call_kind::read_at_least ? freshness::at_least
                                                 : freshness::linearizable;
    r.at_least = token;
    if (!r.write) r.key = key_name(key);
    record_->push_back(std::move(r));
  }
  trace_.note(step::called, at, id, static_cast<std::uint64_t>(kind), key);
  return id;
}

void history::on_sent(call_id id, const command_view& command, std::string_view value) {
  if (!record_) return;
  recorded_call& r = (*record_)[id];
  r.sent = true;
  r.command = command.kind;
  r.key = command.key;
  r.value = value;
  r.expected_revision = command.expected_revision;
  r.session = command.session;
  r.sequence = command.sequence;
}

recorded_call* history::recorded(call_id id, recorded_call::ending end) {
  if (!record_) return nullptr;
  recorded_call& r = (*record_)[id];
  r.end = end;
  r.returned = trace_.now();
  return &r;
}

std::string history::key_name(std::uint32_t key) {
  // Some keys are prefixes of others.
  return "/k" + std::string(key % 3, '/') + std::to_string(key);
}

std::string history::value_of(call_id id) const {
  std::string value = std::to_string(id) + ' ';
  const std::size_t size = static_cast<std::size_t>(id * 2654435761u % (plan_.max_value_bytes + 1));
  while (value.size() < size) value += static_cast<char>('a' + (value.size() * 7 + id) % 26);
  return value;
}

void history::on_applied(node_id node, const entry& e, const apply_result& result) {
  const auto index = static_cast<std::size_t>(e.index.value());
  counts_.add(counted::applied);
  if (index == applied_.size()) replay(node, e, result);
  if (index >= applied_.size())
    trace_.fail(invariant::state_machine_safety, "node " + std::to_string(node.value()) + " applies " +
                                                     std::to_string(index) + " after " +
                                                     std::to_string(applied_.size() - 1));
  const effect& expected = applied_[index];
  if (result.code != expected.code || result.at != expected.at ||
      (expected.by != 0 && result.previous_revision != expected.previous))
    trace_.fail(invariant::state_machine_safety,
                "node " + std::to_string(node.value()) + " applies entry " + std::to_string(index) +
                    " with '" + result.code.message() + "', previous revision " +
                    std::to_string(result.previous_revision) + "; a replay gives '" +
                    expected.code.message() + "', " + std::to_string(expected.previous));
}

// The first node to execute an entry: what should happen, by a model that is much simpler than the map.
void history::replay(node_id node, const entry& e, const apply_result& result) {
  effect done;
  done.at = {e.term, e.index};
  done.term = e.term;
  const std::uint64_t index = e.index.value();
  const confman::result<command_view> command = e.type == entry_type::command ? decode(e.payload) : failure();
  if (command && command->kind == command_kind::raise_format) {
    // A leader's own, which no clock has seen.
  } else if (command && command->kind == command_kind::time) {
    time_ = std::max<std::int64_t>(command->timestamp, time_ == 0 ? 1 : stamp_of(index, 0));
    timed_at_ = index;
  } else if (command && command->kind == command_kind::live_end) {
    end_live(*command, done);  // a leader's own, too
  } else if (command && command->kind == command_kind::live_revoke && command->timestamp == 0) {
    replay_live(*command, done);  // a member revokes a session of its own directory
  } else if (command) {
    const call_id id = call_of(command->timestamp);
    if (id == 0 || id >= calls_.size())
      trace_.fail(invariant::exactly_once, "a command of nobody was applied at " + std::to_string(index));
    call& c = calls_[id];
    if (!confman::detail::is_of_live_sessions(command->kind)) {  // those don't move the time of the log
      sessions_.pass(command->author.value(), command->timestamp);
      uploads_.expire(index, sessions_.now());
    }
    const bool session_control = c.kind == call_kind::session_control;
    if (command->session != 0 && !session_control && replay_session(*command, c, done, result))
      return applied_.push_back(done);
    if (c.applied != 0)
      trace_.fail(invariant::exactly_once, "write " + std::to_string(id) + " is applied at " +
                                               std::to_string(c.applied) + " and at " +
                                               std::to_string(index));
    if (c.state == status::refused || c.withdrawn)
      trace_.fail(invariant::exactly_once,
                  "write " + std::to_string(id) + " was refused as certainly not applied, node " +
                      std::to_string(node.value()) + " applies it at " + std::to_string(index));
    if (index <= c.floor)
      trace_.fail(invariant::linearizable, "write " + std::to_string(id) + " is applied at " +
                                               std::to_string(index) + ", before an operation at " +
                                               std::to_string(c.floor) + " that had ended when it began");
    c.applied = index;
    done.by = id;
    replay_command(*command, c, done);
    if (command->session != 0 && !session_control && done.code != errc::upload_expired)
      sessions_.remember(command->session, command->sequence);
  } else if (e.type == entry_type::command) {
    done.code = errc::bad_command;
  }
  applied_.push_back(done);
}

[[nodiscard]] inline bool erases(const command_view& c) noexcept {
  return c.kind == command_kind::erase || c.kind == command_kind::compare_erase;
}
[[nodiscard]] inline bool compares(const command_view& c) noexcept {
  return c.kind == command_kind::compare_exchange || c.kind == command_kind::compare_erase;
}

// What a command does to the model.
void history::replay_command(const command_view& command, call& c, effect& done) {
  const std::uint64_t index = done.at.index.value();
  if (c.kind == call_kind::application) return replay_application(command, done);
  if (c.kind == call_kind::session_control) {
    const bool closes = command.kind == command_kind::session_close;
    counts_.add(closes ? counted::sessions_closed : counted::sessions_kept_alive);
    const bool alive = closes ? sessions_.close(command.session)
                              : sessions_.keep_alive(command.session, command.acknowledged);
    if (!alive) done.code = errc::session_expired;
    return;
  }
  if (c.kind == call_kind::open_session || c.kind == call_kind::piece) {
    if (c.kind == call_kind::open_session)
      counts_.add(counted::sessions_evicted, sessions_.open(index, command.time_to_live_ms));
    if (c.kind == call_kind::piece && !uploads_.add(command, index, sessions_.now()))
      done.code = errc::upload_expired;
    return;
  }
  if (confman::detail::is_of_live_sessions(command.kind)) return replay_live(command, done);
  if (command.kind == command_kind::transaction) return replay_transaction(command, done);
  done.previous = revision_of(c.key);
  const bool there = command.upload == 0 || uploads_.complete(command, index, sessions_.now());
  if (command.upload != 0) counts_.add(there ? counted::uploads : counted::uploads_expired);
  if (!there)
    done.code = errc::upload_expired;
  else if (detail::compares(command) && command.expected_revision != done.previous)
    done.code = errc::compare_failed;
  else if (const bool exists = !detail::erases(command); exists || done.previous != 0) {
    if (command.upload != 0) uploads_.take(command);
    add_change(c.key, exists, done, command.timestamp);
  }
}

std::uint32_t history::number_of(std::string_view name) {
  const auto known = numbers_.find(name);
  if (known != numbers_.end()) return known->second;
  const auto number = static_cast<std::uint32_t>(names_.size());
  names_.emplace_back(name);
  keys_.emplace_back();
  numbers_.emplace(name, number);
  return number;
}

void history::add_change(std::uint32_t key, bool exists, const effect& done, std::int64_t timestamp,
                         std::size_t with_note, std::uint64_t owner) {
  std::vector<change>& all = keys_[key];
  const std::uint64_t index = done.at.index.value();
  const bool anew = revision_of(key) == 0;
  const std::size_t place = changes_.size();
  together_ = place != 0 && changes_.back().index == index ? together_ + 1 : 1;
  most_together_ = std::max(most_together_, together_);
  changes_.push_back({index, done.term, key, exists, exists ? done.by : all.back().by, with_note,
                      stamp_of(index, timestamp)});
  all.push_back({index, exists, done.by, anew ? index : all.back().created, anew ? 1 : all.back().writes + 1,
                 place, owner});
}

// Live sessions as they should be: no clock ends them, only an entry does, and what they own goes with them.
void history::replay_live(const command_view& command, effect& done) {
  const std::uint64_t session = confman::detail::packed_number(command.value, 0);
  if (command.kind == command_kind::live_revoke) {
    if (!live_.contains(session)) done.code = errc::session_expired;
    return counts_.add(counted::live_sessions_revoked, live_.contains(session) ? 1 : 0);
  }
  // All are of one cluster, whose first live session sets this.
  if (fence_base_ == 0) {
    const std::uint64_t index = done.at.index.value();
    const std::int64_t now =
        std::max<std::int64_t>({0, command.timestamp, time_ == 0 ? 0 : stamp_of(index, 0)});
    fence_base_ = static_cast<std::uint64_t>(now) > index ? static_cast<std::uint64_t>(now) - index
                                                          : std::uint64_t{1} << 40;
  }
  live_.insert(done.at.index.value());
  counts_.add(counted::live_sessions);
  done.previous = fence_base_;
}

void history::end_live(const command_view& command, const effect& done) {
  for (std::size_t i = 0; i < confman::detail::count_packed(command.value); ++i) {
    const std::uint64_t session = confman::detail::packed_number(command.value, i);
    if (live_.erase(session) == 0) continue;
    counts_.add(counted::live_sessions_ended);
    for (const auto& [name, key] : numbers_)
      if (owner_of(key) == session) add_change(key, false, done, command.timestamp);
  }
}

// The same for keys that aren't known beforehand.
void history::replay_application(const command_view& command, effect& done) {
  if (is_clients_key(command.key))
    trace_.fail(invariant::harness,
                "an application writes to a key of the world's clients: " + std::string(command.key));
  application_writes_ = true;
  const auto key = own_.find(command.key);
  done.previous = key == own_.end() ? 0 : key->second;
  if (detail::compares(command) && command.expected_revision != done.previous)
    done.code = errc::compare_failed;
  else if (!detail::erases(command))
    own_[std::string(command.key)] = done.at.index.value();
  else if (key != own_.end())
    own_.erase(key);
}

// One effect per session and sequence number: what comes again gets the first answer, or the session is gone
// for good: when log time says so, not before and not later. True: this entry has no effect.
bool history::replay_session(const command_view& command, call& c, effect& done, const apply_result& result) {
  const auto fail = [&](const char* why) {
    trace_.fail(invariant::exactly_once, "a write of a session, applied at " + std::to_string(c.applied) +
                                             " (0: not yet), comes again at " +
                                             std::to_string(done.at.index.value()) + " and " + why);
  };
  using verdict = session_model::verdict;
  const verdict what = sessions_.use(command.session, command.sequence, command.acknowledged);
  const bool expired = what == verdict::expired;
  if (!expired && result.code == errc::session_expired) fail("finds its session expired, before its time");
  if (expired && result.code != errc::session_expired) fail("finds its session, whose time is over");
  if ((what == verdict::full) != (result.code == errc::busy)) fail("finds its session full, or should have");
  if (what == verdict::full) {
    counts_.add(counted::sessions_full);
    done.code = errc::busy;
    return true;
  }
  if (result.code == errc::session_expired) {
    counts_.add(counted::sessions_expired);
    c.expired = done.at.index.value();
    done.code = errc::session_expired;
    return true;
  }
  if (c.expired != 0) fail("its session is there again");
  if (c.applied == 0) return false;
  const effect& first = applied_[c.applied];
  if (result.at != first.at || result.code != first.code || result.previous_revision != first.previous)
    fail("gets another answer than before, or has another effect");
  counts_.add(counted::session_replays);
  done.at = first.at;
  done.code = first.code;
  done.previous = first.previous;
  return true;
}

[[nodiscard]] inline bool says_not_applied(std::error_code code) noexcept {
  return code == errc::not_leader || code == errc::no_leader || code == errc::busy || code == errc::stopped;
}

void history::on_refused(node_id node, call_id id, std::error_code code) {
  call& c = calls_[id];
  if (c.times_sent_again != 0 || !detail::says_not_applied(code)) return;
  if (c.applied != 0)
    trace_.fail(invariant::exactly_once, "write " + std::to_string(id) + " is refused by node " +
                                             std::to_string(node.value()) + " ('" + code.message() +
                                             "') and was applied at " + std::to_string(c.applied));
  c.withdrawn = true;
}

void history::on_again(node_id node, call_id id) {
  calls_[id].withdrawn = false;
  ++calls_[id].times_sent_again;
  trace_.note(step::called, node, id, 100, calls_[id].key);
  ++calls_[id].sent_again;
  counts_.add(counted::session_retries);
}

void history::on_write(node_id node, call_id id, std::error_code code, const apply_result& result) {
  call& c = calls_[id];
  trace_.note(step::answered, node, id, static_cast<std::uint64_t>(code.value()), result.revision);
  if (c.state != status::open)
    trace_.fail(invariant::harness, "write " + std::to_string(id) + " was answered twice");
  // What became of it, and not only that it failed.
  const bool told = !code || code == errc::compare_failed ||
                    (c.kind == call_kind::live && (code == errc::session_expired || code == errc::key_owned));
  if (!told && (code == errc::outcome_unknown || code == errc::timed_out || code == errc::storage_failed ||
                code == errc::log_diverged || code == errc::session_expired || code == errc::upload_expired ||
                c.sent_again != 0)) {
    if (code == errc::session_expired && c.applied != 0 && c.sent_again == 0 &&
        c.kind != call_kind::session_control)
      trace_.fail(invariant::exactly_once, "write " + std::to_string(id) + " was applied at " +
                                               std::to_string(c.applied) +
                                               " and is answered that its session had expired");
    c.state = status::unknown;
    (void)recorded(id, recorded_call::ending::unknown);
    return counts_.add(counted::unknown_writes);
  }
  if (!told) {
    c.state = status::refused;
    (void)recorded(id, recorded_call::ending::refused);
    counts_.add(code == errc::busy ? counted::busy : counted::refused_writes);
    if (c.applied != 0)
      trace_.fail(invariant::exactly_once, "write " + std::to_string(id) + " is refused ('" + code.message() +
                                               "') and was applied at " + std::to_string(c.applied));
    return;
  }
  c.state = status::done;
  c.answered = result.at;
  if (recorded_call* const r = recorded(id, recorded_call::ending::answered)) {
    r->code = code;
    r->place = result.at;
    r->previous_revision = result.previous_revision;
  }
  counts_.add(counted::acknowledged);
  if (code) counts_.add(counted::compare_failed);
  const std::uint64_t index = result.at.index.value();
  if (c.applied == 0 || c.applied != index || applied_[index].term != result.at.term)
    trace_.fail(invariant::no_lost_acknowledgement,
                "write " + std::to_string(id) + " is acknowledged at index " + std::to_string(index) +
                    ", it was applied at " + std::to_string(c.applied) + " (0: nowhere)");
  floor_ = std::max(floor_, index);
  const effect& e = applied_[index];
  if (c.kind == call_kind::open_session || c.kind == call_kind::piece) return;
  if (e.code != code || e.previous != result.previous_revision)
    trace_.fail(invariant::linearizable, "write " + std::to_string(id) + " is answered '" + code.message() +
                                             "', previous revision " +
                                             std::to_string(result.previous_revision) + "; a replay gives '" +
                                             e.code.message() + "', " + std::to_string(e.previous));
}

const history::change* history::at(std::uint32_t key, std::uint64_t revision) const noexcept {
  const std::vector<change>& all = keys_[key];
  const auto after = std::upper_bound(all.begin(), all.end(), revision,
                                      [](std::uint64_t r, const change& c) { return r < c.index; });
  return after == all.begin() || !std::prev(after)->exists ? nullptr : &*std::prev(after);
}

void history::on_read(node_id node, call_id id, const map_view& state) {
  call& c = calls_[id];
  const std::uint64_t revision = state.revision();
  trace_.note(step::answered, node, id, 0, revision);
  c.state = status::done;
  counts_.add(c.kind == call_kind::read_linearizable ? counted::linearizable_reads
              : c.kind == call_kind::read_at_least   ? counted::token_reads
                                                     : counted::local_reads);
  if (revision < c.floor)
    trace_.fail(
        c.kind == call_kind::read_linearizable ? invariant::linearizable : invariant::read_your_writes,
        "read " + std::to_string(id) + " on node " + std::to_string(node.value()) +
            " is answered from index " + std::to_string(revision) + "; index " + std::to_string(c.floor) +
            " was known to its client, or to somebody before it began");
  shown_[node.value()] = std::max(shown_[node.value()], revision);
  const change* expected = at(c.key, revision);
  const record* found = state.find(key_name(c.key));
  if (recorded_call* const r = recorded(id, recorded_call::ending::answered)) {
    r->place = {revision < applied_.size() ? applied_[revision].term : term_t{}, log_index(revision)};
    r->revision = found ? found->modify_revision() : 0;
    if (found) r->found = found->value();
  }
  const bool same = expected ? found && shows(*found, *expected) : !found;
  if (!same)
    trace_.fail(invariant::linearizable,
                "read " + std::to_string(id) + " on node " + std::to_string(node.value()) + " at index " +
                    std::to_string(revision) + " finds revision " +
                    std::to_string(found ? found->modify_revision() : 0) + " of its key; a " +
                    "replay gives " + std::to_string(expected ? expected->index : 0) + " (or another value)");
  if (found) check_note(node, "a read", changes_[expected->place], *found);
  check_scan(node, state, id % 2 == 0 ? "" : key_name(c.key));
  if (c.kind == call_kind::read_linearizable) floor_ = std::max(floor_, revision);
}

bool history::shows(const record& found, const change& expected) const {
  return found.modify_revision() == expected.index && found.create_revision() == expected.created &&
         found.key_version() == expected.writes && found.owner() == expected.owner &&
         found.value() == value_of(expected.by);
}

void history::wrong_note(node_id node, const char* where, const key_change& c, std::string_view actor,
                         std::string_view comment) const {
  const auto quoted = [](std::string_view by, std::string_view why) {
    return by.empty() ? std::string("nobody") : "'" + std::string(by) + "' ('" + std::string(why) + "')";
  };
  trace_.fail(invariant::notes, "node " + std::to_string(node.value()) + ", " + where + ": the change of " +
                                    name_of(c.key) + " at " + std::to_string(c.index) + " is told as by " +
                                    quoted(actor, comment) + "; it was made by " +
                                    quoted(notes_[c.note].actor, notes_[c.note].comment) +
                                    ", or at another time");
}

// All keys that begin so, in order, and no other, except for an application's.
void history::check_scan(node_id node, const map_view& state, std::string_view prefix) const {
  const std::uint64_t revision = state.revision();
  std::vector<std::pair<std::string_view, const change*>> expected;
  std::size_t keys = 0;
  for (const auto& [name, key] : numbers_) {
    const change* there = at(key, revision);
    keys += there ? 1 : 0;
    if (there && name.starts_with(prefix)) expected.emplace_back(name, there);
  }
  auto next = expected.begin();
  bool good = application_writes_ || state.size() == keys;
  state.for_each_prefix(prefix, [&](const record& r) {
    if (is_applications(r.key())) return true;
    good = good && next != expected.end() && r.key() == next->first &&
           r.modify_revision() == next->second->index;
    if (good) ++next;
    return good;
  });
  if (!good || next != expected.end())
    trace_.fail(invariant::linearizable, "a scan of '" + std::string(prefix) + "' on node " +
                                             std::to_string(node.value()) + " at index " +
                                             std::to_string(revision) + " finds other keys than the " +
                                             std::to_string(expected.size()) + " that a replay gives");
}

void history::on_lost(node_id node, call_id id, std::error_code code) {
  call& c = calls_[id];
  if (c.state != status::open) return;
  trace_.note(step::answered, node, id, static_cast<std::uint64_t>(code.value()));
  c.state = status::unknown;
  (void)recorded(id, recorded_call::ending::unknown);
  counts_.add(is_read(c.kind) ? counted::failed_reads : counted::unknown_writes);
}

}  // namespace confman::sim::detail
