#pragma once

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/catalog/store.hpp"
#include "confman/detail/map/system_state.hpp"

namespace confman::detail::catalog {

// The index has a line for each catalog: 16 digits of its hash, a space, its state and a newline.
inline constexpr std::size_t hash_digits = 16, index_line_bytes = hash_digits + 3;

CONFMAN_DECL std::string digits_of(catalog_hash hash) {
  std::string digits(hash_digits, '0');
  for (auto digit = digits.rbegin(); hash != 0; hash >>= 4) *digit++ = "0123456789abcdef"[hash & 15];
  return digits;
}

[[nodiscard]] inline std::string body_key(catalog_hash hash) {
  return static_cast<char>(key_tag::catalog) + digits_of(hash);
}

[[nodiscard]] inline std::vector<entry> entries_without(const catalog_set& set, catalog_hash hash) {
  std::vector<entry> others = set.entries();
  std::erase_if(others, [hash](const entry& one) { return one.hash == hash; });
  return others;
}

[[nodiscard]] inline bool has_value_at_or_below(const map_view& now, const std::string& key) {
  bool found = now.find(key) != nullptr;
  now.for_each_prefix(key + '/', [&](const record&) { return !(found = true); });
  return found;
}

// Returns how many kept versions the map must move if the `D` key of `key` changes.
[[nodiscard]] inline std::size_t covered_versions(const map_view& now, std::string_view key) {
  std::size_t count = 0;
  for (const key_tag tag : {key_tag::history, key_tag::last_good})
    for (const char end : {'\0', '/'})
      scan_system(now, system_key(tag, key) + end, [&count](const record&) { return ++count != 0; });
  return count;
}

// Adds the changes that make the `D` keys match `next`. Those that do not fit are left to expire(), but a
// secret is marked first.
inline void mark_keys(transaction& t, const map_view& now, const catalog_set& next) {
  const auto has_room = [&] { return t.size() + 1 < max_transaction_items; };
  // A member sends no heartbeat while it applies an entry, and moving one version takes about 2 microseconds.
  constexpr std::size_t max_moved_versions = 8192;
  std::size_t moved = 0;
  const auto has_time_for = [&](std::string_view key) {
    const std::size_t versions = covered_versions(now, key);
    return versions == 0 || std::exchange(moved, moved + versions) < max_moved_versions;
  };
  const auto guards_a_secret = [&](const record& mark) {
    return mark.value() == declared_secret && has_value_at_or_below(now, plain_key(mark.key()));
  };
  for (const bool is_secret : {true, false})
    for (const auto& [key, declared] : next.keys()) {
      if (!has_room()) return;
      if (declared.secret != is_secret) continue;
      const std::string name = system_key(key_tag::declared, key);
      const std::string_view wanted = declared.secret ? declared_secret : declared_plain;
      const record* const mark = find_system(now, name);
      if (mark == nullptr || (mark->value() != wanted && !guards_a_secret(*mark)))
        if (has_time_for(key) || declared.secret) put_system(t, name, wanted);
    }
  scan_system(now, system_key(key_tag::declared, "/"), [&](const record& mark) {
    if (!has_room()) return false;
    const std::string key = plain_key(mark.key());
    if (!next.keys().contains(key) && !guards_a_secret(mark) && has_time_for(key))
      erase_system(t, mark.key());
    return true;
  });
}

// Returns which limit `next` exceeds after it has got `added`, or "".
[[nodiscard]] inline std::string reached_bound(const catalog_set& next, const entry& added) {
  std::size_t of_program = 0, unbinding = 0;
  for (const entry& one : next.entries()) {
    of_program += one.binding == added.binding && one.content->program == added.content->program ? 1U : 0U;
    unbinding += one.binding ? 0U : 1U;
  }
  const std::string remedy = ". Stop or forget the versions that are no longer needed";
  if (of_program > max_catalogs_per_program)
    return "its program has " + std::to_string(max_catalogs_per_program) + " catalogs, which is the limit" +
           remedy;
  if (!added.binding && unbinding > max_unbinding_catalogs)
    return std::to_string(max_unbinding_catalogs) +
           " catalogs are not binding, which is the limit. Give the program's role the permission to declare";
  if (next.entries().size() > max_catalogs)
    return "the cluster has " + std::to_string(max_catalogs) + " catalogs, which is the limit" + remedy;
  if (next.keys().size() > max_declared_keys)
    return "all programs together would declare " + std::to_string(next.keys().size()) +
           " keys, and the limit is " + std::to_string(max_declared_keys) + remedy +
           ", or combine related settings in structs";
  return {};
}

CONFMAN_DECL const std::shared_ptr<const catalog_set>& store::refresh(const map_view& now) {
  const std::uint64_t stamp = system_hash(now, key_tag::catalog);
  if (stamp == stamp_) return set_;
  const record* const index = find_system(now, index_key);
  std::vector<entry> all;
  for (std::string_view rest = index ? index->value() : ""; rest.size() >= index_line_bytes;
       rest.remove_prefix(index_line_bytes)) {
    catalog_hash hash = 0;
    std::from_chars(rest.data(), rest.data() + hash_digits, hash, 16);
    const record* const body = find_system(now, body_key(hash));
    if (body == nullptr) continue;
    const entry* const known = set_->find(hash);
    result<entry> one =
        known && *known->json == body->value() ? result<entry>(*known) : parse_entry(body->value());
    if (!one) continue;
    const char state = rest[hash_digits + 1];
    all.push_back({hash, one->content, one->json, state == 'p', state != 'l', body->modify_revision()});
  }
  set_ = std::make_shared<const catalog_set>(std::move(all));
  index_revision_ = index ? index->modify_revision() : 0;
  stamp_ = stamp;
  return set_;
}

CONFMAN_DECL transaction store::step(const map_view& now, const catalog_set& next) const {
  std::string index;
  for (const entry& one : next.entries())
    index += digits_of(one.hash) + (one.pinned ? " p\n" : one.binding ? " b\n" : " l\n");
  transaction t;
  expect_system(t, index_key, index_revision_);
  // An empty index remains, so that its revision never repeats.
  put_system(t, index_key, index);
  mark_keys(t, now, next);
  return t;
}

CONFMAN_DECL result<std::optional<transaction>> store::publish(const map_view& now, const entry& wanted) {
  entry added = wanted;
  added.binding = wanted.binding || wanted.pinned;
  const entry* const stored = refresh(now)->find(wanted.hash);
  if (stored != nullptr && (stored->binding || !added.binding) && (stored->pinned || !added.pinned))
    return std::optional<transaction>();
  if (added.content->program.empty())
    return failure(errc::bad_value,
                   "the catalog cannot be stored, because it names no program: set process_options::program");
  std::vector<entry> all = entries_without(*set_, added.hash);
  all.push_back(added);
  const catalog_set next(std::move(all));
  if (const std::string limit = reached_bound(next, added); !limit.empty())
    return failure(errc::value_too_large,
                   "the catalog of " + added.content->title() + " cannot be stored: " + limit);
  transaction t = step(now, next);
  // This replaces the text of a catalog that was not binding, whose sender was not trusted.
  put_system(t, body_key(added.hash), *added.json);
  return std::optional(std::move(t));
}

CONFMAN_DECL std::optional<transaction> store::erase(const map_view& now, catalog_hash hash) {
  if (refresh(now)->find(hash) == nullptr) return std::nullopt;
  transaction t = step(now, catalog_set(entries_without(*set_, hash)));
  erase_system(t, body_key(hash));
  return t;
}

CONFMAN_DECL bool store::has_expired(const entry& one, fleet::instant time) const {
  const fleet::instant used = last_used_.at(one.hash);
  if (one.pinned || time - used < catalog_lifetime) return false;
  const auto succeeds_it = [&](const entry& other) {
    return other.binding && !other.pinned && other.content->program == one.content->program &&
           std::pair(last_used_.at(other.hash), &other) > std::pair(used, &one);
  };
  return !one.binding || std::any_of(set_->entries().begin(), set_->entries().end(), succeeds_it);
}

CONFMAN_DECL std::optional<transaction> store::expire(const map_view& now, fleet::instant time,
                                                      const std::set<catalog_hash>& in_use) {
  std::vector<entry> all = refresh(now)->entries();
  std::erase_if(last_used_, [&](const auto& used) { return set_->find(used.first) == nullptr; });
  std::set<std::string_view> running;  // These programs run this catalog, or a later one.
  bool unpins = false;
  for (auto one = all.rbegin(); one != all.rend(); ++one) {
    const bool runs = in_use.contains(one->hash);
    if (runs || !last_used_.contains(one->hash)) last_used_[one->hash] = time;
    if (runs && one->binding) running.insert(one->content->program);
    if (one->pinned && running.contains(one->content->program)) one->pinned = false, unpins = true;
  }
  if (unpins) return step(now, catalog_set(std::move(all)));
  for (const entry& one : set_->entries())
    if (has_expired(one, time)) return erase(now, one.hash);
  // The search visits every declared key. Without a change, only an erased secret can need it.
  constexpr fleet::duration search_interval = std::chrono::minutes(1);
  const bool is_large = set_->keys().size() > max_transaction_items;
  if (is_large && searched_for_ == stamp_ && time < searched_at_ + search_interval) return std::nullopt;
  transaction marks;
  mark_keys(marks, now, *set_);
  if (marks.size() == 0) {
    searched_for_ = stamp_;
    searched_at_ = time;
    return std::nullopt;
  }
  return step(now, *set_);
}

}  // namespace confman::detail::catalog
