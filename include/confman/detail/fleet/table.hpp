// The table merges the rows that a reader, relay or member hears of. docs/format/fleet.md has the rules.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"

namespace confman::detail::fleet {

inline constexpr duration silent_after = std::chrono::seconds(3);
inline constexpr duration lost_after = std::chrono::seconds(10);
inline constexpr duration absent_rows_stay = std::chrono::minutes(10);
inline constexpr std::size_t max_catalog_bytes = std::size_t{4} << 20;
inline constexpr std::size_t max_wishes = 8;  // A link asks for at most this many catalogs at a time.

// Truncates the row's texts and lists to their limits, and makes each text one line of UTF-8. It removes the
// exceptions of keys that do not begin with `prefix`.
CONFMAN_DECL void fit(process_row& row, std::string_view prefix);

// This is what one path, or a whole table, knows about a process.
struct known_process {
  std::shared_ptr<const process_row> row{};  // It is never null.
  presence state = presence::live;
  // The process still counts as live, but its connection or that of a source above it has ended, or has been
  // quiet for 3 s. The process may be dead, so its row is no evidence of the present.
  bool silent = false;
  instant absent_since{0};   // If the process is not live, it was last heard at this time.
  bool binding = true;       // The roles of the process and of the relays above it allow it to declare.
  std::string prefix = "/";  // Those roles may read the keys that begin with this.
  // Only the process and its sources know this number, so that no other reader can use the row's id.
  std::uint64_t token = 0;
  std::uint32_t attachment = 0;  // The process raises it whenever it takes a source.

  // Returns whether the process's catalog and reports count for `key`. A row may name any catalog or rollout,
  // so check this for each key.
  [[nodiscard]] bool speaks_for(std::string_view key) const noexcept {
    return binding && key.starts_with(prefix);
  }
  [[nodiscard]] CONFMAN_DECL process_status status(instant now) const;
};

// A table tells its source these facts about the processes below it.
struct subtree_summary {
  std::uint32_t unreported = 0;  // This many readers send no row.
  bool partial = false;          // Binding rows are missing: they are still on their way, or had no room.
  bool exceeded = false;         // A table had no room for a row.

  friend bool operator==(const subtree_summary&, const subtree_summary&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(unreported, partial, exceeded);
  }
};

// A process has sent this catalog. Nobody has checked that the bytes match the hash.
struct catalog_body {
  catalog_hash hash = 0;
  std::shared_ptr<const std::string> bytes{};
  bool binding = true;  // This and the prefix are those of the process.
  std::string prefix = "/";
};

// A link asks for the catalog of this process, of which it has the first `received` bytes.
struct catalog_wish {
  process_id process = 0;
  std::uint32_t received = 0;

  friend bool operator==(const catalog_wish&, const catalog_wish&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(process, received);
  }
};

struct catalog_piece {
  process_id process = 0;
  catalog_hash hash = 0;
  std::uint32_t size = 0, offset = 0;
  std::string bytes{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(process, hash, size, offset, bytes);
  }
};

// A table numbers the links over which it gets rows. A number is never 0, and is never used twice.
using origin_id = std::uint64_t;

// A table has no I/O, and only one thread may use it. All callers must use one clock, which never goes back.
// Any call may move next_time().
class table {
 public:
  // `seed` differs between processes. Rows that do not bind may take half of `capacity`.
  CONFMAN_DECL explicit table(std::uint64_t seed, std::size_t capacity = max_rows);
  table(const table&) = delete;
  table& operator=(const table&) = delete;

  // --- Reading. Pointers and references are valid until the next call of a function that is not const.

  [[nodiscard]] std::size_t size() const noexcept { return entries_.size(); }
  [[nodiscard]] CONFMAN_DECL const known_process* find(process_id id) const noexcept;
  // Calls `visit(const known_process&) -> bool` in the order of ids, until it returns false.
  template <class Visitor>
  void for_each(Visitor&& visit, process_id start_after = 0) const {
    for (auto at = entries_.upper_bound(start_after); at != entries_.end() && visit(at->second.merged);) ++at;
  }
  // This number grows whenever a result of find(), summary() or take_catalogs() changes.
  [[nodiscard]] std::uint64_t changes() const noexcept { return changes_; }
  // On a member it covers the whole cluster. peer_links::complete() tells whether the table is complete.
  [[nodiscard]] CONFMAN_DECL subtree_summary summary() const noexcept;

  // --- The table's own process

  // Takes the row, truncated to the limits, unless its sequence is not higher than the previous one's.
  // `catalog` is the body of row.catalog, or null.
  CONFMAN_DECL void set_own(process_row row, std::shared_ptr<const std::string> catalog, instant now);
  // Marks the own row as `left`, if there is one.
  CONFMAN_DECL void set_own_left(instant now);
  // The process is about to end, so a row that arrives from now on may never be passed on. An own row that
  // has `left` implies this.
  void close() noexcept { is_closing_ = true; }
  [[nodiscard]] bool is_closing() const noexcept { return is_closing_ || (own_.row && own_.row->left); }
  // Returns 0 if there is no own row.
  [[nodiscard]] process_id own_id() const noexcept { return own_.row ? own_.row->id : 0; }
  // Marks silent and lost processes, and erases the rows that have been absent for 10 minutes.
  CONFMAN_DECL void on_time(instant now);
  [[nodiscard]] CONFMAN_DECL instant next_time() const noexcept;

  // --- Catalogs, on a member

