// This header defines the key of a setting, which also records the source location of the declaration.
#pragma once

#include <cstddef>
#include <string_view>

#include "confman/config.hpp"

namespace confman {

namespace detail {

// Calling one of these functions during constant evaluation causes a compile error that shows its name. clang
// 14 does not evaluate the keys of globals and members; there the setting's constructor finds the mistake.
inline void a_key_starts_with_a_slash() {}
inline void a_key_has_no_nul() {}
inline void a_key_has_at_most_512_bytes() {}

}  // namespace detail

// A key is either a literal such as "/billing/timeout", which is checked at compile time, or comes from
// declared() or dynamic(). Threads: any thread may use it. Lifetime: it may be a temporary, because a setting
// copies the text.
class setting_key {
 public:
  // Takes a literal. An invalid key does not compile.
  template <std::size_t N>
  // NOLINTNEXTLINE(google-explicit-constructor): a key is written as a literal
  consteval setting_key(const char (&literal)[N], const char* file = __builtin_FILE(),
                        int line = __builtin_LINE())
      : text_(literal), bytes_(N - 1), file_(file), line_(line) {
    if (N == 1 || literal[0] != '/') detail::a_key_starts_with_a_slash();
    for (std::size_t i = 0; i + 1 < N; ++i)
      if (literal[i] == '\0') detail::a_key_has_no_nul();
    if (N - 1 > 512) detail::a_key_has_at_most_512_bytes();
  }
  // Copies a key that the program computes, for example from a table of options. Its setting works like one
  // with a literal: it is in the catalog, and so is listed, validated and rolled out. A setting with an
  // invalid key keeps its default, and settings::problems() gives the reason. Throws std::bad_alloc.
  [[nodiscard]] static setting_key declared(std::string_view text, const char* file = __builtin_FILE(),
                                            int line = __builtin_LINE()) {
    return {text, file, line, false};
  }
  // Works like declared(), but keeps the key out of the catalog. Use it for an unlimited set of keys, such as
  // one for each tenant. Short-lived settings of one key share its last valid value, and report a rejected
  // value once.
  [[nodiscard]] static setting_key dynamic(std::string_view text, const char* file = __builtin_FILE(),
                                           int line = __builtin_LINE()) {
    return {text, file, line, true};
  }
  setting_key(const setting_key&) = delete;
  setting_key& operator=(const setting_key&) = delete;
  constexpr ~setting_key() { delete[] own_; }

  // Returns the key. The view is valid as long as this object.
  [[nodiscard]] constexpr std::string_view text() const noexcept { return {text_, bytes_}; }
  // These functions return the source location at which the key was written.
  [[nodiscard]] constexpr const char* file() const noexcept { return file_; }
  [[nodiscard]] constexpr int line() const noexcept { return line_; }
  // Returns false if the key came from dynamic().
  [[nodiscard]] constexpr bool is_literal() const noexcept { return !is_dynamic_; }

 private:
  setting_key(std::string_view text, const char* file, int line, bool is_dynamic)
      : bytes_(text.size()),
        file_(file),
        line_(line),
        is_dynamic_(is_dynamic),
        own_(new char[text.size() + 1]) {
    text.copy(own_, text.size());
    text_ = own_;
  }

  const char* text_ = nullptr;
  std::size_t bytes_;
  const char* file_;
  int line_;
  bool is_dynamic_ = false;
  char* own_ = nullptr;
};

}  // namespace confman
