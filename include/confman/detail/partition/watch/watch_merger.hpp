// The watch merger follows each partition of a watch at any replica that has its changes.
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
#include "confman/detail/partition/routing/replica_table.hpp"
#include "confman/detail/partition/watch_messages.hpp"

namespace confman::detail {

// A watch has a stream for each partition that may hold its keys. All replicas have the same revisions, so a
// stream that loses its replica resumes at another one. It accepts a diff only if no replica has the
// individual changes. A stream asks for more when its last batch has been taken, so a slow watcher holds at
// most one batch per partition.
//
// A replica that is cut off from its leader looks like one without changes. So while a partition makes no
// progress, check() asks its other replicas in turn, and the streams continue at one that is ahead.
//
// A callback that reads a key must find the change. So a batch raises the host's read floor. Where reads have
// to stay local, a batch from another host waits for the replica here instead, unless that replica fails to
// keep up.
//
// The class has no I/O, threads or clocks. The caller supplies the time, and calls it on one thread.
class watch_merger {
 public:
  using time = std::chrono::milliseconds;

  // A hook must not call into this object.
  struct hooks {
    std::function<void(node_id to, watch_question&&)> ask;
    // The receiver must call taken() later. A batch with an error ends the watch.
    std::function<void(std::uint64_t watch, partitioned_batch&&)> deliver;
    // This runs once per watch, when every stream knows its start revision or the watch has ended.
    std::function<void(std::uint64_t watch)> begun;
    // Watches may be missing changes, because too few replicas answer. They continue. This hook is optional.
    std::function<void(const failure&)> warn{};
    // Until begun(), this optional hook names the partitions whose start revision is still unknown.
    std::function<void(std::uint64_t watch, std::vector<partition_id>)> unheard{};
  };

  // `replicas` must outlive this object. `first_stream` must differ at each start of the process. `timeout`
  // is the time by which an answer may be late.
  watch_merger(node_id self, const replica_table& replicas, std::uint64_t first_stream, time timeout,
               hooks to)
      : self_(self), replicas_(replicas), last_stream_(first_stream), timeout_(timeout), to_(std::move(to)) {}

  // For a watch that starts now, `here` holds the local replicas' revisions at the time of the user's call.
  // Preconditions: `watch` is not 0, and the keys and prefixes are valid.
  CONFMAN_DECL void add(std::uint64_t watch, partitioned_watch_options what, const version_vector& here,
                        time now);
  CONFMAN_DECL void remove(std::uint64_t watch);
  // Ends all watches with this error.
  CONFMAN_DECL void end_all(const failure& why);
  // Call this when the watcher has taken this partition's batch.
  CONFMAN_DECL void taken(std::uint64_t watch, partition_id partition, time now);

  // Delivers a batch without changes whose `through` is the watch's position. Do not call taken() for it.
  // It also makes idle local streams advance, which the next call reports.
  CONFMAN_DECL void report_position(std::uint64_t watch);

  CONFMAN_DECL void answered(node_id from, watch_answer&& answer, time now);
  CONFMAN_DECL void unreachable(node_id peer, time now);
  // Call this when the shard map or the local replicas have changed.
  CONFMAN_DECL void look_again(time now);
  // Call this every `pause` while wants_ticks().
  CONFMAN_DECL void tick(time now);
  [[nodiscard]] bool wants_ticks() const noexcept { return timed_; }
  // Call this every watch_answer_interval while wants_checks().
  CONFMAN_DECL void check(time now);
  [[nodiscard]] bool wants_checks() const noexcept { return !watches_.empty() || !checks_.empty(); }

  // A stream that no replica has served waits this long before it retries.
  static constexpr time pause{100};

