// These types show settings the keys as they would be after the promotion of candidates.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/settings/candidate.hpp"
#include "confman/detail/settings/settings_source.hpp"

namespace confman::detail {

// This is the part of a candidate below the directory of attach(). Its keys are those of the declarations.
struct local_candidate {
  std::uint64_t rollout = 0;
  std::vector<candidate_key> keys;
  std::string refusal;  // If it is set, no setting uses the candidate.
  // It stays set when an erase returns an absent key to its base revision 0.
  bool superseded = false;

  // `below` is the directory without its last slash.
  local_candidate(const setting_candidate& whole, const std::string& below) : rollout(whole.rollout) {
    for (const candidate_key& one : whole.keys)
      if (one.key.starts_with(below + '/'))
        keys.push_back({one.key.substr(below.size()), one.value, one.base_revision});
  }

  // Returns whether a promotion or another write has changed one of the keys.
  [[nodiscard]] bool is_superseded(const settings_source::moment& now) const {
    if (superseded) return true;
    return std::any_of(keys.begin(), keys.end(), [&](const candidate_key& one) {
      std::string_view text;
      std::uint64_t revision = 0;
      return (now.find(one.key, text, revision) ? revision : 0) != one.base_revision;
    });
  }
};

// The base and the candidates must outlive this object.
class candidate_moment final : public settings_source::moment {
 public:
  explicit candidate_moment(const moment& base) : base_(base) {}

  void add(const local_candidate& candidate) {
    for (const candidate_key& one : candidate.keys) changes_[one.key] = {&one, candidate.rollout};
  }
  void remove(const local_candidate& candidate) {
    std::erase_if(changes_, [&](const auto& one) { return one.second.rollout == candidate.rollout; });
  }
  [[nodiscard]] bool find(std::string_view key, std::string_view& text, std::uint64_t& at) const override {
    const auto found = changes_.find(key);
    if (found == changes_.end()) return base_.find(key, text, at);
    const std::optional<std::string>& value = found->second.key->value;
    if (!value) return false;
    text = *value;
    at = found->second.revision();
    return true;
  }
  void for_each_below(std::string_view key, const key_visitor& visit) const override {
    const std::string prefix = std::string(key) + '/';
    auto next = changes_.lower_bound(prefix);
    bool wanted = true;
    const auto has_next = [&] { return wanted && next != changes_.end() && next->first.starts_with(prefix); };
    const auto next_path = [&] { return next->first.substr(prefix.size()); };
    const auto visit_next = [&] {
      if (const std::optional<std::string>& value = next->second.key->value)
        wanted = visit(next_path(), *value, next->second.revision());
      ++next;
    };
    base_.for_each_below(key, [&](std::string_view path, std::string_view text, std::uint64_t at) {
      while (has_next() && next_path() < path) visit_next();
      if (has_next() && next_path() == path)
        visit_next();
      else if (wanted)
        wanted = visit(path, text, at);
      return wanted;
    });
    while (has_next()) visit_next();
  }
  [[nodiscard]] std::uint64_t revision() const override { return base_.revision(); }

 private:
  struct changed_key {
    const candidate_key* key = nullptr;
    std::uint64_t rollout = 0;
    // No key of the map has this revision, so the stamp of an input differs from those without the candidate.
    [[nodiscard]] std::uint64_t revision() const noexcept { return ~rollout | std::uint64_t{1} << 63; }
  };

  const moment& base_;
  std::map<std::string_view, changed_key> changes_;
};

}  // namespace confman::detail
