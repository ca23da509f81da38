// One key with its value and where they come from, in one allocation; and the handle that keeps one alive.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

#include "confman/api/core/ids.hpp"
#include "confman/config.hpp"

namespace confman {

namespace detail {

class record_builder;

}  // namespace detail

// One key with its value, immutable once made. The header is 40 bytes, because there is one per key: terms,
// authors and counters are kept in as few bits as nearly all have, and a record for which that's too few
// (`wide`) carries them in full behind its bytes. So does one with a note, and refers to that there: a record
// whose key is the actor, and whose value is the comment. The index part of `at` is the modify revision. The
// hash of the value is kept only where computing it is slow. Thread safety: any thread may read a record it
// reached under a guard, a snapshot or a map_entry. Lifetime: as long as that lives.
class record {
 public:
  // Everything of a record but its bytes.
  struct origin {
    std::uint64_t create_revision = 0;  // the revision that brought the key into being
    version at;                         // the entry that wrote this value
    std::uint64_t key_version = 1;      // how many times the key was written since then; 1 at creation
    std::int64_t timestamp = 0;         // microseconds since 1970, see record::timestamp()
    node_id author;                     // who proposed it
    const record* note = nullptr;       // the new record keeps it
    std::uint64_t owner = 0;            // the live session that the key goes with; 0: none
  };

  record(const record&) = delete;
  record& operator=(const record&) = delete;

  // These views are valid as long as the record is kept readable.
  [[nodiscard]] std::string_view key() const noexcept { return {bytes(), key_bytes()}; }
  [[nodiscard]] std::string_view value() const noexcept { return {bytes() + key_bytes(), value_bytes_}; }
  // The revision that brought the key into being.
  [[nodiscard]] std::uint64_t create_revision() const noexcept {
    return wide() ? extra(0) : modify_revision_ - (counters_ >> 32);
  }
  // The revision that wrote this value: what compare-exchange compares.
  [[nodiscard]] std::uint64_t modify_revision() const noexcept { return modify_revision_; }
  // How many times the key was written since then; 1 at creation.
  [[nodiscard]] std::uint64_t key_version() const noexcept {
    return wide() ? extra(1) : counters_ >> 11 & max_key_version;
  }
  // The entry of the log that wrote this value.
  [[nodiscard]] version at() const noexcept {
    return {term_t(wide() ? extra(2) : origin_ >> 32), log_index(modify_revision_)};
  }
  // When it was written, in microseconds since 1970: by the cluster's time, which grows along the log, or, in
  // a cluster that has used nothing newer than confman 0.1, by the clock of the author.
  [[nodiscard]] std::int64_t timestamp() const noexcept { return timestamp_; }
  // The member that proposed it.
  [[nodiscard]] node_id author() const noexcept { return node_id(wide() ? extra(3) : origin_ & 0xffffffff); }
  // The live session that it goes with; 0: the key stays until somebody erases it.
  [[nodiscard]] std::uint64_t owner() const noexcept { return wide() ? extra(4) : 0; }
  // These tell who wrote this value, and why, as transaction::note() was told; "" if nobody said.
  [[nodiscard]] std::string_view actor() const noexcept {
    return note() ? note()->key() : std::string_view();
  }
  [[nodiscard]] std::string_view comment() const noexcept {
    return note() ? note()->value() : std::string_view();
  }

  // A hash of key, value and everything else above. Replicas compare sums of these.
  [[nodiscard]] CONFMAN_DECL std::uint64_t content_hash() const noexcept;

  // What the record takes, without the allocator's own overhead.
  [[nodiscard]] std::size_t allocated_bytes() const noexcept {
    return allocation_size(key_bytes(), value_bytes_, wide());
  }