 private:
  enum class step : std::uint8_t { paused, asked, delivered };
  struct partition_stream {
    std::optional<std::uint64_t> after;
    step is = step::paused;
    node_id host;                 // It serves the stream, or served it last.
    std::uint64_t stream_id = 0;  // It is 0 while no replica serves the stream.
    std::uint64_t turn = 0;
    time due{};                            // The pause ends, or a remote answer is overdue, at this time.
    std::size_t failures = 0;              // It counts the attempts since the last progress.
    bool compacted = false;                // One of those attempts failed with compacted.
    bool lenient = false;                  // The replica may send a diff.
    watch_batch pages;                     // The pages of the current batch.
    bool idle = false;                     // The last answer had no changes.
    std::optional<std::uint64_t> checked;  // The position at the last check().
    std::uint64_t exists = 0;              // Some replica is known to have reached this revision.
    node_id next;                          // The stream is to move to this host.
    std::optional<watch_answer> held;      // It waits for the local replica until `due`.
    bool ahead = false;                    // The local replica lags, so answers don't wait for it.
    std::uint32_t receipt = 0;             // The next question confirms the last answer with this.
  };
  // The state of the checks of a partition that makes no progress. All watches share it.
  struct partition_check {
    std::uint64_t stream_id = 0;  // It names the open question, or is 0.
    node_id asked;
    std::uint64_t revision = 0;  // The question is whether `asked` has reached it.
    bool reached = false;
    std::set<node_id> heard;  // These replicas answered in the last `rounds`.
    std::size_t rounds = 0;
    bool warned = false;
  };
  static constexpr std::size_t rounds_to_warn = 10;
  struct watched {
    partitioned_watch_options what;  // Its timeline is the cluster's once there are streams.
    version_vector here;
    std::map<partition_id, partition_stream> streams;  // It is empty until the shard map is known.
    bool begun = false;
    std::size_t unheard = 0;  // The number of partitions in the last call of that hook.
  };
  struct stream_name {
    std::uint64_t watch = 0;  // It is 0 for the stream of a partition_check.
    partition_id partition = 0;
  };

  // Ends the watch instead if its position belongs to another timeline.
  CONFMAN_DECL void make_streams(std::uint64_t id, watched& w, time now);
  // Returns the hosts that have the partition, this one first.
  [[nodiscard]] CONFMAN_DECL std::vector<node_id> hosts_of(partition_id partition) const;
  // Returns whether the host has lost the partition, and is being removed or has been.
  [[nodiscard]] CONFMAN_DECL bool is_expelled(node_id host, partition_id partition) const;
  // A local stream is preferred, because it needs no messages. `after` is 0 in the middle of a diff.
  [[nodiscard]] CONFMAN_DECL bool can_resume_here(partition_id partition, std::uint64_t after) const;
  // Asks for the stream's next batch, or opens the stream at the next host.
  CONFMAN_DECL void ask(stream_name name, const watched& w, partition_stream& s, time now);
  // take_answer(), resume() and end() may end the watch.
  CONFMAN_DECL void take_answer(stream_name name, watch_answer&& answer, time now);
  CONFMAN_DECL void resume(stream_name name, time now);
  CONFMAN_DECL void end(std::uint64_t id, failure why);
  // Returns false if get(key) would miss a change of this page: see replica_table::try_show().
  [[nodiscard]] CONFMAN_DECL bool try_show(partition_id partition, partition_stream& s,
                                           const watch_batch& page) const;
  CONFMAN_DECL void release_held(time now);
  CONFMAN_DECL void give_up_stream(partition_stream& s, bool tell);
  CONFMAN_DECL void notice_beginning(std::uint64_t id, watched& w);
  [[nodiscard]] CONFMAN_DECL static version_vector reached(const watched& w);
  // Closes each stream for which pick(stream) is true, and reopens it.
  CONFMAN_DECL void restart_if(const std::function<bool(const partition_stream&)>& pick, time now);

  // Returns the revision at which the stream waits for changes, or nothing if it needs no check.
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
  bool timed_ = false;  // A stream may be paused, or waiting for another host.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/watch/impl/watch_merger.ipp"
#endif
