// The replicated state machine: applies committed entries, publishes versions, and never makes a reader wait.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/map/command.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/epoch.hpp"
#include "confman/detail/map/index_writer.hpp"
#include "confman/detail/map/later_state.hpp"
#include "confman/detail/map/live_table.hpp"
#include "confman/detail/map/log_clock.hpp"
#include "confman/detail/map/map_capture.hpp"
#include "confman/detail/map/map_history.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/map/reclaimer.hpp"
#include "confman/detail/map/record_builder.hpp"
#include "confman/detail/map/record_cache.hpp"
#include "confman/detail/map/session_table.hpp"
#include "confman/detail/map/system_table.hpp"
#include "confman/detail/map/timed_capture.hpp"
#include "confman/detail/map/trie_editor.hpp"
#include "confman/detail/map/trie_node_pool.hpp"
#include "confman/detail/map/upload_table.hpp"
#include "confman/detail/map/watch.hpp"

namespace confman::detail {

// The part of a map that its snapshots keep alive after it.
struct map_core {
  CONFMAN_DECL map_core();
  CONFMAN_DECL ~map_core();
  map_core(const map_core&) = delete;
  map_core& operator=(const map_core&) = delete;

  void begin_edit(std::uint64_t edit) noexcept {
    tree.begin_edit(edit);
    system_tree.begin_edit(edit);
  }

  // The order matters: the tree gives its memory to the reclaimer's pool.
  record_cache records;
  epoch_domain epochs;
  reclaimer garbage{records, epochs};
  trie_editor<reclaimer> tree{garbage.pool(), garbage};
  trie_editor<reclaimer> system_tree{garbage.pool(), garbage};
};

// Bytes that a transaction can add to the state.
[[nodiscard]] CONFMAN_DECL std::size_t largest_branch(std::string_view items) noexcept;

struct transaction_plan;

struct loaded_state;
class loaded_map;
class map_state;

// A follower gets each version of a map on the writer's thread, before any write of that version completes.
class state_follower {
 public:
  // `latest` leads from the revision `after` to the version that `map` has just published. The map's watch
  // history does not have these changes yet.
  virtual void on_version(map_state& map, std::uint64_t after, std::span<const kept_change> latest) = 0;

 protected:
  ~state_follower() = default;
};

// Memory that a map's writer no longer uses and that takes long to give back: large values, whole tables.
// Destroy it on any thread, also after the map.
class discarded_memory {
 public:
  [[nodiscard]] bool empty() const noexcept {
    return records_.empty() && pools_.empty() && sessions_.empty() && history_.empty() && indexes_.empty();
  }

 private:
  friend class map_state;
  std::vector<map_entry> records_;
  std::vector<std::unique_ptr<detail::trie_node_pool>> pools_;
  std::vector<std::unique_ptr<detail::session_table>> sessions_;
  std::vector<std::shared_ptr<const void>> history_;
  std::vector<std::shared_ptr<const void>> indexes_;
};

// One writer thread calls apply(), publish() and collect(); any thread reads, without a lock and without
// waiting.
//
// A batch is any number of apply() and then one publish(): readers see all of it or nothing. Applying is
// deterministic: time and author come from the entry. Revision = log index of the entry.
class map_state : public map_reader {
 public:
  // Counters of the writer's thread, for tests and monitoring.
  struct memory_figures {
    std::size_t live_records = 0;  // made and not yet given back by the map (handles may still hold others)
    std::size_t live_nodes = 0;    // nodes and versions
    std::size_t node_bytes = 0;
    std::size_t backlog = 0;  // nodes and records replaced, but not yet freed
    std::uint64_t collect_steps =
        0;  // what freeing has cost since the start, in things and versions looked at
    std::size_t sessions = 0;
    std::size_t session_bytes = 0;
    std::size_t uploads = 0;  // in progress
    std::size_t upload_bytes = 0;
    std::size_t history_bytes = 0;  // of replaced records, for at()
    std::size_t discarded = 0;      // things that take_discarded() would give
  };

  // `session_limit`: a rule that must be the same on all members, so that nothing but tests has another one.
  // `reads`: the newest format; only tests of upgrades have an older one than the build.
  // `indexed_from`: with so many keys the map gets an index; only the simulator wants one for a few keys.
  CONFMAN_DECL explicit map_state(history_limits history = {}, std::size_t session_limit = max_sessions,
                                  format_number reads = newest_format,
                                  std::uint64_t indexed_from = detail::index_writer::fewest_keys);
  // Precondition: no guard is left. Snapshots and entries may outlive the map. Watches aren't notified: call
  // watches().close() before.
  ~map_state() = default;
  map_state(const map_state&) = delete;
  map_state& operator=(const map_state&) = delete;

