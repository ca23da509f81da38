// On a listed machine, node.map() offers the calls that only a member has, whether it leads or follows.
#include <confman/confman.hpp>
#include <confman/live_session.hpp>
#include <confman/lock.hpp>

#include <asio/use_future.hpp>
#include <filesystem>
#include <string>
#include <system_error>

#include "../job.hpp"
#include "three_nodes.hpp"

using confman::any_config_map;
using confman::errc;
using namespace std::chrono_literals;

static void sessions(any_config_map& map, any_config_map& other) {
  std::error_code error;
  confman::client_session session(map.open_session(10min, error));
  job::expect(!error && session.id() != 0, "open_session(): " + error.message());
  const confman::once token = session.begin();
  const std::uint64_t first = map.put("/once", "first", token, error).revision;
  job::expect(!error, "a write in a session: " + error.message());
  map.put("/once", "second");
  for (any_config_map* through : {&map, &other}) {
    job::expect(through->put("/once", "first", token, error).revision == first && !error,
                "a retry gets the first result");
    job::expect(through->get("/once", confman::linearizable)->value() == "second", "a retry has no effect");
  }
  session.end(token);
  map.async_keep_session(session.id(), asio::use_future).get();
  map.async_close_session(session.id(), asio::use_future).get();
  map.put("/once", "third", session.begin(), error);
  job::expect(error == errc::session_expired, "a write in a closed session: " + error.message());
}

static void leases(any_config_map& map, any_config_map& other) {
  std::error_code error;
  const confman::live_session lease = map.open_live(5min, error);
  job::expect(!error && lease.alive() && lease.time_to_live() == 5min, "open_live(): " + error.message());
  confman::transaction owned;
  map.commit(owned.owned_by(lease.id()).put("/leased", "1"));
  const auto entry = other.get("/leased", confman::linearizable);
  job::expect(entry && entry->owner() == lease.id(), "the lease owns its key");
  other.erase("/leased", error);
  job::expect(error == errc::key_owned, "erasing a leased key: " + error.message());
  lease.close();
  job::wait_for("the key ends with its lease", [&] { return !other.get("/leased"); });
  map.commit(owned, error);
  job::expect(error == errc::session_expired, "a write with a closed lease: " + error.message());

  const confman::live_session revoked = other.open_live(5min, error);
  map.async_revoke_live(revoked.id(), asio::use_future).get();
}

static void locks(any_config_map& map, any_config_map& other) {
  confman::held_lock lock = map.lock("/locks/job", {.time_to_live = 5min, .wait = 40s});
  confman::transaction guarded;
  map.commit(guarded.expect(lock).put("/guarded", "1"));
  std::error_code error;
  job::expect(
      !other.lock("/locks/job", {.time_to_live = 5min, .wait = 0ms}, error) && error == errc::lock_taken,
      "a lock has one holder");
  const std::uint64_t fence = lock.fence();
  lock.release();
  job::expect(other.lock("/locks/job", {.time_to_live = 5min, .wait = 40s}).fence() > fence,
              "the next holder has a higher fencing token");

  job::expect(!map.announce("/services/billing", "here", 5min), "announce()");
  job::wait_for("the ephemeral key appears", [&] { return other.get("/services/billing").has_value(); });
  map.withdraw("/services/billing");
  job::wait_for("the ephemeral key is withdrawn", [&] { return !other.get("/services/billing"); });
}

static void snapshots(any_config_map& map) {
  const confman::version written = map.put("/saved", "1").at;
  const auto taken = map.take_snapshot();
  job::expect(taken && taken->index >= written.index, "take_snapshot() covers the last write");
  job::wait_for("status() shows the snapshot", [&] { return map.status().snapshot >= taken->index; });
  const job::scratch files;
  const confman::failure failed = map.backup(files / "backup");
  job::expect(!failed && std::filesystem::file_size(files / "backup") > 0, "backup(): " + failed.what);
}

static void validation(any_config_map& map) {
  confman::transaction good, unreadable, too_small;
  const confman::failure failed = map.check(good.put("/billing/workers", "77"));
  job::expect(!failed, "check() of a good value: " + failed.what);
  job::expect(map.check(unreadable.put("/billing/workers", "5oo")).code == errc::bad_value &&
                  map.check(too_small.put("/billing/workers", "0")).code == errc::bad_value,
              "check() refuses bad values");
  std::error_code error;
  map.commit(unreadable, error);
  job::expect(!error, "a member's own write is not validated by default: " + error.message());
  map.commit(good);
}

static void positions(any_config_map& map, std::uint64_t id) {
  const confman::write_result written = map.put("/position", "1");
  const auto entry = map.get("/position");
  job::expect(entry && entry->modify_revision() == written.revision, "a completed write is visible locally");
  job::wait_for("status() shows the member and its log", [&] {
    const confman::node_status now = map.status();
    const confman::log_index index = written.at.index;
    return now.running && now.id.value() == id && now.leader.value() != 0 && now.term >= written.at.term &&
           now.last >= index && now.stable >= index && now.commit >= index && now.applied >= index;
  });
  for (const std::uint64_t voter : {1U, 2U, 3U})
    job::expect(map.members().is_voter(confman::node_id(voter)), "members() lists each voter");
}

static void recent_history(any_config_map& map) {
  const std::uint64_t before = map.put("/plain/key", "before").revision;
  const std::uint64_t after = map.put("/plain/key", "after").revision;
  const auto then = map.at(before);
  job::expect(then && then->get("/plain/key")->value() == "before" && map.oldest_revision() <= before,
              "at()");
  const auto changed = map.diff(before, after, "/plain/");
  job::expect(changed && changed->size() == 1 && changed->front().after.value() == "after", "diff()");
}

// The server restarts from a snapshot and without `history-bytes`, so only the durable history can answer.
static void durable_history(three_nodes& cluster, billing_server& server) {
  const std::uint64_t good = server.map().put("/billing/workers", "8").revision;
  const std::uint64_t last = server.map().put("/billing/workers", "9").revision;
  job::expect(static_cast<bool>(server.map().take_snapshot()), "a snapshot before the restart");
  server.node.reset();
  cluster.start(server);
  const auto changes = server.map().history("/billing/workers");
  job::expect(changes && changes->size() >= 2 && changes->back().revision() == last &&
                  (*changes)[changes->size() - 2].entry.value() == "8",
              "history() of a setting survives a restart");
  const auto back = server.map().revert("/billing/", good);
  job::expect(static_cast<bool>(back), "revert() after a restart");
  server.map().commit(*back);
  job::wait_for("the setting is reverted", [&] { return *server.workers == 8; });
}

int main() try {
  job::within(240);
  three_nodes cluster(three_nodes::variables{{"CONFMAN_HISTORY_BYTES", "1048576"}});
  for (const billing_server& server : cluster.servers) {
    any_config_map& map = server.map();
    any_config_map& other = cluster.servers.at(server.id % 3).map();
    sessions(map, other);
    leases(map, other);
    locks(map, other);
    snapshots(map);
    validation(map);
    positions(map, server.id);
    recent_history(map);
  }
  const std::uint64_t next = cluster.follower().id;
  job::wait_for("transfer_leadership() changes the leader", [&] {
    (void)cluster.leader().map().transfer_leadership(next);  // It can time out on a busy machine.
    return cluster.leader().id == next;
  });
  durable_history(cluster, cluster.follower());
} catch (const std::exception& failed) {
  job::fail(failed.what());
}
