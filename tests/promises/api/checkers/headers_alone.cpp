// This program is written against 0.1.0, where the checkers work with confman::header_only alone.
#include <confman/check/history_file.hpp>
#include <confman/check/linearizability.hpp>
#include <confman/check/witness.hpp>
#include <cstdio>
#include <string>

namespace check = confman::check;

// A client puts "new", and then reads `seen`.
static check::history put_then_get(const std::string& seen) {
  check::operation put;
  put.kind = check::operation_kind::put;
  put.end = check::outcome::answered;
  put.key = "/a";
  put.value = "new";
  put.revision = 5;
  put.version = {1, 5};
  put.called = 1;
  put.returned = 2;
  check::operation get = put;
  get.kind = check::operation_kind::get;
  get.found = seen;
  get.called = 3;
  get.returned = 4;
  return {put, get};
}

static bool expect(bool good, const char* what) {
  if (!good) std::printf("wrong: %s\n", what);
  return good;
}

int main() {
  const check::history right = put_then_get("new"), wrong = put_then_get("never written");
  const auto search = [](const check::history& h) {
    return check_linearizability(h, check::register_model{}).end;
  };
  const auto line = check::read_operation(check::write_operation(right[0]));
  const bool good =
      expect(search(right) == check::verdict::good, "the search rejects a correct history") &&
      expect(search(wrong) == check::verdict::violation, "the search accepts an invented value") &&
      expect(check::check_witness(wrong).end == check::verdict::violation,
             "the witness accepts an invented value") &&
      expect(line && line->value == "new", "an operation does not survive its line");
  return good ? 0 : 1;
}
