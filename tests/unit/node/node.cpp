// A node with its threads, but without a disk or a network: what its host and its process can do to it.
#include <doctest/doctest.h>

#include "confman/config.hpp"

#include <asio/any_io_executor.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/api/watch/watch_handle.hpp"
#include "confman/detail/monitor/event_dispatcher.hpp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/node/initiate.hpp"
#include "confman/detail/node/member/member_node.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"
#include "lib/in_child.hpp"
#include "lib/no_threads_left.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

// Of a cluster of one: nobody listens.
struct no_transport {
  void start(const transport_handlers&) {}
  void stop() {}
  void send(message&&) {}
};
using lone_node = member_node<no_transport, any_storage>;

std::shared_ptr<lone_node> make_node(const asio::any_io_executor& host, const failure& invalid = {}) {
  node_options o;
  o.invalid = invalid;
  o.group.raft.cluster = o.log.cluster = cluster_id(7);
  o.group.raft.group = group_id(1);
  o.group.raft.self = o.log.node = node_id(1);
  o.group.raft.heartbeat_ticks = 3;
  o.group.raft.election_ticks = 10;
  o.log.fresh_incarnation = incarnation_id(9);
  o.members.incoming.push_back({node_id(1), {}, "host:1"});
  o.directory = "/data";
  o.tick = std::chrono::milliseconds(1);
  return std::make_shared<lone_node>(
      host, std::move(o), [](const asio::any_io_executor&) { return std::make_unique<no_transport>(); },
      any_traits_of<memory_storage>());
}

std::error_code put_into(detail::any_node& member, std::string_view key) {
  command_view command;
  command.key = key;
  command.value = "1";
  detail::blocking_write write;
  write.command = encode(command);
  write.id = member.next_operation();
  if (const std::error_code refused = member.send(write)) return refused;
  return write.wait().error.code;
}

// A pool of the host's own, as many programs have one: shut down, it refuses work by an exception.
struct host_pool {
  bool open = false;
  std::vector<std::function<void()>> work;
  asio::io_context context;
};
class pool_executor {
 public:
  explicit pool_executor(host_pool& pool) : pool_(&pool) {}
  [[nodiscard]] asio::execution_context& query(asio::execution::context_t) const noexcept {
    return pool_->context;
  }
  [[nodiscard]] static constexpr asio::execution::blocking_t query(asio::execution::blocking_t) noexcept {
    return asio::execution::blocking.never;
  }
  template <class Work>
  void execute(Work&& work) const {
    if (!pool_->open) throw std::runtime_error("enqueue on stopped pool");
    pool_->work.push_back([w = std::make_shared<std::decay_t<Work>>(std::forward<Work>(work))] { (*w)(); });
  }
  friend bool operator==(const pool_executor&, const pool_executor&) noexcept = default;

 private:
  host_pool* pool_;
};

struct test_letter final : node_request {
  explicit test_letter(std::function<void()> then) : on_delivery(std::move(then)) {}
  void deliver(request_receiver&) override { on_delivery(); }
  void discard() noexcept override { discarded = true; }
  std::function<void()> on_delivery;
  bool discarded = false;
};

}  // namespace

TEST_CASE("a host's executor that refuses work costs the member nothing") {
  host_pool pool;
  const auto member = make_node(pool_executor(pool));
  auto waits = std::make_shared<int>();
  const std::weak_ptr<int> handler = waits;
  const detail::initiate_run<lone_node> run(member);
  run([kept = std::move(waits)](std::error_code) { FAIL("nobody can call this"); }, detail::finish_plain{});
  const auto nor_this = [](const change_batch&) { FAIL("nor this"); };
  watch_handle watch = detail::start_watch(
      member, "/", std::nullopt, detail::watch_target::of<change_batch>(*member, nor_this, nullptr));
  CHECK_FALSE(put_into(*member, "/a"));
  CHECK(member->status().running);
  CHECK_FALSE(handler.expired());
  watch.cancel();
  member->close();
  CHECK_FALSE(member->last_failure());
  CHECK(handler.expired());
}

TEST_CASE("events wait for an executor that has refused one") {
  host_pool pool;
  std::vector<std::string> told;
  const auto line = std::make_shared<detail::event_dispatcher>(
      pool_executor(pool), [&](const failure& event) { told.push_back(event.what); });
  line->report({errc::busy, "first"});
  pool.open = true;
  line->report({errc::busy, "second"});
  while (!pool.work.empty())
    for (const auto& work : std::exchange(pool.work, {})) work();
  CHECK(told == std::vector<std::string>{"first", "second"});
}

TEST_CASE("a member that ends tells everybody, although one answer fails") {
  asio::io_context host;
  const auto member = make_node(host.get_executor(), failure(errc::bad_option));
  bool delivered = false;
  test_letter bad([] { throw std::bad_alloc(); }), good([&] { delivered = true; });
  member->send_always(bad);
  member->send_always(good);
  detail::blocking_read ended;
  member->run(ended);
  member->begin();
  CHECK(ended.answer.wait() == errc::bad_option);
  CHECK(delivered);
  member->close();
}

#if defined(CONFMAN_TESTS_LIMIT_THREADS)
TEST_CASE("a snapshot that gets no thread fails, and the member goes on") {
  asio::io_context host;
  const auto member = make_node(host.get_executor());
  detail::blocking_read ended;
  member->run(ended);
  member->begin();
  REQUIRE_FALSE(put_into(*member, "/a"));
  for (const std::error_code expected :
       {std::make_error_code(std::errc::resource_unavailable_try_again), std::error_code()}) {
    std::optional<confman_test::no_threads_left> now;
    if (expected) now.emplace();
    detail::blocking_cluster snapshot;
    snapshot.id = member->next_operation();
    REQUIRE_FALSE(static_cast<detail::any_node&>(*member).send(snapshot));
    CHECK(snapshot.wait().error.code == expected);
    CHECK_FALSE(put_into(*member, "/b"));
  }
  member->close();
  CHECK_FALSE(ended.answer.wait());
}
#endif

#if !defined(_WIN32)  // which has no fork
TEST_CASE("after a fork nothing is put into the mailbox of the other process") {
  asio::io_context host;
  const auto member = make_node(host.get_executor());
  detail::blocking_read ended;
  member->run(ended);
  member->begin();
  const auto child = confman_test::in_child([&] {
    test_letter cancel([] {});
    member->send_always(cancel);
    return cancel.discarded ? 0 : 1;
  });
  CHECK(child.status == 0);
  member->close();
}
#endif
