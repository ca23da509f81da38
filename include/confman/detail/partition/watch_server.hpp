// The replicas' side of watches over partitions: tells who asks, here or on another host, what has changed.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/partition/replica_table.hpp"
#include "confman/detail/partition/watch_messages.hpp"

namespace confman::detail {

// A feed is one watch of one replica's state. Free of I/O, threads and clocks: the caller says what time it
// is, and calls everything on one thread.
class watch_server {
 public:
  using time = std::chrono::milliseconds;
  using name = std::pair<node_id, std::uint64_t>;  // the asker, and its name for the feed

  struct hooks {
    // Must not call into this object.
    std::function<void(node_id to, watch_answer&&)> answer;
    // Called on the thread of a replica's writer: see to it that look() is called with this name.
    std::function<void(name)> wake;
  };

  // `replicas` must outlive this. `limits`: of each feed.
  watch_server(node_id self, const replica_table& replicas, watch_limits limits, hooks to)
      : self_(self), replicas_(replicas), limits_(limits), to_(std::move(to)) {}
  watch_server(const watch_server&) = delete;
  watch_server& operator=(const watch_server&) = delete;
  ~watch_server() { clear(); }

  CONFMAN_DECL void ask(node_id from, const watch_question& question, time now);
  CONFMAN_DECL void look(name which, time now);
  // A replica may have left this host.
  CONFMAN_DECL void look_at_all(time now);
  // Some times a second while wants_ticks().
  CONFMAN_DECL void tick(time now);
  [[nodiscard]] bool wants_ticks() const noexcept { return for_others_ != 0; }
  [[nodiscard]] std::size_t size() const noexcept { return streams_.size(); }
  // Ends all feeds, and tells nobody.
  CONFMAN_DECL void clear();

 private:
  static constexpr std::size_t changes_at_once = 1024;
  static constexpr std::size_t page_bytes = std::size_t{256} << 10;  // a single larger change still goes
  static constexpr std::size_t max_for_others = std::size_t{1} << 18;
  // Nobody has asked for so long. An asker that was only slow begins another feed.
  static constexpr time forgotten_after{30'000};

  struct served_stream {
    partition_id partition = 0;
    std::shared_ptr<map_reader> map;
    watch_id id;
    std::uint64_t turn = 0;
    bool asked = true;
    time asked_at{};
    watch_answer taken;    // while it goes in pages
    std::size_t sent = 0;  // changes of that
  };
  using place = std::map<name, served_stream>::iterator;

  CONFMAN_DECL void begin(name which, const watch_question& question, time now);
  // These may end the feed.
  CONFMAN_DECL void serve(place at, time now, bool at_once = false);
  CONFMAN_DECL void send_page(place at);
  CONFMAN_DECL void end(place at);

  const node_id self_;
  const replica_table& replicas_;
  const watch_limits limits_;
  const hooks to_;
  std::map<name, served_stream> streams_;
  std::size_t for_others_ = 0;  // feeds of other hosts
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/watch_server.ipp"
#endif
