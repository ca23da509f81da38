// What is written for a reader of an older format, and who is told to start a newer confman.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/transport/framing.hpp"
#include "confman/detail/wire/archive.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

// Its second field came with the newest format.
struct grown {
  std::uint8_t first = 0;
  std::uint64_t second = 0;
  template <class Archive>
  void serialize(Archive& a) {
    a(first);
    a.since(newest_format, second);
  }
};

}  // namespace

TEST_CASE("a field of a later format is written for those who read it, and is zero where it wasn't") {
  std::string old_bytes, new_bytes;
  bounded_writer(old_bytes, 1)(std::uint16_t{5}).since(2, std::uint32_t{6});
  bounded_writer(new_bytes, 2)(std::uint16_t{5}).since(2, std::uint32_t{6});
  CHECK(old_bytes.size() == 2);
  CHECK(new_bytes.size() == 6);
  std::uint16_t first = 0;
  std::uint32_t second = 9;
  bounded_reader from_old(std::string_view(old_bytes), 1);
  from_old(first).since(2, second);
  CHECK(from_old.complete());
  CHECK((first == 5 && second == 0));
  bounded_reader from_new(std::string_view(new_bytes), 2);
  from_new(first).since(2, second);
  CHECK(from_new.complete());
  CHECK((first == 5 && second == 6));
}

TEST_CASE("a list from before its elements grew is read") {
  constexpr auto before = static_cast<format_number>(newest_format - 1);
  std::string bytes;
  bounded_writer(bytes, before)(std::vector<grown>(3, {7, 8}));
  REQUIRE(bytes.size() == 4 + 3);
  std::vector<grown> list;
  bounded_reader a(std::string_view(bytes), before);
  a(list);
  CHECK(a.complete());
  REQUIRE(list.size() == 3);
  CHECK((list[2].first == 7 && list[2].second == 0));
}

TEST_CASE("two ends speak the newest format that both read") {
  hello theirs;
  theirs.newest_version = 3;
  CHECK(agreed_format(theirs, 5) == 3);
  CHECK(agreed_format(theirs, 2) == 2);
  theirs.newest_version = newest_format + 1;
  CHECK(agreed_format(theirs) == newest_format);
}

TEST_CASE("where the cluster has left a format behind, its readers are told what to start") {
  hello old;
  old.cluster = cluster_id(5);
  old.from = node_id(2);
  old.to = node_id(1);
  old.newest_version = old.oldest_version = 1;
  hello_expectation ours{cluster_id(5), node_id(1), node_id(2), true, "10.0.0.2", 2, 2};
  failure f = check_hello(old, ours);
  CHECK(f.code == errc::protocol_mismatch);
  CHECK(f.what ==
        "node 2 at 10.0.0.2 supports only data formats up to 1, but node 1 and its cluster already write "
        "format 2: start confman 0.2.0 or later on that peer, with its existing data directory");
  ours.least = 1;
  CHECK_FALSE(check_hello(old, ours));
  // The other way round: this node is the one left behind.
  old.newest_version = 3;
  old.oldest_version = 3;
  f = check_hello(old, ours);
  CHECK(f.code == errc::protocol_mismatch);
  CHECK(f.what.find("upgrade this member to the peer's confman version") != std::string::npos);
}
