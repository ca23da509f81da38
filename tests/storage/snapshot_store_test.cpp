#include <string>
#include <vector>

#include "snapshot_samples.hpp"

using namespace confman_test;
namespace format = confman::detail::snapshot_format;

namespace {

const std::string first_path = "data/snapshot-0000000000000010-0000000000000002.snap";

disk_image one_snapshot(bool compress = false) {
  snapshot_options options = sample_options();
  options.compress = compress;
  return disk_with_snapshot(16, sample_blocks(), options).image();
}

// Changes a number in the header of the snapshot, and corrects the header's checksum.
disk_image with_header_number(disk_image image, std::size_t offset, std::uint32_t value) {
  std::string& bytes = image[first_path];
  const std::size_t head = *format::header_size(bytes);
  confman::detail::log_format::put(bytes.data() + offset, value);
  confman::detail::log_format::put(bytes.data() + head - 4,
                                   confman::detail::crc32c(std::string_view(bytes).substr(0, head - 4)));
  return image;
}

}  // namespace

TEST_CASE("a snapshot is found again with its description, size and digest, block for block") {
  crash_file_system fs;
  snapshot_info made;
  {
    test_store store = open_store(fs);
    CHECK(store.newest() == nullptr);
    const result<snapshot_info> saved = save(store, sample_meta(16), sample_blocks());
    REQUIRE(saved);
    made = *saved;
  }
  fs.lose_power([] { return false; });
  test_store store = open_store(fs);
  REQUIRE(store.newest() != nullptr);
  CHECK(store.newest()->meta == sample_meta(16));
  CHECK(store.newest()->path == first_path);
  CHECK(store.newest()->bytes == fs.image().at(first_path).size());
  CHECK(store.newest()->bytes == made.bytes);
  CHECK(store.newest()->raw_bytes == 6101);
  CHECK(store.newest()->digest == made.digest);
  const auto blocks = load_newest(store);
  REQUIRE_MESSAGE(blocks, (blocks ? "" : blocks.error().what));
  CHECK(*blocks == sample_blocks());
}

TEST_CASE("save, load, save gives the same bytes, in another directory and at another time too") {
  for (const bool compress : {false, true}) {
    const disk_image first = one_snapshot(compress);
    crash_file_system fs(first);
    snapshot_options options = sample_options();
    options.compress = compress;
    test_store store = open_store(fs, options);
    const auto blocks = load_newest(store);
    REQUIRE(blocks);
    const snapshot_meta meta = store.newest()->meta;
    crash_file_system other;
    test_store again = open_store(other, options);
    REQUIRE(save(again, meta, *blocks));
    CHECK(other.image() == first);
    CHECK(again.newest()->digest == store.newest()->digest);
  }
}

TEST_CASE("the digest names the content: another place, block or order of blocks has another") {
  const auto digest = [](const snapshot_meta& meta, const std::vector<std::string>& blocks) {
    opened_store fresh;
    return save(fresh.store, meta, blocks)->digest;
  };
  const std::uint64_t one = digest(sample_meta(16), {"aa", "b"});
  CHECK(digest(sample_meta(16), {"aa", "b"}) == one);
  CHECK(digest(sample_meta(17), {"aa", "b"}) != one);
  CHECK(digest(sample_meta(16), {"b", "aa"}) != one);
  CHECK(digest(sample_meta(16), {"aa", "c"}) != one);
  CHECK(digest(sample_meta(16), {"aab"}) != one);
  CHECK(digest(sample_meta(16), {}) != one);
}

