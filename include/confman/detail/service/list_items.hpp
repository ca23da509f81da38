// These functions turn the keys of a list into the items of its pages.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "confman/detail/map/without_value.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

// Returns the directory that is listed in place of the key, or an empty string if the key itself is listed.
[[nodiscard]] inline std::string_view listed_directory(const protocol::list& asked,
                                                       std::string_view key) noexcept {
  if (!asked.one_level || !key.starts_with(asked.prefix)) return {};
  const std::size_t slash = key.find('/', asked.prefix.size());
  return slash == std::string_view::npos ? std::string_view() : key.substr(0, slash + 1);
}

[[nodiscard]] inline std::string last_key_in(std::string_view directory) {
  std::string key(directory);
  key.resize(max_key_bytes, '\xFF');
  return key;
}

// Returns the key after which a list continues once it has passed `key`. The prefix must not be empty.
[[nodiscard]] inline std::string key_past(const protocol::list& asked, std::string_view key) {
  key = key.substr(0, max_key_bytes);
  const std::string_view directory = listed_directory(asked, key);
  return directory.empty() ? std::string(key) : last_key_in(directory);
}

[[nodiscard]] inline std::size_t item_bytes(const protocol::list& asked, const record& r,
                                            std::string_view directory) noexcept {
  if (!directory.empty()) return 4 + directory.size();
  return asked.keys_only ? wire_bytes(r) - r.value().size() + 8 : wire_bytes(r);
}

inline void add_item(protocol::list_page& made, const protocol::list& asked, const record& r,
                     std::string_view directory) {
  if (!directory.empty()) return void(made.directories.emplace_back(directory));
  if (asked.keys_only) made.value_bytes.push_back(r.value().size());
  made.entries.push_back(asked.keys_only ? without_value(r) : map_entry(r));
}

// This is the error of a stream whose client does not ask for the next page.
[[nodiscard]] inline failure page_not_requested(const server& home) {
  return {errc::timed_out, "the next page was not requested within " +
                               std::to_string(home.settings.clients.stall_timeout.count()) +
                               " ms (options.clients.stall_timeout): restart the request"};
}

}  // namespace confman::detail::service
