// The disk's threads beside a real directory: what they notice without being asked, and what they survive.
#include "confman/detail/disk/disk_queue.hpp"

#include <doctest/doctest.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <filesystem>
#include <future>
#include <new>
#include <string>

#include "confman/detail/storage/log_traits.hpp"
#include "lib/temporary_directory.hpp"

#if defined(__MINGW32__)
// In this file Asio comes before <pthread.h>, in most others after it. If that decided which threads Asio
// uses, the linker would mix the two kinds, and close() would not wait for the disk's thread.
TEST_CASE("Asio uses the same kind of threads in every file") {
#if !defined(ASIO_HAS_PTHREADS)
  FAIL("ASIO_HAS_PTHREADS is missing: see cmake/confman-dependencies.cmake");
#endif
}
#endif

namespace {

using confman::errc;
using confman::failure;
using file_log = confman::log<confman::native_file_system>;
using queue = confman::detail::disk_queue<file_log>;
using traits = confman::storage_traits<file_log>;

struct fixture {
  fixture() {
    options.cluster = confman::cluster_id(1);
    options.node = confman::node_id(1);
    options.fresh_incarnation = confman::incarnation_id(9);
    options.segment_bytes = 1 << 16;
  }
  ~fixture() { disk.close(); }
  void open() {
    bool opened = false;
    disk.open(
        io.get_executor(), [this] { return traits::open(top + "/data", options, found); },
        [&](const failure& f) {
          CHECK_MESSAGE(!f, f.what);
          opened = true;
        });
    run_until(opened);
  }
  void run_until(const bool& done) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!done && std::chrono::steady_clock::now() < end) io.run_one_for(std::chrono::seconds(1));
    REQUIRE(done);
  }

  asio::io_context io;
  asio::executor_work_guard<asio::io_context::executor_type> work{io.get_executor()};
  const confman::testing::temporary_directory directory;
  const std::string top = directory.path();
  confman::log_options options;
  confman::recovered_log found;
  queue disk;
};

}  // namespace

#if !defined(_WIN32)  // where nobody can move a directory that is in use
TEST_CASE("an idle disk notices that its directory is gone, and nothing is written after that") {
  fixture f;
  f.open();
  bool told = false;
  f.disk.on_notice(f.io.get_executor(), [&](const failure& what, bool ends) {
    CHECK(what.code == make_error_code(errc::directory_lost));
    CHECK(ends);
    told = true;
  });
  std::filesystem::rename(f.top + "/data", f.top + "/elsewhere");
  f.run_until(told);
  bool written = false;
  confman::write_batch batch;
  batch.state = confman::hard_state{confman::term_t(1), confman::node_id(1), confman::log_index(0)};
  f.disk.write(f.io.get_executor(), std::move(batch), [&](confman::write_seq, const failure& error) {
    CHECK(error.code == make_error_code(errc::directory_lost));
    written = true;
  });
  f.run_until(written);
}
#endif

TEST_CASE("a start without enough memory ends in an error") {
  fixture f;
  bool opened = false;
  f.disk.open(
      f.io.get_executor(), []() -> confman::result<std::unique_ptr<file_log>> { throw std::bad_alloc(); },
      [&](const failure& error) {
        CHECK(error.code == std::errc::not_enough_memory);
        CHECK(error.what.find("open the data directory") != std::string::npos);
        opened = true;
      });
  f.run_until(opened);
}

TEST_CASE("only the latest of the waiting jobs runs, and close() does not drop it") {
  fixture f;
  f.open();
  std::promise<void> begun, gate;
  const std::future<void> opened = gate.get_future();
  std::string ran;
  const auto run = [&](char name) {
    const auto job = [&, name] {
      ran += name;
      if (name != 'a') return failure();
      begun.set_value();
      opened.wait();
      return failure();
    };
    f.disk.run_latest(f.io.get_executor(), job, [](const failure&) {});
  };
  const std::future<void> running = begun.get_future();
  run('a');
  running.wait();
  run('b');
  run('c');
  gate.set_value();
  f.disk.close();
  CHECK(ran == "ac");
}
