// The leases (live sessions) and the keys that each one owns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/shared_piece.hpp"

namespace confman::detail {

// A client's lease stores its verifier in place of an incarnation. Incarnations are odd and this number is
// even, so no member takes the lease for its own, not even one of release 0.2.0.
[[nodiscard]] constexpr incarnation_id stored_verifier(std::uint64_t verifier) noexcept {
  return incarnation_id(verifier & ~std::uint64_t{1});
}

// A process that is alive until an entry of the log says otherwise. How long it may be silent is judged by
// the leader alone (detail/group/live_sessions.hpp): nothing here depends on a clock.
struct live_session_row {
  std::uint64_t id = 0;        // index of the entry that opened it
  node_id member;              // 0 for a client's lease
  incarnation_id incarnation;  // the owner's data directory, or a client's stored_verifier()
  std::uint64_t time_to_live_ms = 0;
  bool revoked = false;  // it is no longer renewed, so it expires

  // Returns whether a restore has copied this lease from another cluster; see forget_incarnations().
  [[nodiscard]] bool is_from_backup() const noexcept { return !incarnation; }
  [[nodiscard]] bool is_of_client() const noexcept { return !member && incarnation.value() % 2 == 0; }
  // Returns whether this is a client's lease that was opened with `verifier`.
  [[nodiscard]] bool is_verified_by(std::uint64_t verifier) const noexcept {
    return is_of_client() && incarnation == stored_verifier(verifier);
  }

  friend bool operator==(const live_session_row&, const live_session_row&) = default;
};

// The rows in the order of their ids. Copies share blocks of rows, so a change after a copy duplicates one
// block and not the table. Pointers and iterators are valid until the next change.
class live_rows {
  using block = std::vector<live_session_row>;

 public:
  // It supports only range-based for loops.
  class iterator {
   public:
    explicit iterator(const shared_piece<block>* in) noexcept : block_(in) {}
    [[nodiscard]] const live_session_row& operator*() const noexcept { return (**block_)[row_]; }
    iterator& operator++() noexcept {
      if (++row_ == (*block_)->size()) *this = iterator(block_ + 1);
      return *this;
    }
    friend bool operator==(const iterator&, const iterator&) = default;

   private:
    const shared_piece<block>* block_;
    std::size_t row_ = 0;
  };

  [[nodiscard]] iterator begin() const noexcept { return iterator(blocks_.data()); }
  [[nodiscard]] iterator end() const noexcept { return iterator(blocks_.data() + blocks_.size()); }
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
  // Returns the number of clients' leases.
  [[nodiscard]] std::size_t of_clients() const noexcept { return of_clients_; }
  [[nodiscard]] const live_session_row& front() const noexcept { return blocks_.front()->front(); }
  [[nodiscard]] const live_session_row& back() const noexcept { return blocks_.back()->back(); }
  // Takes time linear in the number of blocks.
  [[nodiscard]] CONFMAN_DECL const live_session_row& operator[](std::size_t position) const noexcept;
  // Returns null if there is no such row.
  [[nodiscard]] CONFMAN_DECL const live_session_row* find(std::uint64_t id) const noexcept;

  // Precondition: its id is above all others.
  CONFMAN_DECL void push_back(const live_session_row& row);
  // Precondition of both: there is such a row.
  CONFMAN_DECL void erase(std::uint64_t id);
  CONFMAN_DECL void revoke(std::uint64_t id);

 private:
  static constexpr std::size_t block_rows = 256;

  // Returns the position of the only block that can have this id, or the number of blocks.
  [[nodiscard]] std::size_t block_of(std::uint64_t id) const noexcept;
  void merge_if_sparse(std::size_t first);

  std::vector<shared_piece<block>> blocks_;  // None is empty.
  std::size_t size_ = 0;
  std::size_t of_clients_ = 0;
};

// The leases as they were after one entry. Copying it takes constant time, and any thread may use its copy.
class lease_view {
 public:
  lease_view() = default;
  lease_view(shared_piece<live_rows> image, std::uint64_t base) noexcept
      : rows_(std::move(image)), fence_base_(base) {}

  // The rows are valid as long as this object.
  [[nodiscard]] CONFMAN_DECL const live_rows& rows() const noexcept;
  // Returns whether a client's lease, revoked or not, has this id and verifier. A lease's id is the revision
  // that has opened it, so a member that has not reached that revision cannot tell yet.
  [[nodiscard]] bool verify(std::uint64_t id, std::uint64_t verifier) const noexcept {
    const live_session_row* const row = rows().find(id);
    return row && row->is_verified_by(verifier);
  }
  // A fencing token is the sum of this number and the revision of a lock's place.
  [[nodiscard]] std::uint64_t fence_base() const noexcept { return fence_base_; }

 private:
  shared_piece<live_rows> rows_;
  std::uint64_t fence_base_ = 0;
};

// Thread safety: the writer's thread; any thread may read and drop an image.
class live_table {
 public:
  live_table() { (void)rows_.own(); }

  using rows = live_rows;
  using keys = std::set<std::string, std::less<>>;

  // All sessions as they are now.
  [[nodiscard]] const shared_piece<rows>& image() const noexcept { return rows_; }
  [[nodiscard]] std::size_t size() const noexcept { return rows_->size(); }
  // Grows whenever a session begins, ends or is revoked.
  [[nodiscard]] std::uint64_t changes() const noexcept { return changes_; }
  // Null: there is none (any more).
  [[nodiscard]] const live_session_row* find(std::uint64_t id) const noexcept { return rows_->find(id); }
  // Returns the ids of the sessions that are not a client's, and a number that grows when these change.
  [[nodiscard]] const std::set<std::uint64_t>& of_members() const noexcept { return of_members_; }
  [[nodiscard]] std::uint64_t changes_of_members() const noexcept { return changes_of_members_; }

  // Precondition: its id is above all others, and there are less than max_live_sessions.
  CONFMAN_DECL void open(const live_session_row& session);
  // Those that are there. Precondition: they have no keys any more.
  CONFMAN_DECL void close(const std::set<std::uint64_t>& ids);
  // Precondition: there is such a session.
  CONFMAN_DECL void revoke(std::uint64_t id);
  // Sets every session's incarnation to 0, which no process has.
  CONFMAN_DECL void forget_incarnations();

  // The keys that a session owns: nobody's, when it has none.
  [[nodiscard]] CONFMAN_DECL const keys& keys_of(std::uint64_t id) const noexcept;
  CONFMAN_DECL void own(std::uint64_t id, std::string_view key);
  CONFMAN_DECL void disown(std::uint64_t id, std::string_view key);

  // This is the state from here on.
  CONFMAN_DECL void become(live_table&& loaded) noexcept;

  // A sum over the sessions, 0 without any: their keys are in the hash of the map's records.
  [[nodiscard]] std::uint64_t hash() const noexcept { return hash_; }
  // Approximately what it takes.
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

 private:
  [[nodiscard]] rows& change(const live_session_row& s) {
    ++changes_;
    if (!s.is_of_client()) ++changes_of_members_;
    return rows_.own();
  }

  shared_piece<rows> rows_;
  std::map<std::uint64_t, keys> keys_;
  std::set<std::uint64_t> of_members_;
  std::uint64_t changes_ = 0;
  std::uint64_t changes_of_members_ = 0;
  std::uint64_t hash_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/live_table.ipp"
#endif