  // With that overhead, as glibc has it: 8 bytes before each block, and sizes in steps of 16. A note counts
  // for each record that keeps it.
  [[nodiscard]] std::size_t heap_bytes() const noexcept {
    return heap_bytes(allocated_bytes()) + (note() ? note()->heap_bytes() : 0);
  }
  [[nodiscard]] static constexpr std::size_t heap_bytes(std::size_t allocated) noexcept {
    return (allocated + 8 + 15) / 16 * 16;
  }
  // What a note adds to that, at most.
  [[nodiscard]] static std::size_t note_bytes(std::string_view actor, std::string_view comment) noexcept {
    return heap_bytes(allocation_size(actor.size(), comment.size(), false)) + heap_bytes(extra_bytes);
  }

  // A record owned by `references` holders. Precondition: the key is valid, the value smaller than 4 GiB.
  // Throws std::bad_alloc.
  [[nodiscard]] CONFMAN_DECL static record* create(std::string_view key, std::string_view value,
                                                   const origin& from, std::uint32_t references);
  // The same in memory from ::operator new of at least `allocation_size(key, value, from)` bytes.
  [[nodiscard]] static record* create_in(void* memory, std::string_view key, std::string_view value,
                                         const origin& from, std::uint32_t references) noexcept {
    return ::new (memory) record(key, value, from, references);
  }
  [[nodiscard]] static std::size_t allocation_size(std::string_view key, std::string_view value,
                                                   const origin& from) noexcept {
    return allocation_size(key.size(), value.size(), needs_wide(from));
  }
  void acquire() const noexcept { references_.fetch_add(1, std::memory_order_relaxed); }
  // The last release frees the record, on whichever thread it happens.
  void release() const noexcept {
    if (release_only()) destroy(this);
  }
  // Gives up a reference and says whether it was the last: then the caller destroys the record and frees its
  // memory.
  [[nodiscard]] bool release_only() const noexcept {
    // The only holder needs no locked instruction: nobody else can reach the record to acquire it.
    return references_.load(std::memory_order_acquire) == 1 ||
           references_.fetch_sub(1, std::memory_order_acq_rel) == 1;
  }
  ~record() {
    if (const record* const kept = note()) kept->release();
  }
  [[nodiscard]] std::uint32_t use_count() const noexcept {
    return references_.load(std::memory_order_relaxed);
  }

 private:
  // Longer values keep their hash behind the bytes, so that replacing one doesn't read all of it again.
  static constexpr std::size_t hash_kept_from = 256;
  static constexpr std::size_t extra_numbers = 5;
  static constexpr std::size_t note_pointer_bytes = sizeof(std::uintptr_t);
  static constexpr std::size_t extra_bytes = extra_numbers * sizeof(std::uint64_t) + note_pointer_bytes;
  static constexpr std::uint64_t wide_mark = 1024;
  static constexpr std::uint64_t max_key_version = (std::uint64_t{1} << 21) - 1;
  static constexpr std::uint64_t max_short = 0xffffffff;  // of term, author and modify minus create revision

  friend class detail::record_builder;

  CONFMAN_DECL record(std::string_view key, std::string_view value, const origin& from,
                      std::uint32_t references) noexcept;
  // With one reference and the key; value and origin are still to come.
  CONFMAN_DECL record(std::string_view key, std::size_t value_bytes) noexcept;
  // Key and value are there: adds the rest. `value_hash` is kept if the value is long enough.
  CONFMAN_DECL void complete(const origin& from, std::uint64_t value_hash) noexcept;

  [[nodiscard]] static bool needs_wide(const origin& from) noexcept {
    return from.at.index.value() - from.create_revision > max_short || from.key_version > max_key_version ||
           from.at.term.value() > max_short || from.author.value() > max_short || from.note != nullptr ||
           from.owner != 0;
  }
  [[nodiscard]] static std::size_t allocation_size(std::size_t key_bytes, std::size_t value_bytes,
                                                   bool wide) noexcept {
    return sizeof(record) + key_bytes + value_bytes + (wide ? extra_bytes : 0) +
           (value_bytes >= hash_kept_from ? sizeof(std::uint64_t) : 0);
  }
  CONFMAN_DECL static void destroy(const record* dead) noexcept;