TEST_CASE("any byte of a snapshot flipped, zeroed or cut off is refused with file and offset") {
  for (const bool compress : {false, true}) {
    const disk_image good = one_snapshot(compress);
    const std::string& bytes = good.at(first_path);
    const auto refused = [&](const std::string& bad) {
      disk_image image = good;
      image[first_path] = bad;
      crash_file_system fs(image);
      test_store store = open_store(fs);
      failure f;
      if (store.newest() == nullptr) {
        REQUIRE(store.damaged().size() == 1);
        f = store.damaged().front();
      } else {
        const auto blocks = load_newest(store);
        if (blocks) return false;
        f = blocks.error();
      }
      REQUIRE(fs.image() == image);
      REQUIRE(f.code == make_error_code(errc::snapshot_damaged));
      REQUIRE(mentions(f, first_path + " at offset "));
      return true;
    };
    CHECK_FALSE(refused(bytes));
    for (std::size_t at = 0; at < bytes.size(); ++at) {
      for (const int mask : {1, 0x80}) {
        std::string bad = bytes;
        bad[at] = static_cast<char>(bad[at] ^ mask);
        REQUIRE_MESSAGE(refused(bad), "byte " << at << " flipped with " << mask);
      }
      if (bytes[at] != 0) {
        std::string bad = bytes;
        bad[at] = '\0';
        REQUIRE_MESSAGE(refused(bad), "byte " << at << " zeroed");
      }
      REQUIRE_MESSAGE(refused(bytes.substr(0, at)), "cut at " << at);
    }
    CHECK(refused(bytes + '\0'));
  }
}

TEST_CASE("blocks that changed places, were repeated or left out are refused") {
  const std::string good = disk_with_snapshot(16, {"aaaa", "bbbb", "cccc"}).image().at(first_path);
  const std::size_t step = format::block_head_bytes + 4;
  const std::size_t begin = good.size() - format::footer_bytes - 3 * step;
  const auto loads = [&](const std::string& bytes) {
    crash_file_system other(disk_image{{first_path, bytes}});
    test_store store = open_store(other);
    return static_cast<bool>(load_newest(store));
  };
  const std::string head = good.substr(0, begin), a = good.substr(begin, step),
                    b = good.substr(begin + step, step), c = good.substr(begin + 2 * step, step),
                    foot = good.substr(begin + 3 * step);
  CHECK(loads(head + a + b + c + foot));
  CHECK_FALSE(loads(head + b + a + c + foot));
  CHECK_FALSE(loads(head + a + b + foot));
  CHECK_FALSE(loads(head + a + b + b + c + foot));
  CHECK_FALSE(loads(head + foot));
}

TEST_CASE("the older of two snapshots is used when the newest is damaged, and a third replaces both") {
  crash_file_system fs;
  snapshot_options options = sample_options();
  options.keep = 2;
  {
    test_store store = open_store(fs, options);
    REQUIRE(save(store, sample_meta(16), {"old"}));
    REQUIRE(save(store, sample_meta(32), {"new"}));
    CHECK(store.all().size() == 2);
  }
  disk_image image = fs.image();
  const std::string newest = "data/snapshot-0000000000000020-0000000000000002.snap";
  image[newest][0] = 'X';
  crash_file_system damaged(image);
  test_store store = open_store(damaged, options);
  REQUIRE(store.newest() != nullptr);
  CHECK(store.newest()->meta.at.index == log_index(16));
  REQUIRE(store.damaged().size() == 1);
  CHECK(mentions(store.damaged().front(), newest));
  CHECK(damaged.image().count(newest) == 1);  // evidence, until there is a newer one
  REQUIRE(save(store, sample_meta(48), {"newer"}));
  CHECK(damaged.image().count(newest) == 0);
  CHECK(store.damaged().empty());
  CHECK(store.all().size() == 2);
}

// Seed 7285 of the simulation: the removals weren't durable, and eight snapshots lay there after as many
// losses of power.
TEST_CASE("a host that loses power after each snapshot keeps no more of them each time") {
  crash_file_system fs;
  for (std::uint64_t i = 1; i <= 5; ++i) {
    {
      test_store store = open_store(fs);
      CHECK(store.all().size() <= 1);
      REQUIRE(save(store, sample_meta(16 * i), sample_blocks()));
    }
    fs.lose_power([] { return false; });
  }
  CHECK(open_store(fs).all().size() == 1);
  CHECK(fs.image().size() <= 2);
}

TEST_CASE_FIXTURE(opened_store,
                  "older snapshots are removed after the new one is durable, and an open reader goes on") {
  REQUIRE(save(store, sample_meta(16), sample_blocks()));
  result<test_reader> reader = store.read(sample_meta(16).at);
  REQUIRE(reader);
  REQUIRE(save(store, sample_meta(32), {"new"}));
  CHECK(names_with(fs, ".snap").size() == 1);
  const auto blocks = load(*reader);
  REQUIRE_MESSAGE(blocks, (blocks ? "" : blocks.error().what));
  CHECK(*blocks == sample_blocks());
  CHECK_FALSE(store.read(sample_meta(16).at));
}

