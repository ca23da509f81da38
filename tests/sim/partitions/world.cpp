#include "sim/partitions/world.hpp"

#include <algorithm>

#include "confman/detail/partition/placement/shard_stop.hpp"
#include "sim/partitions/backups.hpp"
#include "sim/partitions/clients.hpp"
#include "sim/partitions/config.hpp"
#include "sim/partitions/operator.hpp"
#include "sim/partitions/watchers.hpp"

namespace confman::sim::detail::partitions {
namespace {

// A restored cluster begins when the old one has ended.
struct inheritance {
  std::string backup;  // It is empty for a new cluster.
  std::uint64_t calls = 0;
  micros time = 0;
};

class host_world {
 public:
  host_world(const plan& of, const std::function<void(const std::string&)>& trace, inheritance from)
      : from_(std::move(from)),
        stage_(of, trace, from_.time),
        p_(stage_.p),
        dice_(dice(of.seed).fork(5)),
        net_(stage_),
        operator_(stage_, net_, hosts_),
        clients_(stage_, hosts_,
                 [this](const machine& m) {
                   return operator_.stays(m) && (m.id().value() <= p_.founders || m.was_ready());
                 }),
        watchers_(stage_, clients_),
        config_(stage_, clients_),
        backups_(stage_, clients_) {
    net_.deliver = [this](message&& m) {
      machine& to = hosts_.at(m.to.value() - 1);
      to.receive(std::move(m));
      return to.runs();
    };
    net_.notify_unreachable = [this](node_id id, node_id peer) {
      machine& told = hosts_.at(id.value() - 1);
      if (id != peer) told.input([&told, peer] { told.own_host().unreachable(peer); });
    };
  }
  // The processes end first: they tell clients and operator that their calls are abandoned.
  ~host_world() { switch_off(); }

  run_result run() {
    run_result outcome;
    try {
      live();
    } catch (const invariant_violation& broken) {
      outcome.broken = broken;
    }
    outcome.ended = stage_.now();
    outcome.calls.assign(stage_.referee.calls().begin(), stage_.referee.calls().end());
    outcome.calls.resize(linear_calls_.value_or(outcome.calls.size()));
    outcome.digest = net_.digest();
    switch_off();
    outcome.counts = stage_.counts;
    return outcome;
  }
  [[nodiscard]] const inheritance& left() const noexcept { return left_; }

 private:
  void switch_off() {
    for (machine& m : hosts_) m.switch_off();
  }

  void restore() {
    std::map<group_id, std::shared_ptr<map_state>> seeds;
    for (const restored_group& each : restore_backup(from_.backup, p_, {}).groups)
      seeds[each.group] = each.state;
    stage_.referee.on_restored(seeds, from_.calls);
    for (machine& m : hosts_) m.restore(restore_backup(from_.backup, p_, m.id()));
    stage_.say("the backup is restored: {}", describe(p_));
    stage_.count("restores");
  }

  void live() {
    for (unsigned i = 1; i <= p_.founders; ++i)
      hosts_.emplace_back(stage_, net_, node_id(i), std::vector<node_id>());
    if (!from_.backup.empty()) restore();
    for (machine& m : hosts_) stage_.after(dice_.below(p_.timeout()), [&m] { m.start(); });
    stormy_ = true;
    watchers_.start();
    config_.start();
    backups_.start();
    if (p_.troubles != 0)
      stage_.after(p_.timeout() * dice_.pick<micros>(0, 6, 6), [this] { make_trouble(); });
    if (p_.change_interval != 0) change_now_and_then();
    for (unsigned round = 0; round < p_.rounds; ++round) {
      const micros busy = p_.timeout() * dice_.between(8, 20);
      clients_.work(busy, p_.gentle() ? std::optional(promise::undisturbed) : std::nullopt);
      stage_.pass(busy);
      idle_ = true;
      stage_.pass(p_.timeout() * dice_.below(16));
      idle_ = false;
    }
    heal();
    operator_.finish_removals();
    settle();
    if (dice_.chance(300)) {
      operator_.remove_by_mistake();
      settle();
    }
    if (p_.floods) {
      config_.flood(true);
      operator_.change_promptly();
      config_.flood(false);
      settle();
    }
    if (p_.change_interval != 0 && dice_.coin()) {
      operator_.rebalance();
      balanced_ = true;
      settle();
    }
    strike_quiesced_cluster();
    clients_.use_all_keys();
    settle();
    stage_.referee.at_end();
    std::string backup = backups_.finish();
    left_ = {std::move(backup), stage_.referee.calls().size(), stage_.now()};
    if (p_.recovers) lose_majorities();
    stay_quiesced();
  }

  void lose_majorities() {
    linear_calls_ = stage_.referee.calls().size();
    balanced_ = false;
    clients_.work(12 * p_.timeout(), std::nullopt);
    if (operator_.lose_majorities([this] { clients_.rush(); })) operator_.recover();
    clients_.work(2 * p_.timeout(), std::nullopt);
    settle();
    operator_.check_recovery();
    const auto lost = [](const auto& each) { return each.second.lost_entries; };
    if (std::none_of(stage_.referee.restarts().begin(), stage_.referee.restarts().end(), lost))
      linear_calls_.reset();
    clients_.use_all_keys();
    settle();
    stage_.referee.at_end();
  }

