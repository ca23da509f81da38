// This class presents a map to settings. It has no threads, so a simulation can use it too.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/detail/settings/snapshot_moment.hpp"

namespace confman::detail {

// A derived class adds tell(), and passes the map's changes to a settings_binding.
class map_source : public settings_source {
 public:
  // `map` must outlive this object. `below` is the directory of attach(), and ends with a slash.
  map_source(const map_reader& map, std::string_view below)
      : map_(map), below_(below.substr(0, below.size() - 1)) {}

  [[nodiscard]] std::unique_ptr<moment> now() const override {
    return std::make_unique<snapshot_moment>(map_.snapshot(), below_);
  }
  [[nodiscard]] std::unique_ptr<moment> at(std::uint64_t revision) const override {
    result<map_snapshot> then = map_.at(revision);
    return then ? std::make_unique<snapshot_moment>(*std::move(then), below_) : nullptr;
  }
  [[nodiscard]] std::vector<change> history(std::string_view key) const override {
    return map_.history(whole_key(key));
  }
  [[nodiscard]] std::string whole_key(std::string_view key) const final { return below_ + std::string(key); }
  [[nodiscard]] failure validate(std::string_view key) const override { return validate_key(whole_key(key)); }

  // Returns the keys of a batch of a watch on whole_key("/"), as settings_binding::take() needs them.
  [[nodiscard]] std::vector<std::string_view> keys_of(const change_batch& batch) const {
    std::vector<std::string_view> keys;
    keys.reserve(batch.changes.size());
    for (const change& c : batch.changes) keys.push_back(c.key().substr(below_.size()));
    return keys;
  }

 private:
  const map_reader& map_;
  const std::string below_;  // the prefix without its last slash, which begins each setting's key
};

}  // namespace confman::detail
