// The contract of each platform's file system.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "confman/detail/storage/snapshot_backup.hpp"
#include "confman/storage/file_system.hpp"
#include "scratch.hpp"
#include "snapshot_samples.hpp"

using namespace confman_test;
using confman::native_file_system;
using confman::recovered_log;
using native_log = confman::log<native_file_system>;

TEST_CASE_FIXTURE(real_disk, "a gather write of more pieces than the kernel takes at once arrives in order") {
  result<native_file_system::file> f = fs.open_file(dir / "f", open_mode::create);
  REQUIRE(f);
  std::vector<std::string> parts;
  std::string expected = "head";
  for (std::size_t i = 0; i < 3000; ++i) parts.emplace_back(i % 7, static_cast<char>('a' + i % 26));
  std::vector<std::string_view> pieces;
  for (const std::string& part : parts) {
    pieces.emplace_back(part);
    expected += part;
  }
  const std::string_view head = "head";
  CHECK_FALSE(fs.write(*f, 0, {&head, 1}));
  CHECK_FALSE(fs.write(*f, 4, pieces));
  CHECK_FALSE(fs.sync(*f));
  CHECK(read_all(fs, *f) == expected);
}

TEST_CASE_FIXTURE(real_disk, "files are filled, cut, renamed, listed and removed") {
  const std::string deep = dir / "a/b//c/";
  REQUIRE_FALSE(fs.make_directory(deep));
  REQUIRE_FALSE(fs.make_directory(deep));
  result<native_file_system::file> f = fs.open_file(deep + "x", open_mode::create);
  REQUIRE(f);
  CHECK_FALSE(fs.zero_fill(*f, 3, 3'000'001));
  CHECK(read_all(fs, *f) == std::string(3'000'004, '\0'));
  CHECK_FALSE(fs.resize(*f, 10));
  CHECK(*fs.size(*f) == 10u);
  std::array<char, 16> buffer{};
  CHECK(*fs.read(*f, 4, buffer) == 6u);
  CHECK(*fs.read(*f, 40, buffer) == 0u);
  CHECK_FALSE(fs.rename(deep + "x", deep + "y"));
  CHECK_FALSE(fs.sync_directory(deep));
  CHECK(*fs.list_directory(deep) == std::vector<std::string>{"y"});
  CHECK_FALSE(fs.remove(deep + "y"));
  CHECK(fs.list_directory(deep)->empty());
}

TEST_CASE_FIXTURE(real_disk, "a log on a real disk is found again after each reopening") {
  log_model model;
  std::mt19937_64 random(11);
  for (std::uint64_t boot = 1; boot <= 6; ++boot) {
    recovered_log found;
    result<native_log> log = native_log::open(fs, dir / "log", small_options(), found);
    REQUIRE_MESSAGE(log, (log ? "" : log.error().what));
    CHECK(found.boot == boot);
    CHECK(content_of(found) == model.now());
    for (int i = 0; i < 20; ++i) {
      REQUIRE_FALSE(log->append(model.random_batch(random, 20000)));
      REQUIRE_FALSE(log->sync());
    }
  }
}

TEST_CASE("an append that begins a block writes all of it, and never beyond its segment") {
  struct watched_file_system : native_file_system {
    failure write(file& f, std::uint64_t offset, std::span<const std::string_view> pieces) {
      begin = end = offset;
      for (const std::string_view piece : pieces) end += piece.size();
      file_end = *size(f);
      return native_file_system::write(f, offset, pieces);
    }
    std::uint64_t begin = 0, end = 0, file_end = 0;  // of the last write
  } fs;
  constexpr std::uint64_t block = native_file_system::block_bytes;
  const scratch dir;
  log_model model;
  std::mt19937_64 random(5);
  confman::log_options options = small_options();
  options.segment_bytes = 5 * block + 2048;
  int begun = 0;
  for (int boot = 0; boot < 3; ++boot) {
    recovered_log found;
    auto log = confman::log<watched_file_system>::open(fs, dir / "log", options, found);
    REQUIRE(log);
    CHECK(content_of(found) == model.now());
    for (int i = 0; i < 60; ++i) {
      REQUIRE_FALSE(log->append(model.random_batch(random, 3000)));
      if (fs.begin != 0 && (fs.begin - 1) / block != (fs.end - 1) / block) {
        ++begun;
        CHECK(fs.end == std::min((fs.end + block - 1) / block * block, fs.file_end));
      }
      REQUIRE_FALSE(log->sync());
    }
  }
  CHECK(begun > 5);
}

