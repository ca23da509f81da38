// These functions check the arguments of a client's calls, build their requests, and collect list pages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/client/replies.hpp"
#include "confman/detail/client/watch_position.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

[[nodiscard]] inline std::string call_name(std::string_view verb, std::string_view key) {
  return std::string(verb) + " " + detail::quoted(key);
}
[[nodiscard]] inline failure validate_prefix(std::string_view prefix) {
  return prefix.empty() ? failure() : validate_key(prefix);
}
[[nodiscard]] inline failure validate_target(const which_member& of) {
  return of.address.empty() ? failure() : parse_address(of.address).error();
}

[[nodiscard]] inline single_request write_request(command_kind kind, std::string_view key,
                                                  std::string_view value, std::uint64_t expected) {
  failure wrong = validate_key(key);
  if (!wrong) wrong = validate_value(key, value.size());
  if (wrong) value = {};
  return {call_kind::write,
          protocol::write{kind, std::string(key), std::string(value), expected},
          {},
          std::move(wrong)};
}

[[nodiscard]] inline single_request commit_request(const transaction& t) {
  return {call_kind::write, protocol::commit{t.encoded()}, {}, t.problem(), {}, expects_lock(t)};
}

[[nodiscard]] inline single_request list_request(const list_options& what) {
  failure wrong = validate_prefix(what.prefix);
  if (!wrong) wrong = validate_prefix(what.start_after);
  return {kind_of(what.freshness),
          protocol::list{what.prefix, freshness_of(what.freshness), what.revision, what.start_after,
                         what.limit, what.keys_only, what.one_level},
          call_name("list", what.prefix), wrong};
}

inline std::size_t add_entries(std::vector<map_entry>& all, protocol::list_page& page) {
  std::size_t bytes = 0;
  for (const map_entry& entry : page.entries) bytes += client_bytes(entry);
  append_all(all, std::move(page.entries));
  return bytes;
}

inline std::size_t add_page(listing& all, protocol::list_page& page) {
  std::size_t bytes = add_entries(all.entries, page);
  for (const std::string& directory : page.directories) bytes += sizeof(std::string) + directory.size();
  append_all(all.value_bytes, std::move(page.value_bytes));
  append_all(all.directories, std::move(page.directories));
  all.at = page.at;
  all.truncated = page.truncated;
  return bytes;
}

}  // namespace confman::detail
