// A strict member's own writes keep their order while they are validated.
#include "confman/detail/node/own_writes.hpp"

#include <doctest/doctest.h>

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/map/transaction_items.hpp"

namespace confman::detail {
namespace {

class write_desk {
 public:
  struct write final : write_operation {
    void complete(std::error_code code, const apply_result&) override { ended = code; }
    std::optional<std::error_code> ended;
  };

  write& put(std::string_view key, std::optional<std::uint64_t> catalogs = 7) {
    command_view command;
    command.key = key;
    command.value = "1";
    write& made = writes_.emplace_back();
    made.id = made.deadline = writes_.size();
    made.command = encode(command);
    queue.add(made, catalogs);
    return made;
  }
  // The catalogs cover the keys below /set/.
  void answer(std::size_t question, failure refused = {}) {
    queue.on_verdict({asked.at(question).number, std::move(refused), 7,
                      [](std::string_view key) { return key.starts_with("/set/"); }});
  }

  using ids = std::vector<std::uint64_t>;
  ids submitted;
  std::vector<own_writes::question> asked;

 private:
  std::deque<write> writes_;

 public:
  own_writes queue{{[this](write_operation& one) { submitted.push_back(one.id); },
                    [this](own_writes::question one) { asked.push_back(std::move(one)); }},
                   4};
};

TEST_CASE("own writes: only covered keys are validated, and later writes wait behind them") {
  write_desk d;
  d.put("/other");
  d.answer(0);
  d.put("/other");
  CHECK(d.submitted == write_desk::ids{1, 2});
  const write_desk::write& bad = d.put("/set/a");
  d.put("/other");
  d.put("/set/b");
  REQUIRE(d.asked.size() == 3);
  CHECK(d.asked[2].items == items_of_write("/set/b", true, "1"));
  d.answer(2);
  CHECK(d.submitted.size() == 2);
  d.answer(1, {errc::bad_value, "it is odd"});
  CHECK(d.submitted == write_desk::ids{1, 2, 4, 5});
  CHECK((bad.ended == errc::bad_value && bad.why == "it is odd"));

  d.put("/other", 8);  // A new catalog may cover it.
  CHECK(d.asked.size() == 4);
}

TEST_CASE(
    "own writes: they wait for the member's catalog, and end by their deadline, a cancellation or a stop") {
  write_desk d;
  const write_desk::write &late = d.put("/set/a", {}), &cancelled = d.put("/set/a", {}),
                          &good = d.put("/set/a", {}), &stopped = d.put("/set/a", {});
  CHECK(d.put("/set/a").ended == errc::busy);
  d.queue.work(1, false);
  CHECK((late.ended == errc::no_leader && d.asked.empty()));
  d.queue.work(1, true);
  REQUIRE(d.asked.size() == 3);
  d.answer(1);
  d.queue.end(cancelled.id, errc::timed_out);
  CHECK((cancelled.ended == errc::timed_out && !good.ended));
  d.queue.end({}, errc::stopped);
  d.answer(2);
  CHECK(stopped.ended == errc::stopped);
  CHECK(d.submitted == write_desk::ids{good.id});
}

}  // namespace
}  // namespace confman::detail
