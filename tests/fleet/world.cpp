#include "fleet/world.hpp"

#include <algorithm>
#include <utility>

#include "fleet/replica.hpp"

namespace fleet_sim {

// --- sites

void site::start() {
  if (running || retired) return;
  w.net.trace(host, "starts{}", host.old ? " as 0.2.0" : "");
  host.powered = true;
  running = launch();
}

void site::crash(bool power_loss) {
  if (!running) return;
  w.net.trace(host, "{}", power_loss ? "loses power" : "exits");
  for (loop* const thread : running->threads) thread->end();
  w.net.end_process(host, power_loss);
  running.reset();
  leaving = false;
  ++runs_;
  lose_unsynced_data(power_loss);
}

void site::stop(std::function<void()> then) {
  if (!running || std::exchange(leaving, true)) return then();
  w.net.trace(host, "stops");
  const auto exit = [this, run = runs_] {
    if (run == runs_) crash(false);
  };
  running->leave(exit);
  // The stop also ends if the process crashes first.
  const auto wait = [this, run = runs_, then = std::move(then)](const auto& again) -> void {
    run == runs_ ? w.net.after(20 * ms, [again] { again(again); }) : then();
  };
  wait(wait);
}

// --- the world

world::world(std::uint64_t seed, bool print, scenario of)
    : net(seed, print), nodes(of != scenario::fleet), lists(of == scenario::lists) {
  net.jitter = gentle ? 500 : random.pick(500, 5 * ms, 40 * ms);
  net.loss = !gentle && random.chance(250) ? 20 : 0;
  net.window = random.pick(4 << 10, 64 << 10);
  settings.directory = "/data";
  settings.heartbeat_interval = in_ms(100 * ms);
  settings.election_timeout = in_ms(300 * ms);
  settings.request_timeout = in_ms(random.pick(second, 3 * second));
  settings.snapshot_log_entries = random.pick(15, 60, 100'000);
  settings.log_tail_entries = random.pick(0, 10, 1000);
  settings.watch_history_changes = random.pick(2, 12, 1000);
  settings.watch_buffer_changes = random.pick(4, 1000);
  settings.history_bytes = random.pick(0, 1 << 20);
  settings.clients.max_readers = random.pick(1, 32);
  if (names_program) settings.process.program = "shop";
  if (tls)
    settings.clients.roles = {{"app", client_role::everything()}, {"monitor", client_role::everything()}};

  for (std::uint64_t n = gentle ? 3 : random.pick(lists ? 3 : 1, 3, 3, 3, 5); n > 0; --n)
    first_machines_.push_back(&net.add_machine());
  if (nodes) return;
  const bool knows_all = gentle || random.coin();
  for (const machine* const each : first_machines_)
    if (knows_all || addresses.empty()) addresses.push_back(each->address);
  configured_.insert(addresses.begin(), addresses.end());
  found_cluster(judge.found("shop"), first_machines_);

  const auto add_machine = [this]() -> machine& {
    machine& on = net.add_machine();
    on.old = old_clients && random.coin();
    return on;
  };
  for (std::uint64_t n = random.between(2, 3); n > 0; --n)
    others_.push_back(make_client(*this, add_machine()));
  if (has_false_relay || random.coin())
    relay_ = others_.emplace_back(make_reader(*this, add_machine(), true, {})).get();
  for (std::uint64_t n = random.between(relay_ ? 1 : 0, 2); n > 0; --n) {
    std::vector<std::string> sources;
    if (relay_ && random.chance(300)) sources.push_back(*configured_.insert(relay_->host.address).first);
    others_.push_back(make_reader(*this, add_machine(), false, std::move(sources)));
  }
  for (const std::unique_ptr<site>& each : others_)
    net.after(random.below(second), [starts = each.get()] { starts->start(); });
}

world::~world() {
  net.halted = true;
  for (const std::unique_ptr<site>& each : others_) each->crash(true);
  for (const std::unique_ptr<member_site>& each : members_) each->crash(true);
}

void world::found_cluster(history& fresh, const std::vector<machine*>& on, const backup* from) {
  if (&fresh != judge.stranger) current = &fresh;
  for (std::size_t i = 0; i < on.size(); ++i) {
    member_site& founder = add_member(fresh, *on[i], i + 1);
    for (std::size_t k = 0; k < on.size(); ++k) founder.settings.members[k + 1] = on[k]->address;
    if (from) founder.restore(*from);
    net.after(random.below(200 * ms), [&founder] { founder.start(); });
  }
}

member_site& world::add_member(history& of, machine& on, std::uint64_t id) {
  on.old = old_members && random.coin();
  return *members_.emplace_back(std::make_unique<member_site>(*this, on, of, id));
}

member_site* world::find_member(const history& of, node_id id) const {
  for (const std::unique_ptr<member_site>& each : members_)
    if (&each->of == &of && each->settings.self == id.value()) return each.get();
  return nullptr;
}

member_site* world::member_at(const std::string& address) const {
  for (const std::unique_ptr<member_site>& each : members_)
    if (each->host.address == address) return each.get();
  return nullptr;
}

std::vector<member_site*> world::present_members() const {
  std::vector<member_site*> present;
  for (const std::unique_ptr<member_site>& each : members_)
    if (&each->of == current && !each->retired) present.push_back(each.get());
  return present;
}

bool world::has_old_member() const {
  const std::vector<member_site*> present = present_members();
  return std::any_of(present.begin(), present.end(), [](const member_site* m) { return m->host.old; });
}

// Returns a running leader that a majority follows.
member_site* world::leader() const {
  const std::vector<member_site*> present = present_members();
  for (member_site* const each : present) {
    const auto follows = [&](const member_site* m) {
      return m->raft && m->raft->core().leader() == node_id(each->settings.self) && !m->leaving &&
             m->host.paused_until <= net.now() && net.reaches(m->host, each->host);
    };
    if (follows(each) &&
        2 * static_cast<std::size_t>(std::count_if(present.begin(), present.end(), follows)) >
            each->raft->core().members().incoming.size())
      return each;
  }
  return nullptr;
}

std::shared_ptr<security> world::client_certificate(std::string role) const {
  return tls ? certificate_of({.cluster = current->name, .role = std::move(role)}) : nullptr;
}

void world::observe() {
  if (leader())
    leader_seen_ = net.now();
  else
    judge.disturbed_until = std::max(judge.disturbed_until, net.now() + 3 * second);
  if (net.now() > leader_seen_ + time_to_live / 4) judge.excuse(net.now());
  judge.check_holders();
  if (!healing && !operating_ && net.now() >= next_fault_) cause_fault();
  net.after(100 * ms, [this] { observe(); });
}

shortfall world::lacks() {
  if (operating_ || !leader()) return {invariant::progress, "the cluster has not recovered"};
  tags wanted;
  std::vector<site*> all;
  for (member_site* const each : present_members()) all.push_back(each);
  for (const std::unique_ptr<site>& each : others_)
    if (!each->retired) all.push_back(each.get());
  for (site* const each : all) {
    if (!each->running) return {invariant::progress, each->host.address + " is down"};
    each->running->add_wanted(wanted);
  }
  if (std::string left = oracle::leftover(*current, wanted); !left.empty())
    return {invariant::nothing_left, std::move(left)};
  for (site* const each : all)
    if (const shortfall found = each->running->lacks(); !found.what.empty())
      return {found.which, each->host.address + ": " + found.what};
  return {};
}

void world::run() {
  if (!gentle) judge.excuse(judge.disturbed_until = 3600 * second);
  // Invariant 8 needs some time without faults.
  next_fault_ = random.between(second, 3 * second) + (gentle && has_bulk ? 4 * second : 0);
  observe();
  if (tls) renew_some_later();
  net.run(gentle ? 16 * second : random.between(6 * second, 14 * second));
  // This wait takes long to simulate, and large values weaken its checks.
  if (gentle && tls && (!has_bulk || random.chance(200))) renew_and_wait();
  healing = true;
  for (int waited = 0; operating_ && waited < 100 && !net.halted; ++waited) net.run(100 * ms);
  heal();
  shortfall left;
  for (int waited = 0; waited < 80 && !net.halted; ++waited) {
    net.run(500 * ms);
    if (left = lacks(); left.what.empty()) return;
  }
  judge.fail(left.which, "40 s after the last fault, " + left.what);
}

}  // namespace fleet_sim
