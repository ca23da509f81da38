// A member's directory, a backup and a reader's saved state of format 3 open whole. They have two catalogs,
// declared keys, a durable history, last known good values and a rollout that is running.
//
// safe_changes_data.tar.xz beside this file has them. With the command line CONFMAN, this makes such an
// archive:
//
//   0.3.0-safe_changes_data ARCHIVE CONFMAN
#include <confman/confman.hpp>
#include <confman/reader.hpp>
#include <confman/restore.hpp>
#include <confman/setting.hpp>

#include <iterator>
#include <string>

#include "../job.hpp"

namespace {

using namespace std::chrono_literals;

struct shop {
  confman::settings all;
  confman::setting<int> limit{all, "/shop/limit", 1, {.min = 1, .max = 1000, .description = "Orders a day"}};
  confman::setting<std::string> mode{all, "/shop/mode", "normal", {.staged = true}};
  confman::setting<std::string> password{all, "/shop/password", "", {.secret = true}};
};
const confman::process_options shop_process{.program = "shop", .version = "1.0", .closed = {"/shop/"}};

void need(const confman::failure& bad) {
  if (bad) job::fail(bad.what);
}
void run(const std::string& command) {
  job::expect(std::system(command.c_str()) == 0, "this has failed: " + command);
}

template <class Map>
void start(Map& map, confman::settings& settings) {
  need(map.attach(settings));
  need(map.start());
  need(map.wait_until_ready(40s));
}

confman::options member_options(const std::string& directory, const confman::process_options& process = {}) {
  return {.self = 1,
          .members = {{1, job::addresses(1)[0]}},
          .directory = directory,
          .cluster = "stored changes",
          .request_timeout = 30s,
          .segment_bytes = 1 << 16,
          .log_tail_entries = 1,
          .process = process};
}

void write(confman::config_map& map, const std::string& key, const std::string& value) {
  confman::transaction t;
  map.commit((value.empty() ? t.erase(key) : t.put(key, value)).note("ann", "a change of " + key));
}

// The result has a line for each change of each key.
std::string histories(const confman::config_map& map) {
  std::string text;
  for (const char* key : {"/shop/limit", "/shop/mode", "/shop/password", "/mail/workers", "/notice"}) {
    const auto changes = map.history(key);
    if (!changes) need(changes.error());
    for (const confman::change& c : *changes)
      text += std::string(key) + " " + std::to_string(c.revision()) + " " + std::to_string(c.timestamp()) +
              (c.kind == confman::change_kind::put ? " put " + std::string(c.entry.value()) : " erase") +
              " (" + std::string(c.actor()) + ": " + std::string(c.comment()) + ")\n";
  }
  return text;
}

void store(const job::scratch& files, const std::string& command_line) {
  const confman::options o = member_options(files / "member", shop_process);
  const std::string address = o.members.at(1);
  shop ours;
  confman::config_map map(o);
  start(map, ours.all);
  job::wait_for("the first catalog", [&] { return map.metrics().catalogs == 1; });
  for (const char* value : {"2", "3", "", "4", "5", "6"}) write(map, "/shop/limit", value);
  for (const char* value : {"first password", "second password"}) write(map, "/shop/password", value);
  for (const char* value : {"open", "", "closed"}) write(map, "/notice", value);
  write(map, "/shop/mode", "calm");
  if (const auto taken = map.take_snapshot(); !taken) need(taken.error());

  // The member's directory has the following only in its log, and the backup has them in a snapshot.
  confman::settings mail;
  const confman::setting<int> workers{mail, "/mail/workers", 4};
  confman::reader mailer({.addresses = {address}, .process = {.program = "mail"}});
  start(mailer, mail);
  job::wait_for("the second catalog", [&] { return map.metrics().catalogs == 2; });
  for (const char* value : {"8", "9"}) map.put("/mail/workers", value);
  for (const char* value : {"7", "9oo", "5000"}) write(map, "/shop/limit", value);
  {
    // The only canary leaves during the first stage, so the rollout waits for another one.
    shop theirs;
    confman::reader canary({.addresses = {address}, .directory = files / "reader", .process = shop_process});
    start(canary, theirs.all);
    job::wait_for("the canary's report", [&] { return map.metrics().live_processes == 3; });
    run("'" + command_line +
        "' put /shop/mode busy --stages 1,100% --bake 1s --detach --actor bob -m sale -a " + address);
    job::wait_for("the canary has the candidate", [&] { return *theirs.mode == "busy"; });
  }
  job::wait_for("the rollout holds", [&] { return map.metrics().holding_rollouts == 1; });
  std::ofstream(files / "histories") << histories(map);

  // A backup takes a snapshot, so the directory is copied first. The map is idle meanwhile.
  run("cp -r '" + files / "member" + "' '" + files / "stored" + "'");
  need(map.backup(files / "backup"));
}

// This member publishes no catalog, so all that it knows comes from the stored data.
void compare(confman::config_map& map, const shop& ours, const job::scratch& files) {
  std::ifstream stored(files / "histories");
  job::expect(histories(map) == std::string(std::istreambuf_iterator<char>(stored), {}),
              "the histories differ:\n" + histories(map));
  job::expect(histories(map).find("first password") == std::string::npos, "a secret's value was kept");
  job::expect(map.list("/").size() == 5, "the map has its five keys, and no others");
  job::expect(*ours.limit == 7 && *ours.mode == "calm" && *ours.password == "second password",
              "the settings have the last known good value, and not the candidate");
  for (const auto& [key, value] : {std::pair("/shop/limit", "1001"), std::pair("/shop/mode", "quiet"),
                                   std::pair("/shop/limt", "1"), std::pair("/mail/workers", "many")}) {
    confman::transaction t;
    job::expect(map.check(t.put(key, value)).code == confman::errc::bad_value,
                std::string("no catalog refuses the change of ") + key);
  }
  map.put("/mail/workers", "10");
  job::expect(map.history("/mail/workers")->size() == 3, "a declared key keeps a change without a note");
  const auto undo = map.revert("/shop/limit", map.history("/shop/limit")->front().revision());
  if (!undo) need(undo.error());
  map.commit(*undo);
  job::wait_for("the oldest value is back", [&] { return *ours.limit == 2; });
}

void open_reader(const job::scratch& files) {
  shop ours;
  confman::reader reader({.addresses = job::addresses(1),
                          .directory = files / "reader",
                          .start_timeout = 10ms,
                          .process = shop_process});
  start(reader, ours.all);
  job::expect(reader.status().from_disk && reader.list("/").size() == 5, "the reader has its saved keys");
  job::expect(reader.get("/shop/limit")->value() == "5000" && *ours.limit == 7,
              "the reader has saved the last known good value");
  job::expect(*ours.mode == "calm", "a saved state activates no candidate");
}

void open_member(const job::scratch& files) {
  const confman::options o = member_options(files / "stored");
  shop ours, theirs;
  confman::config_map map(o);
  start(map, ours.all);
  compare(map, ours, files);
  confman::reader canary({.addresses = {o.members.at(1)}, .process = shop_process});
  start(canary, theirs.all);
  job::wait_for("the rollout continues", [&] { return map.get("/shop/mode")->value() == "busy"; });
  const auto promoted = map.get("/shop/mode");
  job::expect(promoted->actor() == "bob" && promoted->comment() == "sale",
              "the promotion has the stored note");
}

void open_backup(const job::scratch& files) {
  confman::options o = member_options(files / "restored");
  o.cluster = "restored changes";
  need(confman::restore(files / "backup", o));
  shop ours;
  confman::config_map map(o);
  start(map, ours.all);
  compare(map, ours, files);
  job::wait_for("the restore ends the rollout", [&] {
    const confman::metrics now = map.metrics();
    return now.catalogs == 2 && now.running_rollouts + now.holding_rollouts == 0;
  });
  job::expect(map.get("/shop/mode")->value() == "calm", "the rollout has changed its key");
}

}  // namespace

int main(int argc, char** argv) {
  job::within(240);
  const job::scratch files;
  if (argc == 3) {
    store(files, argv[2]);
    run("tar -C '" + files / "" + "' --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -cJf '" +
        argv[1] + "' stored backup reader histories");
    return 0;
  }
  run("tar -C '" + files / "" + "' -xJf '" +
      std::filesystem::path(THIS_FILE).replace_extension(".tar.xz").string() + "'");
  open_reader(files);
  open_member(files);
  open_backup(files);
}
