// A message names an option or a remedy by a code, and each program supplies its own words for that code.
// The words are chosen before any user's text is added, so that text stays as it is.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "confman/config.hpp"

namespace confman::detail {

// A vocabulary returns its words for a code, or nothing to keep those of the C++ API. Words have no braces.
using vocabulary = std::optional<std::string> (*)(std::string_view code);

// Sets the vocabulary of all threads that have none. Only main() calls it, before it starts a thread.
CONFMAN_DECL void set_program_vocabulary(vocabulary words) noexcept;
// Returns this thread's vocabulary, or null.
[[nodiscard]] CONFMAN_DECL vocabulary current_vocabulary() noexcept;
// Sets this thread's vocabulary, and returns the earlier one. The library's threads inherit it.
CONFMAN_DECL vocabulary exchange_vocabulary(vocabulary words) noexcept;

class vocabulary_scope {
 public:
  explicit vocabulary_scope(vocabulary words) noexcept : before_(exchange_vocabulary(words)) {}
  vocabulary_scope(const vocabulary_scope&) = delete;
  vocabulary_scope& operator=(const vocabulary_scope&) = delete;
  ~vocabulary_scope() { exchange_vocabulary(before_); }

 private:
  vocabulary before_;
};

// Returns the current words for `code`. The C++ API's words are `usual`, or else the code itself.
[[nodiscard]] CONFMAN_DECL std::string words_for(std::string_view code,
                                                 std::optional<std::string_view> usual = {});

// Replaces each [[CODE]] and [[CODE|USUAL]] with words_for(). `pattern` must be a constant of the program.
[[nodiscard]] CONFMAN_DECL std::string worded(const char* pattern);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/wording.ipp"
#endif
