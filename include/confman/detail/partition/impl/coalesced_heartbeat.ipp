#pragma once

#include <string>

#include "confman/detail/partition/coalesced_heartbeat.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

inline constexpr std::uint8_t beat_version = 1;

template <class Archive, class Beat>
void beat_fields(Archive& a, Beat& beat) {
  a(beat.sequence, beat.stopping, beat.mine.boot, beat.mine.number, beat.yours.boot, beat.yours.number,
    beat.marks, beat.group_beats, beat.own_time, beat.cluster_time);
}

CONFMAN_DECL shared_bytes encode_beat(const coalesced_heartbeat& beat) {
  std::string bytes;
  bytes.reserve(64 + sizeof(group_heartbeat) * beat.group_beats.size());
  bounded_writer a(bytes);
  a(beat_version);
  beat_fields(a, beat);
  return shared_bytes::copy(bytes);
}

CONFMAN_DECL result<coalesced_heartbeat> decode_beat(std::string_view bytes) {
  bounded_reader a(bytes);
  std::uint8_t written = 0;
  a(written);
  if (written != beat_version) a.fail("its version is unknown");
  coalesced_heartbeat beat;
  beat_fields(a, beat);
  if (beat.marks) {
    group_id before;
    for (const quiesced_group& mark : *beat.marks) {
      const group_id group = replica_route::unpack(mark.route).group;
      if (std::exchange(before, group) >= group) a.fail("its group ids are not in ascending order");
    }
  }
  // The limit of 36,000 years keeps sums from overflowing.
  const auto check_time = [&a](std::int64_t time) {
    if (time > std::int64_t{1} << 60 || time < -(std::int64_t{1} << 60))
      a.fail("its timestamp is out of range");
  };
  check_time(beat.own_time);
  check_time(beat.cluster_time);
  for (const group_heartbeat& group_beat : beat.group_beats) check_time(group_beat.clock);
  if (!a.complete()) return a.error(errc::bad_frame, "a host's heartbeat can't be read");
  return beat;
}

}  // namespace confman::detail