TEST_CASE_FIXTURE(
    opened_store,
    "a writer that is not committed leaves nothing, and a killed one's file is removed at the next open") {
  {
    auto writer = store.begin(sample_meta(16));
    REQUIRE(writer);
    REQUIRE_FALSE(writer->write("begun"));
    CHECK(names_with(fs, ".tmp").size() == 1);
    fs.lose_power([] { return true; });
    CHECK(names_with(fs, ".tmp").size() == 1);
    test_store next = open_store(fs);
    CHECK(names_with(fs, ".tmp").empty());
  }
  {
    auto writer = store.begin(sample_meta(16));
    REQUIRE(writer);
    REQUIRE_FALSE(writer->write("begun"));
  }
  CHECK(fs.image().empty());
}

TEST_CASE(
    "a full disk fails the snapshot at any byte, frees its space, and the log and the next snapshot go on") {
  const crash_file_system whole = disk_with_snapshot(16, sample_blocks());
  const std::size_t size = whole.image().at(first_path).size();
  for (std::size_t space = 0; space < size; space += 61) {
    crash_file_system fs;
    fs.space = space;
    test_store store = open_store(fs);
    const result<snapshot_info> saved = save(store, sample_meta(16), sample_blocks());
    REQUIRE_FALSE(saved);
    REQUIRE(saved.error().code == make_error_code(errc::storage_failed));
    REQUIRE(mentions(saved.error(), "No space left"));
    REQUIRE(mentions(saved.error(), "the log and earlier snapshots are unchanged"));
    REQUIRE(fs.image().empty());
    REQUIRE(store.newest() == nullptr);
    fs.space = size;
    REQUIRE(save(store, sample_meta(16), sample_blocks()));
  }
}

TEST_CASE_FIXTURE(
    opened_store,
    "a failed sync fails the snapshot for good: it gets no name, and a retry writes a new file") {
  auto writer = store.begin(sample_meta(16));
  REQUIRE(writer);
  REQUIRE_FALSE(writer->write("block"));
  fs.failing_sync = 1;
  CHECK(writer->commit().error().code == make_error_code(errc::storage_failed));
  CHECK(writer->commit().error().code ==
        make_error_code(errc::storage_failed));  // a second sync would succeed
  CHECK(writer->write("more").code == make_error_code(errc::storage_failed));
  CHECK(fs.image().empty());
  REQUIRE(save(store, sample_meta(16), {"block"}));
  fs.lose_power([] { return false; });
  test_store again = open_store(fs);
  CHECK(load_newest(again));
}

TEST_CASE("a large snapshot is synced as it grows, so that no sync has much to do") {
  crash_file_system fs;
  snapshot_options options = sample_options();
  options.sync_bytes = 10000;
  test_store store = open_store(fs, options);
  auto writer = store.begin(sample_meta(16));
  REQUIRE(writer);
  for (int i = 0; i < 100; ++i) REQUIRE_FALSE(writer->write(std::string(1000, 'a')));
  CHECK(fs.syncs >= 9);
  CHECK(fs.syncs <= 11);
  REQUIRE(writer->commit());
}

TEST_CASE_FIXTURE(opened_store, "blocks of an impossible size are refused") {
  for (const std::size_t size : {std::size_t{0}, format::max_block_bytes + 1}) {
    auto writer = store.begin(sample_meta(16));
    REQUIRE(writer);
    const failure refused = writer->write(std::string(size, 'a'));
    CHECK(refused.code == errc::bad_option);
    CHECK(mentions(refused, "must have 1 to 262144 bytes, not " + std::to_string(size)));
  }
  const std::vector<std::string> largest = {std::string(format::max_block_bytes, 'a')};
  REQUIRE(save(store, sample_meta(16), largest));
  CHECK(*load_newest(store) == largest);
}

