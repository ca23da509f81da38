// Functions take a key prefix as an argument of this type.
#pragma once

#include <concepts>
#include <cstddef>
#include <string_view>
#include <utility>

namespace confman {

// A key_prefix views one string of any type that converts to std::string_view. It rejects two strings in
// braces, as in `map.watch({"/a", "/b"}, f)`, at compile time; std::string_view would take them for a pair of
// iterators. Threads and lifetime: the rules of std::string_view apply.
class key_prefix {
 public:
  constexpr key_prefix() noexcept = default;
  // Refers to the text without copying it.
  template <std::convertible_to<std::string_view> Text>
  // NOLINTNEXTLINE(google-explicit-constructor, bugprone-forwarding-reference-overload): an argument
  constexpr key_prefix(Text&& text) : text_(view(std::forward<Text>(text))) {}
  constexpr key_prefix(const char* text, std::size_t size) : text_(text, size) {}

  // NOLINTNEXTLINE(google-explicit-constructor): whoever takes it goes on with the text
  constexpr operator std::string_view() const noexcept { return text_; }

 private:
  static constexpr std::string_view view(std::string_view text) noexcept { return text; }

  std::string_view text_;
};

}  // namespace confman
