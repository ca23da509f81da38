// A watch that waits for its member, without any member.
#include <doctest/doctest.h>

#include <asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <system_error>
#include <vector>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/watch/watch_source.hpp"
#include "unit/map/entries.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

// Its member is busy at first.
class busy_source final : public detail::watch_source, private request_receiver {
 public:
  explicit busy_source(asio::io_context& io) : io_(io) {}

  map_state state{history_limits{}};
  const std::vector<std::error_code> answers{errc::busy, errc::timed_out, errc::busy, {}};
  std::size_t asked = 0;
  watch_batch got;

 private:
  void notified() override { got = take(); }
  map_reader* map() noexcept override { return &state; }
  [[nodiscard]] watch_limits limits() const override { return {}; }
  [[nodiscard]] asio::any_io_executor application() const noexcept override { return io_.get_executor(); }
  void when_ready(read_operation& who) override { who.complete({}); }
  [[nodiscard]] std::error_code send(node_request& read) override {
    if (answers.at(asked) == errc::busy) return answers[asked++];
    read.deliver(*this);
    return {};
  }
  void accept(read_operation& read) override { read.complete(answers[asked++]); }
  void accept(write_operation&) override {}
  void accept(cluster_operation&) override {}
  void accept_cancel(std::uint64_t) override {}

  asio::io_context& io_;
};

}  // namespace

TEST_CASE("a watch that waits for its revision asks again while its member is busy") {
  asio::io_context io;
  const auto watch = std::make_shared<busy_source>(io);
  watch->begin({.prefixes = {"/"}, .after = 5});
  io.run_for(std::chrono::seconds(10));
  CHECK(watch->asked == 4);
  CHECK(watch->got.anew);
  CHECK_FALSE(watch->got.error);
}

TEST_CASE("a watch of a cluster without a timeline needs a majority only for a revision that is missing") {
  for (const std::uint64_t after : {1u, 5u}) {
    asio::io_context io;
    const auto watch = std::make_shared<busy_source>(io);
    for (const std::uint64_t index : {1u, 2u})
      (void)watch->state.apply(map_test::make_entry(index, map_test::command(command_kind::put, "/a", "v")));
    watch->state.publish();
    watch->begin({.prefixes = {"/"}, .after = after, .timeline = no_timeline});
    io.run_for(std::chrono::seconds(10));
    CHECK(watch->asked == (after == 1 ? 0u : 4u));
    CHECK(watch->got.anew == (after != 1));
    CHECK((watch->got.through == 2 && watch->got.timeline == no_timeline));
  }
}
