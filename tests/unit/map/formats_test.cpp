// Commands and states of a later format: the map stops before them, and takes nothing of them.
#include <doctest/doctest.h>

#include <ostream>
#include <string>
#include <vector>

#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "unit/map/entries.hpp"

using namespace map_test;

namespace {

entry changed(std::uint64_t index, std::size_t place, char byte) {
  entry e = make_entry(index, command(command_kind::put, "/later", "v"));
  std::string bytes(e.payload.view());
  bytes[place] = byte;
  e.payload = shared_bytes::copy(bytes);
  return e;
}

}  // namespace

TEST_CASE("a command of a later format, or of a kind that isn't known, is not applied, nor is what follows") {
  const char later = static_cast<char>(newest_format + 1);
  for (const entry& unknown :
       {changed(2, 0, later), changed(2, 1, 63), changed(2, 1, 16),
        make_entry(2, raising_command(static_cast<format_number>(newest_format + 1)))}) {
    map_state map;
    const std::vector<entry> log = {make_entry(1, command(command_kind::put, "/a", "1")), unknown,
                                    make_entry(3, command(command_kind::put, "/b", "2"))};
    std::size_t answered = 0;
    const std::size_t done = map.apply_all(
        log.size(), [&](std::size_t i) -> const entry& { return log[i]; },
        [&](const entry&, const apply_result& answer) { answered += answer.code ? 0 : 1; });
    CHECK(done == 1);
    CHECK(answered == 1);
    map.publish();
    CHECK(map.revision() == 1);
    CHECK(value_of(map, "/b") == "(absent)");
    const failure why = map.unreadable(log[1]);
    CHECK(why.code == errc::format_unsupported);
    CHECK(why.what.find("entry 2 of term 1") == 0);
    CHECK(why.what.find("a newer confman on this member") != std::string::npos);
    CHECK(why.what.find("nothing is lost") != std::string::npos);
  }
}

TEST_CASE("a raise of the format has nothing but the format") {
  const entry good = make_entry(1, raising_command(2));
  CHECK(encode(*decode(good.payload)) == good.payload);
  for (const std::size_t place : {1u, 2u, 4u, 8u, 15u}) {  // flags, key, value, argument
    std::string bytes(good.payload.view());
    bytes[place] = static_cast<char>(bytes[place] | 0x40);
    CHECK(decode(shared_bytes::copy(bytes)).error().code == errc::bad_command);
  }
}

TEST_CASE("what was malformed in format 1 still changes nothing but the revision") {
  for (const entry& malformed : {changed(1, 0, 0), changed(1, 1, 0), changed(1, 32, 'x'), changed(1, 4, 9)}) {
    map_state map;
    CHECK(map.apply(malformed).code == errc::bad_command);
    CHECK(map.applied().index.value() == 1);
  }
  entry brief;
  brief.term = term_t(1);
  brief.index = log_index(1);
  brief.type = entry_type::command;
  brief.payload = shared_bytes::copy("\x07 no header of any format");
  map_state map;
  CHECK(map.apply(brief).code == errc::bad_command);
}

TEST_CASE("a map that reads a later format follows it, and its snapshot says so") {
  const format_number later = newest_format + 1;
  map_state map({}, max_sessions, later);
  put(map, "/a", "1");
  CHECK(map.format() == oldest_format);
  map.publish();
  const std::uint64_t before = map.read().replica_hash();
  CHECK_FALSE(map.apply(make_entry(2, raising_command(later))).code);
  CHECK(map.format() == later);
  map.publish();
  CHECK(map.read().replica_hash() != before);  // replicas that differ in it are found out

  state_encoder encoder(map.capture());
  std::string block;
  REQUIRE(encoder.next(block));
  state_loader old;
  const failure refused = old.append(block);
  CHECK(refused.code == errc::format_unsupported);
  CHECK(refused.what.find("start a newer confman on this member") != std::string::npos);
  state_loader loader(later);
  CHECK_FALSE(loader.append(block));
  auto loaded = loader.finish();
  REQUIRE(loaded);
  map_state other({}, max_sessions, later);
  other.adopt(*std::move(loaded));
  CHECK(other.format() == later);
  CHECK(other.read().replica_hash() == map.read().replica_hash());
}

TEST_CASE("a state that was never raised is saved as format 1, to the byte that says so") {
  map_state map;
  put(map, "/a", "1");
  map.publish();
  state_encoder encoder(map.capture());
  std::string block;
  REQUIRE(encoder.next(block));
  CHECK(detail::load_integer<std::uint32_t>(block.data() + 9) == 1);
}
