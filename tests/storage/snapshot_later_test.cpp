// Snapshot files that a later confman wrote.
#include <doctest/doctest.h>

#include <string>
#include <string_view>

#include "confman/detail/storage/snapshot_format.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

TEST_CASE("a description of a later format is no damage: nobody is told to remove the file") {
  using namespace confman;
  using namespace confman::detail;
  snapshot_format::header head;
  head.cluster = cluster_id(7);
  head.group = group_id(1);
  head.meta.at = {term_t(1), log_index(5)};
  head.meta.members.incoming = {{node_id(1), incarnation_id(101)}};
  const auto sound = snapshot_format::encode(head);
  REQUIRE(sound);
  REQUIRE(snapshot_format::decode_header(*sound, "file"));
  constexpr std::size_t description = 40, configuration = description + 1 + 4 * 8;
  for (const std::size_t format : {description, configuration}) {
    std::string later = *sound;
    REQUIRE(later[format] == 1);
    later[format] = 2;
    const std::size_t body = later.size() - 4;
    detail::store_integer(later.data() + body, crc32c(std::string_view(later).substr(0, body)));
    const auto refused = snapshot_format::decode_header(later, "file");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code == errc::format_unsupported);
    CHECK(refused.error().what.find("start the version that wrote it") != std::string::npos);
  }
}
