// A reader and its source exchange these messages in a long poll: the source answers a request at the next
// change or heartbeat. docs/format/readers.md specifies the encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/snapshot_meta.hpp"
#include "confman/detail/core/machine_claim.hpp"
#include "confman/detail/fleet/link.hpp"
#include "confman/detail/gossip/message.hpp"
#include "confman/detail/gossip/phi_accrual.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/error.hpp"

namespace confman::detail::readers {

using gossip::duration;
using gossip::instant;

// One connection between a reader and a source, as one of its two ends numbers it. Never 0, never used twice.
using link_id = std::uint64_t;

inline constexpr std::uint8_t feed_version = 1;
inline constexpr std::size_t max_depth = 16;    // relays between a member and a reader
inline constexpr std::size_t max_others = 32;   // sources that one answer names
inline constexpr std::size_t max_members = 16;  // members among them
inline constexpr std::size_t max_cluster_name = 4096;
inline constexpr std::size_t max_page_bytes = std::size_t{256} << 10;
// No answer is larger, whatever the values: they travel in pieces.
inline constexpr std::size_t max_answer_bytes = 2 * max_page_bytes;

// This identifies the cluster and the history that a state belongs to. Any part may be unknown: a cluster
// needs no name and may get one later, and a source of release 0.2.0 sends only the name and the id.
struct cluster_identity {
  std::string name;
  cluster_id id;
  timeline_id timeline{};
  std::string replaces{};  // The cluster was restored as the successor of the one with this name.

  [[nodiscard]] bool is_other_cluster(const cluster_identity& other) const noexcept {
    if (id && other.id) return id != other.id;
    return !name.empty() && !other.name.empty() && name != other.name;
  }
  [[nodiscard]] bool contradicts(const cluster_identity& other) const noexcept {
    return is_other_cluster(other) || (timeline && other.timeline && timeline != other.timeline);
  }
  // Returns whether `other` is known to be this cluster. An unknown identity confirms nothing.
  [[nodiscard]] bool confirms(const cluster_identity& other) const noexcept {
    return !contradicts(other) && ((id && other.id) || (!name.empty() && name == other.name));
  }
  // Takes the parts that `other` knows. Precondition: it does not contradict this identity.
  CONFMAN_DECL void merge(const cluster_identity& other);
  // This label keeps the gossip of two clusters apart.
  [[nodiscard]] CONFMAN_DECL cluster_id in_gossip() const noexcept;
  friend bool operator==(const cluster_identity&, const cluster_identity&) = default;
  // Messages and files append the other parts at their end, where release 0.2.0 ignores them.
  template <class Archive>
  void serialize(Archive& archive) {
    archive(name, id);
  }
};

// How much a reader needs this source.
enum class urgency : std::uint8_t {
  if_room,      // only if the source has room
  insisting,    // also beyond its fan-out
  last_resort,  // also if it is the leader
};

// A reader waits for these, so its source answers as soon as it can satisfy either. 0 stands for none.
struct feed_demand {
  std::uint64_t ticket = 0;    // The reader needs every write that completed before this demand arrived.
  std::uint64_t revision = 0;  // The reader needs this revision, even if none of its keys has changed.

  [[nodiscard]] bool empty() const noexcept { return ticket == 0 && revision == 0; }
};

struct feed_request {
  std::uint64_t number = 0;  // the answer repeats it
  cluster_identity cluster;
  std::string prefix = "/";    // the keys that the reader wants, and that its role must be allowed to read
  std::uint64_t revision = 0;  // the reader has this state; 0: none
  std::uint32_t page = 0;      // the next one of the delivery under way; 0: there is none
  std::uint32_t wait_ms = 0;   // the longest that the source may hold the request
  urgency need = urgency::if_room;
  bool wants_others = false;
  std::uint64_t relay = 0;              // the number by which a relay appears in paths; 0: no relay
  std::optional<gossip::source> offer;  // of a relay
  // The next three fields are appended. The first is the hash of the reader's system keys, if it wants them.
  std::optional<std::uint64_t> system_hash{};
  std::optional<fleet::report> rows{};
  bool closing = false;  // The reader stops. It only delivers rows, and is answered at once.
  // This is not sent. The source's server sets it if the reader's role has the permission `declare`.
  bool declares = false;
  std::string declares_below{};  // If the source sets this too, it narrows `prefix` for the reader's row.
  // These two fields are appended last.
  feed_demand demand{};
  bool amends = false;  // The message only replaces the demand of the pending request, and gets no answer.
  held_state held{};    // A first request appends it after those.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(number, cluster, prefix, revision, page, wait_ms, need, wants_others, relay, offer);
  }
};

