// A lock_manager runs on any event loop with any port, and a map can borrow it.
#include <doctest/doctest.h>

#include <asio/post.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "confman/detail/locks/lock_core.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/lock.hpp"
#include "net_harness.hpp"
#include "unit/locks/cluster.hpp"

namespace confman::testing {
namespace {

// Like a client's manager, this one does not know the election timeout, and does not own its thread.
class lent_locks final : public detail::lock_manager {
 public:
  explicit lent_locks(asio::io_context& io) : lock_manager(std::nullopt), loop_(io.get_executor()) {}

  [[nodiscard]] std::string value(const std::string& key) const { return cluster_.value(key); }
  void end() {
    std::promise<void> over;
    loop_.post([&] {
      end_here();
      loop_.post([&] { over.set_value(); });  // The port's answers come first.
    });
    over.get_future().wait();
  }

  [[nodiscard]] bool forked() const noexcept override { return false; }
  void start() override {}
  [[nodiscard]] asio::any_io_executor application() const override { return loop_.executor(); }
  void report(const failure& event) override { FAIL_CHECK(event.what); }

 private:
  [[nodiscard]] detail::event_loop& loop() noexcept override { return loop_; }
  [[nodiscard]] std::shared_ptr<detail::lock_backend> make_backend(
      std::function<void(const failure&)> on_problem) override {
    return std::make_shared<detail::lock_core>(loop_, port_, std::move(on_problem), 2s);
  }

  detail::asio_loop loop_;
  lock_test::lock_cluster cluster_{loop_};
  lock_test::scripted_port port_{cluster_};
};

struct borrowing_map : memory_map {
  borrowing_map(asio::io_context& io, loopback_network& network, const std::shared_ptr<lent_locks>& lent)
      : memory_map(io.get_executor(), memory_options(), network) {
    borrow_locks([lent] { return lent; });
  }
};

TEST_CASE("a map that never runs has locks, elections and announcements through a borrowed manager") {
  running_context host;
  loopback_network network;
  const auto lent = std::make_shared<lent_locks>(host.io());
  {
    borrowing_map map(host.io(), network, lent);
    held_lock lock = map.lock("/l", {.time_to_live = 10min});
    CHECK(lock.still_held());
    failure why;
    CHECK_FALSE(map.lock("/l", {.wait = 0ms}, why));
    CHECK(why.code == errc::lock_taken);
    CHECK(map.announce("/here", "1", 1h).code == errc::bad_option);
    CHECK_FALSE(map.announce("/here", "1", 10min));
    const elected candidate(map, "/l", 10min, [](const term_of_office& office) { office.wait_for(1h); });
    lock.release();
    CHECK(eventually([&] { return candidate.in_office(); }));
  }
  CHECK(lent->value("/here") == "1");
  lent->end();
  CHECK(lent->value("/here") == "(absent)");
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("the child of a holder neither believes in the lock nor releases it") {
  running_context host;
  loopback_network network;
  memory_map map(host.io().get_executor(), memory_options(), network);
  REQUIRE_FALSE(map.start());
  held_lock lock = map.lock("/l", {.time_to_live = 10min});
  const int status = in_child([&] {
    const bool believes = lock.still_held();
    lock.release();
    return !believes && map.announce("/here", "1").code == errc::process_forked ? 0 : 1;
  });
  CHECK(status == 0);
  CHECK(lock.still_held());
  CHECK(map.holder("/l"));
}
#endif

}  // namespace
}  // namespace confman::testing
