#include "fleet/replica.hpp"

#include <algorithm>

#include "confman/detail/config_map/config_map_make_node.hpp"
#include "confman/detail/disk/replay_committed.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/node/metadata_file.hpp"
#include "confman/detail/node/raft_runtime.hpp"
#include "confman/wire/message_codec.hpp"
#include "unit/map/replicas.hpp"

namespace fleet_sim {
namespace {

constexpr format_number format_of_old_members = 2;

struct cluster_job final : cluster_operation {
  void complete(const failure&, version) override { delete this; }
  void abandon() noexcept override { delete this; }
};

std::shared_ptr<sim::disk> borrowed(sim::disk& disk) {
  return {std::shared_ptr<void>(), &disk};
}

}  // namespace

// --- the data directory

std::shared_ptr<const backup> make_backup(const history& of) {
  if (of.state.revision() < 2) return nullptr;
  return std::make_shared<backup>(
      backup{{of.state.applied(), of.last_hash, {}, {}}, map_test::save(of.state)});
}

member_site::member_site(world& in, machine& on, history& part_of, std::uint64_t id)
    : site(in, on),
      of(part_of),
      settings(in.settings),
      disk(in.random.next(), fuse),
      incarnation_(in.random.next() | 1) {
  settings.self = id;
  settings.cluster = of.name;
  if (w.tls) settings.tls = certificate_of({.cluster = of.name, .member = node_id(id)});
}

node_options member_site::translated() const {
  node_options n = translate(settings);
  n.directory = settings.directory;
  n.log.fresh_incarnation = incarnation_;
  n.log.segment_bytes = 16 << 10;
  n.log.prepare_ahead = false;
  return n;
}

void member_site::restore(const backup& from) {
  node_options n = translated();
  map_state map;
  map.adopt(*map_test::load(from.blocks));
  if (!from.keep_revisions) map.skip_to(log_index(*restored_revision(from.meta, n.log.cluster, 0)));
  w.judge.restored(of, *map_test::load(map_test::save(map)));
  const snapshot_meta meta{map.applied(), from.meta.hash, n.members, {}};
  n.log.begin_at = log_place{meta.at, meta.hash};
  const std::atomic<bool> never{false};
  recovered_log found;
  bool done = !disk.make_directory(n.directory) &&
              (*snapshot_worker<sim::disk>::open(borrowed(disk), n.directory, n.snapshots, never))
                  ->take(map.capture(), meta) &&
              confman::log<sim::disk>::open(disk, n.directory, n.log, found);
  if (of.replaces)
    done = done && !store_metadata(disk, n.directory,
                                   encode_metadata({false, {}, of.replaces->name, {}}, incarnation_));
  if (!done) w.judge.fail(invariant::progress, "the restore has failed");
}

void member_site::lose_unsynced_data(bool power_loss) {
  disk.power_off(power_loss ? w.random.pick(sim::survival::none, sim::survival::some)
                            : sim::survival::cached);
}

// --- the life cycle

replica::replica(member_site& at)
    : thread(at.w.net.add_thread(at.host)),
      home_(at),
      w_(at.w),
      reads_(at.host.old ? format_of_old_members : newest_format),
      options_(at.translated()),
      map_(options_.history, max_sessions, reads_),
      clock_(options_.tick, thread.now()),
      timer_(thread.make_timer([this] {
        clock_.woke();
        input(0, [] {});
      })) {
  recover();
  home_.raft = this;
  input(0, [] {});
}

void replica::recover() {
  recovered_log found;
  log_.emplace(*confman::log<sim::disk>::open(home_.disk, options_.directory, options_.log, found));
  snapshots_ = *worker::open(borrowed(home_.disk), options_.directory, options_.snapshots, never_cancelled_);
  std::optional<snapshot_file> newest;
  if (std::optional<loaded_snapshot> loaded = *snapshots_->load_newest(!found.base.index)) {
    found.snapshot = loaded->meta;
    newest = loaded->file;
    map_.adopt(std::move(loaded->map));
  } else if (found.base.index && !snapshots_->store().damaged().empty()) {
    throw failure_exception(snapshots_->store().damaged().front());
  }
  if (failure refused = check_recovered(found)) throw failure_exception(std::move(refused));
  const executed_entries replayed =
      *replay_committed(*log_, found, map_, never_cancelled_,
                        [this](const entry& e, const apply_result& outcome) { on_applied(e, outcome); });
  group_options g = options_.group;
  incarnation_ = found.incarnation;
  set_identity(g.raft, incarnation_, unique_boot(found.boot, home_.old_images));
  if (!home_.host.old) stored_ = load_metadata(home_.disk, options_.directory, found.incarnation);
  map_.set_timeline(stored_.timeline);
  g.metadata = stored_;
  // The links are too short for early commit, so most members are told to use it anyway.
  if (g.raft.self.value() % 3 != 0) g.early_commit_round_trip = {};
  group_.emplace(g, options_.members, std::move(found), static_cast<group_owner&>(*this), map_, newest,
                 replayed);
}

void replica::input(micros delay, std::function<void()> work) {
  const auto run = [this, work = std::move(work)] {
    const tick_count passed = thread.ended() ? 0 : clock_.passed(thread.now());
    if (passed != 0) group_->tick(passed);
    work();
    if (!thread.ended()) pump();
  };
  delay == 0 ? void(thread.post(run)) : thread.later(delay, run);
}

void replica::pump() {
  for (bool more = true; more && !group_->stopped();) {
    more = group_->pump();
    const bool may_ask = core().leader() && group_->knows_timeline() && (!w_.nodes || group_->has_joined());
    if (read_operation* const read = ready_.next_read(group_->now(), may_ask)) {
      read->deadline = group_->now() + 2 * options_.group.raft.election_ticks;
      group_->submit(*read);
      more = true;
    }
  }
  if (group_->stopped()) return;
  (void)bridge_.publish(*group_, map_, ready());
  if (leaves_by_) continue_leaving();
  if (clock_.plan(leaves_by_ ? 1 : group_->quiet_ticks())) timer_->set(clock_.wake());
}

void replica::leave(std::function<void()> done) {
  input(0, [this, done = std::move(done)] {
    left_ = done;
    leaves_by_ = group_->now() + options_.group.raft.election_ticks;
    bridge_.begin_goodbye(*group_, map_);
    group_->end_live_sessions();
  });
}

void replica::continue_leaving() {
  if (bridge_.says_goodbye(group_->now())) return;
  if (group_->ending_live_sessions() && group_->now() < *leaves_by_) return;
  if (!std::exchange(hands_over_, true)) {
    group_->hand_over();
    return input(0, [] {});
  }
  if (group_->handing_over()) return;
  stop();
  w_.judge.count("members stopped in order");
  w_.net.after(w_.random.skewed(ms, 300 * ms), left_);
}

void replica::stop() {
  if (!group_->stopped()) group_->stop();
  map_.watches().close();
}

void replica::require(const failure& error, std::string_view step) {
  if (!error) return;
  if (w_.nodes) return group_->storage_failed(error);
  w_.judge.fail(invariant::progress, fmt::format("{} has failed: {}", step, error.what));
}

// --- requests

tick_count replica::deadline() const {
  return group_->now() + static_cast<tick_count>(options_.request_timeout / options_.tick) + 1;
}

template <class Operation>
bool replica::admit(Operation& operation) {
  operation.deadline = deadline();
  if (running()) group_->submit(operation);
  return running();
}

void replica::accept(write_operation& operation) {
  if (!admit(operation)) operation.complete(errc::stopped, {});
}

void replica::accept(read_operation& operation) {
  if (!admit(operation)) operation.complete(errc::stopped);
}

void replica::accept(cluster_operation& operation) {
  if (!admit(operation)) operation.complete(failure(errc::stopped), {});
}

void replica::send_always(node_request& request) {
  input(0, [this, &request] { request.deliver(*this); });
}

void replica::propose(result<prepared_write> what, write_job::handler done,
                      std::shared_ptr<lease_state> lease) {
  auto* const job = new write_job(std::move(done));
  if (!what) return input(0, [job, code = what.error().code] { job->complete(code, {}); });
  // The library has stamped the command with the real time.
  what->last.timestamp = wall_time();
  if (!what->value.empty())
    return send_always(*new large_write(uploads_, *job, *std::move(what), thread.random() | 1));
  if (!lease) {
    command_view command = *decode(what->command);
    command.timestamp = wall_time();
    job->command = encode(command);
  }
  job->repeatable = what->repeatable;
  job->client = what->client;
  job->after = what->after;
  job->live = std::move(lease);
  submit(*job);
}

void replica::read(consistency freshness, std::function<void(std::error_code)> done) {
  if (!freshness.wait_for) return done({});
  auto* const job = new read_job(std::move(done));
  job->mode = *freshness.wait_for;
  job->token = freshness.token;
  submit(*job);
}

void replica::call(lease_call what, lease_handler done) {
  input(0, [this, what = std::move(what), done = std::move(done)] {
    running() ? group_->submit(what, deadline(), done) : done({failure(errc::stopped)});
  });
}

void replica::send_control(node_id peer, const std::string& bytes) {
  input(0, [this, peer, body = shared_bytes::copy(bytes)] { group_->send_control(peer, body); });
}

void replica::operate(cluster_operation::action what, std::vector<member_change> changes) {
  auto* const job = new cluster_job;
  job->what = what;
  job->changes = std::move(changes);
  submit(*job);
}

// --- the network

// A world of lists tries the addresses that the transport would try, but simulates no handshake.
member_site* replica::route(node_id to) {
  if (!w_.lists) return w_.find_member(home_.of, to);
  const member* const known = core().members().find_member(to);
  const machine_claim& claim = *options_.group.join.claim;
  const auto& given = options_.group.join.addresses;
  std::vector<std::string> addresses{known ? known->address : contacts_[to],
                                     given.contains(to) ? given.at(to) : ""};
  std::erase_if(addresses, [&](const std::string& address) { return claim.avoids(address); });
  addresses.push_back(heard_from_[to]);
  for (const std::string& address : addresses) {
    member_site* const there = w_.member_at(address);
    if (!there || !there->raft || there->raft->core().options().self != to) continue;
    if (known && known->address != address && known->incarnation == there->raft->incarnation_)
      input(0, [this, to, address] { group_->heard_at(to, address); });
    return there;
  }
  member_site* const listed = w_.member_at(addresses.front());
  return listed && !listed->raft ? listed : nullptr;
}

// A message is lost if either process has ended before it arrives, as it is with a connection.
void replica::send(message&& m) {
  member_site* const to = route(m.to);
  if (!to || thread.ended() || !w_.net.reaches(home_.host, to->host)) return;
  if (!to->raft)
    return input(w_.net.delay(), [this, peer = m.to] {
      group_->unreachable(peer);
      group_->peer_down(peer);
    });
  // A firewall or a proxy may cause the same hint about a healthy leader.
  if (w_.net.loss != 0 && w_.random.chance(w_.net.loss))
    input(w_.net.delay(), [this, peer = m.to] { group_->peer_down(peer); });
  replica& peer = *to->raft;
  const format_number format = std::min(reads_, peer.reads_);
  if (format_of(m) > format || w_.random.chance(w_.net.loss)) return;
  gather_buffer bytes;
  encode_message(m, bytes, format);
  w_.net.mix(bytes.size());
  micros& arrival = last_arrival_[m.to];
  arrival = std::max(arrival, w_.net.now() + w_.net.delay() + to->host.lag);
  peer.input(arrival - w_.net.now(),
             [&peer, body = bytes.str(), format, sender_reads = reads_, &from = home_.host] {
               message got = *decode_message(std::string_view(body), format);
               got.reads = sender_reads;
               if (peer.w_.lists) peer.heard_from_[got.from] = from.address;
               if (!peer.group_->stopped()) (void)peer.group_->receive(std::move(got));
             });
}

// --- the disk

void replica::on_disk(std::function<void()> job) {
  disk_free_ = std::max(disk_free_, w_.net.now()) + w_.random.skewed(100, 3 * ms);
  input(disk_free_ - w_.net.now(), [this, job = std::move(job)] {
    if (!thread.ended()) job();
  });
}

void replica::write(write_batch&& batch) {
  const write_seq seq = batch.seq;
  on_disk([this, batch = std::move(batch)] { require(log_->append(batch), "an append"); });
  on_disk([this, seq] { group_->persisted(seq, log_->sync()); });
}

void replica::fetch(const entry_fetch& what) {
  on_disk([this, what] { group_->fetched(what, log_->read(what.from, what.last, what.max_bytes)); });
}

void replica::take_snapshot(map_capture&& state, const snapshot_meta& meta) {
  on_disk([this, kept = std::make_shared<map_capture>(std::move(state)), meta] {
    group_->snapshot_taken(snapshots_->take(std::move(*kept), meta));
  });
}

void replica::read_snapshot(const piece_read& what) {
  on_disk([this, what] { group_->snapshot_read_done(what, snapshots_->read(what)); });
}

void replica::receive_snapshot(piece_write&& piece) {
  on_disk([this, piece = std::move(piece)] {
    group_->snapshot_received(piece.from, snapshots_->receive(piece));
  });
}

void replica::settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) {
  on_disk([this, file, good, sent = std::move(sent)] {
    group_->snapshot_settled(snapshots_->settle(file, good, sent));
  });
}

