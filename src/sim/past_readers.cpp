#include "confman/sim/detail/past_readers.hpp"

#include <algorithm>
#include <map>
#include <string>

namespace confman::sim::detail {

// --- the account

void past_account::fail(node_id at, std::uint64_t revision, const std::string& what) const {
  trace_.fail(invariant::past, "node " + std::to_string(at.value()) + ", asked for the map at revision " +
                                   std::to_string(revision) + ": " + what);
}

void past_account::on_answer(node_id at, std::uint64_t revision, const result<map_snapshot>& then,
                             const reach& known) const {
  const bool reaches = revision >= known.oldest && revision <= known.now;
  if (!then) {
    if (reaches)
      fail(at, revision,
           "it says '" + then.error().what + "', but knows revisions " + std::to_string(known.oldest) +
               " to " + std::to_string(known.now));
    if (then.error().code != (revision > known.now ? errc::revision_in_future : errc::compacted))
      fail(at, revision, "it doesn't know that, and says '" + then.error().what + "'");
    return;
  }
  if (!reaches || then->revision() != revision)
    fail(at, revision,
         "it gives revision " + std::to_string(then->revision()) + " and says that it knows " +
             std::to_string(known.oldest) + " to " + std::to_string(known.now));
  compare(at, *then);
}

void past_account::compare(node_id at, const map_view& then) const {
  const std::uint64_t revision = then.revision();
  std::map<std::string, const history::key_change*> expected;
  for (const history::key_change& c : committed_.changes()) {
    if (c.index > revision) break;
    if (c.exists)
      expected[committed_.name_of(c.key)] = &c;
    else
      expected.erase(committed_.name_of(c.key));
  }
  auto next = expected.begin();
  std::string wrong;
  then.for_each_prefix("", [&](const record& r) {
    if (committed_.is_applications(r.key())) return true;
    if (next == expected.end() || r.key() != next->first || r.modify_revision() != next->second->index ||
        r.value() != committed_.value_of(next->second->by)) {
      wrong = std::string(r.key()) + " at " + std::to_string(r.modify_revision());
      return false;
    }
    committed_.check_note(at, "an earlier version", *next->second, r);
    ++next;
    return true;
  });
  if (wrong.empty() && next == expected.end()) return;
  fail(at, revision,
       "it gives " + (wrong.empty() ? "no further key" : wrong) + ", and " +
           (next == expected.end() ? "there was no further key"
                                   : next->first + " was at " + std::to_string(next->second->index)));
}

void past_account::on_difference(node_id at, std::uint64_t from, std::uint64_t to,
                                 const result<std::vector<difference>>& told, const reach& known) const {
  if (from < known.oldest || to > known.now) {
    if (told) fail(at, from, "it gives a difference that reaches beyond what it says that it knows");
    return;
  }
  if (!told)
    fail(at, from,
         "asked for the difference up to " + std::to_string(to) + ", it says '" + told.error().what + "'");
  struct both {
    const history::key_change* before = nullptr;
    const history::key_change* after = nullptr;
  };
  std::map<std::string, both> expected;
  for (const history::key_change& c : committed_.changes()) {
    if (c.index > to) break;
    both& of_key = expected[committed_.name_of(c.key)];
    (c.index <= from ? of_key.before : of_key.after) = &c;
  }
  const auto there = [](const history::key_change* c) { return c && c->exists ? c->index : 0; };
  std::erase_if(expected, [&](const auto& e) {
    return !e.second.after || (there(e.second.before) == 0 && there(e.second.after) == 0);
  });
  const auto revision = [](const map_entry& e) { return e ? e.modify_revision() : 0; };
  bool good = told->size() == expected.size();
  auto next = expected.begin();
  for (auto d = told->begin(); good && d != told->end(); ++d, ++next) {
    const both& right = next->second;
    good = d->key() == next->first && revision(d->before) == there(right.before) &&
           revision(d->after) == there(right.after);
    if (good) committed_.check_note(at, "a difference", *right.after, *d);
  }
  if (!good)
    fail(at, from,
         "it gives " + std::to_string(told->size()) + " differences up to " + std::to_string(to) + "; " +
             std::to_string(expected.size()) + " are right, or others");
}

void past_account::on_history(node_id at, std::uint32_t key, const std::vector<change>& changes,
                              const reach& known) const {
  std::vector<const history::key_change*> expected;
  for (const history::key_change& c : committed_.changes()) {
    if (c.key != key || c.index > known.now) continue;
    if (c.index <= known.oldest) expected.clear();
    if (c.index > known.oldest || c.exists) expected.push_back(&c);
  }
  bool good = changes.size() == expected.size();
  for (std::size_t i = 0; good && i < changes.size(); ++i) {
    const change& c = changes[i];
    good = c.revision() == expected[i]->index && c.at.term == expected[i]->term &&
           (c.kind == change_kind::put) == expected[i]->exists && c.key() == history::key_name(key) &&
           c.entry.value() == committed_.value_of(expected[i]->by);
    if (good) committed_.check_note(at, "the history of a key", *expected[i], c);
  }
  if (!good)
    fail(at, known.oldest,
         "it tells " + std::to_string(changes.size()) + " changes of " + history::key_name(key) +
             " since then; " + std::to_string(expected.size()) + " are right, or others");
}

// --- the readers

void past_readers::turn() {
  if (!own_.chance(world_.plan.past_reads) || world_.judge.retired()) return;
  const node& at = *nodes_[own_.below(nodes_.size())];
  if (!at.up() || at.paused() || at.dead()) return;
  for (const auto& [from, then] : held_) account_.compare(from, then);
  if (held_.size() > 2) held_.pop_front();
  read(at);
}

void past_readers::read(const node& at) {
  const map_state& map = at.map();
  const past_account::reach known{map.oldest_revision(), map.revision()};
  if (const std::size_t bytes = map.memory().history_bytes; bytes > world_.plan.replaced_bytes)
    world_.log.fail(invariant::bounded_memory, "node " + std::to_string(at.id().value()) + " remembers " +
                                                   std::to_string(bytes) +
                                                   " bytes of what was replaced, the limit is " +
                                                   std::to_string(world_.plan.replaced_bytes));
  // Mostly what it should know, sometimes what it can't.
  const std::uint64_t revision =
      own_.chance(200) ? own_.below(known.now + 2) : own_.between(known.oldest, known.now);
  const result<map_snapshot> then = map.at(revision);
  account_.on_answer(at.id(), revision, then, known);
  world_.counts.add(then ? counted::past_reads : counted::past_compacted);
  if (then && own_.chance(300)) held_.emplace_back(at.id(), *then);
  const std::uint64_t to = own_.between(std::min(revision, known.now), known.now);
  result<std::vector<difference>> told = map.diff(std::min(revision, to), to, "");
  if (told)
    std::erase_if(*told, [this](const difference& d) { return world_.clients.is_applications(d.key()); });
  account_.on_difference(at.id(), std::min(revision, to), to, told, known);
  world_.counts.add(counted::past_differences);
  const auto key = static_cast<std::uint32_t>(own_.below(world_.plan.keys));
  account_.on_history(at.id(), key, map.history(history::key_name(key)), known);
  world_.counts.add(counted::past_histories);
}

void past_readers::finish() {
  if (world_.plan.past_reads == 0) return;
  for (const auto& n : nodes_)
    for (int times = 0; times < 5 && n->up() && !n->dead(); ++times) read(*n);
}

}  // namespace confman::sim::detail
