// The checks of check_storage().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "confman/conformance/detail/expected_log.hpp"
#include "confman/conformance/detail/storage_member.hpp"
#include "confman/conformance/finding.hpp"

namespace confman::conformance::detail {

template <class Storage, class Subject>
class storage_checks {
 public:
  explicit storage_checks(const Subject& subject) : subject_(subject) {}

  [[nodiscard]] std::vector<finding> run() && {
    check_list list;
    list.run("a new directory", "a new member must start with an empty log, or it can't join a cluster",
             [this] { new_directory(); });
    list.run("what was synced",
             "synced entries must survive a restart: if a majority of the members lose them, acknowledged "
             "writes are lost",
             [this] { kept_entries(); });
    list.run("term and vote",
             "a member that forgets its vote may vote twice, which could elect two leaders in one term",
             [this] { term_and_vote(); });
    list.run("truncation",
             "truncated entries must stay deleted: if they reappear, this member applies different writes "
             "than the other members",
             [this] { truncation(); });
    list.run("reset",
             "a reset replaces the log with a snapshot: if old entries reappear, they are applied twice",
             [this] { reset(); });
    list.run("release",
             "the storage may delete only the entries that the member has released for compaction. Later "
             "entries are not in a snapshot yet, so deleting them loses data",
             [this] { release(); });
    list.run("reading back",
             "the leader uses read() to fetch entries for lagging followers, so a wrong result would corrupt "
             "their logs",
             [this] { reading(); });
    list.run("one thread after the other",
             "the storage must work on any thread, because a map calls it from several threads, one call at "
             "a time",
             [this] { threads(); });
    list.run("a long life", "operations that work individually must also work in a long sequence",
             [this] { long_life(); });
    if (subject_.durable) run_restarts(list);
    return std::move(list).take();
  }

 private:
  using member = storage_member<Storage, Subject>;

  void run_restarts(check_list& list) {
    list.run("the number of a start",
             "the boot number must increase at every start: request ids include it, so a repeated number "
             "makes a new request look like an old one",
             [this] { starts(); });
    list.run(
        "whose directory it is",
        "a process that opens another member's directory would vote and acknowledge writes as that member",
        [this] { identity(); });
    list.run("one at a time",
             "if an operator starts a member twice, two processes would write to the same log and corrupt it",
             [this] { one_at_a_time(); });
    if (subject_.lose_power)
      list.run("a crash",
               "synced batches must survive a crash, because the member has acknowledged them. A partly "
               "written batch must be discarded, or the log would be inconsistent",
               [this] { crash(); });
    if (subject_.damage)
      list.run("a damaged disk",
               "undetected corruption would make this member's data differ from the other members' data",
               [this] { damage(); });
    const char* const stop =
        "the storage must stop after a failed write or sync, because a retry can report success even though "
        "data was lost";
    if (subject_.break_writes)
      list.run("failing writes", stop, [this] { failing(subject_.break_writes, "failing writes"); });
    if (subject_.break_syncs)
      list.run("failing syncs", stop, [this] { failing(subject_.break_syncs, "failing syncs"); });
  }

  void new_directory() {
    member m(subject_, "new");
    const recovered_log& found = m.found();
    m.check_start();
    require(found.boot == 1, "the first open() of a directory reports boot number 1",
            "the boot number is " + std::to_string(found.boot));
    require(found.incarnation == member::first_incarnation && found.cluster == member::options().cluster,
            "open() of a new directory reports the `cluster` and `fresh_incarnation` values from log_options",
            "it reported different values");
    const auto nothing = m.storage().read(log_index(1), log_index(9), 1000);
    require(nothing && nothing->empty(), "read() of an empty log returns no entry",
            nothing ? "it returned entries" : describe(nothing.error()));
  }

  void kept_entries() {
    member m(subject_, "kept");
    m.write(m.log.next({"a", "", std::string("\0\n\xff", 3)}));
    m.write(m.log.next({std::string(3 << 20, 'l')}));
    m.write(m.log.next(std::vector<std::string>(500, "one of many")));
    m.restart();
    // Two batches share each sync. They set a commit index, since open() may leave committed entries on disk.
    m.append(m.log.save({term_t(2), node_id(1), m.log.now().last()}));
    m.append(m.log.next({"later"}));
    m.sync();
    m.restart(1000);
    m.write(m.log.next({"last"}));
    m.restart(1000);
  }

  void term_and_vote() {
    member m(subject_, "vote");
    m.write(m.log.save({term_t(1), node_id(3), {}}));
    m.restart();
    m.write(m.log.save({term_t(2), {}, {}}, {"with an entry"}));
    m.write(m.log.save({term_t(7), node_id(2), log_index(1)}));
    m.write(m.log.next({"without a state"}));
    m.restart();
  }

