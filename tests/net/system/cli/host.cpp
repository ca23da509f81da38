// A program that embeds the map, and may declare the settings of a billing service.
//
//   confman_cli_host self=1 directory=DIR 1=HOST:PORT 2=HOST:PORT ... [history=BYTES] [max_state=BYTES]
//                    [join=1|learner] [majority=1] [certificates=DIR] [restore=FILE] [cluster=NAME]
//                    [max_value=BYTES] [replaces=NAME] [metrics=FILE]
//                    [settings=VERSION [program=NAME [name=NAME] [zone=NAME]]]
//   confman_cli_host self=1 directory=DIR 1=HOST:PORT ... partitions=NUMBER [replicas=NUMBER] [join=1]
//                    [closed=1] [max_config=BYTES], and the other arguments of a member
//   confman_cli_host reader=1 1=HOST:PORT ... settings=VERSION [program=NAME ...]
//   confman_cli_host catalog=1 settings=VERSION program=NAME
#include <atomic>
#include <cereal/cereal.hpp>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <thread>

#include "confman/config_map.hpp"
#include "confman/partitioned_map.hpp"
#include "confman/prometheus.hpp"
#include "confman/reader.hpp"
#include "confman/restore.hpp"
#include "confman/setting.hpp"
#if defined(HOST_HAS_TLS)
#include "confman/tls.hpp"
#endif

namespace {

std::atomic<bool> told_to_end{false};

int complain(const confman::failure& why) {
  std::fprintf(stderr, "%s\n", why.what.c_str());
  return 1;
}

using namespace std::chrono_literals;
using arguments = std::map<std::string, std::string>;

struct limits {
  int rate = 10, burst = 20;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};

std::string check_quota(const limits& quota) {
  return quota.rate > quota.burst ? "the rate exceeds the burst" : "";
}

std::string check_mode(const std::string& mode) {
  if (mode == "slow to check") std::this_thread::sleep_for(8s);
  return mode == "bad" ? "that mode is bad" : "";
}

// Version 2 has a lower limit for the timeout. The mode "harmful" makes the process unhealthy.
struct billing {
  explicit billing(bool second_version)
      : timeout("/billing/timeout", 250ms,
                {.min = 1ms,
                 .max = second_version ? 2s : 60s,
                 .environment = "BILLING_TIMEOUT",
                 .description = "Wait for the bank"}) {}

