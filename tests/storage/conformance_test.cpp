// check_storage(): what confman ships passes it.
#include <doctest/doctest.h>

#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "confman/conformance/storage.hpp"
#include "confman/storage/log.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"
#include "crash_file_system.hpp"
#include "scratch.hpp"

namespace {

using namespace confman;
using namespace confman::detail;
using confman::conformance::finding;
using confman::conformance::storage_under_test;
using confman_test::crash_file_system;

template <class FileSystem>
result<std::unique_ptr<confman::log<FileSystem>>> open_log(FileSystem& fs, const std::string& directory,
                                                           const log_options& options, recovered_log& found) {
  auto opened = confman::log<FileSystem>::open(fs, directory, options, found);
  if (!opened) return opened.error();
  return std::make_unique<confman::log<FileSystem>>(*std::move(opened));
}

std::string texts(const std::vector<finding>& findings) {
  std::string all;
  for (const finding& f : findings) all += f.text();
  return all;
}

}  // namespace

TEST_CASE("the log on a real disk does what a storage must") {
  const confman_test::scratch scratch;
  storage_under_test<file_storage> subject;
  subject.folder = scratch.path();
  CHECK(texts(check_storage(subject)) == "");
}

TEST_CASE("the log on a disk that loses any part of what wasn't synced does what a storage must") {
  for (unsigned seed = 0; seed < 12; ++seed) {
    std::mt19937 random(seed);
    // The first seeds lose all that they may, or nothing.
    const auto coin = [&] { return seed == 0 ? false : seed == 1 || random() % 2 == 0; };
    std::map<std::string, crash_file_system> disks;  // one for each data directory
    storage_under_test<confman::log<crash_file_system>> subject;
    subject.folder = "disk";
    subject.open = [&disks](const std::string& directory, const log_options& options, recovered_log& found) {
      crash_file_system& disk = disks[directory];
      disk.failing_sync = 0;
      disk.dies_at = ~std::uint64_t{0};
      return open_log(disk, directory, options, found);
    };
    subject.lose_power = [&](const std::string& directory) {
      disks[directory].lose_power(coin);
      confman_test::disk_image image;
      for (const auto& [path, bytes] : disks[directory].image())
        image[directory + "+" + path.substr(directory.size())] = bytes;
      disks.emplace(directory + "+", image);
      return directory + "+";
    };
    subject.break_writes = [&disks](auto&) { disks["disk/failing writes"].dies_at = 0; };
    subject.break_syncs = [&disks](auto&) { disks["disk/failing syncs"].failing_sync = 1; };
    CHECK_MESSAGE(texts(check_storage(subject)) == "", seed);
  }
}

TEST_CASE("the log in memory does what a storage must, but for the lock: memory_file_system has none") {
  memory_file_system memory;
  storage_under_test<confman::log<memory_file_system>> subject;
  subject.folder = "memory";
  subject.open = [&memory](const std::string& directory, const log_options& options, recovered_log& found) {
    return open_log(memory, directory, options, found);
  };
  subject.lose_power = nullptr;
  std::vector<finding> findings = check_storage(subject);
  std::erase_if(findings, [](const finding& f) { return f.rule == "one at a time"; });
  CHECK(texts(findings) == "");
}

TEST_CASE("memory_storage does what a storage must that is not durable") {
  storage_under_test<memory_storage> subject;
  subject.durable = false;
  CHECK(texts(check_storage(subject)) == "");
}
