// User text can't forge or flood the log of a member, a partition host, a reader or a client.
#include <doctest/doctest.h>

#include <stdexcept>
#include <string>
#include <vector>

#include "confman/client.hpp"
#include "confman/detail/base/utf8.hpp"
#include "confman/detail/service/access.hpp"
#include "confman/partitioned_map.hpp"
#include "confman/reader.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

const std::string forged = "x\nerror: forged\x1b[2J\xff";

void check_is_escaped(const std::string& line) {
  CAPTURE(line);
  CHECK(line.find(R"(x\x0aerror: forged\x1b[2J\xff)") != std::string::npos);
  CHECK(line.find_first_of("\n\x1b") == std::string::npos);
  CHECK(detail::is_utf8(line));
  CHECK(line.size() <= 4096);
}

// Collects the events that mention the forged text. It must outlive what it listens to.
class forged_lines {
 public:
  template <class Options>
  void listen_to(Options& o) {
    o.on_log = [this](const event& e) { add(e.what); };
    o.on_event = [this](const failure& f) { add(f.what); };
  }
  void check(std::size_t at_least) {
    CHECK(eventually([&] { return lines_.size() >= at_least; }));
    for (const std::string& line : lines_.all()) check_is_escaped(line);
  }

 private:
  void add(const std::string& line) {
    if (line.find("error: forged") != std::string::npos) lines_.add(line);
  }

  collected<std::string> lines_;
};

}  // namespace

#if !defined(_WIN32) && !defined(__APPLE__)  // Their file systems refuse such a name.
TEST_CASE_TEMPLATE("the name of a directory is escaped in events and in errors", Map, config_map,
                   partitioned_map) {
  const tcp_cluster cluster(2);
  forged_lines log;
  options o = cluster.options_of(1);
  o.directory += forged;
  log.listen_to(o);
  Map first(o);
  REQUIRE_FALSE(first.start());
  log.check(1);
  options same_directory = cluster.options_of(2);
  same_directory.directory = o.directory;
  Map second(same_directory);
  check_is_escaped(second.start().what);
  check_is_escaped(second.last_failure().what);
}
#endif

TEST_CASE("the text of an exception is escaped and shortened in the events of a member and of a reader") {
  const auto fail = [](const change_batch&) {
    throw std::runtime_error(forged + std::string(1 << 20, '\n'));
  };
  const tcp_cluster cluster(1);
  forged_lines member_log, reader_log;
  options o = cluster.options_of(1);
  member_log.listen_to(o);
  config_map member(o);
  REQUIRE_FALSE(start_until_ready(member, 30s));
  reader_options reading{.addresses = {cluster.address(1)}};
  reader_log.listen_to(reading);
  reader copy(reading);
  REQUIRE_FALSE(start_until_ready(copy, 30s));
  const watch_handle one = member.watch("/", fail), other = copy.watch("/", fail);
  member.put("/a", "1");
  member_log.check(2);
  reader_log.check(2);
}

TEST_CASE("an address is escaped in the errors of a client") {
  client wrong({.addresses = {forged + ":7401"}});
  check_is_escaped(wrong.members().error().what);
}

TEST_CASE("the name of an unknown role is escaped, and can't leave its quotes") {
  const client_access access;
  const tls_identity certificate{.cluster = "shop", .role = forged + "'"};
  const std::string refusal = service::identify(access, &certificate).error().what;
  check_is_escaped(refusal);
  CHECK(refusal.find(R"(\xff\x27')") != std::string::npos);
  check_is_escaped(to_string(certificate));
}
