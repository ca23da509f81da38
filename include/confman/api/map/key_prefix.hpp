// How keys begin, as an argument.
#pragma once

#include <concepts>
#include <cstddef>
#include <string_view>
#include <utility>

namespace confman {

// One text, of any type that converts to std::string_view, and refers to it as that does. But two texts in
// braces, as in `map.watch({"/a", "/b"}, f)`, don't compile: a std::string_view takes them for the addresses
// where one text begins and ends. Threads and lifetime: as std::string_view.
class key_prefix {
 public:
  constexpr key_prefix() noexcept = default;
  // Refers to the text, and copies nothing.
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
