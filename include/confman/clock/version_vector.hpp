// Version vectors (Parker and others, 1983) tell whether one version is newer than another, or concurrent.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "confman/config.hpp"

namespace confman {

// A causality says how one version relates causally to another.
enum class causality : std::uint8_t {
  equal,
  before,      // The other version includes this one, and has more changes.
  after,       // This version includes the other one, and has more changes.
  concurrent,  // Each has changes that the other lacks, so the application must resolve the conflict.
};

// A version_vector counts, for each writer, the changes that a version of some data includes. A writer calls
// increment() with its own id when it changes the data, and merge() when it incorporates another version.
// Entries are never removed, so use ids that survive a restart. Threads and lifetime: the rules of
// std::vector apply.
class version_vector {
 public:
  // An entry counts the changes of one writer that a version includes.
  struct entry {
    std::uint64_t writer = 0;
    std::uint64_t changes = 0;

    friend bool operator==(const entry&, const entry&) = default;

    template <class Archive>
    void serialize(Archive& archive) {
      archive(writer, changes);
    }
  };

  // Counts one more change by `writer`, and returns that writer's new count.
  CONFMAN_DECL std::uint64_t increment(std::uint64_t writer);
  // Raises the count of `writer` to at least `changes`.
  void raise(std::uint64_t writer, std::uint64_t changes) {
    if (changes > changes_of(writer)) place_of(writer) = changes;
  }
  // Raises each writer's count to at least its count in `other`.
  CONFMAN_DECL void merge(const version_vector& other);

  // Returns the count of `writer`, or 0 for an unknown writer.
  [[nodiscard]] CONFMAN_DECL std::uint64_t changes_of(std::uint64_t writer) const noexcept;
  // Returns whether this version includes every change of `other`.
  [[nodiscard]] CONFMAN_DECL bool includes(const version_vector& other) const noexcept;
  // Returns the causal relation of this version to `other`.
  [[nodiscard]] CONFMAN_DECL causality compare(const version_vector& other) const noexcept;
  friend bool operator==(const version_vector&, const version_vector&) = default;

  // Returns one entry for each writer that has made a change, sorted by writer.
  [[nodiscard]] const std::vector<entry>& entries() const noexcept { return entries_; }

  // Writes or reads the entries. Any input yields a valid vector: if a writer appears twice, the higher count
  // wins. The caller must limit the number of entries.
  template <class Archive>
  void serialize(Archive& archive) {
    archive(entries_);
    put_in_order();
  }

 private:
  [[nodiscard]] CONFMAN_DECL std::uint64_t& place_of(std::uint64_t writer);
  CONFMAN_DECL void put_in_order();

  std::vector<entry> entries_;
};

// Formats a vector as "{1: 4, 7: 2}".
[[nodiscard]] CONFMAN_DECL std::string to_text(const version_vector& versions);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/clock/impl/version_vector.ipp"
#endif
