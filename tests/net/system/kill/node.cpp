// One member of a cluster as a process, driven over stdin and stdout, so that the tests can kill it.
//
//   confman_kill SELF DIRECTORY ADDRESS...   addresses of members 1, 2, ...
//   confman_kill --restore BACKUP NAME SELF DIRECTORY ADDRESS...   of a new cluster with that name
//
// With CONFMAN_KILL_CERTIFICATES, a directory of tools/make-certificates.sh, it speaks TLS only.
//
// Says "started" or "failed REASON". Then each line in is "ID COMMAND ..." and is answered by "ID ..." lines:
//   put KEY VALUE    ok TERM INDEX | error NUMBER MESSAGE
//   fill KEY MIB     ok TERM INDEX | error ...   (puts so many mebibytes)
//   get KEY          ok VALUE | none | error ...            (linearizable)
//   dump             entry KEY REVISION VALUE ..., then end REVISION HASH COUNT
//   status           ok ROLE LEADER TERM APPLIED
//   transfer         ok | error ...              (hands leadership to another)
//   backup FILE      ok | error ...
//   those of locks.hpp
// Ends at the end of its input, whoever ends it.
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <sstream>
#include <string>

#include "confman/confman.hpp"
#include "confman/tls.hpp"
#include "locks.hpp"

namespace {

std::mutex output;

void say(const std::string& line) {
  const std::lock_guard lock(output);
  std::fwrite(line.data(), 1, line.size(), stdout);
  std::fputc('\n', stdout);
  std::fflush(stdout);
}

std::string describe(std::error_code code) {
  return "error " + std::to_string(code.value()) + " " + code.message();
}

void dump(const confman::config_map& map, const std::string& id) {
  const confman::map_snapshot all = map.snapshot();
  std::string lines;
  all.for_each_prefix("", [&](const confman::record& r) {
    lines += id + " entry " + std::string(r.key()) + " " + std::to_string(r.modify_revision()) + " " +
             std::string(r.value()) + "\n";
    return true;
  });
  say(lines + id + " end " + std::to_string(all.revision()) + " " + std::to_string(all.state_hash()) + " " +
      std::to_string(all.size()));
}

void execute(confman::config_map& map, lock_commands& locks, std::istringstream words) {
  std::string id, command, key, value;
  words >> id >> command >> key;
  const auto answer = [id](const std::string& line) { say(id + " " + line); };
  if (locks.execute(command, key, words, answer)) return;
  words >> value;
  if (command == "fill") value.assign(std::stoull(value) << 20, 'v');
  if (command == "put" || command == "fill") {
    map.async_put(key, value, [id](std::error_code code, const confman::write_result& w) {
      say(id + " " +
          (code ? describe(code)
                : "ok " + std::to_string(w.at.term.value()) + " " + std::to_string(w.at.index.value())));
    });
  } else if (command == "get") {
    map.async_get(key, confman::linearizable,
                  [id](std::error_code code, std::optional<confman::map_entry> e) {
                    say(id + " " + (code ? describe(code) : e ? "ok " + std::string(e->value()) : "none"));
                  });
  } else if (command == "dump") {
    dump(map, id);
  } else if (command == "status") {
    const confman::node_status s = map.status();
    say(id + " ok " + std::to_string(static_cast<int>(s.role)) + " " + std::to_string(s.leader.value()) +
        " " + std::to_string(s.term.value()) + " " + std::to_string(s.applied.value()));
  } else if (command == "transfer") {
    map.async_transfer_leadership(0,
                                  [answer](std::error_code code) { answer(code ? describe(code) : "ok"); });
  } else if (command == "backup") {
    map.async_backup(
        key, [answer](std::error_code code, confman::version) { answer(code ? describe(code) : "ok"); });
  } else {
    say(id + " error 0 unknown command");
  }
}

confman::failure use_certificates([[maybe_unused]] const std::string& directory,
                                  [[maybe_unused]] confman::options& o) {
#if defined(HOST_HAS_TLS)
  const std::string own = directory + "/member-" + std::to_string(o.self);
  const auto tls = confman::load_tls({own + ".crt", own + ".key", directory + "/ca.crt"});
  if (tls) o.tls = *tls;
  return tls.error();
#else
  return {confman::errc::bad_option, "this program was built without CONFMAN_TLS"};
#endif
}

}  // namespace

int main(int count, char** arguments) {
  confman::options o;
  std::string backup;
  if (count > 4 && std::string(arguments[1]) == "--restore") {
    backup = arguments[2];
    o.cluster = arguments[3];
    count -= 3;
    arguments += 3;
  }
  if (count < 4) return std::fputs("usage: at the top of node.cpp\n", stderr), 2;
  o.self = std::stoull(arguments[1]);
  o.directory = arguments[2];
  for (int i = 3; i < count; ++i) o.members[static_cast<std::uint64_t>(i - 2)] = arguments[i];
  o.heartbeat_interval = std::chrono::milliseconds(30);
  o.election_timeout = std::chrono::milliseconds(150);
  o.segment_bytes = 1 << 20;  // small, so that kills also hit the change of segments
  confman::failure f;
  if (const char* directory = std::getenv("CONFMAN_KILL_CERTIFICATES")) f = use_certificates(directory, o);
  if (!f && !backup.empty()) f = confman::restore(backup, o);
  confman::config_map map(o);
  if (!f) f = map.start();
  if (f) {
    say("failed " + f.code.message() + ": " + f.what);
    return 1;
  }
  say("started");
  lock_commands locks(map);
  for (std::string line; std::getline(std::cin, line);) execute(map, locks, std::istringstream(line));
  map.stop();
  return map.wait() ? 1 : 0;
}
