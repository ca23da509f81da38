#include "sim/partitions/machine.hpp"

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "confman/detail/partition/backup/backup_founder.hpp"

namespace confman::sim::detail::partitions {

constexpr const char* hosts_directory = "data";

static std::string address_of(node_id host) {
  return fmt::format("host{}:7401", host.value());
}

configuration founders_of(const plan& p) {
  configuration founders;
  for (unsigned i = 1; i <= p.founders; ++i)
    founders.incoming.push_back({node_id(i), {}, address_of(node_id(i))});
  return founders;
}

machine::process::process(machine& on, tick_clock::time_point now)
    : ticks(std::chrono::microseconds(plan::tick), now),
      clock(std::chrono::milliseconds(500),
            [&on] { return std::chrono::duration_cast<std::chrono::microseconds>(on.boot_time()); }),
      watches(on.stage_, on, replicas, on.dice_.next()),
      monitor(std::chrono::milliseconds(plan::tick / 1000),
              [&on](const confman::event& e) { on.stage_.say("host {} logs: {}", on.id_.value(), e.what); }),
      queue(on.stage_, on) {}

machine::machine(stage& on, host_network& net, node_id id, std::vector<node_id> contacts)
    : stage_(on),
      net_(net),
      id_(id),
      contacts_(std::move(contacts)),
      dice_(dice(on.p.seed).fork(100 + id.value())),
      disk_(dice_.next(), fuse_),
      clock_rate_(1000 - on.p.drift + dice_.below(2 * on.p.drift + 1)),
      clock_offset_(static_cast<std::int64_t>(dice_.below(on.p.skew + 1))) {}

machine::~machine() {
  switch_off();
}

// --- time

tick_clock::time_point machine::steady() const {
  return tick_clock::time_point(std::chrono::nanoseconds(stage_.now() * clock_rate_));
}

confman::detail::boot_time machine::boot_time() const {
  return std::chrono::hours(1) + steady().time_since_epoch();
}

std::int64_t machine::wall_time() const {
  return first_time_of_day + static_cast<std::int64_t>(stage_.now()) + clock_offset_;
}

// --- the life of a process

host_disk_options machine::options_of_disk() {
  host_disk_options o;
  o.log.cluster = stage_.p.cluster;
  o.log.node = id_;
  o.log.fresh_incarnation = incarnation_id(dice_.next() | 1);
  o.log.segment_bytes = stage_.p.segment_bytes;
  o.log.recycled_segments = dice_.below(3);
  o.log.prepare_ahead = dice_.coin();
  o.log.committed_bytes = stage_.p.host.group.raft.max_cached_bytes;
  o.make_map = [this](group_id group) {
    return group == meta_group ? directory_map() : std::make_shared<map_state>(stage_.p.host.history);
  };
  o.on_applied = [this](group_id group, const entry& e, const apply_result&) {
    stage_.judged([&] { stage_.referee.on_applied(id_, group, e); });
  };
  return o;
}

host_options machine::options_of_host(const recovered_host& found) {
  host_options o = stage_.p.host;
  o.group.raft.cluster = stage_.p.cluster;
  o.group.raft.self = id_;
  o.group.raft.incarnation = found.incarnation;
  o.group.raft.boot = found.boot;
  o.group.raft.seed = dice_.next();
  o.group.join.contacts = contacts_;
  o.group.join.request.address = address_of(id_);
  if (contacts_.empty()) o.founders = founders_of(stage_.p);
  o.format = stage_.p.format_of(id_);
  o.group.metadata = metadata_;
  return o;
}

std::shared_ptr<map_state> machine::directory_map() {
  auto made = std::make_shared<map_state>(history_limits{}, max_sessions, stage_.p.format_of(id_));
  made->hide_key(reserved_config_key);
  return made;
}

void machine::restore(const restored_founder& founder) {
  const std::shared_ptr<disk> system(std::shared_ptr<void>(), &disk_);
  if (const failure error = write_founder(system, hosts_directory, options_of_disk(), founder))
    throw invariant_violation(promise::backed_up, "a founder can't be restored: " + error.what);
  disk_.power_off(survival::none);
}

void machine::start() {
  if (runs() || switched_off_) return;
  ++life_;
  stage_.say("host {} starts", id_.value());
  errors_before_ = disk_.counted().errors;
  refusals_before_ = disk_.counted().no_space;
  recovered_host found;
  const std::shared_ptr<disk> system(std::shared_ptr<void>(), &disk_);
  auto opened = host_disk<disk>::open(system, hosts_directory, options_of_disk(), never_cancelled_, found);
  count_refusals("full disks at a start");
  process_ = std::make_unique<process>(*this, steady());
  if (!opened || fuse_.blown()) {
    stage_.count("crashes in recovery");
    on_failed(opened.error());
    if (opened) opened->reset();
    return end_if_dead();
  }
  process& own = *process_;
  own.storage = std::move(*opened);
  own.addresses.insert(contacts_.begin(), contacts_.end());
  const host_options options = options_of_host(found);
  own.groups = std::make_unique<host>(options, std::move(found.replicas), static_cast<host_owner&>(*this));
  router_options routing;
  routing.seed = dice_.next();
  routing.resend_ticks = 2 * options.group.raft.election_ticks;
  routing.abandoned_ticks = dice_.pick(1u, 5u, 5u) * options.group.raft.election_ticks;
  own.routes = std::make_unique<router>(routing, *own.groups, own.clock);
  own.routes->share_floors(own.replicas.floors());
  own.routes->set_listener(this);
  own.held = std::make_unique<held_writes>(own.watches.starts(), *own.groups, *own.routes, 1000);
  own.backups = std::make_unique<backup_service>(backup_options{}, *own.groups, own.clock);
  input([] {});
}

void machine::crash(survival mode, micros down) {
  if (!runs()) return;
  stage_.say("host {} ends, survival {}, for {} us", id_.value(), static_cast<int>(mode), down);
  if (process_->routes) {
    const router_counters& counted = own_router().counters();
    stage_.count("requests sent again", counted.resent);
    stage_.count("writes that met an intent", counted.blocked);
    stage_.count("transactions across groups", counted.committed);
    stage_.count("abandoned transactions completed", counted.completed);
    stage_.count("abandoned transactions aborted", counted.aborted);
    stage_.count("groups woken", own_host().figures().wakes);
    if (counted.bad_messages != 0)
      stage_.fail(promise::harness, "a router has refused another one's message");
  }
  const std::set<node_id> peers = process_->addresses;
  queue().discard();
  process_->backups.reset();
  process_->held.reset();
  process_->routes.reset();
  process_->groups.reset();
  process_.reset();
  ++life_;
  const std::uint64_t losses = disk_.counted().losses;
  disk_.power_off(mode);
  stage_.count("crashes that lost data", disk_.counted().losses - losses);
  fuse_.reset();
  paused_until_ = stalled_until_ = 0;
  stage_.referee.on_crash(id_);
  for (const node_id peer : peers) net_.break_link(peer, id_);
  stage_.after(down, [this, life = life_] {
    if (life == life_) start();
  });
}

void machine::crash_at_effect(std::uint64_t effects, micros down) {
  fuse_.arm(effects, dice_.coin());
  down_after_effect_ = down;
}

void machine::end_if_dead() {
  if (!runs() || (!fuse_.blown() && !process_->failed)) return;
  stage_.count(fuse_.blown() ? "crashes at an effect" : "hosts ended by their disk");
  crash(dice_.pick(survival::none, survival::some, survival::all, survival::cached),
        down_after_effect_ + (stage_.now() < full_until_ ? stage_.p.timeout() : 1000));
}

void machine::stop(micros down) {
  if (!takes_calls()) return;
  stage_.say("host {} is told to stop", id_.value());
  process_->leaving = true;
  input([this] {
    queue().take();
    own_host().hand_over();
  });
  continue_stopping(stage_.now() + stage_.p.timeout(), down);
}

void machine::continue_stopping(micros latest, micros down) {
  later(plan::tick, [this, latest, down] {
    if (!own_host().stopped() && (!own_host().handing_over() || stage_.now() >= latest)) own_router().stop();
    if (!own_host().stopped() || !process_->disk_jobs.empty()) return continue_stopping(latest, down);
    if (host_write notes = own_host().last_write(); !notes.empty())
      (void)process_->storage->run(disk_job(std::move(notes)));
    (void)process_->storage->maintain();
    stage_.count("orderly stops");
    crash(survival::cached, down);
  });
}

void machine::switch_off() {
  switched_off_ = true;
  crash(survival::none, 0);
}

void machine::pause(micros length) {
  if (!runs() || paused()) return;
  stage_.say("host {} pauses for {} us", id_.value(), length);
  paused_until_ = stage_.now() + length;
  stage_.after(length, [this] { resume(); });
}

void machine::resume() {
  if (!runs() || paused()) return;
  const std::uint64_t life = life_;
  for (const auto& waited : std::exchange(process_->backlog, {}))
    if (life == life_) input(waited);
}

void machine::fill_disk(std::uint64_t room, micros length) {
  stage_.say("host {} has room for {} bytes, for {} us", id_.value(), room, length);
  disk_.leave_room(room);
  full_until_ = stage_.now() + length;
  stage_.after(length, [this] {
    if (stage_.now() >= full_until_) disk_.make_room();
  });
}

void machine::count_refusals(const char* what) {
  if (std::exchange(refusals_counted_, disk_.counted().no_space) != disk_.counted().no_space)
    stage_.count(what);
}

void machine::heal() {
  fuse_.disarm();
  disk_.stop_failing();
  paused_until_ = stalled_until_ = full_until_ = down_after_effect_ = 0;
  resume();
  // Files that a bad disk didn't let it remove go at the next start. A host that has survived a full disk
  // must recover without a restart.
  const bool had_errors =
      disk_.counted().errors - errors_before_ != disk_.counted().no_space - refusals_before_;
  if (runs() && (process_->leaving || had_errors)) crash(survival::cached, 0);
  start();
}

// --- the queue

void machine::input(const std::function<void()>& what) {
  if (!runs()) return;
  if (paused()) return process_->backlog.push_back(what);
  if (const tick_count passed = process_->ticks.passed(steady())) own_router().tick(passed);
  what();
  if (!runs()) return;
  if (stage_.p.pump_delay == 0 || stage_.now() >= process_->pump_at)
    pump();
  else
    pump_in(stage_.p.pump_delay);
  end_if_dead();
}

void machine::later(micros delay, std::function<void()> what) {
  stage_.after(delay, [this, life = life_, what = std::move(what)] {
    if (life == life_) input(what);
  });
}

void machine::at(tick_clock::time_point when, std::function<void()> what) {
  const auto left = static_cast<std::uint64_t>(std::max<std::int64_t>((when - steady()).count(), 0));
  later(left / clock_rate_ + 1, std::move(what));
}

void machine::beside(micros delay, std::function<void()> what) {
  stage_.after(delay, [this, life = life_, what = std::move(what)] {
    if (life == life_) paused() ? input(what) : what();
  });
}

// Inputs that come until then are pumped together.
void machine::pump_in(micros delay) {
  if (process_->pump_at != process::never) return;
  process_->pump_at = stage_.now() + delay;
  later(delay, [] {});
}

bool machine::pump_within(std::chrono::microseconds time) {
  if (!stage_.p.fine_timers || leaves()) return false;
  tick_clock::time_point& expiry = process_->round_timer;
  if (steady() < expiry && expiry <= steady() + time + time / 8) return true;
  stage_.count("waits for a shared round");
  at(expiry = steady() + time, [] {});
  return true;
}

void machine::pump() {
  process_->pump_at = process::never;
  calls().release(!own_host().stopped());
  queue().follow_answers();
  if (own_router().pump()) pump_in(1);
  queue().follow_answers();
  if (own_host().stopped()) backups().stop();
  if (backups().pump()) pump_in(1);
  if (!is_old() && !own_host().stopped()) (void)process_->monitor.poll(own_host());
  check_readiness();
  show_states();
  read_locally();
  if (!process_->ticks.plan(calls().empty() ? std::min(own_router().quiet_ticks(), backups().quiet_ticks())
                                            : 1))
    return;
  at(process_->ticks.wake(), [this, alarm = ++process_->alarms] {
    if (alarm == process_->alarms) process_->ticks.woke();
  });
}

void machine::show_states() {
  for (const replica_id replica : own_host().replicas()) {
    const read_guard state = own_host().state(replica.group)->read();
    if (std::exchange(process_->shown[replica.group], state.revision()) == state.revision()) continue;
    stage_.judged([&] { stage_.referee.on_state(id_, replica.group, state); });
  }
}

void machine::show_survivor(group_id group) {
  const auto* const replica = own_host().find(group);
  if (!replica) return;
  const raft_core& core = replica->core();
  std::vector<entry> unapplied;
  for (log_index i = core.applied() + 1; i <= core.log().last_index(); ++i)
    unapplied.push_back(core.log().at(i));
  stage_.judged([&] { stage_.referee.on_survivor(id_, group, *own_host().state(group), unapplied); });
}

void machine::check_readiness() {
  if (process_->ready || !own_host().ready() || !process_->replicas.keep_reads_local()) return;
  process_->ready = was_ready_ = true;
  const shard_map& map = own_host().shards();
  for (partition_id p = 0; p < map.shards.size(); ++p)
    if (const shard_replica* const place = map.shards[p].find(id_);
        place && !place->leaving && !own_host().serves(p))
      stage_.fail(promise::placed, fmt::format("host {} is ready without partition {}", id_.value(), p));
}

const map_state* machine::local_state(const std::string& key) const {
  std::optional<map_entry> unused;
  if (!process_->replicas.get(key, unused)) return nullptr;
  return own_host().state(group_of(partition_of(key, own_host().partitions())));
}

// This stands for a thread that calls get(key) all the time, for a key of each partition.
void machine::read_locally() {
  (void)process_->replicas.take_unread();
  for (partition_id p = 0; p < own_host().partitions(); ++p)
    if (const map_state* const state = local_state(stage_.referee.sample_key(p)))
      stage_.judged([&] { stage_.referee.on_local_read(id_, p, state->revision()); });
}

void machine::receive(message&& m) {
  input([this, m = std::make_shared<message>(std::move(m))] {
    const node_id from = m->from;
    process_->addresses.insert(from);  // a connection begins with the sender's address
    const std::error_code code = own_host().receive(std::move(*m));
    if (!code) return;
    stage_.say("host {} refuses a message of {}: {}", id_.value(), from.value(), code.message());
    // A move leaves replicas behind that don't know it yet.
    const bool stranger = code == errc::unknown_peer || code == errc::wrong_incarnation;
    if (!stranger && code != errc::stopped && code != errc::busy && !process_->failed)
      stage_.fail(promise::harness, fmt::format("host {} refuses a message of {}: {}", id_.value(),
                                                from.value(), code.message()));
  });
}

void machine::send(message&& m) {
  if (fuse_.burn() == effect_fuse::spark::before) return;
  if (process_->addresses.contains(m.to)) return net_.send(m);
  stage_.say("host {} has no address of {}", id_.value(), m.to.value());
}

// --- the disk's two threads

void machine::on_disk(micros delay, std::function<void()> work) {
  later(delay, [this, work = std::move(work)] {
    if (stage_.now() < stalled_until_) return on_disk(plan::tick, work);
    work();
  });
}

void machine::run(disk_job&& job) {
  process_->disk_jobs.push_back(std::move(job));
  if (process_->disk_jobs.size() == 1) on_disk(dice_.below(100), [this] { next_disk_job(); });
}

void machine::next_disk_job() {
  const disk_job& job = process_->disk_jobs.front();
  const auto* steps = std::get_if<host_write>(&job);
  if (!steps) {
    stage_.count("entries read back");
    return finish_disk_job(process_->storage->run(job));
  }
  const failure f = process_->storage->append(*steps);
  count_refusals("full disks at a write");
  if (f) return finish_disk_job(disk_written{f});
  on_disk(stage_.p.sync_time / 2 + dice_.below(stage_.p.sync_time), [this] {
    finish_disk_job(disk_written{stage_.p.forgetful_disks ? failure() : process_->storage->sync()});
  });
}

void machine::finish_disk_job(disk_answer&& answer) {
  later(dice_.below(50), [this, answer = std::make_shared<disk_answer>(std::move(answer))] {
    process_->disk_jobs.pop_front();
    if (process_->disk_jobs.empty())
      on_disk(5 * stage_.p.sync_time, [this] { maintain_log(); });
    else
      on_disk(0, [this] { next_disk_job(); });
    own_host().done(std::move(*answer));
  });
}

void machine::maintain_log() {
  if (!process_->disk_jobs.empty() || stage_.p.forgetful_disks) return;
  const result<bool> more = process_->storage->maintain();
  count_refusals("full disks at the log's maintenance");
  if (!more) return own_host().storage_failed(more.error());
  if (*more) on_disk(200, [this] { maintain_log(); });
}

void machine::run(snapshot_job&& job) {
  // Only a recovery's seed is ahead of its group. The survivor's log may have grown since the operator
  // looked.
  if (const auto* const take = std::get_if<snapshot_job::take>(&job.what);
      take && take->meta.at.index.value() > stage_.referee.executed(job.replica.group))
    show_survivor(job.replica.group);
  process_->snapshot_jobs.push_back(std::move(job));
  if (process_->snapshot_jobs.size() == 1) next_snapshot_job();
}

void machine::next_snapshot_job() {
  on_disk(dice_.skewed(10, 8 * stage_.p.sync_time), [this] {
    snapshot_job& job = process_->snapshot_jobs.front();
    const bool takes = std::holds_alternative<snapshot_job::take>(job.what);
    if (takes) stage_.count("snapshots taken");
    const auto answer = std::make_shared<snapshot_answer>(process_->storage->run(std::move(job)));
    count_refusals(takes ? "full disks at a snapshot" : "full disks at a received snapshot");
    later(dice_.below(stage_.p.sync_time), [this, answer] {
      process_->snapshot_jobs.pop_front();
      if (!process_->snapshot_jobs.empty()) next_snapshot_job();
      own_host().done(std::move(*answer));
    });
  });
}

// --- reports

void machine::on_hosts(const configuration& hosts) {
  for (const node_id peer : hosts.ids()) process_->addresses.insert(peer);
}

void machine::on_replica(replica_id replica, const std::shared_ptr<map_state>& state) {
  stage_.judged([&] { stage_.referee.on_replica(replica, *state); });
  stage_.say("host {} has group {}, generation {}", id_.value(), replica.group.value(), replica.generation);
}

void machine::on_dropped(replica_id replica, std::shared_ptr<map_state>&&) {
  stage_.say("host {} drops group {}, generation {}", id_.value(), replica.group.value(), replica.generation);
  stage_.count("replicas dropped");
}

// Without force, no change may leave fewer active hosts than a partition needs. A host that is down has no
// replica to lose, so this holds only without faults.
void machine::check_guard(const shard_map& before, const shard_map& after) {
  const auto active = [](const shard_map& map) {
    return static_cast<std::uint32_t>(
        std::count_if(map.hosts.begin(), map.hosts.end(),
                      [](const shard_host& h) { return h.state == host_state::active; }));
  };
  if (stage_.p.gentle() && !stage_.forced && active(after) < std::min(active(before), after.replicas))
    stage_.fail(promise::guarded,
                fmt::format("only {} hosts are left for {} replicas", active(after), after.replicas));
}

void machine::on_shard_map(const shard_map& map) {
  check_guard(*process_->replicas.shards(), map);
  process_->replicas.set_shards(map);
  watches().look_again();
  if (!stage_.traced()) return;
  std::string text;
  for (const shard_host& h : map.hosts)
    text += fmt::format(" {}:{}", h.id.value(), static_cast<int>(h.state));
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    text += fmt::format(" | group {}{}:", group_of(p).value(), map.shards[p].moving ? " moves" : "");
    for (const shard_replica& r : map.shards[p].replicas)
      text += fmt::format(" {}{}.{}",
                          r.leaving                        ? "-"
                          : r.host == map.shards[p].leader ? "*"
                                                           : "",
                          r.host.value(), r.generation);
  }
  stage_.say("host {} has the shard map{}", id_.value(), text);
}

