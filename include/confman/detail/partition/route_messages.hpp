// Routers exchange these requests and replies (docs/format/routes.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/shared_bytes.hpp"
#include "confman/api/map/command.hpp"
#include "confman/api/map/record.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/config.hpp"

namespace confman::detail {

inline constexpr std::uint8_t route_service_number = 1;  // of host::send()
inline constexpr std::uint8_t route_format = 1;
// Of one page of a list.
inline constexpr std::uint32_t max_page_entries = 4096;
inline constexpr std::size_t max_page_bytes = std::size_t{1} << 20;  // a single larger entry still goes

// How each request begins.
struct request_head {
  std::uint64_t request = 0;
  partition_id partition = 0;
  std::uint32_t ticks = 0;  // the answer is due after so many, whatever it is
};

struct routed_write {
  request_head head;
  shared_bytes command;
};

// An entry's result and stamp. Programs take apply_result apart by structured bindings, so it can't grow.
struct stamped_result : apply_result {
  std::int64_t stamp = 0;
};

struct write_reply {
  std::uint64_t request = 0;
  node_id leader;
  bool in_doubt = false;  // the group has proposed it before, and doesn't know what became of that
  // Without a version no entry was applied, and the code says why.
  stamped_result result;
};

enum class query_kind : std::uint8_t {
  read = 0,      // `keys`
  list = 1,      // one page: `text` is the prefix
  probe = 2,     // what the intent keys[0] would do
  unlocked = 3,  // nothing: it only waits for the locks in the way of the items in `text`
};

// A question to a replica of one partition.
struct partition_query {
  static constexpr std::uint64_t all_locks = std::numeric_limits<std::uint64_t>::max();

  query_kind what = query_kind::read;
  bool linearizable = false;
  std::uint64_t at_least = 0;  // a revision
  // It waits for the locks in its way that were taken up to this revision. all_locks: those that are there
  // when the replica is fresh enough. Later locks don't count, so a stream of transactions can't starve it.
  std::uint64_t locks_until = 0;
  std::vector<std::string> keys;
  std::string text;
  std::string start_after;
  std::uint32_t limit = 0;
  // The reply to a read or list withholds the values that do not fit into this many bytes. A host of release
  // 0.2.0 ignores that.
  std::optional<std::uint32_t> value_budget{};
  bool here = false;  // while this host has a replica, no other is asked; not sent
};

struct routed_query {
  request_head head;
  partition_query query;
};

// The outcomes of an intent's branches, were they tried now; bit i is about branch i.
struct probe_result {
  std::uint32_t holds = 0;   // its expectations do
  std::uint32_t fits = 0;    // it changes no more keys than a transaction may
  std::uint32_t failed = 0;  // the first expectation of branch 0 that doesn't hold, from 1; 0: none
};

struct query_reply {
  std::uint64_t request = 0;
  node_id leader;
  std::error_code code;
  version at;  // of the state that was read; a probe of a resolved intent may name the resolving entry
  std::int64_t stamp = 0;  // of the state that was read
  bool locked = false;     // a later lock than `locks_until` is in the way
  bool more = false;       // list: another page follows
  probe_result probed;
  std::vector<map_entry> entries;
  std::vector<std::uint32_t> withheld{};  // It is empty, or has each entry's withheld_at().

  // Returns the size of the value that the entry lacks, or 0.
  [[nodiscard]] std::uint32_t withheld_at(std::size_t index) const noexcept {
    return withheld.empty() ? 0 : withheld[index];
  }
};

class route_receiver {
 public:
  virtual void receive(node_id from, routed_write&& request) = 0;
  virtual void receive(node_id from, write_reply&& reply) = 0;
  virtual void receive(node_id from, routed_query&& request) = 0;
  virtual void receive(node_id from, query_reply&& reply) = 0;

 protected:
  ~route_receiver() = default;
};

// A batch is a head, and then any number of requests and replies.
CONFMAN_DECL void begin_batch(std::string& batch, std::uint64_t number);
CONFMAN_DECL void append_routed(std::string& batch, const routed_write& request);
CONFMAN_DECL void append_routed(std::string& batch, const write_reply& reply);
CONFMAN_DECL void append_routed(std::string& batch, const routed_query& request);
CONFMAN_DECL void append_routed(std::string& batch, const query_reply& reply);

// 0 if these bytes don't begin as a batch of a known format.
[[nodiscard]] CONFMAN_DECL std::uint64_t batch_number(const shared_bytes& batch) noexcept;
// Hands over what is in it, up to the first thing that is wrong. False: there was one.
[[nodiscard]] CONFMAN_DECL bool read_batch(node_id from, shared_bytes batch, route_receiver& to);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/route_messages.ipp"
#endif
