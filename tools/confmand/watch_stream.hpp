// Watches as server-sent events. README.md says what a client sees.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>

#include "exchange.hpp"
#include "store.hpp"

namespace confmand {

// How far a watch has come that had nothing to tell. Its heartbeats say that: the revision of its last event
// would drop out of the history while other keys are written, and a reconnect would fail for no reason.
class quiet_prefixes {
 public:
  // Without a map, no watch advances.
  explicit quiet_prefixes(const confman::config_map* map) : map_(map) {}

  void add(const std::string& prefix);
  void remove(const std::string& prefix);
  // For a watch that was added, and has told all up to `through`: the latest revision of which that is true.
  [[nodiscard]] std::uint64_t advance(const std::string& prefix, std::uint64_t through) const;

 private:
  struct watched {
    std::size_t streams = 0;
    std::uint64_t changed_at = 0;
  };

  void watch_all(std::uint64_t after);
  void notice(const confman::change_batch& batch);

  const confman::config_map* const map_;
  std::map<std::size_t, std::map<std::string, watched, std::less<>>> by_length_;
  std::uint64_t through_ = 0;
  std::optional<confman::watch_handle> all_;  // while there are prefixes
};

// All streams of the server. Belongs to the io_context's thread.
class watch_streams {
 public:
  struct wish {
    std::string prefix;
    std::uint64_t after = 0;
    bool keys_only = false;
    bool reconnects = false;          // the client sent Last-Event-ID: 204 tells it to give up
    confman::timeline_id timeline{};  // `after` belongs to it; 0 skips the check
  };

  watch_streams(asio::io_context& io, store& in) : io_(io), store_(in), quiet_(in.member()) {}

  void open(const call& c, wish wanted);
  // Ends each with an error event that says the node is shutting down.
  void close_all();
  [[nodiscard]] std::size_t size() const noexcept { return open_.size(); }

 private:
  class stream;

  // The text of a large change exists once, however many streams wait to send it.
  [[nodiscard]] piece shared_event(const confman::change& c);

  asio::io_context& io_;
  store& store_;
  quiet_prefixes quiet_;
  std::map<std::pair<std::uint64_t, std::string>, std::weak_ptr<const std::string>> large_events_;
  std::unordered_set<std::shared_ptr<stream>> open_;
};

}  // namespace confmand
