// A reader that names its program reports through a relay, and keeps its last known good values.
#include "net/reader/harness.hpp"

#include "confman/detail/client/command_line.hpp"
#include "confman/setting.hpp"

namespace confman::testing {
namespace {

// The setting precedes the reader, which therefore ends first.
struct shop_process {
  explicit shop_process(reader_options o) : map(named(std::move(o))) {
    REQUIRE_GOOD(map.attach(group));
    REQUIRE_GOOD(start_until_ready(map, 60s));
  }
  static reader_options named(reader_options o) {
    o.prefix = "/shop/";
    o.process = {.program = "shop", .closed = {"/shop/"}};
    return o;
  }

  settings group;
  setting<int> workers{group, "/shop/workers", 4};
  reader map;
};

TEST_CASE("reader: it reports through a relay, says goodbye, and restarts with the last known good value") {
  started_cluster cluster(1, [](options& o) { o.process = {.program = "server"}; });
  client asking(patient({cluster.address(1)}));
  const auto fleet_has = [&](std::uint32_t live, std::uint32_t left) {
    return eventually(
        [&] {
          const auto now = command_line::ask(asking, control::summarize_fleet{});
          return now && now->live == live && now->left == left && now->unreported == 1;
        },
        60s);
  };
  const ready_reader relay(relaying({cluster.address(1)}));
  const temporary_directory saved;
  reader_options o = reading({relay.status().address});
  o.directory = saved / "reader";
  {
    shop_process first(o);
    CHECK(first.map.status().depth == 2);
    CHECK(fleet_has(2, 0));
    REQUIRE(eventually(
        [&] {
          failure why;
          asking.put("/shop/workers", "many", why);
          return why.code == errc::bad_value;
        },
        60s));
    asking.put("/shop/workers", "7");
    cluster[1].put("/shop/workers", "5oo");  // The host's own write is not validated.
    CHECK(gets(first.map, "/shop/workers", "5oo"));
  }
  CHECK(fleet_has(1, 1));

  o.addresses = {cluster.address(1)};
  o.start_timeout = 10ms;
  REQUIRE_GOOD(cluster.stop(1));
  const shop_process second(o);
  CHECK(second.map.status().from_disk);
  CHECK(*second.workers == 7);
}

TEST_CASE("reader: its process options are validated, also against its prefix") {
  reader_options o = shop_process::named(reading({"127.0.0.1:7401"}));
  CHECK_FALSE(validate(o));
  o.prefix = "/billing/";
  CHECK_ENDS(validate(o), errc::bad_option);
  CHECK_HAS(validate(o).what, "reader_options.process.closed");
}

}  // namespace
}  // namespace confman::testing
