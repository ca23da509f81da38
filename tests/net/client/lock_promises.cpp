// Nobody gets a lock while its previous holder may rely on it, whichever process stops or restarts.
#include "net/client/harness.hpp"

#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/lock_call.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/lock.hpp"

namespace confman::testing {
namespace {

constexpr std::chrono::milliseconds lease_time = CONFMAN_SLOWED_DOWN ? 10s : 3s;

// Returns the time until which `lock` has promised that nobody else gets it.
template <class Lock>
std::chrono::steady_clock::time_point promise_of(const Lock& lock) {
  std::chrono::steady_clock::time_point until;
  REQUIRE(eventually([&] {
    until = std::chrono::steady_clock::now() + lease_time / 2;
    return lock.still_held(lease_time / 2);
  }));
  return until;
}

// A member holds this lock for its client, as it does while the cluster is too old for clients' leases.
class member_held_lock {
 public:
  explicit member_held_lock(const std::string& address)
      : engine_(
            std::make_shared<detail::client_engine>(patient({address}), asio::any_io_executor(), nullptr)) {
    const auto done = [this](const failure&, const detail::lock_grant& got) {
      granted_.set_value(got.lease);
    };
    const detail::wanted_lock asked{.key = "/lock", .how = {.time_to_live = lease_time}, .done = done};
    auto answer = granted_.get_future();
    engine_->submit(engine_->next_number(),
                    std::make_shared<detail::lock_call>(
                        asked, [] {}, false),
                    {});
    lease_ = answer.get();
  }
  member_held_lock(const member_held_lock&) = delete;
  ~member_held_lock() { engine_->close(); }

  [[nodiscard]] bool still_held(std::chrono::nanoseconds margin = {}) const {
    return lease_ && lease_->holds(detail::boot_now(), margin);
  }

 private:
  const std::shared_ptr<detail::client_engine> engine_;
  std::promise<std::shared_ptr<detail::lease_state>> granted_;
  std::shared_ptr<detail::lease_state> lease_;
};

TEST_CASE("client: its lease outlasts a quick restart of the member that holds its lock") {
  served_cluster cluster(1);
  const member_held_lock mine(cluster.address(1));
  const auto promised = promise_of(mine);
  cluster.destroy(1);
  REQUIRE_FALSE(cluster.start(1));
  const held_lock theirs = cluster[1].lock("/lock");
  CHECK_FALSE(mine.still_held());
  CHECK(std::chrono::steady_clock::now() >= promised);
}

TEST_CASE("client: a margin that it has promised outlasts the client") {
  served_cluster cluster(1);
  auto c = std::make_unique<client>(patient({cluster.address(1)}));
  const client_lock mine = c->lock("/lock", {.time_to_live = lease_time});
  const auto promised = promise_of(mine);
  c.reset();
  const held_lock theirs = cluster[1].lock("/lock");
  CHECK(std::chrono::steady_clock::now() >= promised);
}

TEST_CASE("a margin that a member has promised outlasts stop() and a restart, but its announcements do not") {
  // stop() has one election timeout to end the announcement. This is the longest that lease_time allows.
  served_cluster cluster(3, [](options& o) { o.election_timeout = lease_time / 10; });
  const std::uint64_t at = cluster.follower();
  config_map& other = cluster[at % 3 + 1];
  REQUIRE_FALSE(cluster[at].announce("/here", "", 10min));
  REQUIRE(eventually([&] { return other.get("/here").has_value(); }));
  const held_lock for_long = cluster[at].lock("/long", {.time_to_live = 10min});
  REQUIRE(for_long.still_held(1min));
  const held_lock mine = cluster[at].lock("/lock", {.time_to_live = lease_time});
  const auto promised = promise_of(mine);
  REQUIRE_FALSE(cluster.stop(at));
  CHECK(eventually([&] { return !other.get("/here"); }));
  cluster.destroy(at);
  REQUIRE_FALSE(cluster.start(at));
  const held_lock theirs = other.lock("/lock");
  CHECK_FALSE(mine.still_held());
  CHECK(std::chrono::steady_clock::now() >= promised);
  CHECK(other.holder("/long"));
}

TEST_CASE("stop() passes a lock on at once after its release, and keeps one whose holder expects a warning") {
  // stop() has one election timeout to pass the lock on.
  std::atomic<int> warnings{0};
  served_cluster cluster(3, [&warnings](options& o) {
    o.election_timeout += 450ms;
    o.on_log = [&warnings](const event& e) {
      warnings += e.what.find("still in use") != std::string::npos ? 1 : 0;
    };
  });
  const std::uint64_t at = cluster.follower();
  config_map& other = cluster[at % 3 + 1];
  held_lock released = cluster[at].lock("/released", {.time_to_live = 10min});
  const held_lock warned = cluster[at].lock("/warned", {.time_to_live = 9min, .at_risk = [] {}});
  REQUIRE(released.still_held(1min));
  REQUIRE(eventually([&] { return other.holder("/warned").has_value(); }));
  released.release();
  REQUIRE_FALSE(cluster.stop(at));
  CHECK(eventually([&] { return !other.holder("/released"); }));
  CHECK(other.holder("/warned"));
  CHECK(eventually([&] { return warnings == 1; }));
}

}  // namespace
}  // namespace confman::testing
