// The simulated cluster's committed entries, as a log for its members and as a plain model for the checks.
// Consensus has a simulation of its own; here an entry is committed when it is made.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/sim/detail/dice.hpp"
#include "confman/sim/timeline.hpp"

namespace readers_sim {

using namespace confman;
using namespace confman::detail;
using sim::micros;

inline constexpr micros ms = 1000, second = 1000 * ms;

// An invariant doesn't hold.
struct broken : std::runtime_error {
  broken(std::string name, const std::string& how)
      : runtime_error(name + ": " + how), invariant(std::move(name)) {}
  std::string invariant;
};

class truth {
 public:
  // An entry's change of a key.
  struct effect {
    std::uint64_t revision = 0;
    std::optional<std::string> value;  // none: erased
    std::uint64_t created = 0;
    bool operator==(const effect&) const = default;
  };
  using state = std::map<std::string, effect, std::less<>>;
  using system_keys = std::map<std::string, std::uint64_t>;  // It has the content hash of each key.

  truth() {
    elect(0);
    command_view raise;
    raise.kind = command_kind::raise_format;
    raise.format = system_keys_format;
    append(entry_type::command, payload_of(raise, 0), 0);
  }

  [[nodiscard]] std::uint64_t revision() const { return log_.size(); }
  [[nodiscard]] const entry& at(std::uint64_t revision) const { return log_.at(revision - 1); }
  [[nodiscard]] micros committed(std::uint64_t revision) const { return times_.at(revision - 1); }
  // A replica that has everything, to take snapshots from.
  [[nodiscard]] const map_state& replica() const { return replica_; }

  void elect(micros now) {
    ++term_;
    append(entry_type::noop, {}, now);
  }

  // One entry that puts and erases these keys, which may be system keys.
  void write(const std::map<std::string, std::optional<std::string>>& changes, micros now) {
    std::string items;
    append_item(items, {item_kind::note, "simulation", fmt::format("entry {}", revision() + 1)});
    for (const auto& [key, value] : changes) {
      append_item(items, {value ? item_kind::put : item_kind::erase, key, value.value_or("")});
    }
    if (const std::error_code code = commit(items, now)) throw broken("simulation", code.message());
  }

  // Appends a transaction with one branch. It changes nothing if one of its expectations fails.
  [[nodiscard]] std::error_code commit(std::string_view items, micros now) {
    if (const std::error_code code = append(entry_type::command, payload_of(items, now), now)) return code;
    transaction_item item;
    for (transaction_reader in(items); in.next(item);) {
      if (item.kind == item_kind::note) comments_.back() = item.value;
      const bool puts = item.kind == item_kind::put;
      if ((!puts && item.kind != item_kind::erase) || is_system_key(item.key)) continue;
      std::vector<effect>& past = keys_[std::string(item.key)];
      const bool there = !past.empty() && past.back().value;
      if (puts)
        past.push_back({revision(), std::string(item.value), there ? past.back().created : revision()});
      if (!puts && there) past.push_back({revision(), std::nullopt, 0});
    }
    return {};
  }

  [[nodiscard]] static shared_bytes payload_of(std::string_view items, micros now) {
    command_view command;
    command.kind = command_kind::transaction;
    command.value = items;
    return payload_of(command, now);
  }

  [[nodiscard]] const std::string& comment_of(std::uint64_t revision) const {
    return comments_.at(revision - 1);
  }

  // Returns the changes of a key up to this revision, oldest first.
  [[nodiscard]] std::span<const effect> past_of(const std::string& key, std::uint64_t revision) const {
    const auto found = keys_.find(key);
    if (found == keys_.end()) return {};
    return {found->second.data(),
            static_cast<std::size_t>(after(found->second, revision) - found->second.begin())};
  }

  [[nodiscard]] state state_at(std::uint64_t revision, std::string_view prefix) const {
    state found;
    for (const auto& [key, past] : keys_) {
      const auto next = after(past, revision);
      if (key.starts_with(prefix) && next != past.begin() && next[-1].value) found.emplace(key, next[-1]);
    }
    return found;
  }

  // Returns the system keys that are fed to a reader of `prefix`.
  [[nodiscard]] system_keys fed_at(std::uint64_t revision, std::string_view prefix) const {
    system_keys found = std::prev(fed_.upper_bound(revision))->second;
    std::erase_if(found, [&](const auto& one) { return !plain_key(one.first).starts_with(prefix); });
    return found;
  }

  // Returns the last revision up to this one that changed a key of the prefix, or 0.
  [[nodiscard]] std::uint64_t last_change(std::uint64_t revision, std::string_view prefix) const {
    std::uint64_t last = 0;
    for (const auto& [key, past] : keys_)
      if (const auto next = after(past, revision); next != past.begin() && key.starts_with(prefix))
        last = std::max(last, next[-1].revision);
    return last;
  }

  // By revision and key.
  using effects = std::map<std::pair<std::uint64_t, std::string>, effect>;
  [[nodiscard]] effects between(std::uint64_t from, std::uint64_t to, std::string_view prefix) const {
    effects found;
    for (const auto& [key, past] : keys_)
      if (key.starts_with(prefix))
        for (auto e = after(past, from); e != past.end() && e->revision <= to; ++e)
          found[{e->revision, key}] = *e;
    return found;
  }

  // The first revision after this one that changed a key of the prefix.
  [[nodiscard]] std::optional<std::uint64_t> first_missing(std::uint64_t revision,
                                                           std::string_view prefix) const {
    std::optional<std::uint64_t> first;
    if (revision >= this->revision()) return first;
    for (const auto& [key, past] : keys_)
      if (const auto next = after(past, revision); next != past.end() && key.starts_with(prefix))
        first = std::min(first.value_or(next->revision), next->revision);
    return first;
  }

 private:
  static std::vector<effect>::const_iterator after(const std::vector<effect>& past, std::uint64_t revision) {
    return std::partition_point(past.begin(), past.end(),
                                [&](const effect& e) { return e.revision <= revision; });
  }
  static shared_bytes payload_of(command_view command, micros now) {
    command.timestamp = static_cast<std::int64_t>(now) + 1;
    command.author = node_id(1);
    return encode(command);
  }
  std::error_code append(entry_type type, shared_bytes payload, micros now) {
    log_.push_back({term_, log_index(log_.size() + 1), type, std::move(payload), {}});
    times_.push_back(now);
    comments_.emplace_back();
    const std::error_code code = replica_.apply(log_.back()).code;
    if (code && code != errc::compare_failed) throw broken("simulation", code.message());
    replica_.publish();
    system_keys fed;
    for (const char* const tag : {"P", "S"})
      scan_system(replica_.read(), tag,
                  [&](const record& r) { return fed.emplace(r.key(), r.content_hash()), true; });
    if (fed != fed_.rbegin()->second) fed_.emplace(revision(), std::move(fed));
    return code;
  }

  term_t term_;
  std::vector<entry> log_;
  std::vector<micros> times_;
  std::vector<std::string> comments_;
  std::map<std::string, std::vector<effect>> keys_;
  std::map<std::uint64_t, system_keys> fed_{{0, {}}};  // It has the revisions that changed them.
  map_state replica_;
};

}  // namespace readers_sim