  confman::setting<std::chrono::milliseconds> timeout;
  confman::setting<limits> quota{"/billing/quota", {}, {.check = check_quota, .staged = true}};
  confman::setting<std::string> mode{"/billing/mode", "normal", {.check = check_mode}};
  confman::setting<std::string> password{"/billing/password", "first-secret", {.secret = true}};
};

confman::process_options process_of(arguments& given, const billing& settings) {
  if (given["program"].empty()) return {};
  return {.program = given["program"],
          .version = given["settings"] + ".0",
          .name = given["name"].empty() ? "node-" + given["self"] : given["name"],
          .labels = {{"zone", given["zone"].empty() ? "us" : given["zone"]}},
          .closed = {"/billing/"},
          .health = [&settings] { return *settings.mode == "harmful" ? "over 5% errors in status()" : ""; }};
}

void log_event(const confman::event& e) {
  std::fprintf(stderr, "%s\n", e.what.c_str());
}

template <class Map>
int serve(Map& map, bool has_settings, const std::function<void()>& now_and_then = {}) {
  if (has_settings)
    if (const confman::failure failed = map.attach(confman::settings::of_process())) return complain(failed);
  if (const confman::failure failed = map.start()) return complain(failed);
  for (int round = 0; !told_to_end; ++round, std::this_thread::sleep_for(20ms))
    if (now_and_then && round % 10 == 0) now_and_then();
  map.stop();
  return map.wait() ? 1 : 0;
}

template <class Map>
std::function<void()> metrics_writer(const Map& map, arguments& given) {
  return [&map, path = given["metrics"]] {
    if (path.empty()) return;
    std::ofstream(path + ".new") << confman::to_prometheus(map.metrics());
    (void)std::rename((path + ".new").c_str(), path.c_str());
  };
}

int run_reader(arguments& given, const confman::options& cluster) {
  confman::reader_options options;
  for (const auto& [id, address] : cluster.members) options.addresses.push_back(address);
  options.cluster = given["cluster"];
  options.process = cluster.process;
  options.on_log = log_event;
  confman::reader map(options);
  return serve(map, true, metrics_writer(map.as_map(), given));
}

int run_host(arguments& given, confman::options& options) {
  confman::partitioning how{.partitions = static_cast<std::uint32_t>(std::stoul(given["partitions"]))};
  if (given.contains("replicas")) how.replicas = static_cast<std::uint32_t>(std::stoul(given["replicas"]));
  if (given.contains("max_config")) how.max_config_bytes = std::stoull(given["max_config"]);
  options.join_as_learner = false;
  if (!options.tls && !given.contains("closed")) options.clients.plain = confman::client_role::everything();
  if (given.contains("restore"))
    if (const confman::failure failed = confman::restore(given["restore"], options, how))
      return complain(failed);
  confman::partitioned_map map(options, how);
  // The config space's start() and stop() apply to the whole host.
  return serve(map.config(), given.contains("settings"), metrics_writer(map, given));
}

int run_member(arguments& given, confman::options& options) {
  options.self = std::stoull(given.at("self"));
  options.directory = given.at("directory");
  options.cluster = given["cluster"];
  options.listen = given["listen"];
  options.history_bytes = std::stoull(given["history"]);
  options.max_state_bytes = std::stoull(given["max_state"]);
  if (given.contains("max_value")) options.max_value_bytes = std::stoull(given["max_value"]);
  options.join = given.contains("join");
  options.join_as_learner = options.join && given.at("join") == "learner";
  options.first_election_by_majority = given.contains("majority");
  options.election_timeout = std::chrono::milliseconds(std::stoi(given["election_ms"]));
  options.segment_bytes = 4 << 20;
  options.on_event = complain;
  options.on_log = log_event;
#if defined(HOST_HAS_TLS)
  if (given.contains("certificates")) {
    const std::string own = given["certificates"] + "/member-" + given["self"];
    auto tls = confman::load_tls({own + ".crt", own + ".key", given["certificates"] + "/ca.crt"});
    if (!tls) return complain(tls.error());
    options.tls = *tls;
    options.clients.roles = {{"admin", confman::client_role::everything()},
                             {"billing", {.read = {"/billing"}, .write = {"/billing"}}},
                             {"narrow", {.read = {"/billing"}, .write = {"/billing/v", "/billing/plain"}}},
                             {"editor", {.read = {"/"}, .write = {"/billing"}}},
                             {"reader", {.read = {"/"}}},
                             {"service", {.write = {"/up"}}}};
  }
#endif
  if (given.contains("partitions")) return run_host(given, options);
  if (given.contains("restore"))
    if (const confman::failure failed =
            confman::restore(given["restore"], options, {.replaces = given["replaces"]}))
      return complain(failed);

  confman::config_map map(options);
  return serve(map, given.contains("settings"), metrics_writer(map, given));
}

}  // namespace

int main(int argc, char** argv) {
  arguments given{{"history", "0"},
                  {"max_state", "0"},
                  {"cluster", "shop"},
                  {"election_ms", "500"}};  // calm on busy machines
  confman::options options;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i], name = word.substr(0, word.find('=')),
                      value = word.substr(name.size() + 1);
    (name[0] <= '9' ? options.members[std::stoull(name)] : given[name]) = value;
  }
  std::optional<billing> settings;
  if (given.contains("settings"))
    options.process = process_of(given, settings.emplace(given["settings"] == "2"));
  if (given.contains("catalog"))
    return std::puts(confman::settings::of_process().catalog(options.process).c_str()) < 0 ? 1 : 0;
  std::signal(SIGTERM, [](int) { told_to_end = true; });
  return given.contains("reader") ? run_reader(given, options) : run_member(given, options);
}
