// The bounds of the durable history, and which kept version each quota evicts next.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>

#include "confman/detail/map/kept_record.hpp"

namespace confman::detail {

// These bounds are constants of the format, because all members must evict the same versions.
inline constexpr std::size_t max_kept_versions = 32;  // of one key
inline constexpr std::size_t max_last_good_values = 4;
inline constexpr std::size_t max_kept_value_bytes = std::size_t{64} << 10;
inline constexpr std::size_t declared_key_quota = std::size_t{64} << 10;  // without its `last_good` keys
inline constexpr std::size_t field_keys_quota = std::size_t{256} << 10;   // of all keys below a declared key
inline constexpr std::size_t shared_history_quota = std::size_t{16} << 20;  // of all other keys
inline constexpr std::size_t kept_version_overhead = 128;

// This index follows from the system keys alone, so it is not stored. It refers to the records that it
// counts, and each must be removed under the declaration with which it was added. Not thread-safe.
class history_quotas {
 public:
  // `plain` is the record's plain key, and `replaced` is the revision that ended its version.
  void add(const record& r, std::uint64_t replaced, std::string_view plain, const key_coverage& declared) {
    if (is_exempt(r, plain, declared)) return;
    quota& q = quotas_[name_of(plain, declared)];
    q.items.insert({&r, replaced});
    q.bytes += cost_of(r);
  }
  void remove(const record& r, std::uint64_t replaced, std::string_view plain, const key_coverage& declared) {
    if (is_exempt(r, plain, declared)) return;
    const auto q = quotas_.find(name_of(plain, declared));
    q->second.items.erase({&r, replaced});
    q->second.bytes -= cost_of(r);
    if (q->second.items.empty()) quotas_.erase(q);
  }
  // Removes the versions of all keys that begin with `prefix`, in one pass over each quota that may have any.
  void remove_below(std::string_view prefix) {
    for (auto q = quotas_.begin(); q != quotas_.end();) {
      const std::string_view declared = std::string_view(q->first).substr(0, q->first.find('\0'));
      quota& one = q->second;
      if (declared.starts_with(prefix) || prefix.starts_with(declared))
        std::erase_if(one.items, [&one, prefix](const item& each) {
          const bool is_below = each.kept->key().substr(1).starts_with(prefix.substr(1));
          if (is_below) one.bytes -= cost_of(*each.kept);
          return is_below;
        });
      q = one.items.empty() ? quotas_.erase(q) : std::next(q);
    }
  }
  // Returns the version to evict if the quota of this key is exceeded, or nullptr.
  [[nodiscard]] const record* excess(std::string_view plain, const key_coverage& declared) const {
    const std::size_t limit = declared.key_bytes == 0              ? shared_history_quota
                              : declared.key_bytes == plain.size() ? declared_key_quota
                                                                   : field_keys_quota;
    const auto q = quotas_.find(name_of(plain, declared));
    return q == quotas_.end() || q->second.bytes <= limit ? nullptr : q->second.items.begin()->kept;
  }
  [[nodiscard]] static std::size_t cost_of(const record& r) noexcept {
    return r.key().size() + r.value().size() + kept_version_overhead;
  }

 private:
  struct item {
    const record* kept;
    std::uint64_t replaced;

    // The oldest goes first, but no last known good value goes while another version is left.
    [[nodiscard]] std::tuple<bool, std::uint64_t, std::string_view> rank() const noexcept {
      return {tag_of(kept->key()) == key_tag::last_good, replaced, kept->key()};
    }
    friend bool operator<(const item& a, const item& b) noexcept { return a.rank() < b.rank(); }
  };
  struct quota {
    std::size_t bytes = 0;
    std::set<item> items;
  };

  // Large bad values must not push out a setting's last known good value.
  [[nodiscard]] static bool is_exempt(const record& r, std::string_view plain,
                                      const key_coverage& declared) noexcept {
    return declared.key_bytes == plain.size() && tag_of(r.key()) == key_tag::last_good;
  }
  [[nodiscard]] static std::string name_of(std::string_view plain, const key_coverage& declared) {
    std::string name(plain.substr(0, declared.key_bytes));
    if (declared.key_bytes != plain.size()) name += '\0';
    return name;
  }

  std::map<std::string, quota> quotas_;
};

}  // namespace confman::detail
