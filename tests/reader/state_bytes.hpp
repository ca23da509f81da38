// A reader's state file as a string.
#pragma once

#include <doctest/doctest.h>

#include <span>
#include <string>
#include <string_view>

#include "confman/detail/reader/reader_core.hpp"

namespace confman::detail::readers {

inline std::string bytes_of_state(const state_to_save& what) {
  std::string all;
  REQUIRE(!write_state(what, [&](std::string_view bytes) { return all += bytes, failure(); }));
  return all;
}

inline result<saved_state> state_of_bytes(std::string_view rest, const std::string& prefix) {
  const auto supply = [&](std::span<char> into) {
    const std::size_t size = rest.copy(into.data(), into.size());
    rest.remove_prefix(size);
    return result<std::size_t>(size);
  };
  return read_state(supply, "file", prefix, 1 << 20);
}

}  // namespace confman::detail::readers