TEST_CASE_FIXTURE(real_disk, "another thread makes the next segments while the log is written") {
  log_model model;
  recovered_log found;
  {
    confman::log_options options = small_options();
    options.segment_bytes = 1 << 16;
    result<native_log> log = native_log::open(fs, dir / "log", options, found);
    REQUIRE(log);
    log->prepare_beside();
    std::atomic<bool> ended{false};
    std::thread other([&] {
      while (!ended) (void)log->prepare();
    });
    failure f;
    for (int i = 0; i < 200 && !f; ++i) {
      f = log->append(model.batch({std::string(4000, 'a')}));
      if (!f) f = log->sync();
    }
    ended = true;
    other.join();
    CHECK_MESSAGE(!f, f.what);
    CHECK(log->segment_count() > 10);
  }
  REQUIRE(native_log::open(fs, dir / "log", small_options(), found));
  CHECK(content_of(found) == model.now());
}

TEST_CASE_FIXTURE(real_disk, "a file that is there is never replaced by a new one") {
  for (const char* name : {"first", "second"}) REQUIRE(fs.open_file(dir / name, open_mode::create));
  CHECK_FALSE(fs.rename_new(dir / "first", dir / "backup"));
  CHECK(fs.rename_new(dir / "second", dir / "backup").code == make_error_code(errc::bad_option));
  CHECK(confman::detail::name_is_taken(dir / "second"));
  CHECK_FALSE(confman::detail::name_is_taken(dir / "first"));
}