  void truncation() {
    member m(subject_, "truncation");
    m.write(m.log.next({"1", "2", "3", "4", "5"}));
    m.write(m.log.truncate(log_index(4), {"another 4"}));
    m.compare();
    m.restart();
    m.write(m.log.truncate(log_index(3), {}));
    m.restart();
    m.write(m.log.truncate(log_index(1), {}));
    m.write(m.log.next({"another 1"}));
    m.restart();
  }

  void reset() {
    member m(subject_, "reset");
    m.write(m.log.save({term_t(4), node_id(2), log_index(1)}, {"1", "2", "3"}));
    m.write(m.log.reset({{term_t(3), log_index(100)}, chain_hash(12345)}, {"101"}));
    m.compare();
    m.restart();
    m.write(m.log.next({"102"}));
    m.write(m.log.reset({{term_t(4), log_index(5000)}, chain_hash(678)}, {}));
    m.restart();
    m.write(m.log.next({"5001"}));
    m.restart();
  }

  void release() {
    member m(subject_, "release");
    for (int i = 0; i < 60; ++i) m.append(m.log.next(std::vector<std::string>(5, std::string(2000, 'r'))));
    m.write(m.log.save({term_t(1), {}, log_index(250)}));
    m.write(m.log.release(log_index(200)));
    m.write(m.log.next({"301"}));
    m.compare();
    const auto old = m.storage().read(log_index(1), log_index(1), 1000);
    require(old ? old->size() == 1 && old->front() == m.log.now().entries.front()
                : old.error().code == errc::compacted,
            "read() of a released entry returns either that entry or errc::compacted",
            old ? "it returned something else" : describe(old.error()));
    m.write(m.log.next({"302"}));  // A failed read is not fatal.
    m.restart();
    m.write(m.log.release(log_index(303)));  // everything
    m.write(m.log.next({"303"}));
    m.restart();
  }

  void reading() {
    member m(subject_, "reading");
    for (int i = 0; i < 10; ++i) m.append(m.log.next({std::string(1000, 'a'), "small", ""}));
    m.compare();  // before any sync
    const std::vector<entry>& all = m.log.now().entries;
    const auto expect = [&](std::uint64_t from, std::uint64_t last, std::size_t bytes, std::size_t count) {
      const auto read = m.storage().read(log_index(from), log_index(last), bytes);
      const std::string call =
          "read(" + std::to_string(from) + ", " + std::to_string(last) + ", " + std::to_string(bytes) + ") ";
      if (!read) deviate(call + "succeeds", "it returned " + describe(read.error()));
      const auto begin = all.begin() + static_cast<std::ptrdiff_t>(from - 1);
      if (*read != std::vector<entry>(begin, begin + static_cast<std::ptrdiff_t>(count)))
        deviate(
            call + "returns " + std::to_string(count) + " entries, starting at entry " + std::to_string(from),
            "it returned " + std::to_string(read->size()) +
                " entries, and their number or contents are wrong");
    };
    expect(7, 9, 1 << 20, 3);
    expect(30, 99, 1 << 20, 1);          // to the end of the log
    expect(1, 30, 1, 1);                 // at least one, however large
    expect(1, 30, cost(all[0]) + 1, 1);  // no more than fit
    expect(1, 30, cost(all[0]) + cost(all[1]), 2);
  }

  void threads() {
    member m(subject_, "threads");
    const auto elsewhere = [](auto work) { std::async(std::launch::async, work).get(); };
    elsewhere([&] { m.write(m.log.next({"1"})); });
    elsewhere([&] { m.write(m.log.next({"2"})); });
    m.compare();
    elsewhere([&] { m.restart(); });
    m.write(m.log.next({"3"}));
    m.restart();
  }

  void starts() {
    member m(subject_, "starts");
    for (int i = 0; i < 4; ++i) {
      const std::uint64_t boot = m.found().boot;
      if (i % 2 == 0 || !subject_.lose_power || !m.lose_power()) m.restart();
      require(m.found().boot > boot,
              "each open() increases the boot number, and makes it durable before returning",
              "the boot number was " + std::to_string(boot) + ", and after the restart it is " +
                  std::to_string(m.found().boot));
      require(m.found().incarnation == member::first_incarnation &&
                  m.found().cluster == member::options().cluster,
              "every open() reports the same incarnation and cluster as the directory's first open()",
              "they changed after a restart");
    }
  }

  void identity() {
    member m(subject_, "identity");
    m.write(m.log.next({"mine"}));
    m.close();
    const auto refuse = [&](log_options other, errc code, const char* expected) {
      recovered_log found;
      const auto opened = subject_.open(m.directory(), other, found);
      require(!opened && opened.error().code == code && !opened.error().what.empty(), expected,
              opened ? "it was opened" : "it returned " + describe(opened.error()));
    };
    log_options other = member::options();
    other.cluster = cluster_id(other.cluster.value() + 1);
    refuse(other, errc::wrong_cluster,
           "open() with a cluster id that differs from the stored one returns errc::wrong_cluster and an "
           "error message");
    other = member::options();
    other.node = node_id(other.node.value() + 1);
    refuse(other, errc::wrong_node,
           "open() with a member id that differs from the stored one returns errc::wrong_node and an error "
           "message");
    m.open();
    m.compare();
  }

