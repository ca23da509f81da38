// The conformance suite accepts a correct storage and transport, and reports the faults of a wrong storage.
#include <algorithm>
#include <chrono>
#include <confman/conformance/storage.hpp>
#include <confman/conformance/transport.hpp>
#include <confman/transport/loopback_transport.hpp>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "../job.hpp"

namespace conformance = confman::conformance;

// Wraps the library's log, with a switch that makes it fail.
class own_storage {
 public:
  static confman::result<std::unique_ptr<own_storage>> open(const std::string& directory,
                                                            const confman::log_options& options,
                                                            confman::recovered_log& found) {
    auto log = confman::storage_traits<confman::file_storage>::open(directory, options, found);
    if (!log) return log.error();
    auto storage = std::make_unique<own_storage>();
    storage->log_ = *std::move(log);
    return storage;
  }
  confman::failure append(const confman::write_batch& batch) {
    return broken ? refusal() : log_->append(batch);
  }
  confman::failure sync() { return broken ? refusal() : log_->sync(); }
  confman::result<std::vector<confman::entry>> read(confman::log_index from, confman::log_index last,
                                                    std::size_t bytes) {
    return log_->read(from, last, bytes);
  }

  bool broken = false;

 private:
  static confman::failure refusal() {
    return {confman::errc::storage_failed, "the test has broken the disk"};
  }
  std::unique_ptr<confman::file_storage> log_;
};

static void expect_none(const std::vector<conformance::finding>& findings) {
  for (const conformance::finding& f : findings) job::fail(f.rule + ": " + f.happened);
}

static void correct_storage() {
  const job::scratch files;
  int power_losses = 0, damaged = 0, broken = 0;
  conformance::storage_under_test<own_storage> subject;
  subject.folder = files / "folder";
  std::filesystem::create_directory(subject.folder);
  subject.durable = true;
  subject.lose_power = [&](const std::string& directory) -> std::string {
    ++power_losses;
    return conformance::copy_files(directory);
  };
  subject.damage = [&](const std::string& directory, const std::string& text) -> bool {
    const bool found = conformance::damage_files(directory, text);
    damaged += found ? 1 : 0;
    return found;
  };
  subject.break_writes = subject.break_syncs = [&](own_storage& storage) {
    ++broken;
    storage.broken = true;
  };
  expect_none(conformance::check_storage(subject));
  job::expect(power_losses > 0 && damaged > 0 && broken >= 2, "the suite has left out a fault");
}

static void wrong_storage() {
  const job::scratch files;
  conformance::storage_under_test<own_storage> subject;
  subject.folder = files / "folder";
  std::filesystem::create_directory(subject.folder);
  subject.durable = false;
  subject.open = [](const std::string& directory, const confman::log_options& options,
                    confman::recovered_log& found) {
    auto storage = own_storage::open(directory, options, found);
    if (storage) (*storage)->broken = true;
    return storage;
  };
  const std::vector<conformance::finding> findings = conformance::check_storage(subject);
  const auto found = std::find_if(findings.begin(), findings.end(), [](const conformance::finding& f) {
    return f.happened.find("the test has broken the disk") != std::string::npos;
  });
  job::expect(found != findings.end(), "no finding quotes the storage's error");
  for (const std::string& part : {found->rule, found->expected, found->happened, found->why})
    job::expect(!part.empty() && found->text().find(part) != std::string::npos, "a finding lacks a part");
}

static void correct_transport() {
  confman::loopback_network network;
  int isolated = 0;
  conformance::transport_under_test<confman::loopback_transport> subject;
  subject.make = [&](confman::node_id self, asio::any_io_executor executor) {
    return std::make_unique<confman::loopback_transport>(network, self, std::move(executor));
  };
  subject.isolate = [&](confman::node_id member) {
    ++isolated;
    network.isolate(member);
  };
  subject.heal = [&] { network.heal(); };
  subject.patience = std::chrono::seconds(60);
  subject.too_many = std::size_t{40'000};
  expect_none(conformance::check_transport(subject));
  job::expect(isolated > 0, "the suite has isolated no member");
}

int main() {
  job::within(240);
  correct_storage();
  wrong_storage();
  correct_transport();
}