void machine::on_role(replica_id replica, role now, term_t term, node_id leader) {
  stage_.say("host {}, group {}: role {} in term {}, leader {}", id_.value(), replica.group.value(),
             static_cast<int>(now), term.value(), leader.value());
  if (now == role::leader)
    stage_.judged([&] { stage_.referee.on_leader(replica.group, term, id_, replica.generation); });
}

void machine::on_applied(replica_id replica, const entry& e, const apply_result& answer) {
  fuse_.burn();
  stage_.say("host {}, group {}: executes {} of type {} {}", id_.value(), replica.group.value(),
             e.index.value(), static_cast<int>(e.type), answer.code ? answer.code.message() : "");
  stage_.judged([&] { stage_.referee.on_applied(id_, replica.group, e); });
}

void machine::on_installed(replica_id replica, const snapshot_meta& meta) {
  stage_.say("host {}, group {}: installs {}", id_.value(), replica.group.value(), meta.at.index.value());
  stage_.count("snapshots installed");
}

void machine::on_failed(const failure& why) {
  process_->failed = true;
  stage_.say("host {} fails: {}", id_.value(), why.what);
  if (fuse_.blown() || disk_.counted().errors != errors_before_) return;
  stage_.fail(promise::harness, fmt::format("host {} fails on a good disk: {}", id_.value(), why.what));
}

