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
