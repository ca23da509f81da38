// A configuration map whose log is an SQLite database.
//   own_storage                 writes a setting, starts again, and finds it
//   own_storage --conformance   asks confman whether the storage does all that it needs
#include <asio.hpp>
#include <filesystem>
#include <iostream>
#include <random>
#include <string>

#include "confman/conformance/storage.hpp"
#include "sqlite_log.hpp"

// Nothing else has to be registered: confman calls sqlite_log::open() by itself.
using sqlite_map = confman::basic_config_map<confman::tcp_transport, sqlite_log>;

// An address that is free now, as other programs may run beside this one. A server has a fixed one.
std::string free_address() {
  asio::io_context io;
  const asio::ip::tcp::acceptor any(io, {asio::ip::address_v4::loopback(), 0});
  return "127.0.0.1:" + std::to_string(any.local_endpoint().port());
}

int write_and_start_again(const std::string& folder) {
  confman::options options;
  // A cluster with a storage of one's own needs a name. Without one its id is made of the members' addresses,
  // and the storage would refuse its own directory once they change.
  options.cluster = "billing";
  options.self = 1;
  options.members = {{1, free_address()}};
  options.directory = folder + "/data";
  for (int start = 1; start <= 2; ++start) {
    sqlite_map map(options);
    if (const confman::failure failed = map.start()) {
      std::cerr << failed.what << "\n";
      return 1;
    }
    std::error_code error;
    if (start == 1) map.put("/billing/timeout_ms", "250", error);
    const auto found = map.get("/billing/timeout_ms", confman::linearizable, error);
    if (error || !found) {
      std::cerr << "start " << start << ": the setting is missing: " << error.message() << "\n";
      return 1;
    }
    std::cout << "start " << start << ": " << found->key() << " = " << found->value() << "\n";
    map.stop();
    if (map.wait()) return 1;
  }
  return 0;
}

int check_conformance(const std::string& folder) {
  confman::conformance::storage_under_test<sqlite_log> subject;
  subject.folder = folder;
  // A full disk, and one that fails when the transaction ends.
  subject.break_writes = [](sqlite_log& log) {
    sqlite3_exec(log.database(), "PRAGMA max_page_count = 1", nullptr, nullptr, nullptr);
  };
  subject.break_syncs = [](sqlite_log& log) {
    sqlite3_commit_hook(
        log.database(), [](void*) { return 1; }, nullptr);
  };
  const auto findings = check_storage(subject);
  for (const auto& finding : findings) std::cerr << finding.text();
  std::cout << findings.size() << " findings\n";
  return findings.empty() ? 0 : 1;
}

int main(int argc, char** argv) {
  const std::string folder =
      (std::filesystem::temp_directory_path() / ("own_storage-" + std::to_string(std::random_device()())))
          .string();
  const bool conformance = argc > 1 && argv[1] == std::string("--conformance");
  const int status = conformance ? check_conformance(folder) : write_and_start_again(folder);
  std::filesystem::remove_all(folder);
  return status;
}
