#include <algorithm>

#include "confman/sim/detail/node.hpp"
#include "confman/wire/message_codec.hpp"
#include "node_names.hpp"

namespace confman::sim::detail {

node::node(environment& world, node_id id)
    : world_(world),
      id_(id),
      dice_(dice(world.plan.seed).fork(100 + id.value())),
      disk_(dice(world.plan.seed).fork(200 + id.value()).next(), fuse_),
      tick_length_(world.plan.tick),
      settings_dice_(dice(world.plan.seed).fork(400 + id.value())),
      slow_(settings_dice_.chance(world.plan.slow_nodes)),
      memory_(id, settings_, world.log),
      transfers_(id, world.log) {
  choose_settings();
  const unsigned drift = world.plan.drift;
  tick_length_ = world.plan.tick * (1000 - drift + dice_.below(2 * drift + 1)) / 1000;
  if (world.plan.lockers != 0) choose_clocks();
}

// The ticks and the clock by which a process judges its live sessions are as far off as they may be, one too
// fast and the other too slow, more often than chance would have it.
void node::choose_clocks() {
  dice own = dice(world_.plan.seed).fork(600 + id_.value());
  const auto most = static_cast<std::int64_t>(world_.plan.drift);
  const auto draw = [&] {
    const auto any = static_cast<std::int64_t>(own.below(2 * world_.plan.drift + 1)) - most;
    return own.pick(-most, most, any);
  };
  tick_length_ = static_cast<micros>(static_cast<std::int64_t>(world_.plan.tick) * (1000 + draw()) / 1000);
  boot_drift_ = draw();
}

confman::detail::boot_time node::boot_time() const {
  const auto passed = std::chrono::microseconds(world_.time.now());
  return std::chrono::hours(1) + std::chrono::nanoseconds(passed) * 1000 / (1000 + boot_drift_);
}

void node::choose_settings() {
  settings_ = draw_settings(world_.plan, settings_dice_);
  if (slow_) settings_ = slowed(settings_);
}

// In a mixed scenario, some members run as release 0.2.0, and a restart may upgrade or downgrade them.
// Transactions rule that out, because some of them raise the cluster's format to 3.
void node::choose_release() {
  environment::release& own = world_.releases[id_.value()];
  dice choice = dice(world_.plan.seed).fork(700 + id_.value() * 1000 + run_);
  if (world_.plan.mixed && world_.plan.transactions == 0 && (own.ever == 0 || choice.chance(250)))
    own.now = choice.chance(300) ? format_number{2} : newest_format;
  own.ever = std::max(own.ever, own.now);
  if (own.now < newest_format) world_.counts.add(counted::old_releases);
}

log_options node::options_of_log() const {
  log_options o;
  o.cluster = detail::simulated_cluster;
  o.node = id_;
  o.group = group_id(1);
  o.fresh_incarnation = incarnation();
  o.segment_bytes = settings_.segment_bytes;
  o.recycled_segments = settings_.recycled_segments;
  o.prepare_ahead = settings_.prepare_ahead;
  o.committed_bytes = settings_.cached_bytes;
  return o;
}

group_options node::options_of_group(const recovered_log& found) const {
  const scenario& plan = settings_;
  group_options o;
  o.raft.cluster = detail::simulated_cluster;
  o.raft.group = group_id(1);
  o.raft.self = id_;
  o.raft.incarnation = found.incarnation;
  o.raft.boot = found.boot;
  o.raft.seed = dice(plan.seed).fork(300 + id_.value() * 1000 + run_).next();
  o.raft.heartbeat_ticks = plan.heartbeat_ticks;
  o.raft.election_ticks = plan.election_ticks;
  o.raft.max_append_entries = plan.max_append_entries;
  o.raft.max_append_bytes = plan.max_append_bytes;
  o.raft.max_window_appends = plan.max_window_appends;
  o.raft.max_apply_entries = plan.max_apply_entries;
  o.raft.max_uncommitted_entries = plan.max_uncommitted_entries;
  o.raft.max_uncommitted_bytes = plan.max_uncommitted_bytes;
  o.raft.max_window_bytes = plan.max_window_bytes;
  o.max_waiting = memory_check::max_waiting;
  if (!plan.mixed || id_.value() % 2 == 0) o.early_commit_round_trip = {};
  o.live.tick = std::chrono::microseconds(plan.tick);
  o.live.drift = plan.drift;
  o.raft.max_cached_bytes = plan.cached_bytes;
  o.raft.promotion_lag = plan.promotion_lag;
  o.raft.priority_check_ticks = plan.priority_check_ticks;
  o.raft.first_election_by_majority = plan.founded_by_majority;
  if (plan.campaigns_early) o.first_candidate = confman::detail::early_candidate::by_priority;
  o.snapshots.log_entries = plan.snapshot_entries == 0 ? ~std::uint64_t{0} : plan.snapshot_entries;
  o.snapshots.log_bytes = ~std::uint64_t{0};
  o.snapshots.tail_entries = plan.tail_entries;
  o.snapshots.tail_bytes = ~std::uint64_t{0};
  o.snapshots.transfer.piece_bytes = plan.piece_bytes;
  o.snapshots.transfer.window = plan.piece_window;
  o.snapshots.transfer.bytes_per_tick = plan.transfer_bytes_per_tick;
  o.snapshots.transfer.retry = plan.election_ticks;
  o.snapshots.transfer.give_up = 10 * plan.election_ticks;
  o.metadata = metadata_;
  if (joins_) {
    o.join.contacts = contacts_;
    o.join.request.as_learner = as_learner_;
    o.join.request.priority = priority_;
    o.join.request.address = world_.addresses.of(id_);
  }
  return o;
}

snapshot_options node::options_of_snapshots() const {
  snapshot_options o;
  o.cluster = detail::simulated_cluster;
  o.group = group_id(1);
  o.sync_bytes = settings_.snapshot_sync_bytes;
  return o;
}

configuration node::bootstrap() const {
  configuration members;
  if (joins_) return members;
  for (unsigned i = 1; i <= settings_.nodes; ++i)
    members.incoming.push_back({node_id(i), {}, world_.addresses.of(node_id(i))});
  return members;
}

bool node::start() {
  ++run_;
  world_.log.note(step::start, id_, run_);
  errors_before_ = disk_.counted().errors;
  // Mostly somebody has put right what its options say of the others.
  if (world_.addresses.used()) world_.addresses.configure(id_, dice_.chance(700));
  // Now and then it comes back with other settings.
  if (settings_.mixed && settings_dice_.chance(250)) choose_settings();
  choose_release();
  recovered_log found;
  result<log<disk>> opened = log<disk>::open(disk_, detail::data_directory, options_of_log(), found);
  if (fuse_.blown()) return false;
  if (!opened) {
    failed_ = true;
    if (world_.judge.retired()) said_ = opened.error().code;
    if (said_) return false;
    if (disk_.counted().errors != errors_before_ || damage_noticed(opened.error())) return false;
    world_.log.fail(invariant::harness,
                    "node " + std::to_string(id_.value()) +
                        " can't open its log after a loss of power: " + opened.error().what);
  }
  log_.emplace(std::move(*opened));
  if (std::exchange(tail_hurt_, false)) disk_.accept_damage();
  // No simulated map is large enough for an index, so every second member gets one anyway.
  const std::uint64_t indexed_from = id_.value() % 2 == 1 ? 2 : confman::detail::index_writer::fewest_keys;
  map_.emplace(history_limits{settings_.watch_history_changes, settings_.watch_history_bytes,
                              settings_.replaced_bytes},
               settings_.max_sessions, reads(), indexed_from);
  std::optional<snapshot_file> newest;
  if (!open_snapshots(found, newest)) return false;
  world_.judge.on_recovered(id_, found, false, disk_.rotten());
  synced_state_ = found.state;
  tail_syncs_ = 0;
  published_ = log_index{};
  was_member_ = false;
  quiet_ = 0;
  snapshotting_ = false;
  snapshot_begun_ = log_index{};
  newest_ready_ = newest ? newest->at.index : log_index{};
  const result<executed_entries> since =
      replay_committed(*log_, found, *map_, never_cancelled_,
                       [this](const entry& e, const apply_result& result) { on_applied(e, result); });
  if (!since) return refuse_start(since.error());
  if (dead()) return false;
  const group_options options = options_of_group(found);
  memory_.restart(options.raft, log_->segment_count(), log_->first_index(), log_->last_index());
  transfers_.restart(options.snapshots.transfer);
  group_.emplace(options, bootstrap(), std::move(found), static_cast<group_owner&>(*this), *map_, newest,
                 *since);
  world_.judge.on_start(id_, core());
  world_.clients.restarted(id_);
  note_published();
  schedule(event_kind::tick, dice_.below(tick_length_) + 1);
  pump();
  return !dead();
}

bool node::refuse_start(const failure& why) {
  if (fuse_.blown()) return false;
  failed_ = true;
  if (world_.judge.retired()) said_ = why.code;
  if (said_ || disk_.counted().errors != errors_before_ || damage_noticed(why)) return false;
  world_.log.fail(invariant::harness, "node " + std::to_string(id_.value()) +
                                          " can't have its state after a loss of power: " + why.what);
}

// As the runtime does it: the newest snapshot is loaded, and what was released must be in it.
bool node::open_snapshots(recovered_log& found, std::optional<snapshot_file>& newest) {
  const std::shared_ptr<disk> system(std::shared_ptr<void>(), &disk_);
  auto opened =
      snapshot_worker<disk>::open(system, detail::data_directory, options_of_snapshots(), never_cancelled_);
  if (!opened) return refuse_start(opened.error());
  worker_ = std::move(*opened);
  auto loaded = worker_->load_newest();
  if (!loaded) return refuse_start(loaded.error());
  if (*loaded) {
    found.snapshot = (*loaded)->meta;
    newest = (*loaded)->file;
    map_->adopt(std::move((*loaded)->map));
  } else if (found.base.index) {
    for (const failure& why : worker_->store().damaged()) return refuse_start(why);
  }
  if (const failure bad = check_recovered(found)) return refuse_start(bad);
  return !fuse_.blown();
}

void node::wipe(bool joins) {
  ++wipes_;
  forgetful_ = loss_noticed_ = tail_hurt_ = false;
  tail_syncs_ = 0;
  joins_ = joins;
  disk_.wipe();
  metadata_ = {};
  world_.log.note(step::wiped, id_, wipes_);
  world_.judge.on_wiped(id_);
}

void node::put_back() {
  disk_.put_back(*image_);
  metadata_ = {};
  world_.log.note(step::put_back, id_);
}

void node::leave() {
  leaving_ = true;
  leaves_at_ = now() + settings_.election_ticks;
  group_->end_live_sessions();
  if (group_->ending_live_sessions()) after_input();
  continue_leaving();
}

void node::hand_over() {
  hands_over_ = true;
  leaves_in_ = core().term();
  if (leads()) world_.counts.add(counted::leaders_stopped);
  group_->hand_over();
  hands_over_to_ = core().transferring_to();
  world_.log.note(step::leaves, id_, hands_over_to_.value());
  pump();
}

// At each tick, as the runtime does. A hand-over that nobody takes is given up after an election timeout.
void node::continue_leaving() {
  if (dead() || group_->stopped()) return;
  if (!hands_over_) {
    if (group_->ending_live_sessions() && now() < leaves_at_) return;
    hand_over();
  }
  if (dead() || group_->stopped() || group_->handing_over()) return;
  const bool handed_over = hands_over_to_ && !leads() && core().term() > leaves_in_ &&
                           (core().vote() == hands_over_to_ || core().leader() == hands_over_to_);
  world_.log.note(step::stopped, id_, handed_over);
  if (handed_over) world_.counts.add(counted::stops_handed_over);
  group_->stop();
}

void node::crash(survival mode, std::uint64_t seed) {
  world_.log.note(step::crash, id_, static_cast<std::uint64_t>(mode));
  if (left()) map_->watches().close();
  group_.reset();
  fetches_.clear();
  jobs_.clear();
  worker_.reset();
  map_.reset();
  log_.reset();
  disk_.power_off(mode, seed);
  fuse_.reset();
  ++run_;  // what was scheduled for the old process is void
  paused_ = failed_ = leaving_ = hands_over_ = pump_scheduled_ = maintenance_scheduled_ = writing_now_ =
      waits_for_disk_ = false;
  stalled_until_ = frozen_ticks_ = missed_ticks_ = 0;
  backlog_.clear();
  writing_ = {};
  write_failure_ = {};
}

void node::schedule(event_kind kind, micros delay) {
  world_.time.schedule(delay, {kind, static_cast<std::uint8_t>(id_.value()), run_, 0});
}

void node::tick() {
  schedule(event_kind::tick, tick_length_);
  if (frozen_ticks_ != 0) {
    --frozen_ticks_;
    quiet_ = 0;  // who stood still may have to hurry
    return;
  }
  const tick_count quiet = std::exchange(quiet_, 0);
  const std::uint64_t effects = effects_;
  pass_tick();
  check_disk_watched();
  was_member_ = was_member_ || (core().members().contains(id_) && !core().change_under_way());
  after_input();
  check_quiet(quiet, effects);
  if (leaving_) continue_leaving();
}

void node::jump(std::uint64_t ticks) {
  world_.log.note(step::clock_jump, id_, ticks);
  for (std::uint64_t i = 0; i < ticks; ++i) pass_tick();
  after_input();
}

void node::cancel(std::uint64_t operation) {
  group_->cancel(operation, errc::timed_out);
  after_input();
}

void node::unreachable(node_id peer) {
  if (group_->stopped()) return;
  world_.log.note(step::unreachable, id_, peer.value());
  world_.counts.add(counted::unreachable_peers);
  group_->unreachable(peer);
  // The hint is wrong if only the connection has broken. Half of the worlds have a transport without hints.
  if (world_.plan.seed % 2 == 0) group_->peer_down(peer);
  after_input();
}

void node::receive(message&& m) {
  if (group_->stopped()) return;
  const node_id from = m.from;
  m.reads = world_.releases[from.value()].now;
  if (format_of(m) > std::min(m.reads, reads())) return;  // A transport drops it.
  const std::size_t type = m.body.index();
  hear(from);
  world_.log.note(step::delivered, id_, from.value(), m.term.value() << 8 | type, digest(m));
  if (const auto* piece = std::get_if<snapshot_piece>(&m.body); piece && piece->at.index <= core().commit())
    world_.counts.add(counted::late_pieces);
  if (const auto* answer = std::get_if<snapshot_piece_response>(&m.body)) transfers_.on_answer(from, *answer);
  const auto* answer_to_write = std::get_if<forward_response>(&m.body);
  if (answer_to_write && answer_to_write->status == forward_status::unknown)
    world_.counts.add(counted::unknown_forwards);
  check_refusals(m);
  log_index told;  // what this node has acknowledged, says a leader
  if (const auto* beat = std::get_if<heartbeat>(&m.body)) told = beat->commit;
  if (const auto* notice = std::get_if<commit_notice>(&m.body)) told = notice->commit;
  const term_t term = m.term;
  const std::error_code error = group_->receive(std::move(m));
  if (!error && term == core().term()) check_told(from, told);
  // A node that was removed or has lost its disk isn't listened to.
  const bool stranger = (error == errc::unknown_peer || error == errc::wrong_incarnation) &&
                        (settings_.churn_interval != 0 || (settings_.faults & fault::wipe) != 0);
  if (stranger) world_.counts.add(counted::strangers);
  if (error && error != errc::busy && !stranger && !dead() && !world_.judge.retired())
    world_.log.fail(invariant::harness, "node " + std::to_string(id_.value()) + " refuses a " +
                                            message_name(type) + " of node " + std::to_string(from.value()) +
                                            ": " + error.message());
  if (!dead() && type == type_of<append_ok>) world_.judge.on_acknowledged(id_, from, core());
  after_input();
}

void node::submit(write_operation& operation) {
  if (leaving_) return operation.complete(errc::stopped, {});
  group_->submit(operation);
  after_input();
}

void node::submit(read_operation& operation) {
  if (leaving_) return operation.complete(errc::stopped);
  group_->submit(operation);
  after_input();
}

void node::submit(cluster_operation& operation) {
  if (leaving_) return operation.complete(failure(errc::stopped), {});
  group_->submit(operation);
  after_input();
}

// The runtime takes what is in its queue and then pumps once.
void node::after_input() {
  quiet_ = 0;
  if (dead()) return;
  check_step();
  const bool reads_on = settings_.disk_wait != 0 && pump_scheduled_;  // see end_disk_wait()
  if (settings_.pump_delay == 0 && !reads_on) return pump();
  if (pump_scheduled_) return;
  pump_scheduled_ = true;
  schedule(event_kind::pump, settings_.pump_delay);
}

void node::pump() {
  pump_scheduled_ = false;
  const bool more = group_->pump();
  if (dead()) return;
  check_step();
  memory_.on_pumped(core());
  note_published();
  if (!more) return;
  pump_scheduled_ = true;
  schedule(event_kind::pump, 1);
}

void node::note_published() {
  if (core().applied() == published_) return;
  published_ = core().applied();
  const read_guard state = map_->read();
  if (state.revision() != published_.value())
    world_.log.fail(invariant::state_machine_safety, "node " + std::to_string(id_.value()) +
                                                         " has published " +
                                                         std::to_string(state.revision()) + " and applied " +
                                                         std::to_string(published_.value()));
  world_.judge.on_published(id_, published_, state.replica_hash());
  if (world_.judge.retired() || published_.value() != world_.clients.applied()) return;
  if (const std::size_t kept = map_->memory().uploads; kept != world_.clients.uploads())
    world_.log.fail(invariant::bounded_memory, "node " + std::to_string(id_.value()) + " keeps " +
                                                   std::to_string(kept) + " values in pieces at " +
                                                   std::to_string(published_.value()) + ", of which " +
                                                   std::to_string(world_.clients.uploads()) + " are needed");
}

// --- effects

void node::send(message&& m) {
  ++effects_;
  const effect_fuse::spark spark = fuse_.burn();
  if (spark == effect_fuse::spark::before || failed_) return;
  check_sent(m);
  if (std::holds_alternative<forward_request>(m.body) ||
      std::holds_alternative<extended_forward_request>(m.body))
    world_.counts.add(counted::forwards);
  if (!world_.addresses.reaches(id_, m.to))
    return world_.net.lose(id_, m.to, loss::nobody, counted::unaddressed_messages);
  world_.net.send(std::move(m));
}

// Every node that speaks to this one says at which address it is.
void node::hear(node_id from) {
  address_table& addresses = world_.addresses;
  if (!addresses.used()) return;
  addresses.hear(id_, from);
  const member* known = core().members().find_member(from);
  if (!known || known->address == addresses.of(from)) return;
  group_->heard_at(from, addresses.of(from));
}

void node::write(write_batch&& batch) {
  ++effects_;
  if (dead()) return;
  if (writing_now_)
    world_.log.fail(invariant::harness, "the group hands out a write while another is in flight");
  world_.log.note(step::write, id_, batch.truncate_from ? batch.truncate_from->value() : 0,
                  batch.entries.size(), batch.entries.empty() ? 0 : batch.entries.back().index.value());
  world_.judge.on_write(id_, batch, core());
  if (settings_.lockers != 0 && leads())
    ends_sessions_ = std::any_of(batch.entries.begin(), batch.entries.end(), [](const entry& e) {
      const auto command = e.type == entry_type::command ? decode(e.payload) : failure();
      return command && command->kind == command_kind::live_end;
    });
  writing_ = std::move(batch);
  writing_now_ = true;
  write_began_ = now();
  if (settings_.disk_wait != 0 && (!leads() || group_->waiting_writes() + group_->waiting_reads() <= 1)) {
    waits_for_disk_ = true;
    const micros longest = settings_.disk_wait + dice_.below(settings_.disk_wait + 1);
    relieved_at_ = world_.time.now() + longest;
    schedule(event_kind::relieved, longest);
  }
  schedule(event_kind::append, settings_.append_time + dice_.below(settings_.append_time + 1));
}

void node::on_applied(const entry& e, const apply_result& result) {
  const effect_fuse::spark spark = fuse_.burn();
  if (spark == effect_fuse::spark::before || failed_) return;
  if (world_.judge.retired()) return;
  world_.clients.on_applied(id_, e, result);
}

void node::on_role(role r, term_t term, node_id leader) {
  ++effects_;
  if (!dead()) world_.log.note(step::role, id_, static_cast<std::uint64_t>(r), term.value(), leader.value());
}

void node::on_failed(const failure& why) {
  if (fuse_.blown()) return;
  failed_ = true;
  world_.log.note(step::failed, id_, static_cast<std::uint64_t>(why.code.value()));
  if (world_.judge.retired()) {
    said_ = why.code;
    return;
  }
  // An emptied directory that was filled a little by those who didn't know, or one that has forgotten its
  // end.
  const bool emptied = (wipes_ != 0 || forgetful_) && why.code == errc::log_damaged;
  if (emptied && forgetful_) {
    loss_noticed_ = true;
    world_.counts.add(counted::forgetful_stopped);
  }
  if (disk_.counted().errors == errors_before_ && !emptied)
    world_.log.fail(invariant::harness, "node " + std::to_string(id_.value()) + " has failed: " + why.what);
}

void node::on_members(const configuration& members) {
  if (dead()) return;
  world_.addresses.follow_log(id_, members);
  const auto bits = [](const std::vector<member>& list) {
    std::uint64_t all = 0;
    for (const member& m : list) all |= std::uint64_t{1} << m.id.value();
    return all;
  };
  world_.log.note(step::members, id_, core().members_at().value(), bits(members.incoming),
                  bits(members.outgoing));
}

void node::on_installed(const snapshot_meta& meta) {
  if (dead()) return;
  world_.counts.add(counted::snapshots_installed);
  world_.log.note(step::installed, id_, meta.at.index.value(), meta.at.term.value());
}

void node::on_event(const failure& event) {
  if (!dead()) world_.log.note(step::event, id_, static_cast<std::uint64_t>(event.code.value()));
}

void node::on_refused(node_id by) {
  if (dead()) return;
  world_.log.note(step::refused, id_, by.value());
  if (wipes_ == 0 && !world_.judge.retired())
    world_.log.fail(invariant::harness, "node " + std::to_string(id_.value()) + " is refused by node " +
                                            std::to_string(by.value()) + ", with its own disk");
}

}  // namespace confman::sim::detail
