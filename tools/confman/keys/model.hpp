// Keys and their changes, as the commands show and make them.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/clock/version_vector.hpp"

namespace confman::cli {

// Who made a change, when and why.
struct origin {
  std::uint64_t revision = 0;
  std::int64_t time = 0;  // microseconds since 1970; 0: not known
  std::string actor{};
  std::string comment{};
  std::optional<std::uint32_t> partition{};  // The revision of a partitioned key belongs to this partition.
};

struct item {
  std::string key;
  std::string value{};  // empty in a listing without values
  std::uint64_t size = 0;
  origin written{};
  std::uint64_t created = 0;  // revision
  bool owned = false;         // a lock or an announcement: it goes with its process
  bool directory = false;     // stands for the keys below it, in a listing of one level
  bool secret = false;        // The views hide the value.
};

// An ephemeral key, or a place in a lock's queue.
struct leased_key {
  item entry;
  std::uint64_t lease = 0;
  std::uint64_t fence = 0;
  std::chrono::milliseconds time_to_live{};
  bool revoked = false;
  std::string lock{};  // empty: the key is no place

  [[nodiscard]] const std::string& name() const { return lock.empty() ? entry.key : lock; }
};

// A watch of partitioned keys resumes after these revisions, which belong to this timeline unless that is 0.
struct partition_position {
  version_vector versions{};
  timeline_id timeline{};
};

struct key_list {
  std::uint64_t revision = 0;
  std::vector<item> items{};                     // in the order of their keys
  std::optional<partition_position> position{};  // Partitioned keys have this in place of `revision`.
};

// A key before and after: a change that was made, or one to make.
struct key_change {
  std::string key;
  std::optional<std::string> before{};  // nothing: there was no such key, or it isn't known
  std::optional<std::string> after{};   // nothing: erased
  // What `before` was written in; 0: there was no such key. A change to make happens only if that still
  // holds.
  std::uint64_t before_revision = 0;
  origin made{};
  bool owned = false;
  bool secret = false;      // The views hide `before` and `after`.
  bool value_lost = false;  // The history has not kept the value of this put, so `after` is empty.
};

// A watch of partitioned keys delivers these. The flags are those of partitioned_batch.
struct partition_changes {
  std::uint32_t partition = 0;
  std::vector<key_change> changes{};
  partition_position through{};
  bool anew = false;
  bool from_snapshot = false;
};

}  // namespace confman::cli
