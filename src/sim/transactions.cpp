// Generates the simulated clients' transactions, and computes their expected effects with a simple model.
#include <algorithm>
#include <map>
#include <string>

#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/sim/world.hpp"

namespace confman::sim {

using namespace detail;

namespace detail {

using confman::detail::item_kind;
using confman::detail::transaction_item;
using confman::detail::transaction_reader;

// Of a comment: as much of its 512 bytes as the rest surely leaves.
constexpr std::size_t most_padding = 450;

// Worlds with at least this rate of notes also declare keys, which raises the format to 3. The replica hashes
// and the snapshots then cover the durable history.
constexpr unsigned notes_with_declarations = 500;

void append_declaration(std::string& items, dice& own, const std::string& key) {
  namespace map = confman::detail;
  const std::string declared = map::system_key(map::key_tag::declared, own.chance(200) ? "/k" : key);
  if (own.chance(250)) return map::append_item(items, {item_kind::erase, declared, {}, 0});
  map::append_item(
      items, {item_kind::put, declared, own.chance(200) ? map::declared_secret : map::declared_plain, 0});
}

}  // namespace detail

void world::issue_transaction(std::uint32_t who, node& at) {
  history& calls = shared_.clients;
  client& c = clients_[who];
  const history::call_id id = calls.begin(at.id(), call_kind::transaction, 0);
  const std::string value = calls.value_of(id);
  std::string items;
  const auto add = [&](item_kind kind, const std::string& key, std::uint64_t revision = 0) {
    const bool puts = kind == item_kind::put;
    confman::detail::append_item(items, {kind, key, puts ? std::string_view(value) : "", revision});
  };
  const auto draw_key = [&] { return static_cast<std::uint32_t>(c.own.below(shared_.plan.keys)); };
  dice kinds =
      dice(shared_.plan.seed).fork((std::uint64_t{2} << 32) + id);  // what these draw changes nothing else
  const auto expect = [&](std::uint32_t key, std::uint64_t revision) {
    if (!kinds.chance(shared_.plan.expectations))
      return add(item_kind::expect_revision, history::key_name(key), revision);
    if (kinds.coin()) return add(item_kind::expect_present, history::key_name(key));
    const std::string there = kinds.chance(200) ? "other" : calls.value_in(key);
    confman::detail::append_item(items, {item_kind::expect_value, history::key_name(key), there, 0});
  };
  dice extras = dice(shared_.plan.seed).fork((std::uint64_t{3} << 32) + id);  // nor do these
  const auto say_who = [&](std::uint64_t branch) {
    if (!extras.chance(shared_.plan.notes)) return;
    const std::string actor = "client " + std::to_string(who);
    const std::string comment = "write " + std::to_string(id) + ", branch " + std::to_string(branch) +
                                std::string(extras.pick<std::size_t>(0, 0, 40, most_padding), '.');
    confman::detail::append_item(items, {item_kind::note, actor, comment, 0});
  };
  for (std::uint64_t branch = 0, branches = c.own.between(1, 2); branch < branches; ++branch) {
    if (branch != 0) add(item_kind::otherwise, {});
    say_who(branch);
    for (std::uint64_t n = c.own.below(3); n != 0; --n) {
      // Mostly what is there, sometimes what isn't.
      const std::uint32_t key = draw_key();
      const std::uint64_t there = calls.revision_of(key);
      expect(key, c.own.chance(200) ? c.own.below(calls.applied() + 2) : there);
    }
    if (c.own.chance(100)) add(item_kind::erase_below, "/k/");
    for (std::uint64_t n = c.own.between(1, 4); n != 0; --n) {
      const std::uint32_t key = draw_key();
      add(c.own.chance(250) ? item_kind::erase : item_kind::put, history::key_name(key));
    }
    if (extras.chance(100)) add(item_kind::erase_below, "/k/");  // what it has put there itself, too
  }
  command_view command;
  command.kind = command_kind::transaction;
  command.value = items;
  if (extras.chance(shared_.plan.uploads)) return upload(who, at, id, command);
  if (shared_.plan.notes >= notes_with_declarations && extras.chance(300)) {
    append_declaration(items, extras,
                       history::key_name(static_cast<std::uint32_t>(extras.below(shared_.plan.keys))));
    command.value = items;
  }
  command.timestamp = calls.stamp(id, at.id());
  command.author = at.id();
  if (c.session != 0 && c.own.chance(shared_.plan.sessions)) {
    command.session = c.session;
    command.sequence = ++c.sequence;
    c.waiting.push_back(command.sequence);
    command.acknowledged = c.waiting.front();
  }
  calls.on_sent(id, command, items);
  submit_write(who, at, call_kind::transaction, id,
               {id, command.session, command.sequence, encode(command), 0});
}

namespace detail {

void history::replay_transaction(const command_view& command, effect& done) {
  if (command.upload == 0) return replay_items(command.value, command.timestamp, done);
  const bool there = uploads_.complete(command, done.at.index.value(), sessions_.now());
  counts_.add(there ? counted::transactions_in_pieces : counted::uploads_expired);
  if (!there)
    done.code = errc::upload_expired;
  else
    replay_items(uploads_.take(command), command.timestamp, done);
}

// All or nothing, and all at one index: reads, scans and watches are compared with what this says.
void history::replay_items(std::string_view items, std::int64_t timestamp, effect& done) {
  const auto holds = [&](const transaction_item& e) {
    const std::uint32_t key = number_of(e.key);
    if (e.kind == item_kind::expect_revision) return revision_of(key) == e.revision;
    return revision_of(key) != 0 && (e.kind == item_kind::expect_present || value_in(key) == e.value);
  };
  std::map<std::string, bool> after;  // whether the key is there
  note of_all, of_branch;
  std::uint64_t owner = 0;  // the live session that all keys go with which are put; no branch has another
  std::uint64_t branch = 0, expectation = 0, failed = 0;
  bool good = true;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    const std::string name(item.key);
    if (item.kind == item_kind::otherwise) {
      if (good) break;
      ++branch;
      good = true;
      after.clear();
      of_branch = {};
    } else if (item.kind == item_kind::note) {
      (branch == 0 ? of_all : of_branch) = note{name, std::string(item.value)};
    } else if (item.kind == item_kind::owner) {
      owner = item.revision;
    } else if (item.expects()) {
      ++expectation;
      if (holds(item)) continue;
      if (failed == 0 && branch == 0) failed = expectation;
      good = false;
    } else if (item.kind == item_kind::erase_below) {
      for (const auto& [key, number] : numbers_)
        if (key.starts_with(name)) after[key] = false;
    } else if (!confman::detail::is_system_key(name)) {
      after[name] = item.kind == item_kind::put;
    }
  }
  done.previous = (good ? branch << 32 : 0) | failed;
  if (!good) {
    done.code = errc::compare_failed;
    return;
  }
  const auto of_another = [&](const auto& changed) {
    const std::uint64_t whose = owner_of(number_of(changed.first));
    return whose != 0 && whose != owner;
  };
  if (owner != 0 && !live_.contains(owner))
    done.code = errc::session_expired;
  else if (std::any_of(after.begin(), after.end(), of_another))
    done.code = errc::key_owned;
  if (done.code) return;
  counts_.add(branch == 0 ? counted::transactions : counted::transactions_elsewhere);
  const note& made = of_branch.actor.empty() ? of_all : of_branch;
  if (!made.actor.empty()) {
    notes_.push_back(made);
    counts_.add(counted::notes);
  }
  const std::size_t with_note = made.actor.empty() ? 0 : notes_.size() - 1;
  for (const auto& [name, exists] : after)
    if (const std::uint32_t key = number_of(name); exists || revision_of(key) != 0)
      add_change(key, exists, done, timestamp, with_note, exists ? owner : 0);
}

}  // namespace detail

}  // namespace confman::sim
