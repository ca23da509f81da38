// The invariants. Those of one reader are checked after each of its inputs.
#include "scale/readers_world.hpp"

namespace readers_sim {

namespace {

truth::effect effect_of(const record& r) {
  return {r.modify_revision(), std::string(r.value()), r.create_revision()};
}

truth::effect effect_of(const change& c) {
  return c.kind == change_kind::put ? effect_of(*c.entry) : truth::effect{c.revision(), std::nullopt, 0};
}

}  // namespace

void reader::check() {
  const std::uint64_t revision = core->revision();
  // Keys that change within a revision would show in the hash. The look is too dear for thousands of readers.
  const std::uint64_t hash = home.thorough ? core->map().read().state_hash() : 0;
  if (revision < seen.revision)
    throw broken("never back",
                 fmt::format("{} went from revision {} to {}", address, seen.revision, revision));
  const std::optional<instant> fresh = core->fresh_as_of();
  if (fresh < seen.fresh_as_of) throw broken("never back", address + " is less fresh than it was");
  const std::uint64_t of_system = home.thorough ? readers::fed_hash(core->map().read()) : 0;
  const bool changed = revision != seen.revision || hash != seen.hash;
  if (changed) {
    seen.revision = revision;
    seen.hash = hash;
    seen.reached = home.now();
    check_state();
    check_watch();
  }
  if (std::exchange(seen.system_hash, of_system) != of_system || changed) check_system_keys();
  if (fresh != seen.fresh_as_of) check_age(*fresh);
  seen.fresh_as_of = fresh;
  if (changed || row.id == 0) report_state();
  if (leaving && !core->says_goodbye())
    home.after(0, [this, ended = life] {
      if (life == ended) home.stop(*this, world::ending::killed);
    });
}

// The state is the cluster's, of the prefix, at the revision that it names.
void reader::check_state() {
  truth::state held;
  bool notes = true;
  core->map().read().for_each_prefix("", [&](const record& r) {
    held.emplace(r.key(), effect_of(r));
    notes = notes && r.comment() == home.cluster.comment_of(r.modify_revision()) &&
            r.at().term == home.cluster.at(r.modify_revision()).term &&
            r.timestamp() == static_cast<std::int64_t>(home.cluster.committed(r.modify_revision())) + 1;
    return true;
  });
  if (!notes || seen.revision > home.cluster.revision() ||
      held != home.cluster.state_at(seen.revision, options.prefix))
    throw broken("state",
                 fmt::format("{} has what the cluster didn't have at revision {}", address, seen.revision));
}

// A watch tells each change once and in order; where it tells a difference, only what differs.
void reader::check_watch() {
  for (bool more = true; more;) {
    change_batch batch = core->map().watches().take(seen.watch);
    more = batch.more;
    const auto fail = [&](std::string_view how) {
      throw broken("watch", fmt::format("{} after revision {}: {}", address, seen.watched_through, how));
    };
    if (batch.error) fail(batch.error.what);
    if (!batch.changes.empty() && home.cheat == sabotage::watch_loses_a_change) batch.changes.pop_back();
    if (!batch.changes.empty() && home.cheat == sabotage::watch_repeats_a_change)
      batch.changes.push_back(batch.changes.back());

    truth::effects told;
    for (const change& c : batch.changes) {
      const truth::effect what = effect_of(c);
      const std::string key(c.key());
      if (!batch.from_snapshot && !told.empty() && told.rbegin()->first.first > c.revision())
        fail("out of order");
      told[{c.revision(), key}] = what;
      const auto known = seen.watched.find(key);
      if (known == seen.watched.end() ? !what.value : known->second == what)
        fail("a change of " + key + " is told again");
      if (what.value)
        seen.watched[key] = what;
      else
        seen.watched.erase(known);
    }
    // A whole state was installed that differs in nothing. Keys that came and went are never told of then.
    if (told.empty() && core->map().watches().floor() == seen.revision) batch.from_snapshot = true;
    if (batch.from_snapshot) ++home.met["watch tells a difference"];
    if (!batch.from_snapshot &&
        told != home.cluster.between(seen.watched_through, batch.through, options.prefix))
      fail("these are not the cluster's changes");
    seen.watched_through = std::max(seen.watched_through, batch.through);
    if (!more && seen.watched != home.cluster.state_at(seen.revision, options.prefix))
      fail("a change is missing");
  }
}

// The stated age is never less than the true one.
void reader::check_age(instant fresh_as_of) {
  // A microsecond may be lost where a clock that drifts is read.
  const std::int64_t claim = moment_of(fresh_as_of) - 2;
  const auto missing = home.cluster.first_missing(seen.revision, options.prefix);
  if (missing && static_cast<std::int64_t>(home.cluster.committed(*missing)) < claim)
    throw broken("age", fmt::format("{} claims all writes until {} us, but lacks revision {} of {} us",
                                    address, claim, *missing, home.cluster.committed(*missing)));
  // Nobody knows that there was no write after the last proof began, so a later claim is right only by luck.
  if (!home.proven || claim > static_cast<std::int64_t>(*home.proven))
    throw broken("age", fmt::format("{} claims all writes until {} us, but the last proof began at {} us",
                                    address, claim, home.proven.value_or(0)));
}

// Relays may come to feed each other in a ring when they choose at the same moment, but not for long.
void world::check_cycles() {
  const auto source_of = [&](const reader& r) -> const reader* {
    if (!r.up || now() - r.seen.last_fed > second) return nullptr;
    return dynamic_cast<const reader*>(r.seen.last_fed_by);
  };
  for (const auto& r : readers) {
    const reader* above = source_of(*r);
    for (std::size_t i = 0; i < readers.size() && above != nullptr && above != r.get(); ++i)
      above = source_of(*above);
    if (above != r.get()) {
      r->seen.in_cycle_since.reset();
      continue;
    }
    if (!r->seen.in_cycle_since) r->seen.in_cycle_since = now();
    if (now() - *r->seen.in_cycle_since > 4 * second)
      throw broken("no cycle", r->address + " has fed itself for 4 s");
  }
}

std::string world::who_is_not_current() const {
  for (const auto& r : readers) {
    if (!r->up) continue;
    const readers::core_status status = r->core->status();
    // Each hop may hold a proof back for a heartbeat.
    const auto allowed = r->options.heartbeat * (status.depth + 3);
    if (status.source.empty() || status.from_disk || status.problem || !status.fresh_as_of ||
        r->clock() - *status.fresh_as_of > allowed ||
        cluster.first_missing(status.revision, r->options.prefix))
      return fmt::format("{} is at revision {} of {}, with source '{}': {}", r->address, status.revision,
                         cluster.revision(), status.source, status.problem.what);
  }
  return "";
}

std::string world::what_gossip_has_wrong() const {
  // Members hear only from relays.
  if (std::none_of(readers.begin(), readers.end(), [](const auto& r) { return r->up && r->is_relay(); }))
    return "";
  for (const auto& about : readers) {
    if (!about->is_relay()) continue;
    for (const auto& r : readers) {
      if (!r->up || !r->is_relay() || r == about) continue;
      if (r->core->relays() == nullptr) return r->address + " doesn't gossip";
      const auto health = r->core->relays()->table().health_of(about->address).value_or(gossip::health::dead);
      if (about->up ? health != gossip::health::alive : health < gossip::health::dead)
        return fmt::format("{} is wrong about {}, which is {}", r->address, about->address,
                           about->up ? "up" : "down");
    }
    for (const auto& m : members)
      if ((m->feed->relays().table().health_of(about->address) == gossip::health::alive) != about->up)
        return fmt::format("{} is wrong about {}, which is {}", m->address, about->address,
                           about->up ? "up" : "down");
  }
  return "";
}

}  // namespace readers_sim