  // Writer of an empty map: keeps `key` apart from all others. Reads, watches, the history, size(),
  // state_hash() and state_bytes() ignore it. Commands, snapshots and replica_hash() treat it as a plain key.
  // Only a put or a compare_exchange of one entry changes it; any other command that would fails with
  // bad_command. The bytes of `key` must outlive the map.
  void hide_key(std::string_view key) noexcept { hidden_key_ = key; }
  // Writer: whether this is that key, and its entry as of the last entry applied, which may be empty.
  [[nodiscard]] bool hides(std::string_view key) const noexcept {
    return !hidden_key_.empty() && key == hidden_key_;
  }
  [[nodiscard]] bool has_hidden_key() const noexcept { return !hidden_key_.empty(); }
  [[nodiscard]] const map_entry& hidden_entry() const noexcept { return hidden_; }

  // Writer: applies one committed entry. Its index must be larger than all before. No-ops and configurations
  // only advance the revision, as does a command that can't be decoded (code bad_command), whose comparison
  // fails (compare_failed), whose upload isn't complete (upload_expired), that would change a key which goes
  // with a live session (key_owned), or that its session refuses (session_expired, busy: see
  // detail::session_table). A write that its session knows gets the answer it got before. Erasing a key that
  // isn't there succeeds with existed = false. Throws std::bad_alloc.
  // format_unsupported: a newer confman wrote this command. It was not applied, and nothing may be after it:
  // see unreadable().
  CONFMAN_DECL apply_result apply(const entry& e);

  // The error to report for an entry that apply() didn't know.
  [[nodiscard]] CONFMAN_DECL failure unreadable(const entry& e) const;
  // Applies and publishes the entries of a stopped member's log that follow this state. After a crash during
  // a snapshot's installation, the log may not lead to this state, and is then ignored. Errors: those of
  // unreadable().
  [[nodiscard]] CONFMAN_DECL failure apply_rest(const std::vector<entry>& log);

  // An entry that `map` is about to apply.
  struct coming_entry {
    const map_state* map;
    const entry* what;
  };
  static constexpr std::size_t prepared_together = 16;
  // The writer of all these maps: brings what the entries will touch into the cache, and changes nothing.
  // Precondition: there are at most prepared_together.
  CONFMAN_DECL static void prepare(std::span<const coming_entry> entries) noexcept;
  // Works like prepare(), for maps that have left the CPU cache, as partitions do between their rounds.
  CONFMAN_DECL static void prepare_cold(std::span<const coming_entry> entries) noexcept;
  // Writer: keeps freed records in `blocks`, which other maps of this thread use too. Call it with null
  // before `blocks` is destroyed or the map passes to another thread.
  void share_free_records(record_cache::free_blocks* blocks) noexcept { core_->records.use(blocks); }

  // Writer: applies the entries at(0) to at(count - 1) and calls `answered(const entry&, const
  // apply_result&)` for each. Faster than one by one when the map is larger than the cache: the places of a
  // group of entries are fetched together. Returns how many it has applied: fewer than `count` where the next
  // one is unreadable().
  template <class At, class Answered>
  std::size_t apply_all(std::size_t count, At&& at, Answered&& answered) {
    constexpr std::size_t worth_it = std::size_t{256} << 10;  // smaller maps stay in the cache by themselves
    coming_entry group[prepared_together];
    for (std::size_t first = 0; first < count; first += prepared_together) {
      const std::size_t size = std::min(prepared_together, count - first);
      for (std::size_t i = 0; i < size; ++i) group[i] = {this, &at(first + i)};
      if (next_.record_bytes >= worth_it) prepare({group, size});
      for (std::size_t i = 0; i < size; ++i) {
        const apply_result answer = apply(*group[i].what);
        if (answer.code && answer.code == errc::format_unsupported) return first + i;
        answered(*group[i].what, answer);
      }
    }
    return count;
  }

  // Writer: makes everything applied visible, at once, to readers and then to the watches. Frees a bounded
  // amount of what earlier batches replaced. Does nothing if nothing was applied.
  CONFMAN_DECL void publish();

  // Writer: frees memory that no reader can see any more, at most about `max_work` nodes and records. Call it
  // now and then (from a tick) while there is nothing to publish. It also goes on filling a new index of the
  // keys. Returns how many things it has freed or indexed.
  CONFMAN_DECL std::size_t collect(std::size_t max_work = 4096);

  // Writer: gives away large memory that is no longer used. Regular calls spare the writer the time to free
  // it; otherwise collect() frees one such thing per call, and publish() all beyond the first few.
  [[nodiscard]] CONFMAN_DECL discarded_memory take_discarded();

