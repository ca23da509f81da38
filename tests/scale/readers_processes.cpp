// Stands in for the adapters of member_feed and reader_core.
#include "reader/state_bytes.hpp"
#include "scale/readers_world.hpp"
#include "unit/map/replicas.hpp"

namespace readers_sim {

// --- members

void member::begin() {
  map = std::make_unique<map_state>(history);
  feed = std::make_unique<readers::member_feed>(*map, readers::cluster_identity{"simulated", cluster_id(7)},
                                                options, *this, nullptr, home.dice.next(), clock(),
                                                home.gossip_options);
  begin_fleet();
  describe();
  // It knows only a part of its log to be committed, so it may be behind those that it has fed.
  const bool was_cut_off = std::exchange(cut_off, false);
  apply(home.dice.between(1, home.cluster.revision()));
  cut_off = was_cut_off;
  home.replicate(*this);
}

bool member::leave() {
  rows->set_own_left(clock());
  peers->on_time(clock());
  return false;
}

void member::end() {
  feed.reset();
  peers.reset();
  rows.reset();
  map.reset();
}

void member::describe() {
  std::vector<std::string> others;
  for (const auto& m : home.members)
    if (m.get() != this) others.push_back(m->address);
  feed->describe(home.leader == this, std::move(others));
}

void member::apply(std::uint64_t revision) {
  if (cut_off || revision <= map->revision()) return;
  for (std::uint64_t next = map->revision() + 1; next <= revision; ++next) {
    entry e = home.cluster.at(next);
    if (home.cheat == sabotage::members_skip_an_entry && next == 10) e.type = entry_type::noop;
    if (home.cheat == sabotage::members_skip_candidates && next > 3 &&
        home.cluster.last_change(next, "/") != next)
      e.type = entry_type::noop;
    (void)map->apply(e);
  }
  map->publish();
  feed->on_change(clock());
}

void member::install_snapshot() {
  if (cut_off || map->revision() == home.cluster.revision()) return;
  map->adopt(*map_test::load(map_test::save(home.cluster.replica())));
  ++home.met["member installs a snapshot"];
  feed->on_change(clock());
}

void member::prove() {
  ++done.proofs;
  home.input(
      *this, home.dice.between(1, 3 * ms),
      [this, revision = home.cluster.revision(), began = home.now()] { finish_proof(revision, began); });
}

void member::finish_proof(std::uint64_t revision, micros began) {
  const bool holds = !cut_off && map->revision() >= revision;
  if (holds) home.proven = std::max(home.proven.value_or(0), began);
  if (holds || home.cheat == sabotage::proof_without_majority) return feed->on_proof(true, clock());
  if (home.now() - began > 2 * second) return feed->on_proof(false, clock());
  home.input(*this, 20 * ms, [this, revision, began] { finish_proof(revision, began); });
}

void member::answer(link_id link, readers::feed_answer&& what) {
  home.send_answer(*this, link, std::move(what));
}

void member::hang_up(link_id link) {
  if (const auto at = fed.find(link); at != fed.end()) home.close_at_source(at->second);
}

// --- readers

namespace {

std::string as_file(const readers::state_to_save& what) {
  std::string bytes;
  const failure failed = readers::write_state(what, [&](std::string_view more) {
    bytes += more;
    return failure();
  });
  if (failed) throw broken("file", failed.what);
  return bytes;
}

}  // namespace

void reader::begin() {
  const std::uint64_t before = seen.revision;
  seen = {};
  if (home.cheat == sabotage::restart_goes_unnoticed) seen.revision = before;
  core = std::make_unique<readers::reader_core>(options, *this, home.dice.next());
  seen.watch = *core->map().watches().add(
      options.prefix, std::nullopt, {}, [] {}, true);
  std::optional<readers::saved_state> saved;
  if (!file.empty()) {
    const bool rotten = home.dice.chance(100);
    if (rotten) file[home.dice.below(file.size())] ^= 4;
    result<readers::saved_state> found = readers::state_of_bytes(file, options.prefix);
    if (static_cast<bool>(found) == rotten)
      throw broken("file", rotten ? "a damaged one was taken" : found.error().what);
    if (found) saved = *std::move(found);
    if (rotten) file.clear();
  }
  core->start(clock(), std::move(saved));
}

bool reader::leave() {
  if (const auto last = core->leave(clock())) file = as_file(*last);
  return core->says_goodbye();
}

void reader::end() {
  core.reset();
}

void reader::save(readers::state_to_save&& what) {
  home.input(*this, home.dice.skewed(ms, 500 * ms), [this, what = std::move(what)] {
    const bool fails = home.dice.chance(50);
    if (!fails) file = as_file(what);
    core->on_saved(fails ? failure(errc::storage_failed, "the disk is full") : failure(), clock());
  });
}

void reader::dial(link_id link, const std::string& to) {
  sources[link] = home.connect(*this, link, to);
}

void reader::ask(link_id link, readers::feed_request&& what) {
  if (home.tracing)
    fmt::print("{:>9} {} -> {}: revision {} need {} page {}\n", home.now(), address,
               sources.at(link)->source->address, what.revision, static_cast<int>(what.need), what.page);
  home.send_request(sources.at(link), std::move(what));
}

void reader::close(link_id link) {
  home.close_at_reader(sources.at(link));
  sources.erase(link);
}

void reader::answer(link_id link, readers::feed_answer&& what) {
  home.send_answer(*this, link, std::move(what));
}

void reader::hang_up(link_id link) {
  if (const auto at = fed.find(link); at != fed.end()) home.close_at_source(at->second);
}

void reader::gossip(gossip::envelope&& what) {
  home.send_gossip(*this, home.find(what.to), std::move(what.body), false);
}

void reader::report(readers::reader_event what, severity, const failure& why) {
  using enum readers::reader_event;
  if (home.tracing) fmt::print("{:>9} {} reports {}\n", home.now(), address, why.what);
  if (what == source_taken) ++home.met["source taken"];
  if (what == source_lost) ++home.met["source lost"];
  if (what == no_source) ++home.met["no source"];
  if (what == stale) ++home.met["stale"];
  if (what == from_disk) ++home.met["start from disk"];
  // No cluster is restored here, so this would send an engineer on a false trail.
  if (what == other_history)
    home.after(0, [text = address + " reports " + why.what] { throw broken("one history", text); });
}

}  // namespace readers_sim
