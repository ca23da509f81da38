// The life of one process: it joins the others, serves, and leaves without failing a request.
#include <fmt/format.h>
#include <httplib.h>
#include <spdlog/spdlog.h>

#include <atomic>
#include <csignal>
#include <ctime>
#include <future>
#include <string>
#include <thread>

#include "parcels.hpp"
#include "price.hpp"
#include "settings.hpp"

namespace parcels {
namespace {

// SIGINT and SIGTERM. Make it before the first thread: all threads inherit that they are blocked.
class end_signals {
 public:
  end_signals() {
    sigemptyset(&set_);
    sigaddset(&set_, SIGINT);
    sigaddset(&set_, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &set_, nullptr);
  }
  bool came_within(std::time_t seconds) const {
    const timespec limit{seconds, 0};
    return sigtimedwait(&set_, nullptr, &limit) > 0;
  }

 private:
  sigset_t set_{};
};

confman::failure serve(confman::config_map& map, const deployment& here, const end_signals& ends) {
  const std::string id = std::to_string(here.member.self);
  const std::string address = fmt::format("{}:{}", here.http_host, here.http_port);
  std::atomic<bool> leaving{false};
  httplib::Server server;
  add_routes(server, map, here, leaving);
  server.set_keep_alive_timeout(1);  // an idle connection holds up the end for so many seconds
  server.set_socket_options(
      [](int socket) {  // the default, SO_REUSEPORT, would let two processes share a port
        const int yes = 1;
        setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
      });
  if (!server.bind_to_port(here.http_host, here.http_port))
    return {confman::errc::bad_address,
            "can't serve at " + address + ": is it in use, or not this machine's?"};
  if (auto bad = map.announce(processes + id, fmt::format("version {} at {}", version, address))) return bad;

  const auto job = [&map](const confman::term_of_office& office) { run_nights(map, office); };
  const confman::elected nightly(map, nightly_office, 3s, job, id);
  const auto listening = std::async(std::launch::async, [&] { server.listen_after_bind(); });
  while (!server.is_running() && listening.wait_for(1ms) == std::future_status::timeout) continue;
  spdlog::info("version {} serves at {}", version, address);

  while (!ends.came_within(1) && !map.last_failure() && server.is_running()) continue;

  leaving = true;  // /ready says 503 from now on, and the load balancer turns away
  map.withdraw(processes + id);
  spdlog::info("leaving in {} ms", (*drain).count());
  std::this_thread::sleep_for(*drain);
  if (!server.is_running()) return {confman::errc::stopped, "the HTTP server has ended by itself"};
  server.stop();
  return {};  // the destructors wait for requests under way, then for the nightly job: both still write
}

confman::failure run(const std::string& path) {
  const end_signals ends;
  const auto here = read_deployment(path);
  if (!here) return here.error();
  confman::config_map map(here->member);
  if (auto bad = map.attach(confman::settings::of_process())) return bad;
  if (auto bad = map.start()) return bad;

  // No prices before they are the cluster's. Meanwhile the log says whom this member misses.
  while (const confman::failure late = map.wait_until_ready(1s)) {
    if (late.code != confman::errc::timed_out) return late;
    if (ends.came_within(0)) return {};
  }
  if (auto bad = import_once(map, here->first_values)) return bad;
  if (auto bad = serve(map, *here, ends)) return bad;
  map.stop();  // another member takes over the lead, if this one has it
  return map.wait();
}

}  // namespace
}  // namespace parcels

int main(int argc, char** argv) {
  confman::failure bad;
  if (argc == 2 && argv[1][0] != '-') {
    bad = parcels::run(argv[1]);
  } else if (argc == 3 && argv[1] == std::string("--check")) {
    bad = parcels::read_settings(argv[2]).error();
  } else if (argc == 2 && argv[1] == std::string("--catalog")) {
    fmt::print("{}\n", confman::settings::of_process().catalog(parcels::this_program()));
  } else {
    fmt::print(stderr,
               "usage: parcels PROCESS.toml           runs one process of the service\n"
               "       parcels --check parcels.yaml   says whether this version takes these settings\n"
               "       parcels --catalog              prints this version's settings as JSON\n");
    return 2;
  }
  if (bad) fmt::print(stderr, "parcels: {}\n", bad.what);
  return bad ? 1 : 0;
}
