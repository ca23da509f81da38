// On a member, member_feed feeds readers, proves how fresh the map is, and tracks the relays.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/gossip/swim.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/reader/feed_source.hpp"

namespace confman::detail::readers {

class member_owner : public source_owner {
 public:
  // Begin a linearizable read, and call on_proof() when it has ended, however it ends. There is one at a
  // time, one in each heartbeat unless readers demand more, and none without readers.
  virtual void prove() = 0;

 protected:
  ~member_owner() = default;
};

// Not thread-safe; the map may be written on another thread. `now` never goes back. Any call may move
// next_time().
class member_feed {
 public:
  // `changed` is called on any thread, also shortly after this is gone, when the map has changed while there
  // are readers: then call on_change() on this object's thread. It may be empty if you call on_change() after
  // each change anyway. `seed` differs between processes. Map and owner must outlive this.
  CONFMAN_DECL member_feed(map_reader& map, cluster_identity cluster, const source_options& options,
                           member_owner& owner, std::function<void()> changed, std::uint64_t seed,
                           instant now, const gossip::swim_options& gossip = {});
  CONFMAN_DECL ~member_feed();
  member_feed(const member_feed&) = delete;
  member_feed& operator=(const member_feed&) = delete;

  // Whether this member leads, and the addresses of the other members. Call it before the first request, and
  // at least once a second while there are requests. A member may learn its timeline, and the name of the
  // cluster that its own `replaces`, after its start; 0 and an empty name change nothing.
  CONFMAN_DECL void describe(bool leads, std::vector<std::string> other_members, timeline_id timeline = {},
                             std::string replaces = {});

  // Puts the readers' rows into `rows`, which must outlive this object and use the same clock. Call it before
  // the first request. on_request(), on_gone() and on_time() may then change the table.
  void collect_rows(fleet::table& rows) noexcept { source_.collect_rows(rows); }
  // Sets feed_answer::list.
  void set_list(std::uint64_t digest) noexcept { source_.standing().list = digest; }

  // Preconditions: the caller's role may read request.prefix, and you have set request.declares. You number
  // the links.
  CONFMAN_DECL void on_request(link_id link, feed_request request, instant now);
  // The link's connection has ended. Unknown links are ignored.
  CONFMAN_DECL void on_gone(link_id link);
  CONFMAN_DECL void on_change(instant now);
  CONFMAN_DECL void on_proof(bool succeeded, instant now);
  // A relay's message; returns the answer to it.
  [[nodiscard]] CONFMAN_DECL std::optional<gossip::message> on_gossip(const gossip::message& m, instant now);
  CONFMAN_DECL void on_time(instant now);
  // When to call on_time(); instant::max(): never.
  [[nodiscard]] CONFMAN_DECL instant next_time() const noexcept;

  [[nodiscard]] std::size_t readers() const noexcept { return source_.readers(); }
  [[nodiscard]] const gossip::swim& relays() const noexcept { return relays_; }

 private:
  [[nodiscard]] CONFMAN_DECL std::vector<gossip::source> others(std::string_view prefix);
  CONFMAN_DECL void prove_if_due(instant now);
  CONFMAN_DECL void watch_while_needed();

  map_reader& map_;
  member_owner& owner_;
  const std::function<void()> changed_;
  const duration interval_;
  instant now_;
  gossip::swim relays_;
  feed_source source_;
  std::vector<std::string> members_;
  std::optional<watch_id> watch_;
  system_change_log::subscription system_watch_;  // It is set while watch_ is.
  bool rung_ = false;  // the watch has told of a change, and tells of no other until it is made anew
  std::optional<instant> proof_began_;  // of the one under way
  std::uint64_t proof_ticket_ = 0;      // That proof covers the tickets up to this one.
  bool proof_failed_ = false;           // Demands then wait for the next regular proof, to avoid a busy loop.
  instant next_proof_ = instant::min();
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/member_feed.ipp"
#endif
