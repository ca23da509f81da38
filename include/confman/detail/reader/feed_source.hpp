// feed_source feeds readers from the map of a member or relay. Each reader has at most one pending request
// and gets one answer to it, so a slow reader cannot make a queue grow.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/shared_bytes.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/reader/demand_table.hpp"
#include "confman/detail/reader/feed_items.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/reader/system_feed.hpp"

namespace confman::detail::readers {

struct source_options {
  // So many readers are welcome, relays before others. Further ones are sent to other sources, and are fed
  // only if they insist.
  std::size_t fan_out = 32;
  std::size_t max_readers = 1024;                       // with those that insist
  duration heartbeat = std::chrono::milliseconds(200);  // the longest that a request is held
  duration gather = std::chrono::milliseconds(5);       // while changes keep coming, they go out so often
  duration forget_after = std::chrono::seconds(10);     // a reader that doesn't ask for so long is dropped
  std::size_t page_bytes = max_page_bytes;
  // A delivery of several pages keeps its revision in memory. So many different ones may be kept at a time.
  std::size_t max_kept_revisions = 8;
  // Each also keeps its own list of changes. No further one begins while they have so many together.
  std::size_t max_kept_changes = std::size_t{1} << 19;
};

// The connections of those who are fed. No function may call back before it returns.
class source_owner {
 public:
  // The answer to the link's latest request.
  virtual void answer(link_id reader, feed_answer&& what) = 0;
  // The source has forgotten this reader, which has no request here: close its connection.
  virtual void hang_up(link_id reader) = 0;

 protected:
  ~source_owner() = default;
};

// A source describes itself to its readers with this.
struct source_standing {
  cluster_identity cluster;
  std::optional<instant> fresh_as_of;  // the map has every write that had ended by then
  bool proving = false;                // a much later time is about to be known: newcomers wait for it
  bool leads = false;
  bool adrift = false;
  bool outlived = false;  // the cluster of this state is gone: newcomers must not begin with it
  bool has_system_keys = false;
  bool awaits_upgrade = false;
  std::uint64_t list = 0;  // See feed_answer::list.
  std::vector<std::uint64_t> path;
};

// Not thread-safe; the map may be written on another thread. `now` never goes back.
class feed_source {
 public:
  // Other sources that have all keys of a prefix.
  using sampler = std::function<std::vector<gossip::source>(std::string_view prefix)>;

  // The map has the keys of `prefix`. Map and owner must outlive this.
  CONFMAN_DECL feed_source(map_reader& map, std::string prefix, const source_options& options,
                           source_owner& owner, sampler others, std::uint64_t seed);

  // Holds for all later answers.
  [[nodiscard]] source_standing& standing() noexcept { return standing_; }
  [[nodiscard]] const source_standing& standing() const noexcept { return standing_; }

  // Puts the readers' rows into `rows`, which must outlive this object. Call it before the first request.
  void collect_rows(fleet::table& rows) noexcept { rows_ = &rows; }

  // The owner proves the tickets, and then calls serve_demands().
  [[nodiscard]] demand_table& demands() noexcept { return demands_; }
  // Answers the readers whose demands the map satisfies, without waiting for the next round.
  CONFMAN_DECL void serve_demands(instant now);

  // Replaces or amends the link's previous request, if that is still unanswered.
  CONFMAN_DECL void on_request(link_id link, feed_request request, instant now);
  CONFMAN_DECL void on_gone(link_id link);
  // The map has changed.
  CONFMAN_DECL void on_change(instant now);
  // All readers should hear of the standing now.
  CONFMAN_DECL void notify_all_readers(instant now);
  // The members have changed, so the next answer to each reader lists the other sources.
  CONFMAN_DECL void announce_members() noexcept;
  // Drops all readers, because the map now holds the state of another cluster. Update the standing first.
  CONFMAN_DECL void refuse_all(instant now);
  CONFMAN_DECL void on_time(instant now);
  // When to call on_time(); instant::max(): never.
  [[nodiscard]] instant next_time() const noexcept {
    return rows_ != nullptr ? std::min(due_, rows_->next_time()) : due_;
  }
  // Until then on_change() only moves next_time().
  [[nodiscard]] instant next_round() const noexcept { return next_round_; }

  // With those that wait for their first answer.
  [[nodiscard]] std::size_t readers() const noexcept { return readers_.size(); }
  [[nodiscard]] CONFMAN_DECL std::size_t room() const noexcept;