void machine::on_refused(node_id by) {
  stage_.fail(promise::harness,
              fmt::format("host {} is refused by {}, with its own disk", id_.value(), by.value()));
}

void machine::on_event(const failure& what) {
  stage_.say("host {} reports: {}", id_.value(), what.what);
}

void machine::on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) {
  if (service == watch_service_number)
    watches().receive(from, std::move(bytes));
  else if (service == backup_service_number && !is_old())
    backups().receive(from, std::move(bytes));
  else if (service == health_service_number && !is_old())
    process_->monitor.receive(from, bytes.view());
}

void machine::on_unreachable(node_id peer) {
  watches().unreachable(peer);
  process_->monitor.unreachable(peer);
}

host_picture machine::portray() {
  const host& here = own_host();
  host_picture seen;
  seen.shards = here.shards();
  seen.ready = process_->ready;
  seen.waiting = own_router().waiting_reads() + own_router().waiting_writes();
  for (const replica_id replica : here.replicas()) {
    const raft_core& core = here.find(replica.group)->core();
    replica_picture& part = seen.replicas[replica.group];
    part = {replica.generation, core.leader(), core.members(),
            stage_.referee.executed(replica.group) - core.applied().value()};
    here.state(replica.group)->read().for_each_prefix(reserved_prefix, [&](const record&) {
      return ++part.reserved_keys != 0;
    });
    part.serves = replica.group == meta_group || here.serves(partition_of(replica.group));
    part.quiesced = here.quiesced(replica.group);
  }
  for (const replica_id replica : process_->storage->replicas()) seen.stored.insert(replica);
  const result<std::vector<std::string>> names = disk_.list_directory(hosts_directory);
  for (const std::string& name : *names) {
    std::uint64_t group = 0;
    std::uint32_t generation = 0;
    // NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the host wrote these numbers
    if (std::sscanf(name.c_str(), "group-%" SCNu64 "-%" SCNu32, &group, &generation) == 2)
      seen.stored.insert({group_id(group), generation});
  }
  seen.pinned = backups().pinned();
  if (stage_.p.old_hosts == 0) seen.health = health();
  seen.log_bytes = process_->storage->stored_bytes();
  return seen;
}

}  // namespace confman::sim::detail::partitions
