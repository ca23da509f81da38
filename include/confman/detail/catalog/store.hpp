// The store keeps catalogs in `C` keys, and marks the declared keys with `D` keys: docs/format/catalogs.md.
//
// Every transaction here changes one catalog, and expects that no catalog has changed since the map_view from
// which it was made. So several members may publish and erase at once. After compare_failed, and after a
// success if more remains to be done, make the next transaction from a newer view.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/catalog/catalog_set.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::catalog {

// Each change of the catalogs writes this system key.
inline constexpr std::string_view index_key = "Cindex";
inline constexpr std::size_t max_catalogs = 256;
// Binding catalogs and the others are counted separately, so that the others cannot keep out a binding one.
inline constexpr std::size_t max_catalogs_per_program = 16;
inline constexpr std::size_t max_unbinding_catalogs = 64;
inline constexpr std::size_t max_declared_keys = 131'072;
inline constexpr fleet::duration catalog_lifetime = std::chrono::minutes(10);

// Returns the hash as 16 hexadecimal digits.
[[nodiscard]] CONFMAN_DECL std::string digits_of(catalog_hash hash);

// A store caches the parsed catalogs. Only one thread may use it at a time.
class store {
 public:
  // Returns the catalogs in `now`, never null. If none has changed since the last call, this takes one lookup
  // and returns the same pointer. Otherwise it parses only the new ones. It skips those that it cannot parse.
  CONFMAN_DECL const std::shared_ptr<const catalog_set>& refresh(const map_view& now);

  // Returns the transaction that stores `wanted`, or nothing if that would change nothing. If the catalog is
  // already stored, the transaction makes it binding or pinned as `wanted` says, but never the reverse. A
  // pinned catalog is always binding. Errors: value_too_large, with a text that says which limit is reached
  // and what to do.
  [[nodiscard]] CONFMAN_DECL result<std::optional<transaction>> publish(const map_view& now,
                                                                        const entry& wanted);
  // Returns the transaction that erases a catalog, even a pinned one, or nothing if it is not stored.
  [[nodiscard]] CONFMAN_DECL std::optional<transaction> erase(const map_view& now, catalog_hash hash);

  // Returns the next transaction that the expiry rule demands, if there is one. The leader calls it every few
  // seconds with the catalogs of the processes that may be running.
  // - A catalog is erased after catalog_lifetime without a process, unless it is pinned or is the binding
  //   catalog that its program has used last.
  // - A pin ends when a process has that catalog, or a binding one of the same program that was stored later.
  // - A secret `D` key outlasts its catalogs until its plain keys are erased, because the history would
  //   otherwise keep their values.
  [[nodiscard]] CONFMAN_DECL std::optional<transaction> expire(const map_view& now, fleet::instant time,
                                                               const std::set<catalog_hash>& in_use);
  // Starts every catalog's lifetime again at the next expire(). Call it when this member becomes the leader.
  void restart_expiry() noexcept { last_used_.clear(); }

 private:
  // Returns the transaction that stores the index and the `D` keys of `next`. The caller adds the catalog.
  [[nodiscard]] CONFMAN_DECL transaction step(const map_view& now, const catalog_set& next) const;
  [[nodiscard]] CONFMAN_DECL bool has_expired(const entry& one, fleet::instant time) const;

  std::shared_ptr<const catalog_set> set_ = std::make_shared<const catalog_set>();
  std::uint64_t index_revision_ = 0, stamp_ = 0;
  std::uint64_t searched_for_ = 0;  // All keys had their marks at this stamp and time.
  fleet::instant searched_at_{};
  std::map<catalog_hash, fleet::instant> last_used_;
};

}  // namespace confman::detail::catalog

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/catalog/impl/store.ipp"
#endif