// All but the first are refusals, after which the source has forgotten the reader.
enum class verdict : std::uint8_t {
  feeding,
  full,           // ask another source, or insist
  leads,          // the leader feeds only as a last resort
  behind,         // the source has no state, or an older one than the reader
  other_cluster,  // the identities contradict each other
  too_narrow,     // the source lacks keys of the reader's prefix
  descendant,     // the reader feeds the source, or the source is too deep
};

enum class delivery_kind : std::uint8_t {
  none,        // only a sign of life
  changes,     // each change, in the order of revisions; perhaps there are none
  difference,  // puts and erases in the order of keys, each key once
  everything,  // all keys, in their order
};

// A page has this part if the reader wants system keys and the source has them.
struct system_page {
  std::uint64_t hash = 0;  // It is the sum of their content hashes at the delivery's end.
  bool replaces = false;   // The delivery has all of them, and not a difference.
  std::string items{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(hash, replaces, items);
  }
};

// A delivery leads from one state to a later one, in one page or several.
struct feed_page {
  delivery_kind kind = delivery_kind::none;
  std::uint64_t after = 0;  // the reader's revision
  version through;
  std::uint64_t hash = 0;  // the sum of the content hashes of the prefix's keys at `through`
  std::uint32_t number = 0;
  bool last = false;
  std::optional<std::uint64_t> age_us;  // of the state at `through`, when the answer left; none: not known
  std::string items;                    // see feed_items.hpp
  // The last page of a state has its encoded erasure_bounds. An answer appends this field at its end.
  std::string erasures{};
  std::optional<system_page> system{};  // An answer appends this field too.
  // The state at `through` satisfies the demand with this ticket. An answer appends this field last.
  std::uint64_t proved = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(kind, after, through, hash, number, last, age_us, items);
  }
};

// A reader's erasure_bounds are bound to the state's hash, because a reader has no chain hash.
[[nodiscard]] inline snapshot_meta as_snapshot(version at, std::uint64_t hash) {
  return {at, chain_hash(hash), {}, {}};
}

struct feed_answer {
  std::uint64_t number = 0;
  verdict said = verdict::feeding;
  cluster_identity cluster;
  std::uint64_t held_us = 0;            // for how long the source had the request
  std::uint64_t revision = 0;           // of the source's own state
  std::optional<std::uint64_t> age_us;  // of that state, when the answer left; none: not known
  bool adrift = false;                  // the source is a relay that has lost its own source
  bool crowded = false;                 // it feeds more than it should: go elsewhere if you can
  std::vector<std::uint64_t> path;      // the relays from the member down to the source; none: it is a member
  std::vector<gossip::source> others;   // members have depth 0
  feed_page page;
  // These three fields are appended. Release 0.2.0 neither takes rows nor has system keys.
  std::optional<fleet::receipt> rows{};  // It is set if the source takes rows.
  bool has_system_keys = false;          // It is false for a relay below a source of release 0.2.0.
  bool awaits_upgrade = false;           // The cluster has data, and its format cannot store system keys.
  // These two are appended last, if the request has a list.
  std::uint64_t list = 0;  // This is the digest of the source's own list, if it is the member of a node.
  bool is_empty = false;   // That member has no plain key.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(number, said, cluster, held_us, revision, age_us, adrift, crowded, path, others, page);
  }
};

[[nodiscard]] CONFMAN_DECL std::string encode(const feed_request& request);
[[nodiscard]] CONFMAN_DECL std::string encode(const feed_answer& answer);
// Errors: protocol_mismatch for a later version; bad_frame for any other bytes that no confman sends.
[[nodiscard]] CONFMAN_DECL result<feed_request> decode_request(std::string_view bytes);
[[nodiscard]] CONFMAN_DECL result<feed_answer> decode_answer(std::string_view bytes);

// While the fastest clock advances by `fast`, the slowest one advances by at least `slow`.
struct clock_rates {
  duration::rep slow, fast;
};
// Each relay applies these rates again, so wider ones would multiply the ages that deep readers report.
inline constexpr clock_rates rates_for_ages{63, 64};
// Leases allow for the same drift: each clock may be 10% fast or slow.
inline constexpr clock_rates extreme_rates{9, 11};

// Returns the time of the asker's clock at which a state of this age was certainly complete. The source got
// the request after it was sent, so the clocks need not agree.
[[nodiscard]] CONFMAN_DECL instant fresh_as_of(instant asked, instant answered, std::uint64_t held_us,
                                               std::uint64_t age_us,
                                               clock_rates rates = rates_for_ages) noexcept;

}  // namespace confman::detail::readers

namespace confman::detail {
template <>
inline constexpr std::uint64_t last_enumerator<readers::urgency> = 2;
template <>
inline constexpr std::uint64_t last_enumerator<readers::verdict> = 6;
template <>
inline constexpr std::uint64_t last_enumerator<readers::delivery_kind> = 3;
}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/feed_messages.ipp"
#endif
