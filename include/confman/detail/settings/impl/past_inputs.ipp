// This class rebuilds the earlier inputs of a setting from the records that all replicas of a map have.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/settings/setting_input.hpp"
#include "confman/detail/settings/settings_source.hpp"

namespace confman::detail {

// It undoes replacements, erasures and creations one revision at a time, and stops where the records no
// longer prove what each key held. An erased key therefore yields an empty input before its older values.
class past_inputs {
 public:
  // `whole` is the setting's key in the map, and `stamp` is that of its current input.
  past_inputs(std::vector<key_version> versions, std::string_view whole, std::uint64_t stamp)
      : stamp_(stamp) {
    if (versions.size() > max_field_keys) return;
    std::sort(versions.begin(), versions.end(),
              [](const key_version& one, const key_version& other) { return one.until < other.until; });
    for (key_version& one : versions) {
      revisions_.insert({one.entry.create_revision(), one.entry.create_revision() - 1});
      if (one.until != key_version::current) revisions_.insert(one.until - 1);
      recorded_from_ = std::min(recorded_from_, one.until);
      const std::string_view rest = one.entry.key().substr(whole.size());
      keys_[rest].push_back(std::move(one));
    }
  }

  // Returns whether the map has kept any replaced value.
  [[nodiscard]] bool has_records() const noexcept { return recorded_from_ != key_version::current; }

  // Returns the next older input. It refers to this object.
  [[nodiscard]] std::optional<setting_input> next() {
    while (!revisions_.empty() && steps_++ < max_steps) {
      std::optional<setting_input> input = input_at(revisions_.extract(revisions_.begin()).value());
      if (!input) break;
      if (std::exchange(stamp_, input->stamp) != input->stamp) return input;
    }
    revisions_.clear();
    return std::nullopt;
  }

 private:
  static constexpr int max_steps = 64;
  static constexpr std::ptrdiff_t records_per_key = 4;  // The map keeps this many; see last_good().

  // Returns the version at `revision`, null if the key was absent, or nothing if that is unknown.
  [[nodiscard]] std::optional<const key_version*> version_at(const std::vector<key_version>& versions,
                                                             std::uint64_t revision) const {
    const auto found = std::find_if(versions.begin(), versions.end(),
                                    [&](const key_version& one) { return one.until > revision; });
    if (found == versions.end()) return nullptr;
    if (found->entry.modify_revision() <= revision) return &*found;
    const std::uint64_t created = found->entry.create_revision();
    if (created == revision + 1) return nullptr;
    const auto is_record = [](const key_version& one) { return one.until != key_version::current; };
    if (found == versions.begin() && std::count_if(found, versions.end(), is_record) >= records_per_key)
      return std::nullopt;  // Older records may have been evicted.
    if (created > revision) return nullptr;
    // Once the map keeps records, only a write that repeats the value leaves none.
    if (revision + 1 < recorded_from_) return std::nullopt;
    return &*found;
  }

  [[nodiscard]] std::optional<setting_input> input_at(std::uint64_t revision) const {
    setting_input input;
    for (const auto& [rest, versions] : keys_) {
      const std::optional<const key_version*> then = version_at(versions, revision);
      if (!then) return std::nullopt;
      if (*then == nullptr) continue;
      const map_entry& entry = (*then)->entry;
      const std::string_view path = rest.substr(rest.empty() ? 0 : 1);
      input.count(path, entry.value(), entry.modify_revision());
      if (rest.empty()) {
        input.text = entry.value();
        break;
      }
      input.keys.push_back({path, entry.value()});
    }
    if (input.empty()) input.revision = revision;
    return input;
  }

  // The index is what follows the setting's key, so its own key comes first. Each has its oldest version
  // first.
  std::map<std::string_view, std::vector<key_version>> keys_;
  std::set<std::uint64_t, std::greater<>> revisions_;   // The input may differ at each of these.
  std::uint64_t recorded_from_ = key_version::current;  // The oldest record was replaced at this revision.
  std::uint64_t stamp_;
  int steps_ = 0;
};

}  // namespace confman::detail
