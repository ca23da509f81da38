#include "confman/sim/detail/lock_users.hpp"

#include <algorithm>
#include <utility>

#include "confman/detail/map/transaction_items.hpp"
#include "node_names.hpp"

namespace confman::sim::detail {

using confman::detail::item_kind;
using confman::detail::lease_holder;
using confman::detail::lease_state;

// --- the account

void lock_account::on_belief(node_id at, std::uint64_t session, bool is_live) const {
  if (is_live) return;
  trace_.fail(invariant::live_sessions, "live session " + std::to_string(session) +
                                            " has ended, and its owner on node " +
                                            std::to_string(at.value()) + " believes in it");
}

void lock_account::on_owned(node_id at, std::string_view key, bool is_live) const {
  if (is_live) return;
  trace_.fail(invariant::live_sessions, "node " + std::to_string(at.value()) + " has " + std::string(key) +
                                            ", and no live session that it goes with");
}

void lock_account::on_holder(node_id at, unsigned lock, std::uint64_t fence) {
  holder& other = holders_[lock];
  if (other.fence != 0)
    trace_.fail(invariant::locks, "lock " + std::to_string(lock) + " is had by somebody on node " +
                                      std::to_string(other.at.value()) + " with fence " +
                                      std::to_string(other.fence) + ", and by somebody on node " +
                                      std::to_string(at.value()) + " with " + std::to_string(fence));
  other = {at, fence};
}

void lock_account::on_granted(node_id at, unsigned lock, std::uint64_t fence) {
  if (fence <= granted_[lock])
    trace_.fail(invariant::locks, "node " + std::to_string(at.value()) + " has lock " + std::to_string(lock) +
                                      " with fence " + std::to_string(fence) + ", after somebody with " +
                                      std::to_string(granted_[lock]));
  granted_[lock] = fence;
  counts_.add(counted::locks_granted);
}

void lock_account::on_write(unsigned lock, std::uint64_t fence, bool holds) {
  if (fence >= written_[lock]) {
    written_[lock] = fence;
    return;
  }
  if (holds)
    trace_.fail(invariant::locks, "who has lock " + std::to_string(lock) + " with fence " +
                                      std::to_string(fence) + " is refused, after a write with " +
                                      std::to_string(written_[lock]));
  counts_.add(counted::fenced_off);
}

// --- the users

// A session's time to live, in the shortest election timeouts: less could cost a lock with each change of
// leader.
constexpr std::uint64_t least_timeouts = 10, most_timeouts = 20;
constexpr std::uint64_t max_backoff = 8;
// Of the queues: one below it for each lock.
constexpr std::string_view all_locks = "/lock/";

struct lock_users::user {
  user(lock_users& all, unsigned n);

  const unsigned number;
  dice own{0};
  node* at = nullptr;                  // null: no process
  std::shared_ptr<lease_state> lease;  // null: no session
  lease_holder holder = lease_holder::application;
  std::unique_ptr<request> asked;
  std::uint64_t places = 0;  // that it has asked for
  unsigned lock = 0;
  std::string place;          // its key in the queue; empty: it stands in none
  std::uint64_t fence = 0;    // 0: it doesn't have the lock
  std::uint64_t turns = 0;    // for which it waits or works
  std::uint64_t backoff = 1;  // the factor of its requests' timeouts
  bool anew = false;          // it has begun its last round
  bool done = false;          // ... and ended it