  // Writer: the whole state, by reference, in microseconds. Precondition: everything applied is published.
  [[nodiscard]] CONFMAN_DECL map_capture capture() const;
  // Writer: fills in `wanted` when the entries' stamps pass its time. That may publish a part of a batch
  // early. The map does not keep `wanted` alive. Precondition: the map has no leases.
  CONFMAN_DECL void capture_at(const std::shared_ptr<timed_capture>& wanted);

  // Writer: replaces the state by a later one and publishes it. What guards, snapshots, captures and entries
  // hold of the old one stays valid; the rest is freed by later collects. The history of the watches begins
  // at the new revision; watches that may have missed a change end with errc::compacted. Preconditions:
  // everything applied is published, and the new state isn't older. Throws std::bad_alloc.
  CONFMAN_DECL void adopt(loaded_map&& loaded);
  // Adopts the state of another cluster, and marks its leases; see live_session_row::is_from_backup().
  CONFMAN_DECL void adopt_backup(loaded_map&& loaded);

  // Writer of a map that is being restored: continues at a later revision, without moving timestamps or
  // fencing tokens. Precondition: everything applied is published.
  CONFMAN_DECL void skip_to(log_index revision);

  // Writer of a map that mirrors another instead of applying entries: takes one of that map's changes with
  // its records as they are. Of an erase, `entry` only has to tell the key. Preconditions: the change is
  // later than what is published, and not earlier than the one before; a record_cache or record_builder has
  // made its records. Throws std::bad_alloc.
  CONFMAN_DECL void take(change made);
  // The same writer: no change up to `to` is missing. Precondition: it isn't earlier than the last change.
  CONFMAN_DECL void reach(version to);
  // A mirror's writer calls this to replace its record by `twin`, an equal record of another map. Both maps
  // then use one copy. The call has no effect if the records differ.
  CONFMAN_DECL void share(const record& twin);
  // The writer calls this to drop the history. Watches can then no longer resume from a change of `what` up
  // to the revision `through`.
  CONFMAN_DECL void purge(std::string what, std::uint64_t through);
  // Returns the bytes that the records of plain keys take. Only the writer may call it.
  [[nodiscard]] std::uint64_t record_bytes() const noexcept { return next_.record_bytes; }

  // The writer calls this to pass each later version to `follower`, which must outlive the last write.
  // The application reads the follower's copy, so this map saves the memory of its own index.
  void set_follower(state_follower& follower) noexcept {
    follower_ = &follower;
    index_.disable();
  }

  // Writer: the last entry applied, published or not.
  [[nodiscard]] version applied() const noexcept { return next_.at; }
  // Writer: the format that the cluster writes, since every member reads it. Commands of later ones are not
  // to be proposed yet.
  [[nodiscard]] format_number format() const noexcept { return extra_.format; }
  // The newest format that is read here.
  [[nodiscard]] format_number reads() const noexcept { return reads_; }
  // Writer: the stamps of entries, as of the last one applied.
  [[nodiscard]] const detail::entry_stamps& stamps() const noexcept { return extra_.stamps; }
  // Writer: the stamp of the last entry applied, or 0 if there are no stamps yet.
  [[nodiscard]] std::int64_t last_stamp() const noexcept {
    return extra_.stamps.started() ? extra_.stamps.at(next_.at.index.value()) : 0;
  }
  // Writer: the live sessions, as of the last entry applied.
  [[nodiscard]] const detail::live_table& live() const noexcept { return live_; }
  // Writer: the client sessions, as of the last entry applied.
  [[nodiscard]] const detail::session_table& sessions() const noexcept { return *sessions_; }
  // Writer: a fencing token is the sum of this number and the revision of a lock's place.
  [[nodiscard]] std::uint64_t fence_base() const noexcept { return extra_.fence_base; }
  // Writer: memory that the state takes: keys, values, nodes, sessions, uploads under way, but no system
  // keys. O(1).
  [[nodiscard]] CONFMAN_DECL std::size_t state_bytes() const noexcept;
  // Bytes that a command can add to the state. A large value counts with its first piece, and not again when
  // it is put; what is erased or replaced isn't counted.
  [[nodiscard]] CONFMAN_DECL static std::size_t growth(const command_view& command) noexcept;
  [[nodiscard]] CONFMAN_DECL memory_figures memory() const noexcept;
  // Writer: two of those figures, cheap enough for every turn.
  [[nodiscard]] std::size_t session_count() const noexcept { return sessions_->size(); }
  [[nodiscard]] std::size_t history_bytes() const noexcept { return history_.bytes(); }

 private:
  // The version being built.
  struct next_version {
    version at;
    std::uint64_t count = 0;
    std::uint64_t hash = 0;
    std::uint64_t record_bytes = 0;
  };

