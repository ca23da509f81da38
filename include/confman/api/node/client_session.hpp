// This header declares the tokens that make writes exactly-once, and the class that issues them.
#pragma once

#include <cstdint>
#include <mutex>
#include <set>

namespace confman {

// A `once` token lets the cluster apply a write at most once, however often it is sent (Raft thesis, section
// 6.3). The cluster keeps the result of each sequence number until it is acknowledged. A retry must repeat
// the same write with the same token.
struct once {
  std::uint64_t session = 0;   // async_open_session() returned this id.
  std::uint64_t sequence = 0;  // This number identifies the write within its session, and starts at 1.
  // The results of all sequence numbers below this one have arrived. It must not exceed `sequence`.
  std::uint64_t acknowledged = 0;
};

// A client_session issues the `once` tokens for the writes of one session.
//
//   client_session session(id);                  // The id comes from async_open_session().
//   const once token = session.begin();
//   map.async_put(key, value, token, ...);       // Retry with this token while the outcome is unknown.
//   session.end(token);                          // Call this when the outcome is known.
//
// At most 1,024 writes may be between begin() and end(). The cluster refuses further ones with busy.
// Thread safety: Any thread may call any function. Lifetime: The object is independent of any map, and
// destroying it does not close the session.
class client_session {
 public:
  // Creates the object for the session `id`, which is the result.revision of async_open_session().
  explicit client_session(std::uint64_t id) : id_(id) {}

  // Returns the session's id.
  [[nodiscard]] std::uint64_t id() const noexcept { return id_; }

  // Returns the token for a new write.
  [[nodiscard]] once begin() {
    const std::lock_guard lock(mutex_);
    open_.insert(++last_);
    return {id_, last_, *open_.begin()};
  }
  // Records that the outcome of `write` is known, so that the cluster may discard its result.
  void end(const once& write) {
    const std::lock_guard lock(mutex_);
    open_.erase(write.sequence);
  }

 private:
  const std::uint64_t id_;
  std::mutex mutex_;
  std::uint64_t last_ = 0;
  std::set<std::uint64_t> open_;
};

}  // namespace confman
