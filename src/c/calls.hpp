// These helpers check the arguments of the C functions, and turn failures and exceptions into codes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>

#include "confman/confman.h"
#include "confman/detail/base/throw_if_failed.hpp"
#include "confman/error.hpp"

namespace confman::detail::c_api {

[[nodiscard]] int code_of(std::error_code code) noexcept;
// This is the vocabulary of the C API.
[[nodiscard]] std::optional<std::string> c_words(std::string_view code);
[[nodiscard]] std::string message_of(const failure& error);

// Throws failure_exception.
[[noreturn]] void fail(confman_error code, std::string what);
// Sets the thread's last error, and returns `code`.
int set_last_error(const char* function, int code, const char* message) noexcept;
// Describes the exception of the enclosing catch block. Without memory it has only a code.
[[nodiscard]] failure current_failure() noexcept;
int report_failure(const char* function, const failure& error) noexcept;

// A cancellation would unwind the thread through functions that must not throw, and so end the process.
class uncancellable {
 public:
  uncancellable() noexcept;
  uncancellable(const uncancellable&) = delete;
  uncancellable& operator=(const uncancellable&) = delete;
  ~uncancellable();

 private:
  [[maybe_unused]] int before_ = 0;
};

// Runs the body of a C function, which throws to fail.
template <class Body>
int attempt(const char* function, Body body) noexcept {
  const uncancellable throughout;
  const vocabulary_scope words(c_words);
  try {
    body();
    return CONFMAN_OK;
  } catch (...) {
    return report_failure(function, current_failure());
  }
}

// Creates a handle that has nothing to check.
template <class Handle>
[[nodiscard]] Handle* new_handle(const char* function) noexcept {
  Handle* made = nullptr;
  (void)attempt(function, [&] { made = std::make_unique<Handle>().release(); });
  return made;
}

// Changes options or a transaction. Their first mistake is kept for the call that uses them, so that a caller
// who checks only that call never continues with a part missing.
template <class Builder, class Change>
void build(const char* function, Builder* builder, Change change) noexcept {
  if (builder == nullptr || builder->mistake) return;
  const vocabulary_scope words(c_words);
  try {
    try {
      change(*builder);
    } catch (const failure_exception& wrong) {
      builder->mistake = {wrong.code(), std::string(function) + ": " + wrong.what()};
    }
  } catch (...) {
    builder->mistake = current_failure();
  }
}

using detail::throw_if_failed;  // The C functions are outside confman::detail.

[[noreturn]] void refuse_null(const char* name);

template <class T>
T* required(T* pointer, const char* name) {
  if (pointer == nullptr) refuse_null(name);
  return pointer;
}

// Clears an output first, so that it is defined after every failure.
template <class T>
void clear_output(T* output) noexcept {
  if (output != nullptr) *output = T();
}

[[nodiscard]] std::string_view key_argument(const char* key, const char* name = "key");
[[nodiscard]] std::string_view value_argument(const void* value, std::size_t size);
// Limits a duration to 100 years, so that it also fits a clock in nanoseconds. A negative one becomes 0.
[[nodiscard]] std::chrono::milliseconds duration_argument(std::int64_t milliseconds) noexcept;

void copy_struct(const void* given, void* known, std::size_t known_size, const char* name);

// Returns the caller's struct, which may be null or come from another version, as this version declares it.
template <class Struct>
[[nodiscard]] Struct struct_argument(const Struct* given, const char* name) {
  Struct known{};
  if (given != nullptr) copy_struct(given, &known, sizeof known, name);
  return known;
}

}  // namespace confman::detail::c_api
