// How the command line ends: a number for scripts, and a sentence for people.
#pragma once

#include <stdexcept>
#include <string>
#include <system_error>

#include "confman/error.hpp"

namespace confman::cli {

enum class exit_code {
  done = 0,
  no = 1,        // no such key, a comparison failed, a check found something
  usage = 2,     // the arguments, or the files that they name, are wrong
  not_done = 3,  // certainly nothing was changed: a retry is safe
  unknown = 4,   // it may have happened, or a part of it
  not_allowed = 5,
};

[[nodiscard]] exit_code exit_code_of(std::error_code error);

// Ends the command. main() prints what() and returns the code.
class command_error : public std::runtime_error {
 public:
  command_error(exit_code code, const std::string& what) : std::runtime_error(what), code_(code) {}
  explicit command_error(const failure& error)
      : std::runtime_error(error.what), code_(exit_code_of(error.code)), cause_(error.code) {}
  [[nodiscard]] exit_code code() const noexcept { return code_; }
  // The library's code, if the error is one of the library.
  [[nodiscard]] std::error_code cause() const noexcept { return cause_; }

 private:
  exit_code code_;
  std::error_code cause_;
};

[[noreturn]] inline void wrong_usage(const std::string& what) {
  throw command_error(exit_code::usage, what);
}

inline void require_success(const failure& error) {
  if (error) throw command_error(error);
}
template <class T>
[[nodiscard]] T value_of(result<T> made) {
  require_success(made.error());
  return *std::move(made);
}

// Returns what call() returns, or the library's error that it throws.
template <class Call>
[[nodiscard]] auto attempt(const Call& call) -> result<decltype(call())> {
  try {
    return call();
  } catch (const failure_exception& error) {
    return failure(error.code(), error.what());
  } catch (const command_error& error) {
    if (!error.cause()) throw;
    return failure(error.cause(), error.what());
  }
}
// The same, but throws every error other than `expected`.
template <class Call>
[[nodiscard]] auto unless(errc expected, const Call& call) {
  auto made = attempt(call);
  if (made.error().code != expected) require_success(made.error());
  return made;
}

}  // namespace confman::cli
