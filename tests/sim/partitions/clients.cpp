#include "sim/partitions/clients.hpp"

#include <algorithm>

#include "sim/partitions/config.hpp"

namespace confman::sim::detail::partitions {

static std::string prefix_of(const std::string& key) {
  return key.substr(0, key.rfind('/') + 1);
}

static transaction transaction_of(const call_branch& branch) {
  transaction t;
  for (const seen_key& e : branch.expected) {
    if (e.revision % 3 == 1)  // no value is written twice, so it says as much as the revision
      t.expect_value(e.key, e.value);
    else
      t.expect(e.key, e.revision);
  }
  for (const key_edit& e : branch.edits) {
    if (e.value)
      t.put(e.key, *e.value);
    else if (e.key.ends_with('/'))
      t.erase_below(e.key);
    else
      t.erase(e.key);
  }
  return t;
}

host_clients::operation::operation(host_clients& all, client& by, machine& on, call asked)
    : who(by), where(on), what(std::move(asked)), all_(all) {
  id = what.id;
  request.kind = what.kind;
  request.freshness = what.freshness;
  request.versions = what.at_least;
  request.limit = what.limit;
  if (what.kind == route_kind::commit) {
    transaction t = transaction_of(what.branches[0]);
    for (std::size_t b = 1; b < what.branches.size(); ++b) t.otherwise(transaction_of(what.branches[b]));
    value_ = t.encoded();
  } else if (what.writes()) {
    const call_branch& only = what.branches[0];
    key_ = only.edits[0].key;
    value_ = only.edits[0].value.value_or("");
    if (!only.expected.empty()) request.expected = only.expected[0].revision;
  } else if (what.kind == route_kind::get_many) {
    request.keys = what.keys;
  } else if (what.kind != route_kind::barrier) {
    key_ = what.kind == route_kind::list ? prefix_of(what.keys[0]) : what.keys[0];
  }
  request.key = key_;
  request.value = value_;
}

host_clients::host_clients(stage& on, machines& hosts, std::function<bool(const machine&)> usable)
    : stage_(on), hosts_(hosts), usable_(std::move(usable)), dice_(dice(on.p.seed).fork(3)) {
  for (std::uint64_t id = 1; id <= on.p.clients; ++id) clients_.emplace_back().id = id;
  for (const std::string prefix : {"/a/", "/b/", "/c/", "/{together}/"})
    families_.push_back({prefix + "x", prefix + "y", prefix + "z"});
  for (const char* const name : {"x", "y", "z"}) config_keys_.push_back(std::string(config_prefix) + name);
  for (std::uint64_t i = dice_.between(3, 8); i != 0; --i)
    accounts_.insert(accounts_.begin(), std::string(bank_prefix) + std::to_string(i));
}

void host_clients::work(micros length, std::optional<promise> never_failing) {
  until_ = stage_.now() + length;
  never_failing_ = never_failing;
  for (client& c : clients_)
    if (!std::exchange(c.busy, true)) think(c);
  if (stage_.p.crowd != 0) stage_.after(length / 2 + dice_.below(length / 4), [this] { send_crowd(); });
}

// Only such a load has rounds of many partitions, which hosts pace and gather.
void host_clients::send_crowd() {
  if (machine* const on = any_host())
    for (unsigned i = 0; i < stage_.p.crowd; ++i) put_through(*on, fmt::format("/crowd/{}", i), 3);
}

void host_clients::rush() {
  for (const std::vector<std::string>& family : families_) {
    if (machine* const on = any_host()) begin(extra_, *on, draw_transaction(extra_, family));
    for (const std::string& key : family)
      if (machine* const on = dice_.coin() ? any_host() : nullptr) put_through(*on, key, 2);
  }
}

void host_clients::use_all_keys() {
  never_failing_ = promise::served;
  client& c = clients_.front();
  const auto ask = [&](call asked) {
    c.host = node_id();
    if (machine* const on = choose_host(c)) begin(c, *on, std::move(asked));
  };
  for (const std::vector<std::string>& family : families_) {
    ask(draw_read(c, route_kind::get_many, family));
    for (const std::string& key : family) ask(draw_put(key));
  }
  ask(draw_read(c, route_kind::get_many, config_keys_));
  ask(draw_put(config_keys_[0]));
  ask(draw_read(c, route_kind::get_many, accounts_));
}

void host_clients::put_through(machine& on, const std::string& key, unsigned times) {
  if (working() && on.takes_calls() && usable_(on)) begin(extra_, on, draw_put(key), times - 1);
}

machine* host_clients::any_host() {
  extra_.host = node_id();
  return choose_host(extra_);
}

void host_clients::think(client& c) {
  const bool hurries = !c.transfer.empty() || !c.just_written.empty();
  stage_.after(hurries ? 1 : dice_.below(2 * stage_.p.think_time), [this, &c] { act(c); });
}

void host_clients::act(client& c) {
  c.busy = stage_.now() < until_;
  if (!c.busy) return;
  if (machine* const on = choose_host(c)) return begin(c, *on, draw_call(c));
  c.transfer.clear();
  c.just_written.clear();
  think(c);
}

machine* host_clients::choose_host(client& c) {
  std::vector<machine*> good;
  for (machine& m : hosts_)
    if (m.takes_calls() && usable_(m)) good.push_back(&m);
  if (good.empty()) return nullptr;
  for (machine* m : good)
    if (m->id() == c.host && dice_.chance(700)) return m;
  machine* const chosen = good[dice_.below(good.size())];
  c.host = chosen->id();
  return chosen;
}

// --- what they ask

std::string host_clients::next_value(std::size_t branch, std::int64_t number) {
  const std::size_t padding = dice_.chance(stage_.p.large_values) ? 300'000 : dice_.skewed(0, 200);
  return value_of(stage_.referee.next_id(), branch, number, padding);
}

call host_clients::draw_put(const std::string& key) {
  call put;
  put.kind = route_kind::put;
  put.branches.push_back({{}, {{key, next_value(0)}}});
  return put;
}

call host_clients::draw_config_call(client& c) {
  if (dice_.chance(300)) return draw_read(c, route_kind::get_many, config_keys_);
  if (dice_.chance(400)) return draw_transaction(c, config_keys_);
  return draw_single_write(c, config_keys_[dice_.below(config_keys_.size())]);
}

call host_clients::draw_call(client& c) {
  if (!c.just_written.empty())
    return draw_read(c, dice_.pick(route_kind::get, route_kind::get, route_kind::barrier),
                     {std::exchange(c.just_written, {})});
  const std::uint64_t what = dice_.below(100);
  if (c.transfer.empty() && what < 15) {
    const std::size_t from = dice_.below(accounts_.size());
    c.transfer = {accounts_[from],
                  accounts_[(from + dice_.between(1, accounts_.size() - 1)) % accounts_.size()]};
    c.accounts_read = 0;
  }
  if (!c.transfer.empty()) return continue_transfer(c);
  if (stage_.p.uses_config && dice_.chance(300)) return draw_config_call(c);
  const std::vector<std::string>& keys = families_[dice_.below(families_.size())];
  const std::string& key = keys[dice_.below(keys.size())];
  if (what < 23) return draw_read(c, route_kind::get_many, accounts_);
  if (what < 30) return draw_read(c, route_kind::get_many, keys);
  if (what < 35) return draw_read(c, route_kind::list, dice_.coin() ? keys : accounts_);
  if (what < 39) return draw_read(c, route_kind::barrier, keys);
  if (what < 55) return draw_read(c, route_kind::get, {key});
  return what < 73 ? draw_transaction(c, keys) : draw_single_write(c, key);
}

call host_clients::draw_read(const client& c, route_kind kind, std::vector<std::string> keys) {
  call read;
  read.kind = kind;
  read.keys = std::move(keys);
  if (kind != route_kind::get_many && dice_.coin())
    read.freshness = dice_.pick(route_freshness::stale, route_freshness::at_least, route_freshness::at_least);
  if (kind == route_kind::barrier && read.freshness == route_freshness::stale)
    read.freshness = route_freshness::at_least;
  if (read.freshness == route_freshness::at_least) read.at_least = c.versions;
  if (kind == route_kind::list) read.limit = dice_.pick<std::size_t>(0, 0, 2);
  return read;
}

call host_clients::draw_single_write(client& c, const std::string& key) {
  call write;
  write.kind =
      dice_.pick(route_kind::put, route_kind::put, route_kind::put, route_kind::erase,
                 route_kind::compare_exchange, route_kind::compare_exchange, route_kind::compare_erase);
  const seen_key& known = c.known.try_emplace(key, seen_key{key}).first->second;
  call_branch& only = write.branches.emplace_back();
  if (write.kind >= route_kind::compare_exchange) only.expected.push_back(known);
  only.edits.push_back({key});
  if (write.kind == route_kind::put || write.kind == route_kind::compare_exchange)
    only.edits[0].value = next_value(0);
  return write;
}

call host_clients::draw_transaction(client& c, const std::vector<std::string>& keys) {
  call commit;
  commit.kind = route_kind::commit;
  for (std::size_t b = 0, branches = dice_.pick<std::size_t>(1, 1, 2); b < branches; ++b) {
    call_branch& branch = commit.branches.emplace_back();
    if (dice_.chance(100)) branch.edits.push_back({prefix_of(keys[0])});
    for (const std::string& key : keys) {
      if (dice_.chance(250)) branch.expected.push_back(c.known.try_emplace(key, seen_key{key}).first->second);
      if (dice_.chance(600))
        branch.edits.push_back({key, next_value(b)});
      else if (dice_.chance(200) || (branch.edits.empty() && key == keys.back()))
        branch.edits.push_back({key});
    }
  }
  return commit;
}

call host_clients::continue_transfer(client& c) {
  if (c.accounts_read < 2) return draw_read(c, route_kind::get, {c.transfer[c.accounts_read++]});
  call commit;
  commit.kind = route_kind::commit;
  call_branch& only = commit.branches.emplace_back();
  auto amount = static_cast<std::int64_t>(dice_.between(1, 1000));
  for (const std::string& account : std::exchange(c.transfer, {})) {
    const seen_key& known = c.known.try_emplace(account, seen_key{account}).first->second;
    only.expected.push_back(known);
    amount = -amount;
    only.edits.push_back({account, next_value(0, number_in(known.value) + amount)});
  }
  return commit;
}

void host_clients::begin(client& c, machine& on, call asked, unsigned repeats) {
  if (dice_.coin() && !on.clock().observe(c.time))
    on.latest_time() = std::max(on.latest_time(), c.time.micros());
  const bool config = asked.in_config();
  for (call_branch& branch : asked.branches)  // The node sends large values in pieces, above the host.
    for (key_edit& edit : branch.edits)
      if (config && edit.value && edit.value->size() > 1000) edit.value->resize(1000);
  asked.id = stage_.referee.next_id();
  asked.client = c.id;
  asked.host = on.id();
  asked.called = stage_.now();
  asked.after = on.latest_time();
  if (stage_.traced()) stage_.say("begins {}", describe(asked));
  stage_.referee.on_call(asked);
  const std::uint64_t id = asked.id;
  operation& op = *(under_way_[id] = std::make_unique<operation>(*this, c, on, std::move(asked)));
  op.never_failing = never_failing_;
  op.repeats = repeats;
  on.queue().send(
      op.what.writes() && op.request.value.size() < 1000, [this, &op] { submit(op); },
      [&op] { op.abandon(); });
  if (never_failing_ || config || !dice_.chance(30)) return;
  on.later(dice_.skewed(0, stage_.p.timeout()), [&on, id] {
    on.queue().take();
    on.calls().cancel(id, std::make_error_code(std::errc::operation_canceled));
  });
}

void host_clients::submit(operation& op) {
  machine& on = op.where;
  const tick_count timeout = stage_.p.host.group.raft.election_ticks;
  op.deadline = on.own_router().now() +
                (op.never_failing ? stage_.p.call_timeouts * timeout : dice_.skewed(1, 20 * timeout));
  if (op.what.in_config()) return submit_to_config(on.own_host(), op, stage_.p.host.partitions);
  if (op.what.writes() && on.watches().starts().any_unheard()) stage_.count("writes held for a watch");
  on.calls().submit(op);
}

// --- what they are answered

// Reads from memory those of the keys that are local.
static void read_behind_barrier(call& c, const machine& here) {
  c.versions = {};
  for (const std::string& key : c.keys) {
    const partition_id partition = partition_of(key, here.own_host().partitions());
    const map_state* const local = here.local_state(key);
    if (!local) continue;
    const read_guard state = local->read();
    c.versions.raise(partition, state.revision());
    const record* const r = state.find(key);
    c.found.push_back(r ? seen_key{key, r->modify_revision(), std::string(r->value()), r->timestamp()}
                        : seen_key{key});
    c.time = std::max(c.time, c.found.back().stamp);
  }
}

void host_clients::finish(operation& op, const route_answer* answer) {
  call& c = op.what;
  c.returned = stage_.now();
  c.error = answer ? answer->error : failure(errc::outcome_unknown, "its host has ended");
  if (answer) take_answer(c, *answer);
  if (c.kind == route_kind::barrier && !c.error) read_behind_barrier(c, op.where);
  // No clock is further ahead than twice the skew, and steady clocks drift.
  if (c.time > first_time_of_day + static_cast<std::int64_t>(2 * stage_.now() + 2 * stage_.p.skew))
    stage_.fail(promise::time_order, "far ahead of all clocks: " + describe(c));
  if (stage_.traced()) stage_.say("ends {}", describe(c));
  stage_.judged([&] { stage_.referee.on_answer(c); });
  const bool failed = c.end == call::outcome::unknown || c.end == call::outcome::refused;
  const bool full = c.error.code == errc::state_full && stage_.p.fills_config() && c.in_config();
  if (c.in_config() && !failed) stage_.count("calls in the config space");
  if (failed && !full && op.never_failing && usable_(op.where)) stage_.fail(*op.never_failing, describe(c));
  if (c.writes() && c.end == call::outcome::answered)
    op.where.latest_time() = std::max(op.where.latest_time(), c.time);
  if (c.writes())
    stage_.count(!failed                           ? "writes answered"
                 : c.end == call::outcome::refused ? "writes refused"
                                                   : "writes of unknown outcome");
  if (!failed && c.kind == route_kind::get_many) stage_.count("consistent reads");
  if (c.end == call::outcome::answered) learn(op.who, c);
  if (op.who.busy) think(op.who);
  if (op.repeats != 0)
    stage_.after(dice_.below(20), [this, &on = op.where, key = c.branches[0].edits[0].key,
                                   times = op.repeats] { put_through(on, key, times); });
  under_way_.erase(std::uint64_t{c.id});
}

void host_clients::take_answer(call& c, const route_answer& answer) {
  const std::error_code code = answer.error.code;
  const bool open = code == errc::outcome_unknown || code == std::errc::operation_canceled;
  c.end = !code                          ? call::outcome::answered
          : code == errc::compare_failed ? call::outcome::unmet
          : open                         ? call::outcome::unknown
                                         : call::outcome::refused;
  c.branch = answer.committed.branch;
  c.time = answer.time.micros();
  c.versions = answer.versions;
  if (c.kind < route_kind::commit) c.versions.raise(answer.partition, answer.applied.revision);
  if (c.kind == route_kind::get) c.versions.raise(answer.partition, answer.applied.at.index.value());
  if (code || c.writes() || c.kind == route_kind::barrier) return;
  auto next = answer.entries.begin();
  for (const std::string& key : c.keys) {
    if (answer.more && next == answer.entries.end()) break;
    seen_key& seen = c.found.emplace_back(seen_key{key});
    if (next == answer.entries.end() || (*next && next->key() != key)) continue;
    if (*next) seen = {key, next->modify_revision(), std::string(next->value()), next->timestamp()};
    ++next;
  }
  if (next != answer.entries.end() || (c.limit != 0 && answer.entries.size() > c.limit))
    stage_.fail(promise::true_answer, "there are other keys, too, in the answer to " + describe(c));
}

void host_clients::learn(client& c, const call& ended) {
  if (!ended.in_config()) c.versions.merge(ended.versions);
  c.time = std::max(c.time, hybrid_time(ended.time));
  for (const seen_key& seen : ended.found) c.known[seen.key] = seen;
  if (ended.writes() && !ended.in_config() && dice_.coin()) {
    const std::string& key = ended.branches[ended.branch].edits.back().key;
    if (!key.ends_with('/')) c.just_written = key;
    c.host = node_id();
  }
  if (ended.kind >= route_kind::commit) return;
  const key_edit& edit = ended.branches[0].edits[0];
  const std::uint64_t revision = ended.versions.changes_of(stage_.referee.space_of(edit.key));
  c.known[edit.key] = edit.value ? seen_key{edit.key, revision, *edit.value} : seen_key{edit.key};
}

}  // namespace confman::sim::detail::partitions
