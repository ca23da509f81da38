#include "repeated_write.hpp"

#include <string>

namespace confmand {

namespace {

constexpr std::size_t remembered = 1 << 16;

std::size_t hash_of(const asked_write& asked) {
  const std::string value = asked.value ? std::to_string(std::hash<std::string_view>()(*asked.value)) : "";
  const std::string expected = asked.expected ? std::to_string(*asked.expected) : "";
  return std::hash<std::string>()(value + ' ' + expected + ' ' + std::string(asked.key));
}

// What the key held at that revision, which may be no entry. Nothing: this member can't tell.
std::optional<confman::map_entry> entry_at(const confman::config_map& map, std::string_view key,
                                           std::uint64_t revision) {
  const confman::map_snapshot now = map.snapshot();
  if (now.revision() < revision) return std::nullopt;
  if (auto entry = now.get(key); entry && entry->modify_revision() <= revision) return entry;
  const auto then = map.at(revision);
  if (!then) return std::nullopt;
  return then->get(key).value_or(confman::map_entry());
}

std::uint64_t revision_of(const confman::map_entry& entry) {
  return entry ? entry.modify_revision() : 0;
}

}  // namespace

bool repeated_writes::answers_another(const asked_write& asked, bool applied,
                                      const confman::write_result& answer) {
  const std::size_t hash = hash_of(asked);
  {
    const std::lock_guard lock(mutex_);
    if (const auto first = seen_.find(answer.at.index.value()); first != seen_.end())
      return first->second != hash;
  }
  if (map_contradicts(asked, applied, answer)) return true;
  const std::lock_guard lock(mutex_);
  seen_.emplace(answer.at.index.value(), hash);
  if (seen_.size() > remembered) seen_.erase(seen_.begin());
  return false;
}

bool repeated_writes::map_contradicts(const asked_write& asked, bool applied,
                                      const confman::write_result& answer) const {
  const std::uint64_t revision = answer.at.index.value(), previous = answer.previous_revision;
  if (applied != (asked.expected.value_or(previous) == previous)) return true;
  const auto before = entry_at(map_, asked.key, revision - 1);
  if (before && revision_of(*before) != previous) return true;
  const auto after = entry_at(map_, asked.key, revision);
  if (!after || !applied) return false;
  if (asked.value) return revision_of(*after) != revision || after->value() != *asked.value;
  if (*after || previous != 0) return static_cast<bool>(*after);
  // Erasing what isn't there changes nothing, where the first request may have made another key.
  const auto older = map_.at(revision - 1), newer = map_.at(revision);
  return older && newer && older->size() != newer->size();
}

}  // namespace confmand
