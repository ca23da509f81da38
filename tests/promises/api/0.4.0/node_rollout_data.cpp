// A node's directory and a backup of format 4 open whole. They have a strict program's catalog, a rollout
// that waits at a pause, and a layout with fingerprints. A dump marks that program's secret.
//
// node_rollout_data.tar.xz beside this file has them. With the installed command line, this makes such an
// archive:
//
//   0.4.0-node_rollout_data ARCHIVE
#include <confman/confman.hpp>
#include <confman/node.hpp>
#include <confman/restore.hpp>

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <map>
#include <string>
#include <utility>

#include "../job.hpp"
#include "archive.hpp"

#ifndef COMMAND_LINE
#define COMMAND_LINE "confman"
#endif

namespace {

using archive::need;

struct shop {
  confman::settings all;
  confman::setting<int> limit{all, "/shop/limit", 1, {.min = 1, .max = 1000}};
  confman::setting<std::string> mode{all, "/shop/mode", "normal", {.staged = true}};
  confman::setting<std::string> password{all, "/shop/password", "", {.secret = true}};
};

confman::node_config config_of(confman::process_options process, std::map<std::string, std::string> given) {
  given.insert({{"CONFMAN_READY_TIMEOUT", "60s"}, {"CONFMAN_STORED_TIMEOUT", "60s"}});
  return need(confman::read_node_config({.process = std::move(process), .environment = std::move(given)}));
}

// The member declares no setting, so all that it knows about the shop comes from the stored data.
confman::node_config member_config(const std::string& directory, const std::string& address) {
  confman::node_config config = config_of({.program = "keeper"}, {{"CONFMAN_MEMBERS", address},
                                                                  {"CONFMAN_ID", "1"},
                                                                  {"CONFMAN_DIRECTORY", directory},
                                                                  {"CONFMAN_REQUEST_TIMEOUT_MS", "40000"}});
  config.member.segment_bytes = 1 << 16;
  return config;
}

confman::node start_shop(shop& settings, const std::string& address) {
  const confman::process_options process{
      .program = "shop", .version = "1.0", .name = "web-7", .strict = true};
  return need(confman::node::start(config_of(process, {{"CONFMAN_ADDRESS", address}}), settings.all));
}

struct outcome {
  [[nodiscard]] bool has(const std::string& part) const { return text.find(part) != std::string::npos; }