  // --- faults and changes

  void change_now_and_then() {
    stage_.after(dice_.below(2 * p_.change_interval), [this] {
      if (!stormy_) return;
      if (!idle_ || dice_.chance(200)) operator_.change_something();
      change_now_and_then();
    });
  }

  void make_trouble() {
    if (!stormy_) return;
    stage_.after(dice_.below(2 * p_.trouble_interval), [this] { make_trouble(); });
    unsigned kind = 0;
    while ((kind & p_.troubles) == 0) kind = dice_.coin() ? dice_.pick(crashes, cuts) : 1u << dice_.below(10);
    machine& m = hosts_[dice_.below(hosts_.size())];
    const micros length =
        dice_.coin() ? dice_.skewed(1000, 12 * p_.timeout()) : dice_.below(5 * p_.timeout());
    if (m.runs() && m.own_host().figures().awake < m.own_host().figures().replicas)
      stage_.count("faults that hit resting groups");
    if (kind == crashes) crash(m, length);
    if (kind == power_losses && dice_.chance(400)) lose_power();
    if (kind == stops) m.stop(length);
    if (kind == pauses) m.pause(length);
    if (kind == stalls) m.stall_disk(length);
    if (kind == disk_errors) m.fail_disk(dice_.skewed(0, 100));
    if (kind == full_disks) m.fill_disk(dice_.skewed(0, 4 * p_.segment_bytes), 3 * length);
    if (kind == cuts) cut(m.id(), length);
    if (kind == clock_jumps) m.set_clock(static_cast<std::int64_t>(dice_.below(2 * p_.skew + 1)));
    if (kind == deaths) operator_.lose_host();
  }

  survival any_survival() {
    return dice_.pick(survival::none, survival::some, survival::all, survival::cached);
  }

  void crash(machine& m, micros length) {
    if (dice_.coin()) return m.crash_at_effect(dice_.skewed(0, 200), length);
    m.crash(any_survival(), length);
    if (dice_.chance(300)) m.crash_at_effect(dice_.below(40), length / 4);
  }

  void lose_power() {
    stage_.count("losses of power");
    for (machine& m : hosts_) {
      const micros down = dice_.below(2 * p_.timeout());
      m.crash(dice_.pick(survival::none, survival::some), down);
    }
  }

  // Around one host or between two sides, in one direction or both; or any links.
  void cut(node_id chosen, micros length) {
    const std::uint64_t side = dice_.coin() ? std::uint64_t{1} << chosen.value() : dice_.next();
    const bool scattered = dice_.chance(200);
    const std::uint64_t ways = dice_.pick(1u, 2u, 3u, 3u);
    std::vector<host_network::link> links;
    for (const machine& from : hosts_) {
      for (const machine& to : hosts_) {
        const std::uint64_t inside = side >> from.id().value() & 1;
        const bool crosses = inside != (side >> to.id().value() & 1) && (ways >> inside & 1) != 0;
        if (scattered ? dice_.chance(300) : crosses) links.emplace_back(from.id(), to.id());
      }
    }
    stage_.count(ways == 3 && !scattered ? "cuts" : "one-way cuts");
    net_.cut(links, length);
  }

  // --- afterwards

  void heal() {
    stage_.say("all is healed");
    stormy_ = false;
    watchers_.calm_down();
    net_.set_calm(true);
    for (machine& m : hosts_) m.heal();
  }

  std::optional<invariant_violation> look(node_id down) {
    picture cluster;
    cluster.down = down;
    cluster.balanced = balanced_;
    cluster.max_log_bytes = max_log_bytes();
    for (machine& m : hosts_) {
      if (!operator_.stays(m) || m.id() == down) continue;
      if (!m.runs()) return invariant_violation(promise::harness, "a host doesn't start");
      cluster.hosts[m.id()] = m.portray();
    }
    if (clients_.waiting()) return invariant_violation(promise::served, "a call has outlived its deadline");
    if (std::optional<invariant_violation> wrong = unsettled(cluster)) return wrong;
    try {
      watchers_.check_current();
    } catch (const invariant_violation& behind) {
      return behind;
    }
    return std::nullopt;
  }

  // A few times what the groups may keep, at 400 bytes an entry, and a few segments. A snapshot transfer to a
  // lost host keeps further entries until the group's next snapshot, which an idle group never takes.
  [[nodiscard]] std::uint64_t max_log_bytes() const {
    const snapshot_policy& policy = p_.host.group.snapshots;
    const std::uint64_t kept =
        (p_.host.partitions + 1) * (policy.log_entries + policy.tail_entries + 2) * 400;
    return p_.large_values != 0 ? ~std::uint64_t{0} : (p_.recovers ? 8 : 4) * kept + 8 * p_.segment_bytes;
  }

