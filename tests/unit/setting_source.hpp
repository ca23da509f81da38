// A map for settings that is none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/settings_source.hpp"

struct test_source final : confman::detail::settings_source {
  std::map<std::string, std::pair<std::string, std::uint64_t>, std::less<>> keys;
  std::uint64_t revision = 0;
  std::vector<confman::change> past;  // of all keys
  std::string below;                  // the directory of the keys, which stand here without it

  struct moment_of final : moment {
    explicit moment_of(const test_source& own) : source(own) {}
    bool find(std::string_view key, std::string_view& text, std::uint64_t& revision) const override {
      const auto found = source.keys.find(key);
      if (found == source.keys.end()) return false;
      text = found->second.first;
      revision = found->second.second;
      return true;
    }
    std::uint64_t revision() const override { return source.revision; }
    const test_source& source;
  };
  std::unique_ptr<moment> now() const override { return std::make_unique<moment_of>(*this); }
  std::vector<confman::change> history(std::string_view key) const override {
    std::vector<confman::change> all;
    for (const confman::change& c : past)
      if (c.key() == key) all.push_back(c);
    return all;
  }
  std::string whole_key(std::string_view key) const override { return below + std::string(key); }
  confman::failure validate(std::string_view key) const override {
    return confman::validate_key(below + std::string(key));
  }
  void tell(const std::string& problem) const override { told.push_back(problem); }

  // Puts a key, or erases it, at the next revision; the past remembers it.
  void put(const std::string& key, const std::string& text) {
    keys[key] = {text, ++revision};
    remember(confman::change_kind::put, key, text);
  }
  void erase(const std::string& key) {
    ++revision;
    remember(confman::change_kind::erase, key, keys[key].first);
    keys.erase(key);
  }

  mutable std::vector<std::string> told;

 private:
  void remember(confman::change_kind kind, std::string_view key, std::string_view text) {
    const confman::version at{confman::term_t(1), confman::log_index(revision)};
    confman::record::origin from;
    from.create_revision = revision;
    from.at = at;
    past.push_back({kind, at, confman::map_entry::adopt(confman::record::create(key, text, from, 1))});
  }
};
