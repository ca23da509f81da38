// A reader's saved state opens with the changes that were appended to it, also if a crash has cut the last
// group short. reader_data.tar.xz beside this file has that state. This makes such an archive:
//
//   0.4.0-reader_data ARCHIVE
#include <confman/confman.hpp>
#include <confman/reader.hpp>
#include <confman/setting.hpp>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include "../job.hpp"
#include "archive.hpp"

namespace {

using namespace std::chrono_literals;
using archive::need;
using key_values = std::map<std::string, std::string>;

struct shop {
  confman::settings all;
  confman::setting<int> limit{all, "/shop/limit", 1, {.min = 1, .max = 1000}};
};

// A reader appends only to a file of at least 256 KiB, and only if at most half of the keys have changed.
key_values keys_after(int groups) {
  key_values all{{"/large", std::string(300'000, 'x')}, {"/notice", "open"}, {"/shop/limit", "2"}};
  for (char name = 'a'; name != 'i'; ++name) all[std::string("/unchanged/") + name] = std::string(1, name);
  if (groups >= 1) {
    all.erase("/notice");
    all["/added"] = "first";
    all["/shop/limit"] = "7";
  }
  if (groups >= 2) {
    all["/added"] = "second";
    all["/shop/limit"] = "5000";
  }
  return all;
}

// Returns the revision of the change.
std::uint64_t write_group(confman::config_map& map, int group) {
  const key_values before = group == 0 ? key_values() : keys_after(group - 1), after = keys_after(group);
  confman::transaction change;
  for (const auto& [key, value] : before)
    if (!after.contains(key)) change.erase(key);
  for (const auto& [key, value] : after)
    if (!before.contains(key) || before.at(key) != value) change.put(key, value);
  return map.commit(change).revision;
}

void store(const job::scratch& files) {
  const std::string address = archive::address_on(archive::stored_host(1));
  shop ours, theirs;
  confman::config_map map(
      {.self = 1, .members = {{1, address}}, .directory = files / "member", .process = {.program = "shop"}});
  need(map.attach(ours.all));
  need(map.start());
  need(map.wait_until_ready(40s));
  job::wait_for("the catalog", [&] { return map.metrics().catalogs == 1; });
  write_group(map, 0);

  confman::reader reader({.addresses = {address}, .directory = files / "running", .save_interval = 10ms});
  need(reader.attach(theirs.all));
  need(reader.start());
  // Only the writer sleeps. The reader has no call that waits for a save, and open() verifies the result.
  std::this_thread::sleep_for(3s);
  std::ofstream revisions(files / "revisions");
  for (const int group : {1, 2}) {
    revisions << write_group(map, group) << '\n';
    std::this_thread::sleep_for(3s);
  }
  // A reader replaces the file when it stops.
  std::filesystem::create_directory(files / "reader");
  std::filesystem::copy(files / "running/reader.state", files / "reader");
}

void open(const std::string& directory, int groups, std::uint64_t revision) {
  shop ours;
  confman::reader reader({.addresses = job::addresses(1), .directory = directory, .start_timeout = 10ms});
  need(reader.attach(ours.all));
  need(reader.start());
  need(reader.wait_until_ready(40s));
  const std::string what = "after " + std::to_string(groups) + " appended groups, the reader has ";
  key_values found;
  for (const auto& entry : reader.list("/")) found.emplace(entry.key(), entry.value());
  job::expect(reader.status().from_disk && found == keys_after(groups), what + "other keys");
  job::expect(reader.status().revision >= revision && reader.get("/added")->modify_revision() == revision,
              what + "another revision");
  job::expect(*ours.limit == 7, what + "another last known good value");
}

}  // namespace

int main(int argc, char** argv) {
  job::within(240);
  const job::scratch files;
  if (argc == 2) {
    store(files);
    archive::pack(files, "reader revisions", argv[1]);
    return 0;
  }
  archive::unpack(THIS_FILE, files);
  std::uint64_t first = 0, second = 0;
  std::ifstream(files / "revisions") >> first >> second;
  std::filesystem::copy(files / "reader", files / "torn");
  const std::string torn = files / "torn/reader.state";
  std::filesystem::resize_file(torn, std::filesystem::file_size(torn) - 1);
  open(files / "reader", 2, second);
  open(files / "torn", 1, first);
}
