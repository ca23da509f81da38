// These helpers open and write a log on a file system that can crash.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/from_environment.hpp"
#include "storage/crash_file_system.hpp"
#include "storage/log_model.hpp"

namespace confman_test {

using test_log = confman::log<crash_file_system>;

// Opens the log in "data", and requires success.
inline test_log open_log(crash_file_system& fs, confman::recovered_log& found,
                         const confman::log_options& options = small_options()) {
  confman::result<test_log> opened = test_log::open(fs, "data", options, found);
  REQUIRE_MESSAGE(opened, (opened ? "" : opened.error().what));
  return std::move(*opened);
}

inline test_log open_log(crash_file_system& fs, const confman::log_options& options = small_options()) {
  confman::recovered_log found;
  return open_log(fs, found, options);
}

// Opens the log in "data", and expects this refusal.
inline failure refusal(crash_file_system& fs, errc expected,
                       const confman::log_options& options = small_options()) {
  confman::recovered_log found;
  const result<test_log> opened = test_log::open(fs, "data", options, found);
  REQUIRE_FALSE(opened);
  CHECK_MESSAGE(opened.error().code == make_error_code(expected), opened.error().what);
  return opened.error();
}

inline void write(test_log& log, const write_batch& batch) {
  const confman::failure appended = log.append(batch);
  REQUIRE_MESSAGE(!appended, appended.what);
  const confman::failure synced = log.sync();
  REQUIRE_MESSAGE(!synced, synced.what);
}

// Opens the log, closes it again, and returns what it holds.
inline content reopened(crash_file_system& fs, const confman::log_options& options = small_options()) {
  confman::recovered_log found;
  (void)open_log(fs, found, options);
  return content_of(found);
}

// An empty disk, and the model of its log.
struct log_disk {
  // Opens the log, and checks that it holds what the model does.
  test_log open_checked(const confman::log_options& options = small_options()) {
    confman::recovered_log recovered;
    test_log opened = open_log(fs, recovered, options);
    CHECK(content_of(recovered) == model.now());
    return opened;
  }

  crash_file_system fs;
  log_model model;
};

// A new log on an empty disk, and its model.
struct opened_log : log_disk {
  confman::recovered_log found;
  test_log log = open_log(fs, found);
};

inline std::vector<std::string> names_with(const crash_file_system& fs, std::string_view part) {
  std::vector<std::string> found;
  for (const auto& file : fs.image())
    if (file.first.find(part) != std::string::npos) found.push_back(file.first);
  return found;
}

inline bool mentions(const failure& f, std::string_view text) {
  return f.what.find(text) != std::string::npos;
}

// A coin for lose_power(). Of the unsynced changes, 0 keeps none, 1 and 2 keep every other one, and 3 all.
inline std::function<bool()> surviving(unsigned pattern) {
  return [pattern, at = pattern]() mutable { return pattern != 0 && (pattern == 3 || at++ % 2 == 1); };
}

// Gives each seed a Run of 20 lives.
// CONFMAN_LOG_CRASH_SEEDS=n runs n seeds, CONFMAN_LOG_CRASH_FIRST=s begins at seed s.
template <class Run>
void run_crash_seeds(std::uint64_t usual_count) {
  const std::uint64_t begin = from_environment("CONFMAN_LOG_CRASH_FIRST", 1);
  const std::uint64_t seeds = from_environment("CONFMAN_LOG_CRASH_SEEDS", usual_count);
  for (std::uint64_t seed = begin; seed < begin + seeds; ++seed) Run(seed).live(20);
}

}  // namespace confman_test
