// Which directories and clusters the options can mean: each combination of names, members and what a
// directory remembers.
#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <string>

#include "confman/detail/node/expected_cluster.hpp"
#include "confman/options.hpp"
#include "confman/storage/memory_file_system.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

using members = std::map<std::uint64_t, std::string>;
const members one{{1, "a:1"}}, three{{1, "a:1"}, {2, "b:1"}, {3, "c:1"}},
    moved{{1, "x:1"}, {2, "y:1"}, {3, "z:1"}};

// A node's start as far as the cluster is concerned, on a directory that stays.
struct starts {
  struct node_options {
    expected_cluster cluster;
    std::string directory = "/data";
    struct {
      cluster_id cluster;
      node_id node{1};
      incarnation_id fresh_incarnation{7};
    } log;
    struct {
      cluster_id cluster;
    } snapshots;
    struct {
      struct {
        cluster_id cluster;
      } raft;
      struct {
        std::shared_ptr<confman::detail::machine_claim> claim;
      } join;
    } group;
  };
  struct traits {
    static std::shared_ptr<memory_file_system> make_file_system() { return disk; }
    static inline std::shared_ptr<memory_file_system> disk;
  };
  struct peers {  // whom a newcomer asks
    result<cluster_id> answer{failure(errc::timed_out)};
    result<cluster_id> ask_cluster(incarnation_id, const std::atomic<bool>&) const {
      ++asked;
      return answer;
    }
    mutable int asked = 0;
  };

  starts() { traits::disk = std::make_shared<memory_file_system>(); }

  failure start(const std::string& name, const members& m, bool joins = false) {
    options user;
    user.cluster = name;
    user.members = m;
    node_options o;
    o.cluster = {name, m, joins};
    o.log.cluster = identify_cluster(user);
    const std::atomic<bool> cancelled{false};
    if (failure f = settle_cluster<traits>(o, others, cancelled)) return f;
    CHECK(o.log.cluster == o.snapshots.cluster);
    CHECK(o.log.cluster == o.group.raft.cluster);
    id = o.log.cluster;
    open(o);
    remember_cluster<traits>(o);
    return {};
  }
  // What the log does.
  static void open(const node_options& o) {
    (void)traits::disk->make_directory(o.directory);
    log_format::identity who;
    who.cluster = o.log.cluster;
    who.node = o.log.node;
    who.incarnation = o.log.fresh_incarnation;
    auto file = traits::disk->open_file(o.directory + "/identity", open_mode::create);
    REQUIRE(file);
    const std::string bytes = log_format::encode(who);
    const std::string_view piece = bytes;
    REQUIRE_FALSE(traits::disk->write(*file, 0, {&piece, 1}));
  }
  static void forget() { (void)traits::disk->remove("/data/cluster"); }

  peers others;
  cluster_id id;
};

}  // namespace

TEST_CASE("a cluster without a name keeps its id when it grows and moves, and may be named then") {
  starts s;
  REQUIRE_FALSE(s.start("", one));
  const cluster_id first = s.id;
  CHECK(first == cluster_of_members(one));
  for (const members& m : {three, moved}) {
    REQUIRE_FALSE(s.start("", m));
    CHECK(s.id == first);
  }
  REQUIRE_FALSE(s.start("billing", moved));
  REQUIRE_FALSE(s.start("billing", one));
  REQUIRE_FALSE(s.start("", three));
  CHECK(s.id == first);
  const failure other = s.start("orders", moved);
  CHECK(other.code == errc::wrong_cluster);
  CHECK(other.what.find("'billing'") != std::string::npos);
}

TEST_CASE("a member alone and without a name is its address; named, it may move") {
  starts s;
  const members elsewhere{{1, "x:1"}};
  REQUIRE_FALSE(s.start("", one));
  const failure other = s.start("", elsewhere);
  CHECK(other.code == errc::wrong_cluster);
  CHECK(other.what.find("a:1") != std::string::npos);
  CHECK(other.what.find("options.cluster") != std::string::npos);
  REQUIRE_FALSE(s.start("billing", elsewhere));  // as the text says
  REQUIRE_FALSE(s.start("", elsewhere));
  CHECK(s.id == cluster_of_members(one));
}

TEST_CASE("a directory that remembers nothing is named if some of its members are the ones it began with") {
  starts s;
  REQUIRE_FALSE(s.start("", one));
  s.forget();
  REQUIRE_FALSE(s.start("billing", three));
  s.forget();
  CHECK(s.start("billing", moved).code == errc::wrong_cluster);
  REQUIRE_FALSE(s.start("", moved));  // as the text says
  CHECK(s.id == cluster_of_members(one));
}

TEST_CASE("a directory of a cluster with a name is refused under another, and opens without") {
  starts s;
  REQUIRE_FALSE(s.start("billing", three));
  CHECK(s.id == cluster_of_name("billing"));
  for (int remembers = 1; remembers >= 0; --remembers) {
    const failure f = s.start("orders", three);
    CHECK(f.code == errc::wrong_cluster);
    CHECK((f.what.find("'billing'") != std::string::npos) == (remembers == 1));
    CHECK(f.what.find("'orders'") != std::string::npos);
    CHECK(f.what.find("/data") != std::string::npos);
    s.forget();
  }
  REQUIRE_FALSE(s.start("", moved));
  CHECK(s.id == cluster_of_name("billing"));
}

TEST_CASE("a newcomer takes over the cluster's id, once, and keeps it under the name it came with") {
  starts s;
  s.others.answer = cluster_of_members(one);
  REQUIRE_FALSE(s.start("billing", moved, true));
  CHECK(s.id == cluster_of_members(one));
  REQUIRE_FALSE(s.start("billing", moved, true));
  REQUIRE_FALSE(s.start("billing", moved));
  CHECK(s.id == cluster_of_members(one));
  CHECK(s.others.asked == 1);
  CHECK(s.start("orders", moved).code == errc::wrong_cluster);
}

TEST_CASE("a newcomer that learns nothing leaves no directory") {
  starts s;
  CHECK(s.start("", three, true).code == errc::timed_out);
  CHECK_FALSE(starts::traits::disk->open_file("/data/identity", open_mode::existing));
}

TEST_CASE("what a directory remembers can be read back, and nothing else can") {
  using detail::cluster_record;
  for (const char* name : {"", "billing", "two\nlines"}) {
    const cluster_record record{cluster_id(~0ull), true, "a:1", name};
    CHECK(cluster_record::parse(record.text()) == record);
  }
  for (const char* bad : {"", "confman cluster 2\nid 1\nbegan named\nname x", "confman cluster 1\nid x",
                          "confman cluster 1\nid 1\nbegan later\naddress a:1\nname x",
                          "confman cluster 1\nid 1\nbegan named\naddress a:1"})
    CHECK_FALSE(cluster_record::parse(bad));
}