TEST_CASE_FIXTURE(opened_store, "a description that makes no sense is refused before a file is made") {
  CHECK(store.begin(sample_meta(0)).error().code == make_error_code(errc::bad_option));
  snapshot_meta nobody = sample_meta(16);
  nobody.members = {};
  CHECK(store.begin(nobody).error().code == make_error_code(errc::bad_option));
  snapshot_meta crowd = sample_meta(16);
  for (std::uint64_t id = 10; id < 267; ++id)
    crowd.members.learners.push_back({node_id(id), {}, std::string(0xffff, 'a'), 0});
  const failure too_large = store.begin(crowd).error();
  CHECK(too_large.code == errc::value_too_large);
  CHECK(mentions(too_large, "at most 16777216 are allowed: the members' addresses are too long"));
  CHECK(fs.image().empty());
}

TEST_CASE("a snapshot of another cluster or group, a newer format and a wrong name are refused") {
  const disk_image image = one_snapshot();
  crash_file_system fs(image);
  snapshot_options options = sample_options();
  options.cluster = confman::cluster_id(8);
  CHECK(test_store::open(fs, "data", options).error().code == make_error_code(errc::wrong_cluster));
  options = sample_options();
  options.group = confman::group_id(4);
  CHECK(mentions(test_store::open(fs, "data", options).error(), "group 3"));
  const auto patched = [&image](std::size_t offset, std::uint32_t value) {
    const disk_image newer = with_header_number(image, offset, value);
    crash_file_system other(newer);
    const auto store = test_store::open(other, "data", sample_options());
    CHECK(other.image() == newer);
    return store ? failure() : store.error();
  };
  CHECK(patched(8, 2).code == make_error_code(errc::format_unsupported));
  CHECK(mentions(patched(8, 2), "version 2, but this build reads version 1"));
  CHECK(patched(32, 9).code == make_error_code(errc::format_unsupported));  // compressed in another way
  crash_file_system renamed(
      disk_image{{"data/snapshot-0000000000000011-0000000000000002.snap", image.at(first_path)}});
  test_store store = open_store(renamed);
  CHECK(store.newest() == nullptr);
  CHECK(mentions(store.damaged().front(), "it contains the snapshot at 2:16, not the one at 2:17"));
}

TEST_CASE("snapshot store: a partly received file of a newer format is removed instead of resumed") {
  const std::string bytes = with_header_number(one_snapshot(), 8, 2).at(first_path);
  const format::partial_key key{sample_meta(16).at, 1, bytes.size()};
  crash_file_system fs(disk_image{{"data/" + format::partial_name(key), bytes}});
  const failure refused = open_store(fs).receive(key.at, key.digest, key.bytes).error();
  CHECK(refused.code == errc::format_unsupported);
  CHECK(mentions(refused, "has format version 2, but this build reads version 1"));
  CHECK(fs.image().empty());
}

TEST_CASE("compressed snapshots are smaller, or refused by a build that can't read them") {
  const auto size = [](bool compress) { return one_snapshot(compress).at(first_path).size(); };
  if (confman::detail::zstd_available()) {
    CHECK(size(true) + 2800 < size(false));
    return;
  }
  CHECK(size(true) == size(false));  // not asked for what it can't do
  crash_file_system fs(with_header_number(one_snapshot(), 32, 1));
  const auto store = test_store::open(fs, "data", sample_options());
  REQUIRE_FALSE(store);
  CHECK(store.error().code == make_error_code(errc::format_unsupported));
  CHECK(mentions(store.error(), "CONFMAN_ZSTD"));
}

TEST_CASE("impossible options of a snapshot store are refused") {
  crash_file_system fs;
  const auto refused = [&fs](auto change) {
    snapshot_options options = sample_options();
    change(options);
    const auto store = test_store::open(fs, "data", options);
    return store.error().code == errc::bad_option && mentions(store.error(), "must not be 0");
  };
  CHECK(refused([](snapshot_options& o) { o.cluster = {}; }));
  CHECK(refused([](snapshot_options& o) { o.keep = 0; }));
  CHECK(refused([](snapshot_options& o) { o.sync_bytes = 0; }));
  CHECK_FALSE(refused([](snapshot_options& o) { o.group = {}; }));
}