  // All that ends with its session.
  void forget() {
    lease.reset();
    place.clear();
    fence = 0;
  }
  [[nodiscard]] bool believes() const { return at && lease && lease->until() > at->boot_time(); }
};

// One at a time for each user.
class lock_users::request final : public write_operation {
 public:
  request(lock_users& all, user& by) : all_(all), by_(by) {}
  [[nodiscard]] bool waits() const noexcept { return at_ != nullptr; }
  [[nodiscard]] bool failed() const noexcept { return failed_; }
  void begin(node& at, history::call_id number) {
    at_ = &at;
    id = number;
  }
  void complete(std::error_code code, const apply_result& result) override {
    if (at_->dead()) return;  // nobody hears it any more
    if (!all_.world_.judge.retired()) all_.world_.clients.on_write(at_->id(), id, code, result);
    at_ = nullptr;
    if (const auto opened = std::exchange(live, nullptr)) {
      if (code)
        opened->give_up();
      else
        opened->opened(result.revision, result.previous_revision);
    }
    failed_ = static_cast<bool>(code);
    // Otherwise the users' retries can arrive faster than a slow cluster commits them, so that none succeeds.
    if (code == errc::outcome_unknown && all_.last_round_)
      by_.backoff = std::min(2 * by_.backoff, max_backoff);
    // Where a member has stopped for good, a cluster that has no live sessions yet gets none.
    if (code == errc::format_unsupported && all_.last_round_) by_.done = true;
  }
  void abandon() noexcept override { at_ = nullptr; }
  void lose() {
    if (!at_) return;
    all_.world_.clients.on_lost(at_->id(), id, errc::outcome_unknown);
    at_ = nullptr;
    live.reset();
  }

 private:
  lock_users& all_;
  user& by_;
  node* at_ = nullptr;
  bool failed_ = false;
};

lock_users::user::user(lock_users& all, unsigned n)
    : number(n), asked(std::make_unique<request>(all, *this)) {}

// What somebody sees of the queues in the map of his own member.
struct lock_users::queue {
  std::string stray;         // a place of his that he doesn't want any more
  std::uint64_t mine = 0;    // the revision that created his place
  std::uint64_t before = 0;  // the session of who stands at the head, before him
  std::string head;          // ... and the place
};

lock_users::lock_users(environment& world, const std::vector<std::unique_ptr<node>>& nodes)
    : world_(world), nodes_(nodes) {
  const dice seeds = dice(world.plan.seed).fork(9);
  for (unsigned i = 0; i < world.plan.lockers; ++i) {
    all_.push_back(std::make_unique<user>(*this, i));
    all_.back()->own = dice(seeds).fork(i);
  }
}

lock_users::~lock_users() = default;

void lock_users::start() {
  for (std::uint32_t i = 0; i < all_.size(); ++i)
    world_.time.schedule(1 + all_[i]->own.below(world_.plan.election_timeout()),
                         {event_kind::locker, 0, 0, i});
}

node* lock_users::pick(user& u) const {
  // In the end only a member that the others know can do anything.
  const auto is_served = [this](const node& n) {
    return std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& l) {
      const member* const m = l->leads() ? l->core().members().find_member(n.id()) : nullptr;
      return m && m->incarnation == n.incarnation();
    });
  };
  const std::size_t first = u.own.below(nodes_.size());
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    node& n = *nodes_[(first + i) % nodes_.size()];
    if (n.up() && !n.paused() && !n.dead() && (!last_round_ || is_served(n))) return &n;
  }
  return nullptr;
}

node* lock_users::turn(std::uint32_t who, bool hold_only) {
  user& u = *all_[who];
  const micros shortest = world_.plan.tick * world_.plan.election_ticks;
  world_.time.schedule(1 + u.own.below(shortest), {event_kind::locker, 0, 0, who});
  if (!late_.empty() && u.own.chance(100)) {
    const std::size_t which = u.own.below(late_.size());
    account_.on_write(late_[which].lock, late_[which].fence, false);
    late_.erase(late_.begin() + static_cast<std::ptrdiff_t>(which));
  }
  if (world_.judge.retired() || u.done || (hold_only && !last_round_)) return nullptr;
  if (!u.at) u.at = pick(u);
  if (!u.at || u.at->paused() || u.at->dead() || u.asked->waits()) return nullptr;
  // While nobody calls holds(), the member still tries to renew an expired lease.
  if (u.lease && u.lease->until().count() > 0 && !u.believes() && !last_round_ && u.own.chance(900))
    return nullptr;
  node& at = *u.at;
  act(u);
  return &at;
}

