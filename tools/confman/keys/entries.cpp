#include "keys/entries.hpp"

#include <string>

#include "confman/detail/map/system_state.hpp"

namespace confman::cli {

item item_of(const map_entry& e) {
  return {std::string(e.key()),
          std::string(e.value()),
          e.value().size(),
          {e.modify_revision(), e.timestamp(), std::string(e.actor()), std::string(e.comment())},
          e.create_revision(),
          e.owner() != 0};
}

std::optional<item> item_of(const std::optional<map_entry>& e) {
  return e ? std::optional(item_of(*e)) : std::nullopt;
}

std::vector<key_change> changes_of(const std::vector<change>& changes) {
  std::vector<key_change> all;
  for (const change& c : changes) {
    key_change& one = all.emplace_back(key_change{std::string(c.key())});
    (c.kind == change_kind::put ? one.after : one.before) = c.entry.value();
    one.made = {c.revision(), c.timestamp(), std::string(c.actor()), std::string(c.comment())};
    one.value_lost = c.kind == change_kind::put && !detail::value_is_kept(c);
  }
  return all;
}

key_change change_of(const difference& d) {
  key_change one{std::string(d.key())};
  if (d.before) one.before = d.before.value(), one.before_revision = d.before.modify_revision();
  if (d.after) one.after = d.after.value();
  const map_entry& last = d.after ? d.after : d.erasure;
  one.made = {last ? last.modify_revision() : 0, d.timestamp(), std::string(d.actor()),
              std::string(d.comment())};
  one.owned = (d.before && d.before.owner() != 0) || (d.after && d.after.owner() != 0);
  return one;
}

}  // namespace confman::cli
