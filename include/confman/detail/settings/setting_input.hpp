// These types hold the text from which a setting takes its value: that of its key, or of the keys below it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/detail/settings/value_fields.hpp"

namespace confman::detail {

// A setting refuses to read its fields from more keys than this.
inline constexpr std::size_t max_field_keys = 65'536;

// An input refers to the text of the moment or the input_memory that it comes from.
struct setting_input {
  std::optional<std::string_view> text;  // The setting's own key has this text.
  std::vector<field_key> keys;           // The keys below it are read only if that key does not exist.
  std::uint64_t revision = 0;            // It is that of the newest key, or 0 after settings::set().
  std::uint64_t stamp = 1;               // This hash changes with each write or erasure. It is never 0.

  [[nodiscard]] bool empty() const noexcept { return !text && keys.empty(); }

  // Returns null, and the reason in `why`, if `value` refuses the input. Precondition: !empty().
  [[nodiscard]] setting_value::content parse(const setting_value& value, std::string& why) const {
    if (text) return value.read(*text, why, revision == 0 ? text_origin::set_call : text_origin::stored);
    if (!value.takes_keys())
      why = "its type has no fields";
    else if (keys.size() > max_field_keys)
      why = "there are more than " + std::to_string(max_field_keys) + " keys below it";
    else
      return value.read_keys(keys, why);
    return nullptr;
  }

  // Returns the parts that `value` ignored when it parsed them into `read`.
  [[nodiscard]] std::vector<unknown_field> unknown_fields(const setting_value& value,
                                                          const pinnable& read) const {
    return text ? value.unknown_fields(read, *text) : value.unknown_fields(read, keys);
  }

  // Includes a key in `revision` and `stamp`.
  void count(std::string_view path, std::string_view key_text, std::uint64_t key_revision) noexcept {
    const std::hash<std::string_view> hash;
    revision = std::max(revision, key_revision);
    for (const std::uint64_t part :
         {std::uint64_t{hash(path)}, key_revision ? key_revision : hash(key_text)}) {
      stamp = (stamp ^ part) * 0x9e3779b97f4a7c15;
      stamp ^= stamp >> 32;
    }
    stamp |= 2;
  }
};

[[nodiscard]] inline setting_input read_input(const settings_source::moment& now, std::string_view key,
                                              bool takes_keys) {
  setting_input input;
  std::string_view own_text;
  std::uint64_t own_revision = 0;
  if (now.find(key, own_text, own_revision)) {
    input.text = own_text;
    input.count({}, own_text, own_revision);
  } else if (takes_keys) {
    now.for_each_below(key, [&](std::string_view path, std::string_view text, std::uint64_t revision) {
      input.keys.push_back({path, text});
      input.count(path, text, revision);
      return input.keys.size() <= max_field_keys;
    });
  }
  return input;
}

// The texts of settings::set() take the place of a map.
struct own_texts final : settings_source::moment {
  std::map<std::string, std::string, std::less<>> texts;

  [[nodiscard]] bool find(std::string_view key, std::string_view& text, std::uint64_t& at) const override {
    const auto found = texts.find(key);
    if (found == texts.end()) return false;
    text = found->second;
    at = 0;
    return true;
  }
  void for_each_below(std::string_view key, const key_visitor& visit) const override {
    const std::string prefix = std::string(key) + '/';
    for (auto next = texts.lower_bound(prefix); next != texts.end() && next->first.starts_with(prefix);
         ++next)
      if (!visit(std::string_view(next->first).substr(prefix.size()), next->second, 0)) return;
  }
  [[nodiscard]] std::uint64_t revision() const override { return 0; }
};

// This class keeps copies of a key's last inputs. A new setting whose key holds an invalid text finds its
// last valid value in them.
class input_memory {
 public:
  using saved_input = std::shared_ptr<const setting_input>;

  // Records the key's current input. `valid` says that a setting has accepted it.
  void note(const setting_input& input, bool valid) {
    if (input.empty()) {
      recent_.clear();
      valid_.reset();
      return;
    }
    if (recent_.empty() || recent_.back()->stamp != input.stamp) {
      if (bytes_of(input) > max_input_bytes) return;
      recent_.push_back(copy_of(input));
      if (recent_.size() > max_recent) recent_.erase(recent_.begin());
    }
    if (valid) valid_ = recent_.back();
  }

  // Returns the inputs, newest first.
  [[nodiscard]] std::vector<saved_input> all() const {
    std::vector<saved_input> inputs(recent_.rbegin(), recent_.rend());
    if (valid_) inputs.push_back(valid_);
    return inputs;
  }

  // Returns an upper bound of the memory in use, which is 0 if there is no input.
  [[nodiscard]] std::size_t bytes() const noexcept {
    std::size_t sum = valid_ ? bytes_of(*valid_) : 0;
    for (const saved_input& input : recent_) sum += input == valid_ ? 0 : bytes_of(*input);
    return sum;
  }

 private:
  static constexpr std::size_t max_recent = 3;
  static constexpr std::size_t max_input_bytes = std::size_t{1} << 20;

  struct owning_input : setting_input {
    std::string storage;
  };

  [[nodiscard]] static std::size_t bytes_of(const setting_input& input) noexcept {
    std::size_t sum = sizeof(owning_input) + input.text.value_or("").size();
    for (const field_key& key : input.keys) sum += sizeof(field_key) + key.path.size() + key.text.size();
    return sum;
  }

  [[nodiscard]] static saved_input copy_of(const setting_input& input) {
    const auto copy = std::make_shared<owning_input>(owning_input{input, {}});
    std::vector<std::string_view*> views;
    if (std::optional<std::string_view>& text = copy->text) views.push_back(&*text);
    for (field_key& key : copy->keys) views.insert(views.end(), {&key.path, &key.text});
    for (const std::string_view* const view : views) copy->storage += *view;
    std::string_view rest = copy->storage;
    for (std::string_view* const view : views) {
      *view = rest.substr(0, view->size());
      rest.remove_prefix(view->size());
    }
    return copy;
  }

  std::vector<saved_input> recent_;  // The newest one is last.
  saved_input valid_;                // It survives any number of invalid inputs.
};

}  // namespace confman::detail
