// This program is a client or reader that uses the API of release 0.3.0, which peer.cpp may not. It speaks
// the same line protocol.
//
//   lease_peer client|reader NAME=VALUE...
//   lease_peer restore NAME=VALUE...           prepares the directory of member 1, and exits when its input
//   ends
#include <confman/client.hpp>
#include <confman/lock.hpp>
#include <confman/reader.hpp>
#include <confman/restore.hpp>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace {

using namespace std::chrono_literals;
using words = std::vector<std::string>;
using commands = std::map<std::string, std::function<std::string(const words&)>>;
using arguments = std::map<std::string, std::string>;

constexpr auto patience = 30s;
std::atomic<int> too_old_reports{0};

void log_event(const confman::event& event) {
  if (event.code == confman::errc::format_unsupported) ++too_old_reports;
  std::fprintf(stderr, "%s\n", event.what.c_str());
}

std::string check(const confman::failure& failed) {
  if (failed) throw confman::failure_exception(failed);
  return {};
}

words split(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

std::chrono::milliseconds milliseconds(const std::string& text) {
  return std::chrono::milliseconds(std::stoi(text));
}

int serve(const commands& known) {
  std::cout << "ok" << '\n' << std::flush;
  for (std::string line; std::getline(std::cin, line);) {
    const words given = split(line);
    try {
      const std::string answer = known.at(given.at(0))({given.begin() + 1, given.end()});
      std::cout << "ok " << answer << '\n' << std::flush;
    } catch (const std::system_error& failed) {
      const bool taken = failed.code() == confman::errc::lock_taken;
      std::cout << "error " << (taken ? "lock_taken" : std::to_string(failed.code().value())) << " "
                << failed.what() << '\n'
                << std::flush;
    }
  }
  return 0;
}

// A client lists the cluster's keys, and a reader those in its own memory.
template <class Process>
int serve_leases(Process& process, confman::client& client) {
  std::map<std::string, decltype(process.lock(""))> locks;
  std::map<std::string, confman::elected> candidates;
  commands known;
  known["ready"] = [](const words&) { return ""; };
  known["put"] = [&](const words& w) { return std::to_string(process.put(w.at(0), w.at(1)).revision); };
  known["list"] = [&](const words& w) {
    std::string text;
    for (const confman::map_entry& entry : process.list(w.at(0)))
      text += std::string(entry.key()) + " " + std::to_string(entry.modify_revision()) + " " +
              std::string(entry.value()) + " ";
    return text;
  };
  // "lock KEY TTL_MS WAIT_MS" answers with the fencing token.
  known["lock"] = [&](const words& w) {
    auto lock = process.lock(w.at(0), {.time_to_live = milliseconds(w.at(1)), .wait = milliseconds(w.at(2))});
    return std::to_string((locks[w[0]] = std::move(lock)).fence());
  };
  known["held"] = [&](const words& w) {
    const auto& lock = locks.at(w.at(0));
    return lock.still_held() ? std::to_string(lock.fence()) : "no";
  };
  known["guarded"] = [&](const words& w) {
    confman::transaction t;
    t.expect(locks.at(w.at(0))).put("/guarded", w[0]);
    return std::to_string(process.commit(t).revision);
  };
  known["unlock"] = [&](const words& w) { return std::to_string(locks.erase(w.at(0))); };
  // "announce KEY VALUE TTL_MS" and "elect KEY TTL_MS" continue in the background.
  known["announce"] = [&](const words& w) {
    return check(process.announce(w.at(0), w.at(1), milliseconds(w.at(2))));
  };
  known["elect"] = [&](const words& w) {
    candidates.try_emplace(w.at(0), process, w[0], milliseconds(w.at(1)),
                           [](const confman::term_of_office& office) {
                             while (office.wait_for(1s)) {
                             }
                           });
    return "";
  };
  known["leads"] = [&](const words& w) { return candidates.at(w.at(0)).in_office() ? "yes" : "no"; };
  known["too_old_reports"] = [](const words&) { return std::to_string(too_old_reports); };
  known["revoke"] = [&](const words& w) { return check(client.revoke(w.at(0), std::stoull(w.at(1)))); };
  known["backup"] = [&](const words& w) { return check(client.backup(w.at(0))); };
  return serve(known);
}

int run_client(arguments& given) {
  confman::client_options o;
  o.addresses = split(given.at("addresses"));
  o.cluster = given.at("cluster");
  o.learn_members = !given.contains("pinned");
  o.request_timeout = o.connect_timeout = patience;
  o.backoff_max = 200ms;
  o.wait_for_cluster = true;
  o.on_log = log_event;
  confman::client client(o);
  return serve_leases(client, client);
}

int run_reader(arguments& given) {
  confman::reader_options o;
  o.addresses = split(given.at("addresses"));
  o.cluster = given.at("cluster");
  o.request_timeout = o.start_timeout = patience;
  o.on_log = log_event;
  confman::reader reader(o);
  check(reader.start());
  check(reader.wait_until_ready(patience));
  return serve_leases(reader, reader.client());
}

int run_restore(arguments& given) {
  confman::options o;
  o.self = 1;
  o.members = {{1, given.at("members")}};
  o.cluster = given.at("cluster");
  o.directory = given.at("directory");
  o.segment_bytes = 4 << 20;
  check(confman::restore(given.at("backup"), o, {.replaces = given.at("replaces")}));
  return serve({});
}

}  // namespace

int main(int argc, char** argv) try {
  const words given(argv + 1, argv + argc);
  arguments named;
  for (const std::string& word : given)
    if (const std::size_t at = word.find('='); at != std::string::npos)
      named[word.substr(0, at)] = word.substr(at + 1);
  const std::map<std::string, int (*)(arguments&)> roles{
      {"client", run_client}, {"reader", run_reader}, {"restore", run_restore}};
  return roles.at(given.at(0))(named);
} catch (const std::exception& failed) {
  std::cout << "error fatal " << failed.what() << '\n' << std::flush;
  return 1;
}
