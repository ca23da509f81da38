// The watch server streams the changes of the local replicas to the watches of this host and of others.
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
#include "confman/detail/partition/routing/replica_table.hpp"
#include "confman/detail/partition/watch_messages.hpp"

namespace confman::detail {

// A stream is one watch of one replica's state. The class has no I/O, threads or clocks. The caller supplies
// the time, and calls it on one thread.
class watch_server {
 public:
  using time = std::chrono::milliseconds;
  using name = std::pair<node_id, std::uint64_t>;  // The requesting host and its stream id.

  struct hooks {
    // This hook must not call into the object.
    std::function<void(node_id to, watch_answer&&)> answer;
    // This hook runs on the thread that writes a replica. It must arrange a call of look() with the name.
    std::function<void(name)> wake;
  };

  // `replicas` must outlive this object. `limits` apply to each stream.
  watch_server(node_id self, const replica_table& replicas, watch_limits limits, hooks to)
      : self_(self), replicas_(replicas), limits_(limits), to_(std::move(to)) {}
  watch_server(const watch_server&) = delete;
  watch_server& operator=(const watch_server&) = delete;
  ~watch_server() { clear(); }

  CONFMAN_DECL void ask(node_id from, const watch_question& question, time now);
  CONFMAN_DECL void look(name which, time now);
  // Call this when a replica may have left this host.
  CONFMAN_DECL void look_at_all(time now);
  // Call this several times a second while wants_ticks().
  CONFMAN_DECL void tick(time now);
  [[nodiscard]] bool wants_ticks() const noexcept { return for_others_ != 0; }
  [[nodiscard]] std::size_t size() const noexcept { return streams_.size(); }
  // Ends all streams without notifying anyone.
  CONFMAN_DECL void clear();

 private:
  static constexpr std::size_t changes_at_once = 1024;
  static constexpr std::size_t page_bytes = std::size_t{256} << 10;  // A larger change is sent whole.
  static constexpr std::size_t max_for_others = std::size_t{1} << 18;
  // A stream expires after this long without a question. A slow requester then opens a new one.
  static constexpr time forgotten_after{30'000};

  struct served_stream {
    partition_id partition = 0;
    std::shared_ptr<map_reader> map;
    watch_id id;
    std::uint64_t turn = 0;
    bool asked = true;
    time asked_at{};
    watch_answer taken;         // The batch that is being sent in pages.
    std::size_t sent = 0;       // The number of its changes sent so far.
    std::uint32_t receipt = 0;  // The next question must confirm the last answer with this.
  };
  using place = std::map<name, served_stream>::iterator;

  CONFMAN_DECL void begin(name which, const watch_question& question, time now);
  // serve(), send_page() and end() may end the stream.
  CONFMAN_DECL void serve(place at, time now, bool at_once = false);
  CONFMAN_DECL void send_page(place at);
  CONFMAN_DECL void end(place at);

  const node_id self_;
  const replica_table& replicas_;
  const watch_limits limits_;
  const hooks to_;
  std::map<name, served_stream> streams_;
  std::size_t for_others_ = 0;  // The number of streams to other hosts.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/watch/impl/watch_server.ipp"
#endif
