// A partitioned cluster's backup restores whole. It was taken during transfers between accounts, so it has
// open transactions. It also has a key with a note, and a config space with a history.
//
// partitioned_backup_data.backup beside this file is that backup. This makes such a file:
//
//   0.3.0-partitioned_backup_data FILE
#include <confman/partitioned_map.hpp>
#include <confman/restore.hpp>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <thread>
#include <vector>

#include "../job.hpp"

namespace {

using namespace std::chrono_literals;

constexpr int pairs = 16, total = 1000;

void need(const confman::failure& bad) {
  if (bad) job::fail(bad.what);
}

confman::options host_options(const std::string& directory, const std::string& cluster) {
  return {.self = 1,
          .members = {{1, job::addresses(1)[0]}},
          .directory = directory,
          .cluster = cluster,
          .request_timeout = 30s,
          .segment_bytes = 1 << 16,
          .process = {.program = "bank"}};
}

std::string account(const char* side, int pair) {
  return std::string("/accounts/") + side + std::to_string(pair);
}

void transfer(confman::partitioned_map& map, int pair, int amount) {
  confman::transaction t;
  t.put(account("from", pair), std::to_string(total - amount));
  map.commit(t.put(account("to", pair), std::to_string(amount)));
}

void store(const job::scratch& files, const std::string& path) {
  confman::partitioned_map map(host_options(files / "host", "stored bank"), {.partitions = 4, .replicas = 1});
  need(map.start());
  need(map.wait_until_ready(40s));
  for (const char* value : {"1", "2"}) {
    confman::transaction t;
    map.config().commit(t.put("/bank/fee", value).note("ann", "a fee"));
  }
  confman::transaction noted;
  map.commit(noted.put("/notice", "open").note("bob", "a notice"));
  std::atomic<bool> busy{true};
  std::vector<std::thread> tellers;
  for (int pair = 0; pair < pairs; ++pair) {
    transfer(map, pair, 0);
    tellers.emplace_back([&, pair] {
      for (int amount = 1; busy; ++amount) transfer(map, pair, amount % total);
    });
  }
  need(map.backup(path).error());
  busy = false;
  for (std::thread& teller : tellers) teller.join();
  std::ifstream written(path, std::ios::binary);
  job::expect(std::string(std::istreambuf_iterator<char>(written), {}).find("/\xffi") != std::string::npos,
              "the backup has no open transaction: remove it, and try again");
}

void open(const job::scratch& files) {
  const confman::options o = host_options(files / "restored", "restored bank");
  const confman::partitioning shape{.partitions = 3, .replicas = 1};
  need(confman::restore(std::filesystem::path(THIS_FILE).replace_extension(".backup").string(), o, shape));
  confman::partitioned_map map(o, shape);
  need(map.start());
  need(map.wait_until_ready(40s));
  job::expect(map.list("/", confman::linearizable).entries.size() == 2 * pairs + 1, "all keys are back");
  const auto balance = [&](const std::string& key) { return std::stoi(std::string(map.get(key)->value())); };
  for (int pair = 0; pair < pairs; ++pair) {
    job::expect(balance(account("from", pair)) + balance(account("to", pair)) == total,
                "a transfer is whole");
    transfer(map, pair, 1);
  }
  const auto notice = map.get("/notice");
  job::expect(notice->value() == "open" && notice->actor() == "bob", "a key keeps its note");
  job::expect(map.config().get("/bank/fee")->value() == "2", "the config space is back");
  job::expect(map.config().history("/bank/fee")->size() == 2, "the config space keeps its history");
}

}  // namespace

int main(int argc, char** argv) {
  job::within(120);
  const job::scratch files;
  argc == 2 ? store(files, argv[1]) : open(files);
}
