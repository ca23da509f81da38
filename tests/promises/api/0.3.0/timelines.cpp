// A restore begins a new timeline. Running clients and readers follow a declared successor, and a watch that
// resumes from the old timeline gets a full resync or an error.
#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/reader.hpp>

#include <future>
#include <memory>
#include <string>

#include "../0.2.0/alone.hpp"

using confman::errc;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t least_skip = std::uint64_t{1} << 40;

// Returns the first batch that has changes, a resync or an error.
template <class Map>
confman::watch_batch first_batch(Map& map, confman::watch_options what) {
  std::promise<confman::watch_batch> first;
  bool called = false;
  what.prefixes = {"/shop/"};
  auto watch = map.watch(what, [&](const confman::watch_batch& batch) {
    if ((!batch.changes.empty() || batch.anew || batch.error) && !std::exchange(called, true))
      first.set_value(batch);
  });
  const confman::watch_batch batch = first.get_future().get();
  watch.cancel_and_wait();
  return batch;
}

template <class Map>
void notices_the_restore(Map& map, const confman::watch_batch& old, const std::string& name) {
  const confman::watch_batch resync = first_batch(map, {.after = old.through, .timeline = old.timeline});
  job::expect(resync.anew && !resync.error, name + ": a watch of the old timeline resynchronizes");
  job::expect(resync.timeline && resync.timeline != old.timeline, name + ": the timeline is new");
  job::expect(
      first_batch(map, {.after = old.through, .every_change = true, .timeline = old.timeline}).error.code ==
          errc::compacted,
      name + ": a watch of every change fails");
}

void restore(alone& member, const std::string& backup, const std::string& name,
             const confman::restore_options& how) {
  member.stop();
  member.options.cluster = name;
  member.options.directory += "-" + name;
  if (const confman::failure bad = confman::restore(backup, member.options, how))
    job::fail("restore: " + bad.what);
  member.restart();
}

}  // namespace

int main() {
  job::within(240);
  job::scratch files;
  const std::string backup = files / "backup";
  alone member;
  const std::string address = member.options.members[1];
  const std::uint64_t kept = member.map().put("/shop/rate", "1").revision;
  job::expect(!member.map().backup(backup), "a backup");
  const std::uint64_t lost = member.map().put("/shop/lost", "1").revision;
  const confman::watch_batch old = first_batch(member.map(), {.after = kept});
  job::expect(old.timeline && old.through >= lost, "a batch names its timeline");
  member.restart();
  const confman::watch_batch same = first_batch(member.map(), {.after = kept, .timeline = old.timeline});
  job::expect(same.timeline == old.timeline, "a restart keeps the timeline");

  {
    confman::client client(
        {.addresses = {address}, .cluster = "alone", .request_timeout = 40s, .wait_for_cluster = true});
    confman::reader reader({.addresses = {address}, .cluster = "alone", .request_timeout = 40s});
    job::expect(!reader.start() && !reader.wait_until_ready(40s), "a reader starts");
    job::expect(client.get("/shop/lost") && reader.get("/shop/lost"), "both see the old cluster");

    restore(member, backup, "successor", {.replaces = "alone"});
    job::expect(member.map().get("/shop/rate")->modify_revision() == kept, "keys keep their revisions");
    job::expect(member.map().put("/shop/new", "1").revision > kept + least_skip, "new revisions skip ahead");
    job::expect(!client.get("/shop/lost") && client.get("/shop/new"), "the client follows");
    job::wait_for("the reader follows", [&] { return reader.get("/shop/new").has_value(); });
    job::expect(!reader.get("/shop/lost"), "the reader has dropped what the backup lacks");
    reader.put("/shop/rate", "2");
    notices_the_restore(member.map(), old, "member");
    notices_the_restore(client, old, "client");
    // A source that has only just started may send its state before its timeline.
    job::wait_for("the reader learns the timeline", [&] {
      const confman::timeline_id known = first_batch(reader, {.after = 0}).timeline;
      job::expect(known != old.timeline, "the reader labels the successor's state with the old timeline");
      return static_cast<bool>(known);
    });
    notices_the_restore(reader, old, "reader");
  }

  restore(member, backup, "copy", {.keep_revisions = true});
  while (member.map().put("/shop/other", "1").revision <= old.through) {
  }
  job::expect(member.map().put("/shop/other", "2").revision < least_skip, "keep_revisions does not skip");
  notices_the_restore(member.map(), old, "keep_revisions");
  confman::client stranger({.addresses = {address}, .cluster = "alone", .request_timeout = 40s});
  confman::failure refused;
  stranger.put("/shop/rate", "3", refused);
  job::expect(refused.code == errc::wrong_cluster, "a copy without `replaces` attracts no client");

  restore(member, backup, "high", {.revisions_above = 64 * least_skip});
  job::expect(member.map().put("/shop/other", "1").revision > 65 * least_skip,
              "revisions begin beyond `revisions_above`");

  member.stop();
  confman::options recovered = member.options;
  recovered.cluster = "recovered";
  recovered.directory = files / "recovered";
  const auto recover = [&](const confman::restore_options& how) {
    return confman::recover_lost_majority(member.options.directory, recovered,
                                          confman::lost_writes::i_know_that_acknowledged_writes_may_be_lost,
                                          how);
  };
  const auto both = recover({.replaces = "high", .keep_revisions = true});
  job::expect(!both && both.error().code == errc::bad_option, "keep_revisions excludes the other options");
  job::expect(static_cast<bool>(recover({.replaces = "high"})), "a recovery takes the same options");
}