  void one_at_a_time() {
    member m(subject_, "one");
    m.write(m.log.next({"1"}));
    {
      recovered_log found;
      const auto second = subject_.open(m.directory(), member::options(), found);
      require(
          !second && second.error().code == errc::directory_in_use && !second.error().what.empty(),
          "a second open() of a directory that is open returns errc::directory_in_use and an error message",
          second ? "it was opened" : "it returned " + describe(second.error()));
    }
    m.write(m.log.next({"2"}));
    m.restart();
  }

  void crash() {
    member m(subject_, "crash");
    for (int round = 0; round < 12; ++round) {
      if (round % 4 != 0) m.write(m.log.next({"synced", std::string(3000, 's')}));
      if (round == 7) m.write(m.log.release(m.log.now().last()));
      if (round % 3 != 0) m.append(m.log.next({"not synced", std::string(5000, 'n')}));
      if (round % 3 == 2) m.append(m.log.truncate(m.log.now().last(), {"not synced either"}));
      if (!m.lose_power()) return;
    }
  }

  void damage() {
    member m(subject_, "damage");
    const std::string text = "a payload that a bad disk changes";
    m.write(m.log.next({"1", text, "3"}));
    m.write(m.log.next({"4"}));
    m.close();
    if (!subject_.damage(m.directory(), text)) return;
    recovered_log found;
    const auto opened = subject_.open(m.directory(), member::options(), found);
    if (!opened) return;
    const auto read = (*opened)->read(log_index(1), log_index(4), 1000);
    require(!read && found.entries.empty(),
            "open() or read() detects a corrupt entry and returns errc::log_damaged",
            "both returned success, though a byte of entry 2 had changed");
  }

  void failing(const std::function<void(Storage&)>& fault, const char* name) {
    member m(subject_, name);
    m.write(m.log.next({"before"}));
    fault(m.storage());
    failure first;
    for (int i = 0; i < 64 && !first; ++i) {  // a full disk may have a little room left
      first = m.storage().append(m.log.next({std::string(64 << 10, 'f')}));
      if (!first) first = m.storage().sync();
      if (!first) m.synced();
    }
    require(first && !first.what.empty(),
            "when the disk fails, append() or sync() returns an error with a message",
            first ? "the message is empty" : "both returned success 64 times");
    expected_log refused = m.log;
    const failure later[] = {m.storage().append(refused.next({"too late"})), m.storage().sync()};
    for (const failure& f : later)
      require(f.code == errc::storage_failed,
              "after the first error every append() and sync() returns errc::storage_failed",
              "one of these calls returned " + describe(f));
    m.close();
    m.open_after_fault();
  }

  void long_life() {
    member m(subject_, "long life");
    std::mt19937 random(1);
    const auto below = [&random](std::uint64_t n) { return random() % n; };
    for (int step = 0; step < 300; ++step) {
      m.append(random_batch(m.log, below));
      if (below(3) != 0) m.sync();
      if (below(12) == 0) {
        m.sync();
        m.restart(below(2) == 0 ? 4000 : ~std::size_t{0});
      }
      if (subject_.durable && subject_.lose_power && below(20) == 0 && !m.lose_power()) return;
    }
    m.sync();
    m.restart();
  }

  // Returns a batch that Raft could write: it removes no committed entry, and releases only committed ones.
  template <class Below>
  [[nodiscard]] static write_batch random_batch(expected_log& log, Below& below) {
    const log_content& now = log.now();
    const log_index last = now.last();
    const log_index committed = std::max(std::min(now.state.commit, last), now.start.at.index);
    std::vector<std::string> payloads(below(4));
    for (std::string& p : payloads) p.assign(below(10) == 0 ? below(40'000) : below(200), 'x');
    write_batch batch;
    switch (below(12)) {
      case 0:
        batch.truncate_from = committed + 1 + below(last - committed + 1);
        break;
      case 1:
      case 2:
      case 3:
        batch.state =
            hard_state{now.state.term + below(2), node_id(below(4)), committed + below(last - committed + 1)};
        break;
      case 4:
        if (committed >= now.needed) batch.release_before = now.needed + below(committed - now.needed + 2);
        break;
      case 5:
        if (below(6) == 0) batch.reset = log_place{{now.state.term, last + below(50)}, chain_hash(below(99))};
        break;
      default:
        break;
    }
    return log.next(payloads, std::move(batch));
  }

  const Subject& subject_;
};

}  // namespace confman::conformance::detail
