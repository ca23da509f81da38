// A map for settings that is none.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/settings/settings.hpp"

struct test_source final : confman::detail::settings_source {
  using key_map = std::map<std::string, std::pair<std::string, std::uint64_t>, std::less<>>;
  key_map keys;
  std::uint64_t revision = 0;
  std::vector<confman::change> past;  // of all keys
  std::string below;                  // the directory of the keys, which stand here without it
  bool keeps_history = true;
  confman::detail::callback_clock* time = nullptr;

  struct moment_of final : moment {
    moment_of(const key_map& all, std::uint64_t at) : keys(all), at_revision(at) {}
    bool find(std::string_view key, std::string_view& text, std::uint64_t& revision) const override {
      const auto found = keys.find(key);
      if (found == keys.end()) return false;
      text = found->second.first;
      revision = found->second.second;
      return true;
    }
    void for_each_below(std::string_view key, const key_visitor& visit) const override {
      const std::string prefix = std::string(key) + '/';
      for (auto next = keys.lower_bound(prefix); next != keys.end() && next->first.starts_with(prefix);
           ++next)
        if (!visit(std::string_view(next->first).substr(prefix.size()), next->second.first,
                   next->second.second))
          return;
    }
    std::uint64_t revision() const override { return at_revision; }
    const key_map& keys;
    std::uint64_t at_revision;
  };
  std::unique_ptr<moment> now() const override { return std::make_unique<moment_of>(keys, revision); }
  std::unique_ptr<moment> at(std::uint64_t then) const override {
    if (!keeps_history) return nullptr;
    key_map& earlier = versions_[then];
    earlier.clear();
    for (const confman::change& c : past) {
      if (c.revision() > then) break;
      if (c.kind == confman::change_kind::erase)
        earlier.erase(std::string(c.key()));
      else
        earlier[std::string(c.key())] = {std::string(c.entry.value()), c.revision()};
    }
    return std::make_unique<moment_of>(earlier, then);
  }
  confman::detail::callback_clock* clock() const noexcept override { return time; }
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
  // Puts several keys at one revision.
  void commit(const std::map<std::string, std::string>& all) {
    ++revision;
    for (const auto& [key, text] : all) {
      keys[key] = {text, revision};
      remember(confman::change_kind::put, key, text);
    }
  }
  void erase(const std::string& key) {
    ++revision;
    remember(confman::change_kind::erase, key, keys[key].first);
    keys.erase(key);
  }

  mutable std::vector<std::string> told;

 private:
  void remember(confman::change_kind kind, std::string_view key, std::string_view text) {
    if (!keeps_history) return;
    const confman::version at{confman::term_t(1), confman::log_index(revision)};
    confman::record::origin from;
    from.create_revision = revision;
    from.at = at;
    past.push_back({kind, at, confman::map_entry::adopt(confman::record::create(key, text, from, 1))});
  }

  mutable std::map<std::uint64_t, key_map> versions_;
};

inline bool has(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

// nullptr removes the variable. An empty value also does on Windows.
inline void set_variable(const char* name, const char* value) {
#if defined(_WIN32)
  ::_putenv_s(name, value ? value : "");
#else
  (void)(value ? ::setenv(name, value, 1) : ::unsetenv(name));
#endif
}

// These settings are attached to a test_source, and take each of its changes at once.
struct settings_with_source {
  confman::settings all;
  test_source map;
  confman::detail::settings_binding binding;

  settings_with_source() {
    if (!binding.attach(all, map)) binding.call(binding.take_all());
  }
  void commit(const std::map<std::string, std::string>& changes) {
    map.commit(changes);
    std::vector<std::string_view> keys;
    keys.reserve(changes.size());
    for (const auto& [key, text] : changes) keys.emplace_back(key);
    binding.call(binding.take(keys, map.revision));
  }
  void put(const std::string& key, const std::string& text) { commit({{key, text}}); }
  void erase(const std::string& key) {
    map.erase(key);
    binding.call(binding.take({key}, map.revision));
  }
  // Returns all problems in one text.
  [[nodiscard]] std::string problems() const {
    std::string text;
    for (const std::string& problem : all.problems()) text += problem + '\n';
    return text;
  }
};