 private:
  // A state of the map, for those who read one prefix.
  struct view {
    map_snapshot state;
    std::uint64_t hash, system_hash;
  };
  struct topic {
    std::optional<view> latest;
    std::size_t readers = 0;
    shared_bytes erasures{};  // They are encoded for the state at erasures_at.
    version erasures_at{};
  };
  struct delivery {
    page_writer pages;
    feed_page next;  // without items
    map_snapshot target;
    std::optional<instant> fresh_as_of;
    std::size_t changes = 0;
    shared_bytes erasures{};
    page_writer system_pages;  // They follow the plain keys.
    std::uint64_t system_hash = 0;
    std::shared_ptr<const void> ticket{};  // of several pages: see keep()
  };
  struct fed {
    feed_request request;
    instant asked{0};      // when the request came
    instant answered{0};   // when the last answer left
    bool waiting = false;  // the request is unanswered
    bool welcomed = false;
    bool knows_members = false;  // An answer has listed the current members.
    bool crowded = false;
    bool blocked = false;  // its delivery has to wait for others to end
    // No key of the prefix has changed from `revision`, the reader's, to this state.
    std::optional<map_snapshot> known;
    std::uint64_t known_system_hash = 0;  // The prefix's system keys have this hash in that state.
    std::uint64_t revision = 0;
    std::unique_ptr<delivery> under_way;
  };
  using reader_map = std::map<link_id, fed>;

  [[nodiscard]] CONFMAN_DECL verdict admit(const feed_request& request, instant now);
  // Returns false if the reader was refused.
  CONFMAN_DECL bool serve(link_id link, fed& r, const map_snapshot& state, bool heartbeat, instant now);
  CONFMAN_DECL void begin_delivery(fed& r, const map_snapshot& state, bool heartbeat, feed_page& page,
                                   instant now);
  CONFMAN_DECL void end_delivery(fed& r) noexcept;
  CONFMAN_DECL void write_page(fed& r, feed_page& page, instant now);
  // Returns the hashes of the plain keys and of the system keys.
  [[nodiscard]] CONFMAN_DECL std::pair<std::uint64_t, std::uint64_t> hashes_of(const std::string& prefix,
                                                                               const map_snapshot& state);
  CONFMAN_DECL void amend(link_id link, const feed_demand& demand, instant now);
  CONFMAN_DECL void take_rows(link_id link, feed_request& request, instant now);
  CONFMAN_DECL void take_farewell(link_id link, feed_request& request, instant now);
  [[nodiscard]] CONFMAN_DECL std::optional<fleet::receipt> receipt_for(link_id link) const;
  [[nodiscard]] CONFMAN_DECL shared_bytes erasures_of(const std::string& prefix, const feed_page& head);
  // Lets a delivery keep this revision for as long as the result lives. Null: too much is kept already.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<const void> keep(std::uint64_t revision);
  [[nodiscard]] CONFMAN_DECL std::vector<gossip::source> others_for(std::string_view prefix);
  [[nodiscard]] CONFMAN_DECL feed_answer compose(const feed_request& request, verdict said, bool with_others,
                                                 duration held, std::uint64_t revision, instant now);
  [[nodiscard]] CONFMAN_DECL instant deadline(const fed& r) const noexcept;
  CONFMAN_DECL void serve_all(instant now, bool heartbeat);
  CONFMAN_DECL reader_map::iterator evict(reader_map::iterator reader, verdict why, instant now);
  CONFMAN_DECL reader_map::iterator forget(reader_map::iterator reader);
  [[nodiscard]] std::size_t welcome() const noexcept { return standing_.leads ? 0 : options_.fan_out; }

  map_reader& map_;
  const std::string prefix_;
  source_options options_;
  source_owner& owner_;
  sampler others_;
  random_source random_;
  source_standing standing_;
  fleet::table* rows_ = nullptr;
  reader_map readers_;
  demand_table demands_;  // Its links are among readers_, and have had their first answer.
  std::map<link_id, fleet::receiver> uplinks_;
  std::size_t relays_ = 0;        // among them
  std::size_t kept_changes_ = 0;  // of the deliveries that have a ticket
  std::map<std::string, topic, std::less<>> topics_;
  std::map<std::uint64_t, std::weak_ptr<const void>> kept_;  // by revision
  std::uint64_t served_ = 0;                                 // the revision of the last round
  instant due_ = instant::max();
  instant next_round_ = instant::min();  // changes wait until then
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/feed_source.ipp"
#endif
