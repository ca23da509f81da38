// A conformance suite reports one finding for each thing that a policy doesn't do as confman needs it.
#pragma once

#include <exception>
#include <string>
#include <utility>
#include <vector>

#include "confman/error.hpp"

namespace confman::conformance {

// Threads and lifetime: as std::string.
struct finding {
  std::string rule;      // what was checked: a few words, the same in every run
  std::string expected;  // what the policy should have done
  std::string happened;  // what it did
  std::string why;       // what would go wrong in a cluster

  // All of it, on four lines.
  [[nodiscard]] std::string text() const {
    return rule + "\n  expected: " + expected + "\n  happened: " + happened + "\n  why: " + why + "\n";
  }
};

namespace detail {

// Thrown by a check at the first thing that is wrong; it never leaves the suite.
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

// A call that should succeed.
inline void require_success(const failure& f, const char* call) {
  if (f) deviate(std::string(call) + " succeeds", "it returned " + describe(f));
}

// Runs checks one after the other; each ends at its first deviation, and the next one begins anew.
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
