// Tracks the progress of a client's watch, so that any member can resume it. It uses no I/O and no clock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"

namespace confman::detail {

// Roughly what an entry takes in a client's memory.
[[nodiscard]] inline std::size_t client_bytes(const map_entry& entry) noexcept {
  return sizeof entry + (entry ? entry->heap_bytes() : 0);
}
[[nodiscard]] inline std::size_t client_bytes(const change& c) noexcept {
  return sizeof c + client_bytes(c.entry) + client_bytes(c.erasure);
}

[[nodiscard]] inline std::size_t client_bytes(const watch_batch& batch) noexcept {
  std::size_t bytes = 0;
  for (const change& c : batch.changes) bytes += client_bytes(c);
  for (const map_entry& before : batch.before) bytes += client_bytes(before);
  return bytes;
}

template <class T>
void append_all(std::vector<T>& to, std::vector<T>&& more) {
  to.insert(to.end(), std::make_move_iterator(more.begin()), std::make_move_iterator(more.end()));
}

// A difference comes in parts, and with some of them a consumer would hold the state of no revision: no other
// member could go on from there. So the parts are kept here until the last one has come.
class watch_position {
 public:
  // `after`: nothing for "from now on". `seen`: the newest revision that the client knew then.
  watch_position(std::optional<std::uint64_t> after, std::uint64_t seen) noexcept
      : after_(after), seen_(seen) {}

  // A new stream begins: after what?
  [[nodiscard]] std::optional<std::uint64_t> resume() {
    parts_.reset();
    bytes_ = 0;
    return after_;
  }
  // The revisions so far were another cluster's. True: the watch had one, and will be told all keys anew.
  [[nodiscard]] bool forget() noexcept {
    seen_ = 0;
    if (after_) after_ = never_reached;
    return after_.has_value();
  }
  // Nothing: no member has said yet what "now" is.
  [[nodiscard]] std::optional<std::uint64_t> after() const noexcept { return after_; }
  [[nodiscard]] std::size_t kept_bytes() const noexcept { return bytes_; }
  [[nodiscard]] bool is_in_difference() const noexcept { return parts_.has_value(); }

  // Takes the stream's next batch, and appends what the consumer is to get. False: this member's "now" is
  // behind what the client has seen, and the stream has to begin again.
  [[nodiscard]] bool take(watch_batch&& batch, std::vector<watch_batch>& ready) {
    if (!after_ && !batch.error) {
      after_ = std::max(batch.through, seen_);
      return batch.through >= seen_;
    }
    failure error = std::exchange(batch.error, {});
    const std::uint64_t restart_at = std::exchange(batch.restart_at, 0);
    const std::uint64_t through = batch.through;
    if (batch.from_snapshot || batch.anew) {
      keep(std::move(batch));
      if (through != 0) complete(through, ready);
    } else if (through != 0) {
      if (!parts_ && through <= after_) batch.changes.clear();  // an answer that comes a second time
      if (parts_) complete(batch.changes.empty() ? through : batch.changes.front().revision() - 1, ready);
      after_ = std::max(after_.value_or(0), through);
      if (!batch.changes.empty()) ready.push_back(std::move(batch));
    }
    if (error) ready.push_back(last(std::move(error), restart_at));
    return true;
  }

  // The batch that ends the watch.
  [[nodiscard]] watch_batch last(failure error, std::uint64_t restart_at = 0) const {
    watch_batch batch;
    batch.through = after_.value_or(0);
    batch.error = std::move(error);
    batch.restart_at = restart_at;
    return batch;
  }

 private:
  static constexpr std::uint64_t never_reached = std::uint64_t{1} << 62;

  void keep(watch_batch&& part) {
    if (part.anew) bytes_ = 0;
    bytes_ += client_bytes(part);
    if (!parts_ || part.anew) {
      parts_ = std::move(part);
      return;
    }
    append_all(parts_->changes, std::move(part.changes));
    append_all(parts_->before, std::move(part.before));
    parts_->first = parts_->last = std::max(parts_->last, part.last);
    parts_->more = part.more;
  }
  void complete(std::uint64_t through, std::vector<watch_batch>& ready) {
    parts_->through = through;
    after_ = through;
    ready.push_back(*std::move(parts_));
    parts_.reset();
    bytes_ = 0;
  }

  std::optional<std::uint64_t> after_;
  std::uint64_t seen_;
  std::optional<watch_batch> parts_;
  std::size_t bytes_ = 0;
};

}  // namespace confman::detail