  // Asks one live process for each catalog for which `lacks(hash, binding, prefix)` is true. If it stays
  // true, another process is asked after 5 s, then 10 s, and so on up to 80 s. Call this after changes() has
  // grown, and about once a second. Its cost depends on the number of catalogs, not of rows.
  using catalog_filter = std::function<bool(catalog_hash hash, bool binding, std::string_view prefix)>;
  CONFMAN_DECL void fetch_catalogs(const catalog_filter& lacks, instant now);
  // Returns the bodies that have arrived since the last call. That of the own row arrives like any other.
  [[nodiscard]] std::vector<catalog_body> take_catalogs() { return std::exchange(arrived_, {}); }

  // --- The receiving end of a link. Each function ignores an origin that has ended.

  // The rows of a `peer`, which is another member, are not passed on.
  [[nodiscard]] CONFMAN_DECL origin_id open(bool peer, instant now);
  // Records a heartbeat. Returns false if the origin has ended, because it had sent none for 10 s.
  CONFMAN_DECL bool hear(origin_id from, instant now);
  // The connection has ended, so the rows are silent until the origin ends.
  CONFMAN_DECL void disconnect(origin_id from);
  // Merges a row. If it is the sender's `own`, it becomes lost when the origin ends; others become unknown.
  // Returns false if there is no room.
  CONFMAN_DECL bool take(origin_id from, known_process seen, bool own);
  CONFMAN_DECL void describe(origin_id from, subtree_summary below);
  [[nodiscard]] CONFMAN_DECL std::vector<catalog_wish> wishes(origin_id from) const;
  // This number grows whenever wishes() gains an element.
  [[nodiscard]] std::uint64_t transfers_begun() const noexcept { return transfers_begun_; }
  CONFMAN_DECL void take(origin_id from, const catalog_piece& piece);

  // --- The sending end of a link. It sees the subtree, which is everything but the rows of peers.

  // Each change of the subtree or of its summary gets the next stamp. The first stamp is 1.
  [[nodiscard]] std::uint64_t stamp() const noexcept { return stamp_; }
  // Returns the first row whose latest change has a stamp above `after`, with that stamp.
  [[nodiscard]] CONFMAN_DECL std::optional<std::pair<std::uint64_t, known_process>> next_change(
      std::uint64_t after) const;
  [[nodiscard]] subtree_summary subtree() const noexcept { return of_readers_.summary(); }
  // The own process has taken a source, so what earlier sources say about its absence is outdated.
  CONFMAN_DECL void attach();
  // Has the catalog of a process in the subtree fetched, unless it is here.
  CONFMAN_DECL void wish(process_id process, instant now);
  // Returns the catalog of the process if it is here.
  [[nodiscard]] CONFMAN_DECL const catalog_body* catalog_of(process_id process) const noexcept;

 private:
  // A claim is what a single origin reports about a process.
  struct claim : known_process {
    origin_id from = 0;  // It is 0 after the origin has ended.
    bool peer = false;
    bool own = false;
    bool quiet = false;  // The origin itself is silent.
  };
  struct entry {
    std::vector<claim> claims;
    known_process merged;
    std::uint64_t stamp = 0;  // It is 0 unless the process is in the subtree.
    instant expires = instant::max();
  };
  struct origin {
    bool peer = false;
    bool quiet = false;
    instant heard{0};
    subtree_summary below{};
    std::set<process_id> rows{};
  };
  // These are the sums of the origins' summaries.
  struct totals {
    std::int64_t unreported = 0, partial = 0, exceeded = 0;

    [[nodiscard]] CONFMAN_DECL subtree_summary summary() const noexcept;
  };
  struct transfer {
    origin_id from = 0;
    instant expires{0};
    bool for_owner = false;  // take_catalogs() returns the body.
    std::uint32_t size = 0;
    std::string received{};
    catalog_body body{};  // Its bytes are null until all have arrived.
  };
  struct catalog_users {
    std::multiset<process_id> live;
    process_id asked = 0;
    unsigned attempts = 0;
    instant next_attempt = instant::min();
  };
  using catalog_key = std::tuple<catalog_hash, bool, std::string>;
  using entry_map = std::map<process_id, entry>;

  [[nodiscard]] CONFMAN_DECL static std::optional<known_process> merge(const std::vector<claim>& claims,
                                                                       bool with_peers);
  // Applies `change` to the claims, and updates all that depends on them.
  template <class Change>
  void update(entry_map::iterator at, Change&& change);
  CONFMAN_DECL void index(const known_process& process, bool enters);
  CONFMAN_DECL bool add(claim made);
  CONFMAN_DECL void set_quiet(origin_id id, origin& of, bool quiet);
  CONFMAN_DECL void end(origin_id id, origin& of);
  CONFMAN_DECL void expire(process_id id, instant now);
  CONFMAN_DECL void set_summary(origin& of, subtree_summary below, bool quiet);
  CONFMAN_DECL transfer* begin_transfer(process_id process, bool with_peers, instant now);
  CONFMAN_DECL void hand_over(transfer& t);

  const std::size_t capacity_;
  const std::uint64_t token_;
  entry_map entries_;
  std::size_t unbound_ = 0;  // This many entries do not bind.
  std::map<std::uint64_t, process_id> by_stamp_;
  std::set<std::pair<instant, process_id>> by_expiry_;
  std::map<origin_id, origin> origins_;
  totals of_readers_, of_peers_;
  origin_id last_origin_ = 1;  // The own row comes from origin 1, which never ends.
  instant next_check_ = instant::max();
  std::uint64_t changes_ = 0, stamp_ = 1;

  claim own_;  // Its row is null until set_own().
  catalog_body own_catalog_;
  bool is_closing_ = false;

  std::map<catalog_key, catalog_users> catalogs_;
  std::map<process_id, transfer> transfers_;
  std::uint64_t transfers_begun_ = 0;
  std::vector<catalog_body> arrived_;
};

}  // namespace confman::detail::fleet

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/fleet/impl/catalog_transfers.ipp"
#include "confman/detail/fleet/impl/table.ipp"
#endif