void lock_users::act(user& u) {
  if (last_round_ && !std::exchange(u.anew, true) && u.lease) return close(u);
  if (!u.lease) return open(u);
  if (!u.lease->holds(u.at->boot_time())) {
    if (std::exchange(u.fence, 0) != 0) world_.counts.add(counted::locks_lost);
    // Who doesn't look at the clock is refused by the cluster, at the latest when the session has ended.
    return u.own.chance(300) ? enqueue(u) : close(u);
  }
  const queue line = look(u);
  if (!line.stray.empty()) return change(u, line.stray, false);
  if (u.fence != 0) return work(u);
  if (u.place.empty()) return enqueue(u);
  wait(u, line);
}

void lock_users::open(user& u) {
  const micros shortest = world_.plan.tick * world_.plan.election_ticks;
  const std::uint64_t time_to_live = shortest * u.own.skewed(least_timeouts, most_timeouts) / 1000;
  u.holder = u.own.chance(500) ? lease_holder::client : lease_holder::application;
  u.lease = std::make_shared<lease_state>(std::chrono::milliseconds(time_to_live), u.holder);
  u.asked->live = u.lease;
  const std::string who = confman::detail::pack_numbers(
      {u.at->core().options().incarnation.value(), detail::simulated_cluster.value()});
  command_view command;
  command.kind = command_kind::live_open;
  command.value = who;
  command.time_to_live_ms = u.lease->marked_ms();
  submit(u, world_.clients.begin(u.at->id(), call_kind::live, 0), command);
}

void lock_users::enqueue(user& u) {
  u.lock =
      last_round_ ? u.number % lock_account::locks : static_cast<unsigned>(u.own.below(lock_account::locks));
  u.place = std::string(all_locks) + std::to_string(u.lock) + "/" + std::to_string(u.lease->id()) + "-" +
            std::to_string(++u.places);
  u.turns = u.own.skewed(5, 100);
  change(u, u.place, true);
}

// A place whose answer got lost may come late, also after it was given back. So each is given back that
// somebody sees and doesn't want.
lock_users::queue lock_users::look(const user& u) const {
  queue line;
  std::uint64_t first = ~std::uint64_t{0};
  const read_guard map = u.at->map().read();
  const std::string of_lock = std::string(all_locks) + std::to_string(u.lock) + "/";
  if (const record* const place = map.find(u.place)) line.mine = place->create_revision();
  map.for_each_prefix(all_locks, [&](const record& r) {
    account_.on_owned(u.at->id(), r.key(), u.at->map().live().find(r.owner()) != nullptr);
    if (r.owner() == u.lease->id() && r.key() != u.place) line.stray = r.key();
    if (r.key().starts_with(of_lock) && r.create_revision() < std::min(first, line.mine)) {
      first = r.create_revision();
      line.before = r.owner();
      line.head = r.key();
    }
    return true;
  });
  return line;
}

void lock_users::wait(user& u, const queue& line) {
  if (line.mine == 0) {  // his member is behind, or it never comes
    if (u.asked->failed()) u.place.clear();
    return;
  }
  if (line.before == 0) {
    u.fence = u.lease->fence_base() + line.mine;
    u.turns = u.own.skewed(1, 60);
    return account_.on_granted(u.at->id(), u.lock, u.fence);
  }
  if (u.turns != 0) {
    --u.turns;
  } else if (!last_round_) {
    u.turns = u.own.skewed(5, 100);
    const auto what = u.own.below(3);
    if (what == 0) return revoke(u, line.before);
    // To push the other one aside isn't possible.
    change(u, what == 1 ? line.head : std::exchange(u.place, {}), false);
  }
}

void lock_users::work(user& u) {
  if (u.own.chance(800))
    account_.on_write(u.lock, u.fence, true);
  else
    late_.push_back({u.lock, u.fence});
  if (u.turns != 0 && !last_round_) {
    --u.turns;
    return;
  }
  world_.counts.add(counted::locks_released);
  u.done = last_round_;
  if (u.done || u.own.chance(300)) return close(u);
  u.fence = 0;
  change(u, std::exchange(u.place, {}), false);
}

// As the last handle does when it goes.
void lock_users::close(user& u) const {
  node& at = *u.at;
  u.lease->give_up();
  if (last_round_ || u.own.chance(300)) u.at = nullptr;  // it goes on elsewhere
  u.forget();
  at.look_up();
}

