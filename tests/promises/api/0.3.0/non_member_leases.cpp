// Clients and readers lock, announce and are elected, keep all that while their member restarts, and an
// operator lists and revokes their leases.
#include <confman/client.hpp>
#include <confman/lock.hpp>
#include <confman/reader.hpp>

#include <asio/use_future.hpp>
#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "../0.2.0/alone.hpp"

using confman::errc;
using namespace std::chrono_literals;

namespace {

// A client and a reader have the same calls.
template <class Process>
void locks_and_announces(Process& process, alone& member, const std::string& name) {
  const std::string service = "/services/" + name, locked = "/locks/" + name, election = "/jobs/" + name;
  const auto announced = [&] {
    const auto entry = member.map().get(service);
    return entry ? std::string(entry->value()) : "nothing";
  };
  job::expect(process.announce("", "a").code == errc::key_empty, name + ": an invalid key is refused");
  job::expect(!process.announce(service, "a", 60s), name + ": announce");
  job::wait_for(name + ": the key appears", [&] { return announced() == "a"; });
  job::expect(!process.announce(service, "b", 60s), name + ": announce again");
  job::wait_for(name + ": the value is replaced", [&] { return announced() == "b"; });
  const std::uint64_t lease = member.map().get(service)->owner();
  job::expect(lease != 0, name + ": the key is ephemeral");

  std::atomic<std::uint64_t> term_fence{0};
  {
    const confman::elected candidate(
        process, election, 60s,
        [&](const confman::term_of_office& office) {
          term_fence = office.fence();
          while (office.wait_for(1s)) {
          }
        },
        name);
    job::wait_for(name + ": it is elected", [&] { return candidate.in_office() && term_fence != 0; });
    job::wait_for(name + ": others see who leads", [&] {
      const auto leader = member.map().holder(election);
      return leader && leader->value() == name;
    });
  }
  job::expect(member.map().lock(election, {.wait = 40s}).fence() > term_fence, name + ": it resigns");

  // A lock that the member held for this process would end at most 11/9 of its TTL after the restart.
  const confman::lock_options how{.time_to_live = 8s};
  auto lock = process.async_lock(locked, how, asio::use_future).get();
  const std::uint64_t fence = lock.fence();
  member.restart();
  std::this_thread::sleep_for(11s);
  job::expect(lock.still_held(), name + ": the lock survives its member's restart");
  confman::transaction guarded;
  guarded.expect(lock).put("/guarded", name);
  process.commit(guarded);
  job::expect(announced() == "b" && member.map().get(service)->owner() == lease, name + ": so does the key");

  lock.release();
  job::expect(process.lock(locked).fence() > fence, name + ": the next token is greater");
  process.withdraw(service);
  job::wait_for(name + ": the key is withdrawn", [&] { return announced() == "nothing"; });
}

void lists_and_revokes(const confman::client_options& options) {
  confman::client admin(options), waiter(options);
  std::atomic<int> holder_is{-1};
  confman::client_watch watch =
      admin.watch_holder("/locks/job", [&](const std::optional<confman::map_entry>& holder) {
        holder_is = !holder ? 0 : holder->value() == "first" ? 1 : 2;
      });
  job::expect(holder_is == 0, "watch_holder reports at once that the lock is free");
  {
    confman::client holder(options);
    job::expect(!holder.announce("/services/holder", "here", 60s), "announce");
    const confman::client_lock first = holder.lock("/locks/job", {.time_to_live = 8s, .who = "first"});
    job::wait_for("watch_holder names the first holder", [&] { return holder_is == 1; });
    auto second = waiter.async_lock("/locks/job", {.time_to_live = 60s, .who = "second"}, asio::use_future);
    job::wait_for("three leased keys", [&] { return admin.leases()->size() == 3; });
    const std::vector<confman::lease_info> queue = admin.async_leases("/locks/job/", asio::use_future).get();
    job::expect(queue.size() == 2, "the holder and the waiter are listed");
    const confman::lease_info& listed = queue[queue[0].entry.key() == first.key() ? 0 : 1];
    job::expect(listed.entry.value() == "first" && listed.fence == first.fence() &&
                    listed.time_to_live == 8s && !listed.revoked,
                "the holder's lease is described");

    job::expect(
        admin.revoke("/locks/job", first.fence() + 1).code == errc::compare_failed && first.still_held(),
        "another token revokes nothing");
    admin.async_revoke("/locks/job", first.fence(), asio::use_future).get();
    const confman::client_lock next = second.get();
    job::expect(!first.still_held() && next.fence() > first.fence(),
                "a revoked lock passes on, with one holder");
    job::wait_for("watch_holder names the second holder", [&] { return holder_is == 2; });
    job::expect(admin.get("/services/holder").has_value(),
                "a revocation leaves the client's other leases alone");
  }
  job::wait_for("a client's keys end with it", [&] { return admin.leases()->empty(); });
  watch.cancel_and_wait();
}

confman::client_options client_of(alone& member) {
  return {.addresses = {member.options.members[1]}, .request_timeout = 40s, .close_timeout = 20s};
}

}  // namespace

int main() {
  job::within(240);
  job::expect(confman::client_access{}.max_leases == 32'768, "the default of max_leases");
  std::thread with_client([] {
    alone member;
    confman::client client(client_of(member));
    locks_and_announces(client, member, "client");
  });
  std::thread with_reader([] {
    alone member;
    confman::reader reader({.addresses = {member.options.members[1]}, .request_timeout = 40s});
    job::expect(!reader.start() && !reader.wait_until_ready(40s), "a reader starts");
    locks_and_announces(reader, member, "reader");
  });
  alone member;
  lists_and_revokes(client_of(member));
  with_client.join();
  with_reader.join();
}
