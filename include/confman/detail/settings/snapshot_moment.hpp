// This class presents a snapshot of a map to settings.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/settings/settings_source.hpp"

namespace confman::detail {

class snapshot_moment final : public settings_source::moment {
 public:
  // `below` precedes each setting's key, and must outlive this object.
  snapshot_moment(map_snapshot map, std::string_view below) : map_(std::move(map)), below_(below) {}

  [[nodiscard]] bool find(std::string_view key, std::string_view& text, std::uint64_t& at) const override {
    const record* const found = map_.find(std::string(below_).append(key));
    if (found == nullptr) return false;
    text = found->value();
    at = found->modify_revision();
    return true;
  }
  void for_each_below(std::string_view key, const key_visitor& visit) const override {
    const std::string prefix = std::string(below_).append(key) + '/';
    map_.for_each_prefix(prefix, [&](const record& next) {
      return visit(next.key().substr(prefix.size()), next.value(), next.modify_revision());
    });
  }
  [[nodiscard]] std::uint64_t revision() const override { return map_.revision(); }
  [[nodiscard]] std::vector<key_version> versions(std::string_view key, bool fields) const override {
    const std::string whole = std::string(below_).append(key);
    std::vector<key_version> all;
    const auto add = [&](const std::vector<kept_version>& kept) {
      for (const kept_version& one : kept) all.push_back({one.entry, one.replaced.index.value()});
    };
    if (const record* const own = map_.find(whole)) all.push_back({map_entry(*own)});
    add(last_good(map_, whole));
    if (!fields) return all;
    const std::string prefix = whole + '/';
    map_.for_each_prefix(prefix, [&](const record& next) {
      all.push_back({map_entry(next)});
      return true;
    });
    add(last_good_below(map_, prefix));
    return all;
  }

 private:
  const map_snapshot map_;
  const std::string_view below_;
};

}  // namespace confman::detail
