#pragma once

#include <utility>

#include "confman/detail/base/wording.hpp"

namespace confman::detail {

inline vocabulary program_vocabulary = nullptr;
inline thread_local vocabulary thread_vocabulary = nullptr;

CONFMAN_DECL void set_program_vocabulary(vocabulary words) noexcept {
  program_vocabulary = words;
}

CONFMAN_DECL vocabulary current_vocabulary() noexcept {
  return thread_vocabulary != nullptr ? thread_vocabulary : program_vocabulary;
}

CONFMAN_DECL vocabulary exchange_vocabulary(vocabulary words) noexcept {
  return std::exchange(thread_vocabulary, words);
}

CONFMAN_DECL std::string words_for(std::string_view code, std::optional<std::string_view> usual) {
  const vocabulary words = current_vocabulary();
  std::optional<std::string> own = words != nullptr ? words(code) : std::nullopt;
  return own ? *std::move(own) : std::string(usual.value_or(code));
}

CONFMAN_DECL std::string worded(const char* pattern) {
  constexpr std::size_t none = std::string_view::npos;
  std::string text;
  for (std::string_view rest = pattern;;) {
    const std::size_t begin = rest.find("[["), end = rest.find("]]", begin);
    if (end == none) return text.append(rest);
    const std::string_view inner = rest.substr(begin + 2, end - begin - 2);
    const std::size_t bar = inner.find('|');
    text += rest.substr(0, begin);
    text += bar == none ? words_for(inner) : words_for(inner.substr(0, bar), inner.substr(bar + 1));
    rest.remove_prefix(end + 2);
  }
}

}  // namespace confman::detail
