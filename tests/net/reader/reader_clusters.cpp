// A member's address passes to a member of another cluster, and clients must not follow it there.
#include "net/reader/harness.hpp"

#include "confman/detail/protocol/protocol.hpp"

namespace confman::testing {

using namespace confman::detail;
namespace {

// Runs the only member of a new cluster at an address that another cluster has used.
class foreign_member {
 public:
  foreign_member(const std::string& name, const std::string& address) : map_(options_at(name, address)) {
    REQUIRE_GOOD(start_until_ready(map_, 60s));
  }
  [[nodiscard]] bool has(std::string_view key) const { return map_.get(key).has_value(); }

 private:
  [[nodiscard]] options options_at(const std::string& name, const std::string& address) const {
    options o = quick_options(7, {{7, address}}, files_ / "7");
    o.cluster = name;
    return o;
  }

  const temporary_directory files_;
  config_map map_;
};

TEST_CASE("readers: the client of a reader writes nothing to another cluster at a learned address") {
  std::string own_name = "prod", other_name = "staging";
  SUBCASE("the clusters have names") {}
  SUBCASE("the clusters have no names") {
    own_name = other_name = "";
  }
  served_cluster own(1, [&](options& o) {
    o.cluster = own_name;
    o.clients.max_readers = 1;
  });
  ready_reader relay(relaying({own.address(1)}));
  ready_reader map(reading({relay.status().address}));
  map.put("/learned", "1");  // The client has now heard of the member's address.
  ready_reader unconnected(reading({relay.status().address}));

  own.destroy(1);
  const foreign_member other(other_name, own.address(1));
  for (reader* const each : {&map, &unconnected}) {
    failure why;
    each->client().put("/late", "1", why);
    CHECK(why);
  }
  CHECK_FALSE(other.has("/late"));
}

TEST_CASE("client: it does not follow a learned address from a cluster without a name to another one") {
  served_cluster own(2, [](options& o) { o.cluster = ""; });
  client_options o = patient({own.address(1)});
  o.request_timeout = 3s;
  client c(o);
  REQUIRE(eventually([&] { return bool(c.members()); }, 60s));
  own.stop_all();
  const foreign_member other("", own.address(2));
  failure why;
  CHECK(eventually(
      [&] {
        c.put("/late", "1", why);
        return !why || why.what.find("another cluster") != std::string::npos;
      },
      60s));
  CHECK_FALSE(other.has("/late"));
}

TEST_CASE("client: it reads the welcome of a member of 0.2.0, which has no cluster id") {
  std::string bytes;
  protocol::append_answer(bytes, {0, true, {}, protocol::welcome{.idle_timeout_ms = 9, .id = cluster_id(7)}});
  const std::string_view body = std::string_view(bytes).substr(frame_header_bytes);
  constexpr std::size_t of_version_2 = 8 + 4 + 1 + 4;  // the fields from timeline to partitions
  for (const std::size_t cut : {of_version_2, of_version_2 + 8}) {
    const auto read = protocol::decode_answer({frame_kind::message, body.substr(0, body.size() - cut), {}});
    REQUIRE(read);
    CHECK(std::get<protocol::welcome>(read->body).idle_timeout_ms == 9);
    CHECK(std::get<protocol::welcome>(read->body).id == cluster_id(cut == of_version_2 ? 7 : 0));
  }
}

}  // namespace
}  // namespace confman::testing
