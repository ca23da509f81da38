// The watchers' side of watches over partitions: follows each partition at whichever replica can tell.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/replica_table.hpp"
#include "confman/detail/partition/watch_messages.hpp"

namespace confman::detail {

// A watch has a leg for each partition that may have its keys. Revisions are the same on all replicas, so a
// leg that loses its feed goes on at another one after the revision that it has reached. It settles for a
// difference only when no replica knows the single changes. A leg asks for more when its last batch has been
// taken: a slow watcher holds one batch of each partition, and no more.
//
// A replica that is cut off from its leader looks like one without changes. So while a partition makes no
// progress, check() asks its other replicas in turn, and the legs continue at one that is ahead.
//
// A callback that reads a key must find the change. So a batch raises the host's read floor. Where reads have
// to stay local, a batch from another host waits for the replica here instead, unless that replica fails to
// keep up.
//
// Free of I/O, threads and clocks: the caller says what time it is, and calls everything on one thread.
class watch_merger {
 public:
  using time = std::chrono::milliseconds;

  // None of them may call into this object.
  struct hooks {
    std::function<void(node_id to, watch_question&&)> ask;
    // See to it that taken() is called. After an error the watch is gone.
    std::function<void(std::uint64_t watch, partitioned_batch&&)> deliver;
    // Each leg knows after which revision it tells, or the watch is gone. Once for each watch.
    std::function<void(std::uint64_t watch)> begun;
    // Watches may be missing changes, because too few replicas answer. They continue. This hook is optional.
    std::function<void(const failure&)> warn{};
    // Until begun(), this names the partitions whose legs don't know yet where they begin. It is optional.
    std::function<void(std::uint64_t watch, std::vector<partition_id>)> unheard{};
  };

  // `replicas` must outlive this. `first_stream`: another one at each start of the process. `timeout`: how
  // much longer than due an answer may take.
  watch_merger(node_id self, const replica_table& replicas, std::uint64_t first_stream, time timeout,
               hooks to)
      : self_(self), replicas_(replicas), last_stream_(first_stream), timeout_(timeout), to_(std::move(to)) {}

  // `here`: for a watch from now on, the revisions that the replicas on this host had when it was asked for.
  // Preconditions: `watch` is not 0, and the keys and prefixes are valid.
  CONFMAN_DECL void add(std::uint64_t watch, partitioned_watch_options what, const version_vector& here,
                        time now);
  CONFMAN_DECL void remove(std::uint64_t watch);
  // Ends all watches with this error.
  CONFMAN_DECL void end_all(const failure& why);
  // The watcher has dealt with this partition's batch.
  CONFMAN_DECL void taken(std::uint64_t watch, partition_id partition, time now);

  CONFMAN_DECL void answered(node_id from, watch_answer&& answer, time now);
  CONFMAN_DECL void unreachable(node_id peer, time now);
  // The shard map, or the replicas on this host, have changed.
  CONFMAN_DECL void look_again(time now);
  // Every `pause` while wants_ticks().
  CONFMAN_DECL void tick(time now);
  [[nodiscard]] bool wants_ticks() const noexcept { return timed_; }
  // Call this every watch_answer_interval while wants_checks().
  CONFMAN_DECL void check(time now);
  [[nodiscard]] bool wants_checks() const noexcept { return !watches_.empty() || !checks_.empty(); }

  // Before a leg that no replica has served tries them again.
  static constexpr time pause{100};