TEST_CASE_FIXTURE(real_disk, "empty, short and long pieces are written in order") {
  native_file_system::file f = make_file(fs, dir / "f", "");
  const std::string longer(70'000, 'l'), longest((16 << 20) + 5, 'm');
  const std::string_view pieces[] = {"", "a", longer, "b", "", "c", longest, "d", ""};
  CHECK(fs.write(f, 0, pieces).what == "");
  CHECK(bool(read_all(fs, f) == "a" + longer + "bc" + longest + "d"));
}

TEST_CASE_FIXTURE(real_disk, "offsets have more than 32 bits, and the highest are refused") {
  native_file_system::file f = make_file(fs, dir / "f", "head");
  make_sparse(f);
  constexpr std::uint64_t offset = (std::uint64_t{1} << 32) + 1;
  const std::string_view tail = "tail";
  REQUIRE(fs.write(f, offset, {&tail, 1}).what == "");
  CHECK(*fs.size(f) == offset + 4);
  REQUIRE_FALSE(fs.resize(f, offset + 3));
  std::array<char, 4> bytes{};
  CHECK(std::string_view(bytes.data(), *fs.read(f, offset, bytes)) == "tai");
  CHECK(std::string_view(bytes.data(), *fs.read(f, 0, bytes)) == "head");
  CHECK(fs.write(f, ~std::uint64_t{0}, {&tail, 1}).code == errc::storage_failed);
  CHECK(fs.read(f, ~std::uint64_t{1}, bytes).error().code == errc::storage_failed);
  CHECK(*fs.size(f) == offset + 3);
}

TEST_CASE_FIXTURE(real_disk, "threads read and write one file, each at its own offsets") {
  native_file_system::file f = make_file(fs, dir / "f", "");
  std::atomic<int> wrong{0};
  std::vector<std::thread> threads;
  for (std::uint64_t own = 0; own < 4; ++own)
    threads.emplace_back([&, own] {
      for (std::uint64_t i = 0; i < 200; ++i) {
        const char letter = static_cast<char>('a' + own);
        const std::string_view piece(&letter, 1);
        char back = 0;
        if (fs.write(f, 4 * i + own, {&piece, 1}) || !fs.read(f, 4 * i + own, {&back, 1}) || back != letter)
          ++wrong;
      }
    });
  for (std::thread& each : threads) each.join();
  CHECK(wrong == 0);
  std::string expected;
  for (int i = 0; i < 200; ++i) expected += "abcd";
  CHECK(read_all(fs, f) == expected);
}

TEST_CASE_FIXTURE(
    real_disk, "an open file can be renamed and removed: it stays readable, and its name is free at once") {
  native_file_system::file old = make_file(fs, dir / "first", "old");
  (void)make_file(fs, dir / "second", "replaced");
  CHECK(fs.rename(dir / "first", dir / "second").what == "");
  CHECK(read_all(fs, dir / "second") == "old");
  CHECK(fs.remove(dir / "second").what == "");
  CHECK(fs.list_directory(dir.path())->empty());
  CHECK_FALSE(fs.open_file(dir / "second", open_mode::existing));
  (void)make_file(fs, dir / "second", "n");
  CHECK(read_all(fs, old) == "old");
  old = {};
  CHECK(read_all(fs, dir / "second") == "n");
  const std::filesystem::directory_iterator all(*confman::detail::to_path(dir.path()));
  CHECK(std::distance(all, {}) == 1);
}

TEST_CASE_FIXTURE(real_disk, "what is missing, or of the wrong kind, is a failure of the storage") {
  (void)make_file(fs, dir / "file", "");
  for (const failure& f :
       {fs.open_file(dir / "missing", open_mode::existing).error(), fs.remove(dir / "missing"),
        fs.rename(dir / "missing", dir / "other"), fs.list_directory(dir / "missing").error(),
        fs.sync_directory(dir / "missing"), fs.lock(dir / "missing/LOCK").error()}) {
    CHECK(f.code == errc::storage_failed);
    CHECK(f.what.find(dir / "missing") != std::string::npos);
    CHECK_MESSAGE(f.what.ends_with("check the configured data directory"), f.what);
  }
  for (const char* name : {"file", "file/below"})
    CHECK(fs.make_directory(dir / name).what.find("is a file, not a directory") != std::string::npos);
  CHECK(fs.list_directory(dir / "file").error().code == errc::storage_failed);
}

TEST_CASE_FIXTURE(real_disk, "a log, its snapshots and a backup have paths of more than 260 characters") {
  const std::string deep = dir / (std::string(150, 'a') + "/\xf0\x9f\x98\x80" + std::string(150, 'b'));
  log_model model;
  recovered_log found;
  {
    native_log log = *native_log::open(fs, deep + "/data", small_options(), found);
    for (int i = 0; i < 10; ++i) REQUIRE_FALSE(log.append(model.batch({std::string(1000, 'a')})));
    REQUIRE_FALSE(log.sync());
    CHECK(log.check_place().what == "");
    auto store =
        *confman::detail::snapshot_store<native_file_system>::open(fs, deep + "/data", sample_options());
    auto writer = *store.begin(sample_meta(5));
    REQUIRE_FALSE(writer.write("block"));
    const confman::detail::snapshot_info made = *writer.commit();
    CHECK(confman::detail::export_snapshot(store, made.meta.at, deep + "/backup").what == "");
    CHECK(read_all(fs, deep + "/backup") == read_all(fs, made.path));
  }
  REQUIRE(native_log::open(fs, deep + "/data", small_options(), found));
  CHECK(content_of(found) == model.now());
}

TEST_CASE_FIXTURE(real_disk, "a directory whose identity is removed under a log is missed") {
  recovered_log found;
  const native_log log = *native_log::open(fs, dir / "data", small_options(), found);
  CHECK_FALSE(log.check_place());
  REQUIRE_FALSE(fs.remove(dir / "data/identity"));
  CHECK(log.check_place().code == errc::directory_lost);
}

TEST_CASE_FIXTURE(real_disk, "a directory with nothing but what the system puts there is new") {
  for (const std::string_view name : confman::detail::names_of_the_system)
    REQUIRE_FALSE(fs.make_directory(dir / std::string(name)));
  recovered_log found;
  CHECK(native_log::open(fs, dir.path(), small_options(), found).error().what == "");
}

TEST_CASE("paths are looked at, copied and removed, however long") {
  using namespace confman::detail;
  const scratch dir;
  native_file_system fs;
  const std::string top = dir / std::string(200, 'a'), inner = top + "/" + std::string(200, 'b');
  CHECK(kind_of_file(inner) == file_kind::missing);
  CHECK(why_not_writable(inner) != "");
  CHECK(modified_at(inner).count() == 0);
  REQUIRE_FALSE(fs.make_directory(inner));
  CHECK(kind_of_file(inner) == file_kind::directory);
  CHECK(why_not_writable(inner) == "");
  (void)make_file(fs, inner + "/f", "bytes");
  CHECK(kind_of_file(inner + "/f") == file_kind::regular);
  CHECK(modified_at(inner + "/f").count() > 1'600'000'000);  // 2020
  CHECK(modified_at(inner + "/f").count() < 4'100'000'000);  // 2099
  CHECK(copy_to_new_file(inner + "/f", inner + "/g") == "");
  CHECK(copy_to_new_file(inner + "/f", inner + "/g") != "");
  CHECK(read_all(fs, inner + "/g") == "bytes");
  remove_tree(top);
  CHECK_FALSE(name_is_taken(top));
}
