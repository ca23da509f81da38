// Who else can get at the values: the modes of files, and the warning about a port without TLS.
#include <doctest/doctest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <string>

#include "confman/client.hpp"
#include "confman/partitioned_map.hpp"
#include "confman/reader.hpp"
#include "confman/restore.hpp"
#include "net_harness.hpp"

#if !defined(_WIN32)
#include <sys/stat.h>
#endif

namespace exposure_test {

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
namespace fs = std::filesystem;

struct place {
  temporary_directory directory;
  const std::string port = ":" + std::to_string(free_ports(1)[0]);
  const std::string address = "127.0.0.1" + port;

  [[nodiscard]] options member(const std::string& name) {
    return quick_options(1, {{1, address}}, directory / name);
  }
};

// Counts the warnings in the life of a map. They arrive on its callback thread, so it waits for `expected`.
template <class Map, class Options, class... More>
int warnings_of(int expected, Options o, const More&... more) {
  std::atomic<int> count{0};
  o.on_log = [&count](const event& e) {
    if (e.severity == severity::warning && e.kind == event_kind::security &&
        e.what.find("without TLS") != std::string::npos)
      ++count;
  };
  {
    Map map(std::move(o), more...);
    REQUIRE(start_until_ready(map, 60s).what == "");
    (void)eventually([&] { return count >= expected; });
    map.stop();
    (void)map.wait();
  }
  return count;
}

partitioning two_partitions() {
  partitioning how;
  how.partitions = 2;
  how.replicas = 1;
  return how;
}

TEST_CASE("members, relays and partition hosts warn once of a port without TLS beyond loopback") {
  for (const std::string host : {"127.0.0.1", "localhost", "0.0.0.0"}) {
    CAPTURE(host);
    const int expected = host == "0.0.0.0" ? 1 : 0;
    place p;
    options o = p.member("host");
    o.listen = host + p.port;
    CHECK(warnings_of<partitioned_map>(expected, o, two_partitions()) == expected);
    o.directory = p.directory / "member";
    CHECK(warnings_of<config_map>(expected, o) == expected);
    o.clients.enabled = false;
    CHECK(warnings_of<config_map>(0, o) == 0);

    config_map source(p.member("member"));
    REQUIRE(start_until_ready(source, 60s).what == "");
    reader_options relay;
    relay.addresses = {p.address};
    relay.listen = host + ":0";
    relay.advertise = "127.0.0.1:0";
    CHECK(warnings_of<reader>(expected, relay) == expected);
  }
}

#if !defined(_WIN32)
// Returns the names of the files with a value that the group or others have rights to.
std::string open_files(const std::string& directory) {
  std::string names;
  bool any = false;
  for (const auto& [name, bytes] : image_of(directory)) {
    if (bytes.find("hunter2") == std::string::npos) continue;
    any = true;
    if ((static_cast<int>(fs::status(directory + '/' + name).permissions()) & 077) != 0) names += name + ' ';
  }
  return any ? names : "no file has the value";
}

TEST_CASE("files with values are their owner's alone, and those of older versions become so") {
  struct permissive_umask {
    const mode_t usual = ::umask(0);
    ~permissive_umask() { ::umask(usual); }
  } const permissive;
  place p;
  for (const char* name : {"member", "reader", "host", "backups", "restored"})
    fs::create_directory(p.directory / name);
  const auto run_all = [&](const std::string& round) {
    {
      config_map map(p.member("member"));
      REQUIRE(start_until_ready(map, 60s).what == "");
      map.put("/password", "hunter2");
      REQUIRE(map.backup(p.directory / "backups/member" + round).what == "");
      client_options asking;
      asking.addresses = {p.address};
      REQUIRE(client(asking).backup(p.directory / "backups/client" + round).what == "");
      reader_options reading;
      reading.addresses = {p.address};
      reading.directory = p.directory / "reader";
      reader copy(reading);
      REQUIRE(start_until_ready(copy, 60s).what == "");
      REQUIRE(eventually([&] { return copy.get("/password").has_value(); }));
    }
    partitioned_map host(p.member("host"), two_partitions());
    REQUIRE(start_until_ready(host, 60s).what == "");
    host.put("/password", "hunter2");
  };
  run_all("1");
  options anew = p.member("restored");
  anew.cluster = "restored";
  REQUIRE(restore(p.directory / "backups/member1", anew).what == "");
  for (const char* name : {"member", "reader", "host", "backups", "restored"})
    CHECK(open_files(p.directory / name) == "");

  const std::string foreign = p.directory / "reader/log-of-the-host";
  std::ofstream(foreign) << "text";
  for (const char* name : {"member", "reader", "host"})
    for (const auto& file : fs::directory_iterator(p.directory / name))
      fs::permissions(file, fs::perms(0644));
  run_all("2");
  for (const char* name : {"member", "reader", "host"}) CHECK(open_files(p.directory / name) == "");
  CHECK(fs::status(foreign).permissions() == fs::perms(0644));
}
#endif

}  // namespace exposure_test