 private:
  enum class step : std::uint8_t { paused, asked, delivered };
  struct partition_stream {
    std::optional<std::uint64_t> after;
    step is = step::paused;
    node_id host;                 // of the feed, or of the last one
    std::uint64_t stream_id = 0;  // 0: none
    std::uint64_t turn = 0;
    time due{};                            // of a pause, or of another host's answer
    std::size_t failures = 0;              // since a feed last went on
    bool compacted = false;                // one of these was such
    bool lenient = false;                  // the feed may give differences
    watch_batch pages;                     // so far
    bool idle = false;                     // the feed's last answer had no changes
    std::optional<std::uint64_t> checked;  // its position at the last check()
    std::uint64_t exists = 0;              // some replica is known to have reached this revision
    node_id next;                          // the next feed is to begin there
    std::optional<watch_answer> held;      // it waits for the replica on this host until `due`
    bool ahead = false;  // the replica on this host doesn't keep up, so answers don't wait for it
  };
  // The state of the checks of a partition that makes no progress. All watches share it.
  struct partition_check {
    std::uint64_t stream_id = 0;  // of the open question; 0: none
    node_id asked;
    std::uint64_t revision = 0;  // the question is whether `asked` has reached this
    bool reached = false;
    std::set<node_id> heard;  // the replicas that have answered in the last `rounds`
    std::size_t rounds = 0;
    bool warned = false;
  };
  static constexpr std::size_t rounds_to_warn = 10;
  struct watched {
    partitioned_watch_options what;
    version_vector here;
    std::map<partition_id, partition_stream> streams;  // none before the shard map is known
    bool begun = false;
    std::size_t unheard = 0;  // the number of partitions in the last call of that hook
  };
  struct stream_name {
    std::uint64_t watch = 0;  // 0: the feed is that of a partition_check
    partition_id partition = 0;
  };

  CONFMAN_DECL void make_streams(std::uint64_t id, watched& w, time now);
  // The hosts that have the partition, this one first.
  [[nodiscard]] CONFMAN_DECL std::vector<node_id> hosts_of(partition_id partition) const;
  // A feed of this host costs no messages. `after` is 0 in the middle of a difference.
  [[nodiscard]] CONFMAN_DECL bool can_go_on_here(partition_id partition, std::uint64_t after) const;
  // Asks the leg's feed, or begins one at the next host.
  CONFMAN_DECL void ask(stream_name name, const watched& w, partition_stream& s, time now);
  // These three may end the watch.
  CONFMAN_DECL void take_answer(stream_name name, watch_answer&& answer, time now);
  CONFMAN_DECL void go_on(stream_name name, time now);
  CONFMAN_DECL void end(std::uint64_t id, failure why);
  // Returns false if get(key) would miss a change of this page: see replica_table::try_show().
  [[nodiscard]] CONFMAN_DECL bool try_show(partition_id partition, partition_stream& s,
                                           const watch_batch& page) const;
  CONFMAN_DECL void release_held(time now);
  CONFMAN_DECL void give_up_stream(partition_stream& s, bool tell);
  CONFMAN_DECL void notice_beginning(std::uint64_t id, watched& w);
  [[nodiscard]] CONFMAN_DECL static version_vector reached(const watched& w);
  // Those legs for which pick(leg) is true give up their feed, if they have one, and go on.
  CONFMAN_DECL void restart_if(const std::function<bool(const partition_stream&)>& pick, time now);

  // Returns the revision at which the leg waits for changes, or nothing if it needs no check.
  [[nodiscard]] CONFMAN_DECL std::optional<std::uint64_t> waits_at(partition_id partition,
                                                                   const partition_stream& s) const;
  CONFMAN_DECL void ask_another(partition_id partition, partition_check& c, node_id source,
                                std::uint64_t position);
  CONFMAN_DECL void take_check(partition_check& c, node_id from, const watch_answer& answer);
  // Returns true once when a majority of the replicas has stopped answering.
  [[nodiscard]] CONFMAN_DECL bool turns_silent(partition_id partition, partition_check& c) const;

  const node_id self_;
  const replica_table& replicas_;
  std::uint64_t last_stream_;
  const time timeout_;
  const hooks to_;
  std::map<std::uint64_t, watched> watches_;
  std::unordered_map<std::uint64_t, stream_name> by_stream_;
  std::map<partition_id, partition_check> checks_;
  bool timed_ = false;  // a leg may pause, or wait for another host
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/watch_merger.ipp"
#endif
