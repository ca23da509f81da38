// Version vectors (Parker and others, 1983): which of two versions is newer, or that they were written apart.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "confman/config.hpp"

namespace confman {

// How a version stands to another one.
enum class causality : std::uint8_t {
  equal,
  before,      // the other one has seen all of it, and more
  after,       // it has seen all of the other one, and more
  concurrent,  // each has seen something that the other one hasn't: merge the values, or ask somebody
};

// What a version of some data has seen: for each writer, how many of its changes. A writer calls increment()
// with its own id when it changes the data, and merge() when it takes over what another version has.
//
// One entry for each writer that there ever was: use ids that outlive a restart. Threads and lifetime: as a
// std::vector.
class version_vector {
 public:
  // How many changes of one writer a version has seen.
  struct entry {
    std::uint64_t writer = 0;
    std::uint64_t changes = 0;

    friend bool operator==(const entry&, const entry&) = default;

    template <class Archive>
    void serialize(Archive& archive) {
      archive(writer, changes);
    }
  };

  // Returns how many changes of `writer` there are with this one.
  CONFMAN_DECL std::uint64_t increment(std::uint64_t writer);
  // From here on it has seen at least so many changes of `writer`.
  void raise(std::uint64_t writer, std::uint64_t changes) {
    if (changes > changes_of(writer)) place_of(writer) = changes;
  }
  // From here on it has seen what either had.
  CONFMAN_DECL void merge(const version_vector& other);

  // 0 for a writer that it doesn't know.
  [[nodiscard]] CONFMAN_DECL std::uint64_t changes_of(std::uint64_t writer) const noexcept;
  // Has seen all that `other` has.
  [[nodiscard]] CONFMAN_DECL bool includes(const version_vector& other) const noexcept;
  // How this version stands to `other`.
  [[nodiscard]] CONFMAN_DECL causality compare(const version_vector& other) const noexcept;
  friend bool operator==(const version_vector&, const version_vector&) = default;

  // Sorted by writer, each once, with one change at least.
  [[nodiscard]] const std::vector<entry>& entries() const noexcept { return entries_; }

  // Whatever was read, the result is a version vector: of a writer that comes twice, the higher number
  // counts. How many entries are too many is for the reader to say.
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

// "{1: 4, 7: 2}"
[[nodiscard]] CONFMAN_DECL std::string to_text(const version_vector& versions);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/clock/impl/version_vector.ipp"
#endif
