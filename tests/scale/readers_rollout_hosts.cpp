#include "scale/readers_rollout_hosts.hpp"

namespace readers_sim {

inline constexpr micros request_timeout = 5 * second;

// --- readers

hosting_reader::hosting_reader(world& w, std::string name)
    : reader(w, std::move(name)), host(static_cast<rollout_world&>(w), *this) {
  opts_in = false;  // The program makes the row.
}

void hosting_reader::begin() {
  reader::begin();
  begin_program();
}

bool hosting_reader::leave() {
  leave_program();
  return reader::leave();
}

void hosting_reader::end() {
  end_program();
  reader::end();
}

void hosting_reader::check() {
  reader::check();
  run_program();
}

void hosting_reader::on_time() {
  if (reader::next_time() <= clock()) reader::on_time();
  run_program();
}

// --- members

hosting_member::hosting_member(world& w, std::string name)
    : member(w, std::move(name)), host(static_cast<rollout_world&>(w), *this) {
  opts_in = false;
}

hosting_member::~hosting_member() {
  feed.reset();  // It refers to the table.
}

void hosting_member::begin_fleet() {
  logic = std::make_unique<control::member_control>(*this, id, home.dice.next());
  feed->collect_rows(logic->rows());
  belief = {};
  confirmed_.reset();
  told_revision_ = told_rows_ = 0;
  cut_off = true;
  begin_program();
  confirm_state();
}

void hosting_member::confirm_state() {
  barrier(0, [this, began = clock()](const failure& failed, std::uint64_t) {
    if (!failed) confirmed_ = began;
    home.input(*this, failed ? 0 : second, [this] { confirm_state(); });
  });
}

bool hosting_member::leave() {
  leave_program();
  logic->rows().close();
  if (home.leader == this) stage.depose();
  home.after(second, [this, ended = life] {
    if (life == ended) home.stop(*this, world::ending::killed);
  });
  return true;
}

void hosting_member::end() {
  if (home.leader == this) stage.depose();
  end_program();
  feed.reset();
  logic.reset();
  member::end();
}

void hosting_member::check() {
  const bool applied = std::exchange(told_revision_, map->revision()) != map->revision();
  if (std::exchange(told_rows_, logic->rows().changes()) != logic->rows().changes() || applied)
    logic->on_change();
  run_program();
  if (leaving && logic->flushed())
    home.after(0, [this, ended = life] {
      if (life == ended) home.stop(*this, world::ending::killed);
    });
}

void hosting_member::on_time() {
  if (feed->next_time() <= clock()) feed->on_time(clock());
  driving_ = true;
  if (logic->next_time() <= clock()) logic->on_time();
  driving_ = false;
  run_program();
}

instant hosting_member::next_time() const {
  return std::min({feed->next_time(), logic->next_time(), program_time()});
}

void hosting_member::on_request(link_id link, readers::feed_request request) {
  if (leaving) return hang_up(link);
  member::on_request(link, std::move(request));
}

node_status hosting_member::status() const {
  node_status made;
  made.id = id;
  made.term = term_t(belief.term);
  for (const hosting_member* const m : stage.voters) {
    made.members.incoming.push_back({m->id, {}});
    if (m == belief.leader) made.leader = m->id;
  }
  return made;
}

void hosting_member::commit(const transaction& t, completion then) {
  if (const failure wrong = t.problem()) throw broken("atomic", "a transaction is invalid: " + wrong.what);
  // An operator's promotion may have waited for a trial, and then continues in the controller's turn.
  const std::string items = t.encoded();
  const bool by_controller =
      driving_ && belief.leader == this && items.find("operator promoted it") == items.npos;
  stage.propose(*this, items, by_controller ? std::optional(belief) : std::nullopt, then);
}

void hosting_member::barrier(std::uint64_t revision, completion then) {
  await(revision != 0 ? revision : home.cluster.revision(), {}, home.now() + request_timeout, then, 3 * ms);
}

void hosting_member::await(std::uint64_t revision, const failure& outcome, micros deadline,
                           const completion& then, micros delay) {
  home.input(*this, delay, [this, revision, outcome, deadline, then] {
    if (!cut_off && map->revision() >= revision) return then(outcome, revision);
    if (home.now() >= deadline) return then(failure(errc::timed_out), 0);
    await(revision, outcome, deadline, then, 100 * ms);
  });
}

// --- the world

struct rollout_world::proposal {
  hosting_member& from;
  std::uint64_t life;
  micros deadline;
  std::string items;
  std::optional<proposer> by;
  control::control_owner::completion then;
};

rollout_world::rollout_world(std::uint64_t seed) : world(seed), oracle(*this) {
  after(0, [this] { keep_consensus(); });
}

hosting_member& rollout_world::add_hosting_member() {
  auto& m = static_cast<hosting_member&>(add_member(make<hosting_member, member>));
  hosts.push_back(&m);
  voters.push_back(&m);
  return m;
}

hosting_reader& rollout_world::add_hosting_reader(bool relay, std::string prefix) {
  auto& r = static_cast<hosting_reader&>(add_reader(relay, std::move(prefix), make<hosting_reader, reader>));
  hosts.push_back(&r);
  return r;
}

void rollout_world::propose(hosting_member& from, const std::string& items, const std::optional<proposer>& by,
                            const control::control_owner::completion& then) {
  auto what =
      std::make_shared<const proposal>(proposal{from, from.life, now() + request_timeout, items, by, then});
  const micros delay =
      dice.chance(5 * stalls_per_mille) ? dice.below(2 * second) : dice.between(ms, most_delay);
  after(delay + (interfere ? interfere(items) : 0), [this, what] { deliver_proposal(what); });
}

void rollout_world::deliver_proposal(const std::shared_ptr<const proposal>& what) {
  hosting_member& from = what->from;
  const bool waits = from.up && from.life == what->life;
  if (vacant_ || (waits && from.cut_off)) {
    if (now() < what->deadline) return after(100 * ms, [this, what] { deliver_proposal(what); });
    if (waits) input(from, 0, [what] { what->then(failure(errc::timed_out), 0); });
    return;
  }
  const std::error_code code = cluster.commit(what->items, now());
  if (code) ++met["proposal fails"];
  oracle.on_entry(code ? std::string_view() : what->items, what->by);
  for (const auto& m : members) replicate(*m);
  if (waits)
    from.await(cluster.revision(), code ? failure(code, code.message()) : failure(), what->deadline,
               what->then, 3 * ms);
}

void rollout_world::keep_consensus() {
  after(100 * ms, [this] { keep_consensus(); });
  const auto takes_part = [this](const hosting_member* m) {
    return m->up && !m->isolated && !m->unplugged && m->frozen_until <= now();
  };
  std::vector<hosting_member*> electable;
  for (hosting_member* const m : voters) {
    const auto with_it = std::count_if(voters.begin(), voters.end(), [&](const hosting_member* other) {
      return takes_part(other) && other->side == m->side;
    });
    const bool connected = takes_part(m) && 2 * static_cast<std::size_t>(with_it) > voters.size();
    if (std::exchange(m->cut_off, !connected) && connected) {
      if (dice.chance(300)) input(*m, 0, [m] { m->install_snapshot(); });
      replicate(*m);
    }
    if (connected && !m->leaving) electable.push_back(m);
  }
  vacant_ = vacant_ || leader->cut_off;
  if (vacant_ && !electable.empty() && dice.coin()) {
    elect(*electable[dice.below(electable.size())]);
    oracle.on_entry({}, std::nullopt);
    current_ = {leader, cluster.at(cluster.revision()).term.value(), now()};
    vacant_ = false;
    if (tracing) fmt::print("{:>9} {} leads\n", now(), leader->address);
  }
  update_beliefs();
}

// A member that has lost touch keeps its belief for a while, so two may act as the leader.
void rollout_world::update_beliefs() {
  for (hosting_member* const m : voters) {
    const bool informed = !vacant_ && !m->cut_off;
    if (!m->up || m->frozen_until > now()) continue;
    if (informed ? m->belief.term == current_.term && m->belief.leader != nullptr
                 : m->belief.leader == nullptr || !dice.chance(100))
      continue;
    input(*m, 0, [m, next = informed ? current_ : proposer{nullptr, m->belief.term, 0}] {
      m->belief = next;
      m->logic->on_change();
    });
  }
}

void rollout_world::restart(process& p, ending how, micros downtime) {
  if (!p.up) return;
  stop(p, how);
  after(downtime, [this, &p, ended = p.life] {
    if (p.life == ended) start(p);
  });
}

void rollout_world::pass(micros time) {
  for (const micros end = now() + time; now() < end;) {
    run(std::min(second, end - now()));
    if (now() < next_check_) continue;
    next_check_ = now() + second;
    oracle.check_leases();
    if (const hosting_member& m = *voters[dice.below(voters.size())]; m.up)
      oracle.check_table(m.address, m.logic->rows());
  }
}

}  // namespace readers_sim