  [[nodiscard]] std::size_t key_bytes() const noexcept { return counters_ & 1023; }
  [[nodiscard]] bool wide() const noexcept { return (counters_ & wide_mark) != 0; }
  [[nodiscard]] char* bytes() noexcept { return reinterpret_cast<char*>(this + 1); }
  [[nodiscard]] const char* bytes() const noexcept { return reinterpret_cast<const char*>(this + 1); }
  // Of a wide record: create revision, key version, term, author, owner.
  [[nodiscard]] std::uint64_t extra(std::size_t which) const noexcept {
    std::uint64_t value;
    std::memcpy(&value, bytes() + key_bytes() + value_bytes_ + which * sizeof value, sizeof value);
    return value;
  }
  [[nodiscard]] const record* note() const noexcept {
    const record* kept = nullptr;
    if (wide())
      std::memcpy(&kept, bytes() + key_bytes() + value_bytes_ + extra_numbers * sizeof(std::uint64_t),
                  note_pointer_bytes);
    return kept;
  }

  mutable std::atomic<std::uint32_t> references_;
  std::uint32_t value_bytes_;
  std::uint64_t modify_revision_;
  std::int64_t timestamp_;
  std::uint64_t origin_;  // unless wide: term and author, 32 bits each
  // Modify minus create revision (32 bits), key version (21), wide_mark, key bytes (10).
  std::uint64_t counters_;
};

static_assert(sizeof(record) == 40);

// A key with its value: keeps one record readable. Lifetime: as long as you like, independent of guards,
// snapshots and the map itself. Copying costs one atomic increment. Thread safety: as shared_ptr.
class map_entry {
 public:
  map_entry() noexcept = default;
  // Keeps a record that a guard or a snapshot has found.
  explicit map_entry(const record& r) noexcept : record_(&r) { r.acquire(); }
  map_entry(const map_entry& other) noexcept : record_(other.record_) {
    if (record_) record_->acquire();
  }
  map_entry(map_entry&& other) noexcept : record_(std::exchange(other.record_, nullptr)) {}
  map_entry& operator=(map_entry other) noexcept {
    std::swap(record_, other.record_);
    return *this;
  }
  ~map_entry() {
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDelete): the analyzer does not model the reference count
    if (record_) record_->release();
  }

  // Takes over a reference that the caller already owns.
  [[nodiscard]] static map_entry adopt(const record* r) noexcept {
    map_entry entry;
    entry.record_ = r;
    return entry;
  }

  // Whether there is a record; everything below needs one.
  [[nodiscard]] explicit operator bool() const noexcept { return record_ != nullptr; }
  // Hands the reference over to the caller.
  [[nodiscard]] const record* detach() noexcept { return std::exchange(record_, nullptr); }
  [[nodiscard]] const record& operator*() const noexcept { return *record_; }
  [[nodiscard]] const record* operator->() const noexcept { return record_; }

  // These tell what those of confman::record do; the views are valid as long as this or a copy of it lives.
  [[nodiscard]] std::string_view key() const noexcept { return record_->key(); }
  [[nodiscard]] std::string_view value() const noexcept { return record_->value(); }
  [[nodiscard]] std::uint64_t create_revision() const noexcept { return record_->create_revision(); }
  [[nodiscard]] std::uint64_t modify_revision() const noexcept { return record_->modify_revision(); }
  [[nodiscard]] std::uint64_t key_version() const noexcept { return record_->key_version(); }
  [[nodiscard]] version at() const noexcept { return record_->at(); }
  [[nodiscard]] std::int64_t timestamp() const noexcept { return record_->timestamp(); }
  [[nodiscard]] node_id author() const noexcept { return record_->author(); }
  [[nodiscard]] std::uint64_t owner() const noexcept { return record_->owner(); }
  [[nodiscard]] std::string_view actor() const noexcept { return record_->actor(); }
  [[nodiscard]] std::string_view comment() const noexcept { return record_->comment(); }

 private:
  const record* record_ = nullptr;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/record.ipp"
#endif