  bool succeeded = false;
  std::string text;  // It includes the standard error.
};

outcome attempt(const std::string& address, const std::string& arguments) {
  const job::scratch files;
  const std::string command = "'" COMMAND_LINE "' " + arguments + " --timeout 60s --address " + address +
                              " < /dev/null > '" + files / "output" + "' 2>&1";
  const bool succeeded = std::system(command.c_str()) == 0;
  return {succeeded, archive::text_of(files / "output")};
}

outcome command(const std::string& address, const std::string& arguments) {
  outcome done = attempt(address, arguments);
  job::expect(done.succeeded, "`confman " + arguments + "` has failed: " + done.text);
  return done;
}

void write_changes(const job::scratch& files, const std::string& address) {
  confman::settings none;
  const confman::node member(member_config(files / "running", address), none);
  shop theirs;
  const confman::node canary = start_shop(theirs, address);
  job::wait_for("the catalog", [&] { return command(address, "settings").has("/shop/limit"); });
  command(address, "put /shop/limit 7");
  command(address, "put /shop/password 'stored password'");
  std::ofstream(files / "paths.env") << "CACHE=$HOME/cache\nLOGS=$HOME/logs\n";
  command(address, "import '" + files / "paths.env" + "' /paths/ --yes");
  command(address, "put /paths/LOGS '$HOME/changed'");
  command(address, "export /shop/ --output '" + files / "dump.jsonl" + "'");
  const std::string started =
      command(address, "put /shop/mode busy --stages 1,pause,100% --bake 1s --actor bob -m sale --json").text;
  const std::string field = "\"id\":";
  std::ofstream(files / "rollout") << std::stoull(started.substr(started.rfind(field) + field.size()));
  job::expect(*theirs.mode == "busy", "the canary has the candidate");
}

// The directory has the changes in its log, and the backup has them in a snapshot.
void store(const job::scratch& files) {
  const std::string address = archive::address_on(archive::stored_host(1));
  write_changes(files, address);
  archive::run("cp -r '" + files / "running" + "' '" + files / "stored" + "'");
  confman::settings none;
  const confman::node member(member_config(files / "running", address), none);
  command(address, "backup '" + files / "backup" + "'");
}

void compare(const confman::node& member, const std::string& address) {
  job::wait_for("the cluster has format 4", [&] { return member.map().metrics().format >= 4; });
  job::expect(member.map().list("/shop/").size() == 2 && member.map().get("/shop/limit")->value() == "7" &&
                  member.map().get("/shop/password")->value() == "stored password",
              "the map has the shop's two keys, and not the candidate");
  for (const char* change : {"/shop/limit 1001", "/shop/limt 1"}) {
    const outcome put = attempt(address, std::string("put ") + change);
    job::expect(!put.succeeded && put.has("/shop/lim"), std::string("no catalog refuses ") + change);
  }
  const outcome tree = command(address, "tree /shop/ --json");
  job::expect(tree.has("password") && !tree.has("stored password"),
              "the catalog is not strict: " + tree.text);
  const outcome paths = command(address, "export /paths/ --typed --format env");
  job::expect(paths.has("$HOME/cache") && !paths.has("'$HOME/cache'") && paths.has("'$HOME/changed'"),
              "only the imported value may expand: " + paths.text);
}

void open_member(const job::scratch& files) {
  const std::string address = job::addresses(1)[0];
  confman::settings none;
  const confman::node member(member_config(files / "stored", address), none);
  compare(member, address);
  // No catalog covers this directory, so only the dump can mark the secret.
  const outcome preview = command(address, "import '" + files / "dump.jsonl" + "' /copy/ --dry-run");
  job::expect(preview.has("/copy/password") && !preview.has("stored password"),
              "the dump does not mark the secret: " + preview.text);
}

// The rollout waits only 10 s for the successor of its canary. The result is false if this machine was
// slower.
bool continue_rollout() {
  const job::scratch files;
  archive::unpack(THIS_FILE, files);
  const std::string address = job::addresses(1)[0], id = archive::text_of(files / "rollout");
  const auto too_late = std::chrono::steady_clock::now() + std::chrono::seconds(8);
  confman::settings none;
  const confman::node member(member_config(files / "stored", address), none);
  shop theirs;
  const confman::node canary = start_shop(theirs, address);
  job::wait_for("the successor's report", [&] { return member.map().metrics().live_processes == 2; });
  if (std::chrono::steady_clock::now() > too_late) return false;

  job::wait_for("the successor has the candidate", [&] { return *theirs.mode == "busy"; });
  job::wait_for("the rollout waits at its pause",
                [&] { return command(address, "rollout " + id + " --json").has("\"paused\""); });
  job::expect(!member.map().get("/shop/mode", confman::linearizable), "a paused rollout has written its key");
  command(address, "rollout continue " + id);
  job::wait_for("the promotion", [&] { return static_cast<bool>(member.map().get("/shop/mode")); });
  const auto promoted = member.map().get("/shop/mode");
  job::expect(promoted->value() == "busy" && promoted->actor() == "bob" && promoted->comment() == "sale",
              "the promotion has the stored value and note");
  return true;
}

void open_backup(const job::scratch& files) {
  const std::string address = job::addresses(1)[0];
  confman::node_config config = member_config(files / "restored", address);
  config.member.cluster = "restored";
  need(confman::restore(files / "backup", config.member));
  confman::settings none;
  compare(confman::node(config, none), address);
}

}  // namespace

int main(int argc, char** argv) try {
  job::within(240);
  const job::scratch files;
  if (argc == 2) {
    store(files);
    archive::pack(files, "stored backup dump.jsonl rollout", argv[1]);
    return 0;
  }
  archive::unpack(THIS_FILE, files);
  open_member(files);
  open_backup(files);
  job::wait_for("a start within 8 s", continue_rollout, std::chrono::seconds(180));
} catch (const std::exception& error) {
  job::fail(error.what());
}
