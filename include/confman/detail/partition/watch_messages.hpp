// These messages carry a watch's questions to a replica, and the answers (docs/format/partition_watches.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <variant>

#include "confman/api/core/shared_bytes.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Of the host_message that carries these.
inline constexpr std::uint8_t watch_service_number = 2;
// A replica on another host answers after so long even if nothing has changed: silence means trouble.
inline constexpr std::chrono::milliseconds watch_answer_interval{1000};

// Each question gets one answer, and the next one is asked when that has been dealt with.
struct watch_question {
  std::uint64_t stream_id = 0;  // the asker's name for it, never used twice
  std::uint64_t turn = 0;       // 0 opens the stream
  bool ends = false;            // closes the stream; there is no answer
  // These fields describe the stream in turn 0. In later turns, `what.after` may hold the receipt_for() the
  // previous answer.
  partition_id partition = 0;
  watch_options what{};
};

enum class stream_fate : std::uint8_t {
  goes_on,
  in_part,    // the next answers have the rest of this batch
  gone,       // this host can't go on after this batch; another one may
  compacted,  // the same, since the changes that follow aren't known here one by one
};

struct watch_answer {
  std::uint64_t stream_id = 0;
  std::uint64_t turn = 0;
  stream_fate fate = stream_fate::goes_on;
  bool taken = false;   // `batch` is from a replica; else its `through` says nothing
  watch_batch batch{};  // changes, before, through, from_snapshot and anew
};

using watch_message = std::variant<watch_question, watch_answer>;

// Returns a checksum of the position and the changes in one answer. A duplicate of turn 0 opens a stream
// again, possibly at another revision. The receipt shows whether the asker has the answers of that stream.
[[nodiscard]] CONFMAN_DECL std::uint32_t receipt_for(const watch_batch& page);

[[nodiscard]] CONFMAN_DECL shared_bytes encode_watch_message(const watch_message& what);
// Any bytes give a message, or bad_frame.
[[nodiscard]] CONFMAN_DECL result<watch_message> decode_watch_message(std::string_view bytes);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/watch_messages.ipp"
#endif