  // No client is at work meanwhile, so that nothing wakes a group that has fallen asleep too early.
  void settle(node_id down = {}) {
    for (int waited = 0, good = 0; good < 3; ++waited) {
      stage_.pass(p_.timeout());
      const std::optional<invariant_violation> wrong = look(down);
      if (wrong && waited >= max_settle_timeouts) throw invariant_violation(*wrong);
      good = wrong ? 0 : good + 1;
    }
    stage_.say("all is settled");
  }

  // A host fails while all groups are quiesced. The others must continue, and it must catch up on its own.
  void strike_quiesced_cluster() {
    machine& victim = hosts_[dice_.below(hosts_.size())];
    if (!operator_.stays(victim)) return;
    const auto replicas = victim.portray().replicas;
    const auto survives = [](const auto& replica) { return replica.second.members.incoming.size() >= 3; };
    const bool spare = std::all_of(replicas.begin(), replicas.end(), survives);
    check_verdicts({});
    if (!spare || dice_.chance(300)) {
      const micros down = dice_.skewed(1, 2 * p_.timeout());
      victim.crash(any_survival(), down);
      stage_.pass(2 * p_.timeout());
      return settle();
    }
    stage_.count("hosts down while all others rest");
    victim.crash(any_survival(), micros{1} << 40);
    shake_network();
    settle(victim.id());
    check_verdicts(victim.id());
    if (p_.change_interval != 0 && dice_.coin()) {
      stage_.pass(10 * p_.timeout());
      operator_.avoid(victim.id());
      balanced_ = false;
    }
    clients_.use_all_keys();
    settle(victim.id());
    victim.start();
    shake_network();
    settle();
  }

  // In a settled cluster, a stop is safe exactly if each of the host's groups keeps a majority without it.
  void check_verdicts(node_id down) {
    const machine& asked = *clients_.any_host();
    for (machine& m : hosts_) {
      if (!operator_.stays(m) || m.id() == down) continue;
      bool safe = true;
      for (const auto& each : m.portray().replicas) {
        const std::vector<member>& voters = each.second.members.incoming;
        const auto left = std::count_if(voters.begin(), voters.end(),
                                        [&](const member& v) { return v.id != down && v.id != m.id(); });
        safe = safe && 2 * static_cast<std::size_t>(left) > voters.size();
      }
      const stop_verdict verdict = judge_stop(asked.own_host().shards(), asked.health(), m.id());
      stage_.count(verdict.safe ? "safe stops" : "unsafe stops");
      if (verdict.safe != safe && (verdict.safe || p_.old_hosts == 0))
        throw invariant_violation(promise::guarded,
                                  fmt::format("host {} misjudges a stop of host {}: {}", asked.id().value(),
                                              m.id().value(), verdict.safe ? "safe" : verdict.reasons.at(0)));
    }
  }

  void shake_network() {
    net_.set_calm(false);
    stage_.pass(dice_.below(4 * p_.timeout()));
    net_.set_calm(true);
  }

  // Old messages may still come and wake a group, so it has a few tries.
  void stay_quiesced() {
    for (machine& m : hosts_)
      if (!operator_.stays(m)) m.switch_off();
    const auto work = [this] {
      std::uint64_t all = 0;
      for (const machine& m : hosts_)
        if (operator_.stays(m)) all += m.own_host().figures().group_turns + m.own_host().figures().writes;
      return all;
    };
    for (int tries = 0; tries < 3; ++tries) {
      const std::uint64_t before = work();
      stage_.pass(10 * p_.timeout());
      if (work() == before) return;
    }
    throw invariant_violation(promise::rest, "idle hosts go on working for their groups");
  }

  static constexpr int max_settle_timeouts = 100;  // election timeouts

  const inheritance from_;
  inheritance left_;
  std::optional<std::size_t> linear_calls_;  // A recovery may break the history after this many calls.
  stage stage_;
  const plan& p_;
  dice dice_;
  host_network net_;
  machines hosts_;
  cluster_operator operator_;
  host_clients clients_;
  host_watchers watchers_;
  config_users config_;
  host_backups backups_;
  bool stormy_ = false;
  bool idle_ = false;
  bool balanced_ = false;
};

}  // namespace

run_result run(const plan& p, const std::function<void(const std::string&)>& trace) {
  host_world first(p, trace, {});
  run_result outcome = first.run();
  if (outcome.broken || !p.restores) return outcome;
  run_result restored = host_world(restored_plan(p), trace, first.left()).run();
  for (const auto& [what, times] : restored.counts) outcome.counts[what] += times;
  if (restored_plan(p).host.partitions != p.host.partitions) ++outcome.counts["restores that repartition"];
  outcome.broken = restored.broken;
  outcome.ended = restored.ended;
  outcome.restored_calls = std::move(restored.calls);
  outcome.digest ^= restored.digest;
  return outcome;
}

}  // namespace confman::sim::detail::partitions
