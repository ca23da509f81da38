// A conformance suite reports one finding for each requirement that a policy does not meet.
#pragma once

#include <exception>
#include <string>
#include <utility>
#include <vector>

#include "confman/error.hpp"

namespace confman::conformance {

// A finding names a requirement that a policy failed. Threads and lifetime: It is a value type, like
// std::string.
struct finding {
  std::string rule;      // The check has this name in every run.
  std::string expected;  // The check requires this behaviour.
  std::string happened;  // The check observed this behaviour.
  std::string why;       // The failure has this consequence for a cluster.

  // Returns the four fields, one per line.
  [[nodiscard]] std::string text() const {
    return rule + "\n  expected: " + expected + "\n  happened: " + happened + "\n  why: " + why + "\n";
  }
};

namespace detail {

// A check throws this at its first error. It never leaves the suite.
struct deviation {
  std::string expected;
  std::string happened;
};

[[noreturn]] inline void deviate(std::string expected, std::string happened) {
  throw deviation{std::move(expected), std::move(happened)};
}
inline void require(bool good, const char* expected, const std::string& happened) {
  if (!good) deviate(expected, happened);
}

[[nodiscard]] inline std::string describe(const failure& f) {
  if (!f) return "success";
  return "the error '" + f.code.message() + "' with the message '" + f.what + "'";
}

// Fails the check if `call` has failed.
inline void require_success(const failure& f, const char* call) {
  if (f) deviate(std::string(call) + " succeeds", "it returned " + describe(f));
}

// Runs checks in sequence. A deviation ends only the check that threw it.
class check_list {
 public:
  template <class Check>
  void run(const char* rule, const char* why, Check&& check) {
    try {
      check();
    } catch (const deviation& d) {
      findings_.push_back({rule, d.expected, d.happened, why});
    } catch (const std::exception& e) {
      findings_.push_back({rule, "errors are returned as a confman::failure",
                           std::string("an exception was thrown: ") + e.what(),
                           "a member needs the error code of a failure to decide whether it can continue"});
    }
  }
  [[nodiscard]] std::vector<finding> take() && { return std::move(findings_); }

 private:
  std::vector<finding> findings_;
};

}  // namespace detail

}  // namespace confman::conformance
