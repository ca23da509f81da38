// A record stores a key, its value and its metadata in one allocation. A map_entry keeps it alive.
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

// A record holds a key, its value and its metadata, and never changes. Thread safety: any thread may read a
// record that it reached through a guard, a snapshot or a map_entry. Lifetime: the record is valid as long as
// that object lives.
class record {
 public:
  // An origin holds the metadata of a record.
  struct origin {
    std::uint64_t create_revision = 0;  // This revision created the key.
    version at;                         // This log entry wrote the value.
    std::uint64_t key_version = 1;      // It counts the writes to the key, and is 1 at creation.
    std::int64_t timestamp = 0;         // record::timestamp() returns it, in microseconds since 1970.
    node_id author;                     // This member proposed the write.
    const record* note = nullptr;       // The new record takes a reference to this audit metadata.
    std::uint64_t owner = 0;            // This lease owns the key; 0 means that none does.
  };

  record(const record&) = delete;
  record& operator=(const record&) = delete;

  // Returns the key. The view is valid as long as the record.
  [[nodiscard]] std::string_view key() const noexcept { return {bytes(), key_bytes()}; }
  // Returns the value. The view is valid as long as the record.
  [[nodiscard]] std::string_view value() const noexcept { return {bytes() + key_bytes(), value_bytes_}; }
  // Returns the revision that created the key.
  [[nodiscard]] std::uint64_t create_revision() const noexcept {
    return wide() ? extra(0) : modify_revision_ - (counters_ >> 32);
  }
  // Returns the revision that wrote this value. Compare-exchange compares this number.
  [[nodiscard]] std::uint64_t modify_revision() const noexcept { return modify_revision_; }
  // Returns how many times the key has been written, counting its creation as 1.
  [[nodiscard]] std::uint64_t key_version() const noexcept {
    return wide() ? extra(1) : counters_ >> 11 & max_key_version;
  }
  // Returns the term and index of the log entry that wrote this value. The index is the modify revision.
  [[nodiscard]] version at() const noexcept {
    return {term_t(wide() ? extra(2) : origin_ >> 32), log_index(modify_revision_)};
  }
  // Returns the time of the write in microseconds since 1970. This is the cluster's time, which increases
  // along the log, or the author's clock in a cluster that has used no feature newer than confman 0.1.
  [[nodiscard]] std::int64_t timestamp() const noexcept { return timestamp_; }
  // Returns the member that proposed the write.
  [[nodiscard]] node_id author() const noexcept { return node_id(wide() ? extra(3) : origin_ & 0xffffffff); }
  // Returns the id of the lease (live session) that owns the key, or 0 if the key stays until it is erased.
  [[nodiscard]] std::uint64_t owner() const noexcept { return wide() ? extra(4) : 0; }
  // Returns who wrote this value, as given to transaction::note(), or "" if the write had no note.
  [[nodiscard]] std::string_view actor() const noexcept {
    return note() ? note()->key() : std::string_view();
  }
  // Returns why this value was written, as given to transaction::note(), or "" if the write had no note.
  [[nodiscard]] std::string_view comment() const noexcept {
    return note() ? note()->value() : std::string_view();
  }

  // Returns a hash of the key, the value and all metadata. Replicas compare sums of these hashes.
  [[nodiscard]] CONFMAN_DECL std::uint64_t content_hash() const noexcept;

  // Returns the record's size without the allocator's overhead.
  [[nodiscard]] std::size_t allocated_bytes() const noexcept {
    return allocation_size(key_bytes(), value_bytes_, wide());
  }

  // Returns the size with glibc's overhead (an 8-byte header, 16-byte steps), including any shared note.
  [[nodiscard]] std::size_t heap_bytes() const noexcept {
    return heap_bytes(allocated_bytes()) + (note() ? note()->heap_bytes() : 0);
  }
  [[nodiscard]] static constexpr std::size_t heap_bytes(std::size_t allocated) noexcept {
    return (allocated + 8 + 15) / 16 * 16;
  }
  // Returns the most that a note adds to heap_bytes().
  [[nodiscard]] static std::size_t note_bytes(std::string_view actor, std::string_view comment) noexcept {
    return heap_bytes(allocation_size(actor.size(), comment.size(), false)) + heap_bytes(extra_bytes);
  }