// Puts a key that goes with the session, or erases one.
void lock_users::change(user& u, const std::string& key, bool puts) {
  const history::call_id number = world_.clients.begin(u.at->id(), call_kind::live, 0);
  const std::string value = world_.clients.value_of(number);
  std::string items;
  confman::detail::append_item(items, {item_kind::owner, {}, {}, u.lease->id()});
  if (puts)
    confman::detail::append_item(items, {item_kind::put, key, value, 0});
  else
    confman::detail::append_item(items, {item_kind::erase, key, {}, 0});
  command_view command;
  command.kind = command_kind::transaction;
  command.value = items;
  submit(u, number, command);
}

// Somebody has waited for too long, and an operator helps: the session before his is to run out.
void lock_users::revoke(user& u, std::uint64_t session) {
  const std::string which = confman::detail::pack_numbers({session});
  command_view command;
  command.kind = command_kind::live_revoke;
  command.value = which;
  submit(u, world_.clients.begin(u.at->id(), call_kind::live, 0), command);
}

void lock_users::submit(user& u, history::call_id number, command_view command) const {
  command.author = u.at->id();
  command.timestamp = world_.clients.stamp(number, u.at->id());
  u.asked->command = encode(command);
  u.asked->deadline = u.at->now() + u.own.between(1, 6) * u.backoff * world_.plan.election_ticks;
  u.asked->begin(*u.at, number);
  u.at->submit(static_cast<write_operation&>(*u.asked));
}

void lock_users::crashed(const node& n) {
  for (const auto& u : all_) {
    if (u->at != &n) continue;
    if (u->holder == lease_holder::client && u->fence != 0 && u->believes()) {
      // The client's clock is as slow as a node's may be: drift lengthens each of its ticks.
      const confman::detail::boot_time remaining =
          live_options{.drift = world_.plan.drift}.shortest(u->lease->until() - n.boot_time());
      const micros lasts = static_cast<micros>(remaining.count()) * (1000 + world_.plan.drift) / 1'000'000;
      leases_.push_back({n.id(), u->lease->id(), u->lock, u->fence, world_.time.now() + lasts});
    }
    u->asked->lose();
    u->at = nullptr;
    u->forget();
  }
}

void lock_users::check() {
  if (all_.empty() || world_.judge.retired()) return;
  account_.pass();
  std::erase_if(leases_, [this](const client_lease& lease) { return lease.until <= world_.time.now(); });
  for (const client_lease& lease : leases_) {
    account_.on_belief(lease.at, lease.session, world_.clients.is_live(lease.session));
    account_.on_holder(lease.at, lease.lock, lease.fence);
  }
  for (const auto& u : all_) {
    if (!u->believes()) continue;
    account_.on_belief(u->at->id(), u->lease->id(), world_.clients.is_live(u->lease->id()));
    if (u->fence != 0) account_.on_holder(u->at->id(), u->lock, u->fence);
  }
}

bool lock_users::is_over() const {
  return std::all_of(all_.begin(), all_.end(), [](const auto& u) { return u->done; }) &&
         std::any_of(nodes_.begin(), nodes_.end(),
                     [](const auto& n) { return n->leads() && n->map().live().size() == 0; });
}

// A leader waits for the longest time to live, stretched by what clocks may be off, and its own are slow.
micros lock_users::last_round_timeout() const {
  const micros longest = most_timeouts * world_.plan.tick * world_.plan.election_ticks;
  const micros fast = 1000 + world_.plan.drift, slow = 1000 - world_.plan.drift;
  return longest * fast / slow * fast / 1000 + (20 + 5 * all_.size()) * world_.plan.election_timeout();
}

void lock_users::fail_last_round() const {
  for (const auto& u : all_)
    if (!u->done)
      world_.log.fail(invariant::locks, "lock " + std::to_string(u->number % lock_account::locks) +
                                            " can't be had again within " +
                                            std::to_string(last_round_timeout() / 1000) + " ms");
  world_.log.fail(invariant::live_sessions, "live sessions that nobody wants are there after " +
                                                std::to_string(last_round_timeout() / 1000) + " ms");
}

}  // namespace confman::sim::detail