  static constexpr std::size_t expired_per_entry = 8;  // sessions
  static constexpr std::size_t kept_discarded = 16;    // large records, before publish() frees some
  // Records that go into a new index at a time. Few, because each may cost the writer a page fault.
  static constexpr std::size_t indexed_per_publish = 16;
  static constexpr std::size_t indexed_per_collect = 1024;

  CONFMAN_DECL void advance(version to);
  CONFMAN_DECL void raise_format(format_number to);
  CONFMAN_DECL void capture_before(const entry& e);
  CONFMAN_DECL void end_timed_captures();
  // A snapshot has replaced the state, so the entries in between can't be captured.
  CONFMAN_DECL void skip_timed_captures();
  // Fills in everything but the epoch.
  CONFMAN_DECL void describe_next(published_state& state);
  CONFMAN_DECL void write(const command_view& command, apply_result& answer);
  CONFMAN_DECL void write_hidden(const command_view& command, apply_result& answer);
  // Moves the hidden key out of a state that is about to be adopted.
  CONFMAN_DECL void take_hidden(loaded_state& from);
  // A transaction: all of its changes, or none.
  CONFMAN_DECL void commit(const command_view& command, apply_result& answer);
  CONFMAN_DECL void commit_items(std::string_view items, const command_view& command, apply_result& answer);
  // Live sessions: they have nothing to do with the time of the log, and don't move it.
  CONFMAN_DECL void apply_live(const command_view& command, apply_result& answer);
  CONFMAN_DECL void open_live(const command_view& command, apply_result& answer);
  CONFMAN_DECL void end_live(const command_view& command);
  // What needs sessions or uploads.
  CONFMAN_DECL void apply_special(const command_view& command, apply_result& answer);
  CONFMAN_DECL void write_in_session(const command_view& command, apply_result& answer);
  CONFMAN_DECL void expire();
  CONFMAN_DECL void drop_upload(map_entry&& memory);
  // Of what this command writes. `existing`: what it replaces; nullptr: a key that wasn't there.
  [[nodiscard]] CONFMAN_DECL record::origin origin_of(const command_view& command, const record* existing,
                                                      const map_entry& note) const noexcept;
  // `owner`: the live session that the key goes with; 0: none.
  CONFMAN_DECL void put(const command_view& command, const record* existing, detail::record_builder* upload,
                        const map_entry& note, std::uint64_t owner = 0);
  // Whether the owner of all that a transaction changes is there, and may change it.
  [[nodiscard]] CONFMAN_DECL std::error_code check_owner(const detail::transaction_plan& plan) const;
  [[nodiscard]] CONFMAN_DECL std::uint64_t replica_hash() const noexcept;
  // What is known of an erase: see change::erasure.
  [[nodiscard]] map_entry make_erasure(const command_view& command, const map_entry& note) {
    return map_entry::adopt(core_->records.create("", {}, origin_of(command, nullptr, note), 1));
  }
  CONFMAN_DECL void erase(const record* existing, const map_entry& erasure);
  CONFMAN_DECL void discard(const record* replaced);
  CONFMAN_DECL std::size_t free_some(std::size_t max_work);

  friend class map_reader;

  watch_hub watches_;
  detail::map_history history_;
  detail::index_writer index_;
  next_version next_;
  detail::log_clock clock_;
  detail::later_state extra_;
  detail::live_table live_;
  const format_number reads_;
  std::string_view hidden_key_;
  map_entry hidden_;
  state_follower* follower_ = nullptr;
  std::vector<std::weak_ptr<timed_capture>> timed_;
  std::unique_ptr<detail::session_table> sessions_;
  detail::upload_table uploads_;
  std::vector<std::unique_ptr<detail::session_table>> old_sessions_;  // to be discarded
  bool changed_ = false;                                              // applied since the last publish
  std::uint64_t published_revision_ = 0;
  std::uint64_t records_created_ = 0;
  std::uint64_t records_discarded_ = 0;
  // publish() collects when this many more things are waiting than its last collect left.
  static constexpr std::size_t collect_portion = 1024;
  std::size_t collect_at_ = collect_portion;
  std::size_t retired_before_ = 0;
  detail::system_table system_{core_->system_tree, core_->records, core_->garbage};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/map_hidden_key.ipp"
#include "confman/detail/map/impl/map_live.ipp"
#include "confman/detail/map/impl/map_mirror.ipp"
#include "confman/detail/map/impl/map_prefetch.ipp"
#include "confman/detail/map/impl/map_state.ipp"
#include "confman/detail/map/impl/map_timed_captures.ipp"
#include "confman/detail/map/impl/map_transactions.ipp"
#endif
