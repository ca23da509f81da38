// Time, the network, and the life of processes.
#include "scale/readers_world.hpp"

namespace readers_sim {

instant process::clock() const {
  const auto now = static_cast<std::int64_t>(home.now());
  return instant(clock_origin + now * (1'000'000 + drift_ppm) / 1'000'000);
}

std::int64_t process::moment_of(instant reading) const {
  const std::int64_t rate = 1'000'000 + drift_ppm, scaled = (reading.count() - clock_origin) * 1'000'000;
  return scaled > 0 ? (scaled + rate - 1) / rate : scaled / rate;
}

void world::after(micros delay, std::function<void()> what) {
  if (free_.empty()) {
    free_.push_back(pending_.size());
    pending_.emplace_back();
  }
  pending_[free_.back()] = std::move(what);
  time_.schedule(delay, free_.back());
  free_.pop_back();
}

void world::run(micros time) {
  const micros end = now() + time;
  while (!time_.empty() && time_.next_at() <= end) {
    free_.push_back(time_.take());
    std::exchange(pending_[free_.back()], nullptr)();
  }
  time_.wait_until(end);
}

template <class What>
void world::deliver(process& to, std::uint64_t life, What&& what) {
  if (!to.up || to.life != life) return;
  if (now() < to.frozen_until) return input(to, to.frozen_until - now() + dice.below(100), what);
  what();
  to.check();
  arm(to);
}

void world::input(process& to, micros delay, std::function<void()> what) {
  after(delay, [this, &to, life = to.life, what = std::move(what)] { deliver(to, life, what); });
}

void world::arm(process& p) {
  const instant due = p.next_time();
  if (due >= p.timer) return;
  p.timer = due;
  const micros delay = due <= p.clock() ? 0 : static_cast<micros>(p.moment_of(due)) - now();
  input(p, delay, [&p, due] {
    if (p.timer != due) return;
    p.timer = instant::max();
    if (p.next_time() > p.clock()) return;  // on_time() is never called without being asked for
    p.on_time();
    p.idle_wakes = p.next_time() <= p.clock() ? p.idle_wakes + 1 : 0;
    if (p.idle_wakes > 100) throw broken("rest", p.address + " asks to be woken at once, again and again");
  });
}

// --- processes

member& world::add_member(std::unique_ptr<member> (*made)(world&, std::string)) {
  member& m = *members.emplace_back(made(*this, fmt::format("member{}:1", members.size())));
  by_address_[m.address] = &m;
  m.id = node_id(members.size());
  if (leader == nullptr) leader = &m;
  return m;
}

reader& world::add_reader(bool relay, std::string prefix,
                          std::unique_ptr<reader> (*made)(world&, std::string)) {
  const std::string address = fmt::format("{}{}:1", relay ? "relay" : "reader", readers.size());
  reader& r = *readers.emplace_back(made(*this, address));
  for (const auto& m : members) r.options.sources.push_back(m->address);
  r.options.prefix = std::move(prefix);
  r.options.gossip = gossip_options;
  if (relay) by_address_[r.options.address = address] = &r;
  return r;
}

void world::start(process& p) {
  if (p.leaving) stop(p, ending::killed);
  if (p.up) return;
  if (tracing) fmt::print("{:>9} {} starts\n", now(), p.address);
  p.up = true;
  p.machine_down = false;
  p.frozen_until = 0;
  p.row = {};
  p.timer = instant::max();
  p.clock_origin = static_cast<std::int64_t>(dice.below(1000 * second));
  deliver(p, ++p.life, [&p] { p.begin(); });
}

void world::stop(process& p, ending how) {
  if (!p.up) return;
  if (tracing) fmt::print("{:>9} {} ends ({})\n", now(), p.address, static_cast<int>(how));
  if (how == ending::orderly && !std::exchange(p.leaving, true)) {
    if (p.row.id != 0) lives[p.row.id].left = true;
    while (!p.fed.empty()) close_at_source(p.fed.begin()->second);
    if (p.leave()) return arm(p);
  }
  p.end();
  p.up = p.leaving = false;
  p.machine_down = how == ending::silent;
  if (!p.machine_down) {
    while (!p.fed.empty()) close_at_source(p.fed.begin()->second);
    for (const auto& [link, c] : p.sources) close_at_reader(c);
  }
  p.fed.clear();
  p.sources.clear();
}

void world::write(const std::map<std::string, std::optional<std::string>>& changes) {
  cluster.write(changes, now());
  for (const auto& m : members) replicate(*m);
}

void world::elect(member& next) {
  leader = &next;
  cluster.elect(now());
  for (const auto& m : members) {
    replicate(*m);
    input(*m, hop(), [&one = *m] { one.describe(); });
  }
}

void world::replicate(member& m) {
  input(m, m.lag + dice.below(2 * ms), [&m, revision = cluster.revision()] { m.apply(revision); });
}

// --- the network

bool world::cut(const process& from, const process& to) const {
  if (from.unplugged || to.unplugged) return true;
  return from.side != to.side && deaf_side.value_or(to.side) == to.side;
}

micros world::hop() {
  return dice.between(least_delay, most_delay);
}

template <class Arrive>
void world::carry(process& from, process& to, micros delay, Arrive arrive, unsigned tries) {
  after(delay, [this, &from, &to, arrive = std::move(arrive), tries]() mutable {
    if (!cut(from, to) && !to.machine_down && !dice.chance(stalls_per_mille)) return arrive();
    // In the end the sender's kernel gives up. The library must have done so long before.
    if (tries < 6) carry(from, to, (200 * ms) << tries, std::move(arrive), tries + 1);
  });
}

std::shared_ptr<connection> world::connect(reader& from, link_id link, const std::string& address) {
  process& to = find(address);
  const micros handshakes = 2 * (hop() + hop());  // of TCP and TLS
  return std::make_shared<connection>(
      connection{&from, &to, from.life, 0, link, ++last_link_, now() + handshakes});
}

void world::send_request(const std::shared_ptr<connection>& c, readers::feed_request&& what) {
  if (c->reader->old_release || c->source->old_release) {
    what.system_hash.reset();
    what.rows.reset();
    what.closing = false;
  }
  if (thorough) what = *readers::decode_request(encode(what));
  what.declares = c->reader->declares;
  const micros wait = c->ready > now() ? c->ready - now() : 0;
  carry(*c->reader, *c->source, wait + hop(), [this, c, what = std::move(what)]() mutable {
    process& source = *c->source;
    if (!c->open_at_source) return;
    if (c->source_life == 0 && source.up) {
      c->source_life = source.life;
      source.fed[c->sources_name] = c;
    }
    if (!source.up || source.life != c->source_life) return close_at_source(c);
    deliver(source, source.life, [c, what = std::move(what)]() mutable {
      ++c->source->done.requests;
      if (c->open_at_source) c->source->on_request(c->sources_name, std::move(what));
    });
  });
}

void world::tamper(readers::feed_answer& what) const {
  if (cheat == sabotage::time_in_transit_counts_as_held) what.held_us += 10 * second;
  // Relays that hide their paths and their age have nothing left that would end a ring.
  if (cheat == sabotage::paths_are_hidden && !what.path.empty()) {
    what.path = {1};
    what.age_us = 0;
    what.adrift = what.crowded = false;
  }
}

void world::send_answer(process& from, link_id link, readers::feed_answer&& what) {
  const auto at = from.fed.find(link);
  if (at == from.fed.end()) return;
  if (thorough) what = *readers::decode_answer(encode(what));
  tamper(what);
  if (what.page.kind != readers::delivery_kind::none && thorough) {
    static const char* const kinds[] = {"", "changes", "difference", "everything"};
    ++met[fmt::format("{}{}", kinds[static_cast<int>(what.page.kind)],
                      what.page.number > 0 ? " in pages" : "")];
  }
  if (what.said == readers::verdict::behind) ++met["source behind"];
  if (what.said == readers::verdict::descendant) ++met["descendant"];
  carry(from, *at->second->reader, hop(), [this, c = at->second, what = std::move(what)]() mutable {
    if (!c->reader->up || c->reader->life != c->reader_life) return close_at_reader(c);
    deliver(*c->reader, c->reader_life, [this, c, what = std::move(what)] {
      if (!c->open_at_reader) return;
      auto& r = static_cast<reader&>(*c->reader);
      if (tracing)
        fmt::print("{:>9} {} <- {}: verdict {} revision {} age {} depth {} adrift {} crowded {} page {}/{}\n",
                   now(), r.address, c->source->address, static_cast<int>(what.said), what.revision,
                   what.age_us ? static_cast<std::int64_t>(*what.age_us) : -1, what.path.size(), what.adrift,
                   what.crowded, static_cast<int>(what.page.kind), what.page.number);
      r.core->on_answer(c->readers_name, what, r.clock());
      if (!c->open_at_reader || what.said != readers::verdict::feeding) return;
      r.seen.last_fed_by = c->source;
      r.seen.last_fed = now();
    });
  });
}

void world::close_at_reader(const std::shared_ptr<connection>& c) {
  c->open_at_reader = false;
  const micros wait = c->ready > now() ? c->ready - now() : 0;
  carry(*c->reader, *c->source, wait + hop(), [this, c] {
    if (c->source_life == 0) c->open_at_source = false;
    deliver(*c->source, c->source_life, [c] {
      if (!std::exchange(c->open_at_source, false)) return;
      c->source->fed.erase(c->sources_name);
      c->source->on_gone(c->sources_name);
    });
  });
}

void world::close_at_source(std::shared_ptr<connection> c) {
  c->open_at_source = false;
  c->source->fed.erase(c->sources_name);
  carry(*c->source, *c->reader, hop(), [this, c] {
    deliver(*c->reader, c->reader_life, [c] {
      if (!std::exchange(c->open_at_reader, false)) return;
      auto& r = static_cast<reader&>(*c->reader);
      r.sources.erase(c->readers_name);
      r.core->on_lost(c->readers_name, failure(errc::unreachable, "the connection was reset"), r.clock());
    });
  });
}

void world::send_gossip(process& from, process& to, gossip::message m, bool is_answer) {
  if (cheat == sabotage::gossip_ends && healing) return;
  if (thorough) m = *gossip::decode(encode(m));
  const micros handshakes = is_answer ? 0 : 2 * (hop() + hop());
  after(handshakes + hop(), [this, &from, &to, m = std::move(m)]() mutable {
    if (cut(from, to) || dice.chance(stalls_per_mille)) return;
    deliver(to, to.life, [this, &from, &to, m = std::move(m)] {
      ++to.done.gossip;
      if (auto answer = to.on_gossip(m)) send_gossip(to, from, std::move(*answer), true);
    });
  });
}

}  // namespace readers_sim