// --- reports

std::int64_t replica::wall_time() const {
  return 1'800'000'000'000'000 + static_cast<std::int64_t>(w_.net.now());
}

node_status replica::status() const {
  const raft_core& now = core();
  const member* const listed = now.members().find_member(now.options().self);
  return {now.options().self,
          now.role(),
          now.leader(),
          now.term(),
          now.log().last_index(),
          now.stable(),
          now.commit(),
          now.applied(),
          running(),
          now.log().first_index(),
          {},
          now.members(),
          now.change_under_way(),
          listed && listed->incarnation == incarnation_ ? node_id() : now.refused_by()};
}

void replica::on_role(role now, term_t term, node_id) {
  if (now != role::leader) return;
  w_.net.trace(home_.host, "leads term {}", term.value());
  if (term.value() > 1) w_.judge.count("failovers");
}

void replica::on_metadata(const cluster_metadata& known, bool) {
  if (home_.host.old) return;  // Release 0.2.0 has neither timelines nor their file.
  w_.judge.named(home_.of, known.timeline);
  map_.set_timeline(known.timeline);
  if (std::exchange(stored_, known) == known && !is_unstored_) return;
  on_disk([this, bytes = encode_metadata(known, incarnation_)] {
    const failure error = store_metadata(home_.disk, options_.directory, bytes);
    if (!w_.nodes || error.code == errc::sync_failed) require(error, "storing the metadata");
    is_unstored_ = static_cast<bool>(error);
    if (error) group_->metadata_not_stored();
  });
}

}  // namespace fleet_sim