  // Creates a record with `references` owners. Throws std::bad_alloc. Precondition: the key is valid, and the
  // value is smaller than 4 GiB.
  [[nodiscard]] CONFMAN_DECL static record* create(std::string_view key, std::string_view value,
                                                   const origin& from, std::uint32_t references);
  // Creates a record in `memory`: at least allocation_size(key, value, from) bytes from ::operator new.
  [[nodiscard]] static record* create_in(void* memory, std::string_view key, std::string_view value,
                                         const origin& from, std::uint32_t references) noexcept {
    return ::new (memory) record(key, value, from, references);
  }
  [[nodiscard]] static std::size_t allocation_size(std::string_view key, std::string_view value,
                                                   const origin& from) noexcept {
    return allocation_size(key.size(), value.size(), needs_wide(from));
  }
  void acquire() const noexcept { references_.fetch_add(1, std::memory_order_relaxed); }
  // Drops a reference. The thread that drops the last one frees the record.
  void release() const noexcept {
    if (release_only()) destroy(this);
  }
  // Drops a reference. Returns true if it was the last; the caller must then destroy and free the record.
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
  // The header has only 40 bytes, so the term, author and counters get as few bits as most records need. A
  // `wide` record stores them in full after its bytes, with its owner and a pointer to its note: a record
  // whose key is the actor and whose value is the comment. A value of at least hash_kept_from bytes also
  // stores its hash there, so that replacing the value does not read it again.
  static constexpr std::size_t hash_kept_from = 256;
  static constexpr std::size_t extra_numbers = 5;
  static constexpr std::size_t note_pointer_bytes = sizeof(std::uintptr_t);
  static constexpr std::size_t extra_bytes = extra_numbers * sizeof(std::uint64_t) + note_pointer_bytes;
  static constexpr std::uint64_t wide_mark = 1024;
  static constexpr std::uint64_t max_key_version = (std::uint64_t{1} << 21) - 1;
  static constexpr std::uint64_t max_short = 0xffffffff;  // It limits term, author and revision distance.

  friend class detail::record_builder;

  CONFMAN_DECL record(std::string_view key, std::string_view value, const origin& from,
                      std::uint32_t references) noexcept;
  // Creates a record with one reference and its key. The value and the origin are added later.
  CONFMAN_DECL record(std::string_view key, std::size_t value_bytes) noexcept;
  // Adds the metadata once the key and value are in place. Stores `value_hash` if the value is long enough.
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
  // Returns a field of a wide record. Their order is create revision, key version, term, author, owner.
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
  std::uint64_t origin_;  // Unless the record is wide, it holds the term and the author in 32 bits each.
  // It packs modify minus create revision (32 bits), key version (21), wide_mark and key bytes (10).
  std::uint64_t counters_;
};

static_assert(sizeof(record) == 40);

// A map_entry keeps one record alive. Copying it costs one atomic increment. Lifetime: it may outlive
// guards, snapshots and the map. Thread safety: it follows the rules of std::shared_ptr.
class map_entry {
 public:
  map_entry() noexcept = default;
  // Takes a reference to a record that was found through a guard or a snapshot.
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

  // Returns whether the handle holds a record. All accessors require one.
  [[nodiscard]] explicit operator bool() const noexcept { return record_ != nullptr; }
  // Hands the reference over to the caller.
  [[nodiscard]] const record* detach() noexcept { return std::exchange(record_, nullptr); }
  [[nodiscard]] const record& operator*() const noexcept { return *record_; }
  [[nodiscard]] const record* operator->() const noexcept { return record_; }

  // These accessors return the record's fields; see confman::record. A view is valid as long as any handle.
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
