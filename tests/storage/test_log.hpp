// These helpers open and write a log on a file system that can crash.
#pragma once

#include <doctest/doctest.h>

#include <utility>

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

inline void write(test_log& log, const write_batch& batch) {
  const confman::failure appended = log.append(batch);
  REQUIRE_MESSAGE(!appended, appended.what);
  const confman::failure synced = log.sync();
  REQUIRE_MESSAGE(!synced, synced.what);
}

}  // namespace confman_test
