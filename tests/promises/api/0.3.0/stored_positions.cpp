// A position that is stored with its timeline stays valid after a restart, and is recognized as invalid after
// a wipe. This holds for the result of a read, and for a partitioned map.
#include <confman/confman.hpp>
#include <confman/partitioned_map.hpp>

#include <future>
#include <memory>
#include <string>
#include <utility>

#include "../0.2.0/alone.hpp"

using confman::errc;
using namespace std::chrono_literals;

namespace {

// Returns the first batch that has changes, a resync or an error.
template <class Batch, class Map, class Options>
Batch first_batch(Map& map, const Options& what) {
  std::promise<Batch> first;
  bool called = false;
  auto watch = map.watch(what, [&](const Batch& batch) {
    if ((!batch.changes.empty() || batch.anew || batch.error) && !std::exchange(called, true))
      first.set_value(batch);
  });
  Batch batch = first.get_future().get();
  watch.cancel_and_wait();
  return batch;
}

void with_one_group() {
  alone member;
  member.map().put("/a", "1");
  const confman::watch_options stored{.prefixes = {"/"},
                                      .after = member.map().get("/a")->modify_revision(),
                                      .timeline = member.map().timeline()};
  job::expect(static_cast<bool>(stored.timeline), "a member that is ready knows its timeline");

  member.restart();
  job::expect(member.map().timeline() == stored.timeline, "a restart keeps the timeline");
  member.map().put("/b", "1");
  const auto next = first_batch<confman::watch_batch>(member.map(), stored);
  job::expect(!next.error && next.timeline == stored.timeline, "a batch has the map's timeline");
  job::expect(!next.changes.empty() && next.changes.back().key() == "/b", "the watch resumes");

  member.options.directory += "-wiped";
  member.restart();
  while (member.map().put("/c", "1").revision <= *stored.after) {
  }
  job::expect(member.map().timeline() != stored.timeline, "a wipe begins another timeline");
  const auto resync = first_batch<confman::watch_batch>(member.map(), stored);
  job::expect(resync.anew && resync.timeline == member.map().timeline(), "the watch resynchronizes");
}

void with_partitions() {
  const job::scratch files;
  const std::string address = job::addresses(1)[0];
  std::unique_ptr<confman::partitioned_map> map;
  const auto start = [&](const std::string& folder) {
    map.reset();
    confman::options o;
    o.self = 1;
    o.members = {{1, address}};
    o.cluster = "parts";
    o.directory = files / folder;
    o.request_timeout = 30s;
    o.segment_bytes = 1 << 20;
    map =
        std::make_unique<confman::partitioned_map>(o, confman::partitioning{.partitions = 2, .replicas = 1});
    confman::failure bad = map->start();
    if (!bad) bad = map->wait_until_ready(40s);
    if (bad) job::fail("start: " + bad.what);
  };

  start("data");
  map->put("/a", "1");
  const confman::partitioned_watch_options stored{.prefixes = {"/"},
                                                  .after = map->list("/", confman::linearizable).versions,
                                                  .timeline = map->timeline()};
  job::expect(static_cast<bool>(stored.timeline), "a host that is ready knows its timeline");

  start("data");
  job::expect(map->timeline() == stored.timeline, "a host's restart keeps the timeline");
  map->put("/a", "2");
  const auto next = first_batch<confman::partitioned_batch>(*map, stored);
  job::expect(!next.error && next.timeline == stored.timeline, "a batch has the host's timeline");
  job::expect(next.changes.size() == 1 && next.changes[0].entry.value() == "2",
              "the partitioned watch resumes");

  start("wiped");
  for (const char* value : {"3", "4", "5"}) map->put("/a", value);
  job::expect(map->timeline() && map->timeline() != stored.timeline, "a host's wipe begins another timeline");
  const auto refused = first_batch<confman::partitioned_batch>(
      *map, confman::partitioned_watch_options{
                .prefixes = {"/"}, .after = next.through, .timeline = next.timeline});
  job::expect(refused.error.code == errc::compacted && refused.changes.empty(),
              "the old position is refused");
}

}  // namespace

int main() {
  job::within(120);
  with_one_group();
  with_partitions();
}
