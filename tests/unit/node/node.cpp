// A node with its threads, but without a disk or a network: what its host and its process can do to it.
#include <doctest/doctest.h>

#include "confman/config.hpp"

#include <algorithm>
#include <asio/any_io_executor.hpp>
#include <asio/executor_work_guard.hpp>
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
#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

// It reaches no peer. A test may play the peers through the handlers.
struct no_transport {
  transport_handlers* handlers = nullptr;
  void start(const transport_handlers& given) const {
    if (handlers) *handlers = given;
  }
  static failure add_peer(node_id, const std::string& address) { return {errc::bad_address, address}; }
  void stop() {}
  void send(message&&) {}
};
using lone_node = member_node<no_transport, any_storage>;

node_options lone_node_options(const failure& invalid = {}) {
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
  return o;
}

std::shared_ptr<lone_node> make_node(
    const asio::any_io_executor& host, node_options o = lone_node_options(),
    const storage_traits<any_storage>& storage = any_traits_of<memory_storage>(),
    transport_handlers* handlers = nullptr) {
  return std::make_shared<lone_node>(
      host, std::move(o),
      [handlers](const asio::any_io_executor&) {
        return std::make_unique<no_transport>(no_transport{handlers});
      },
      storage);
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

struct unreadable_log : memory_storage {
  static result<std::vector<entry>> read(log_index, log_index, std::size_t) {
    return failure(errc::storage_failed, "input/output error");
  }
};

// A test changes this member's options and disk before it calls start().
struct troubled_member {
  troubled_member() {
    o.on_event = [this](const failure& one) { events.push_back(one); };
    storage.blocks = true;
    storage.make_file_system = [this] {
      return std::make_shared<file_system_behind<testing::small_file_system>>(files);
    };
  }
  ~troubled_member() {
    if (member && !member->closing()) member->close();
  }

  void start() {
    member = make_node(host.get_executor(), o, storage, &peers);
    member->run(ended);
    member->begin();
  }
  void check_stops(errc code, const std::string& words) {
    CHECK(ended.answer.wait_for(std::chrono::seconds(60), make_error_code(errc::timed_out)) == code);
    const std::string what = member->last_failure().what;
    CHECK_MESSAGE(what.find(words) != std::string::npos, what);
  }
  // Waits for such an event, and returns how many there have been.
  std::ptrdiff_t reports(errc code, const std::string& words) {
    const auto matches = [&](const failure& f) {
      return f.code == code && f.what.find(words) != std::string::npos;
    };
    const auto work = asio::make_work_guard(host);
    while (std::ranges::none_of(events, matches)) REQUIRE(host.run_one_for(std::chrono::seconds(60)) == 1);
    host.poll();
    return std::ranges::count_if(events, matches);
  }

  node_options o = lone_node_options();
  std::shared_ptr<testing::small_file_system> files = std::make_shared<testing::small_file_system>();
  storage_traits<any_storage> storage = any_traits_of<memory_storage>();
  transport_handlers peers;
  std::vector<failure> events;
  asio::io_context host;
  blocking_read ended;
  std::shared_ptr<any_node> member;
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
  const auto member = make_node(host.get_executor(), lone_node_options(failure(errc::bad_option)));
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

TEST_CASE_FIXTURE(troubled_member, "node: it reports a peer that its transport refuses, and two leaders") {
  o.members.incoming.clear();
  for (const std::uint64_t id : {1U, 2U, 3U})
    o.members.incoming.push_back({node_id(id), incarnation_id(9), "host:" + std::to_string(id)});
  o.group.raft.election_ticks = 10'000;
  test_letter from_peers([this] {
    const auto receive = [this](std::uint64_t from, const message_body& body) {
      peers.on_message(
          {cluster_id(7), group_id(1), node_id(from), node_id(1), incarnation_id(9), term_t(5), body});
    };
    for (const std::uint64_t from : {2U, 3U, 3U}) receive(from, heartbeat{});
    receive(2, append_request{{}, chain_hash(1), {}, {}});
    peers.on_batch_end();
  });
  start();
  member->send_always(from_peers);
  check_stops(errc::log_diverged, "its log differs from that of leader 2");
  CHECK(reports(errc::bad_address, "host:3") >= 1);
  CHECK(reports(errc::two_leaders, "two members claim to be leader") == 1);
}

TEST_CASE_FIXTURE(troubled_member,
                  "node: it continues if its metadata can't be written, but not if a sync fails") {
  SUBCASE("a write") {
    files->full = true;
    start();
    CHECK(reports(errc::storage_failed, "formats were not stored: write: no space left") >= 1);
    CHECK_FALSE(put_into(*member, "/a"));
  }
  SUBCASE("a sync") {
    files->failing_syncs = 1;
    start();
    check_stops(errc::sync_failed, "formats were not stored: sync: input/output error");
  }
}

TEST_CASE_FIXTURE(troubled_member, "node: it names the snapshot or the log from which it can't restart") {
  const version fifth{term_t(1), log_index(5)};
  recovered_log found;
  found.state.term = fifth.term;
  storage.open = [&found](const std::string&, const log_options&, recovered_log& into) {
    into = found;
    return result<std::unique_ptr<any_storage>>(
        std::make_unique<storage_behind<unreadable_log>>(std::make_unique<unreadable_log>()));
  };
  SUBCASE("a damaged snapshot of compacted entries") {
    found.base = fifth;
    const std::string path = "/data/" + snapshot_format::file_name(fifth);
    REQUIRE_FALSE(detail::replace_file(*files, path, "nonsense"));
    start();
    check_stops(errc::snapshot_damaged, path);
  }
  SUBCASE("committed entries that can't be read") {
    found.left = left_entries{{fifth, {}}, {}, {}};
    start();
    check_stops(errc::storage_failed, "input/output error (directory '/data')");
  }
}

TEST_CASE_FIXTURE(troubled_member, "node: a backup that begins after the shutdown is refused") {
  start();
  REQUIRE_FALSE(put_into(*member, "/a"));
  member->close();
  failure refused;
  member->copy_snapshot({}, "/backup", [&](const result<version>& copied) { refused = copied.error(); });
  CHECK(refused.code == errc::stopped);
  CHECK(refused.what == "the map is shutting down: the backup was not written");
}

TEST_CASE("node: dropped calls wake their threads, and only a submitted write may have taken effect") {
  blocking_write queued, submitted;
  blocking_cluster change;
  blocking_read queued_read, submitted_read;
  queued.discard(), queued_read.discard();
  submitted.abandon(), change.abandon(), submitted_read.abandon();
  CHECK(submitted.wait().error.code == errc::outcome_unknown);
  for (const std::error_code code : {queued.wait().error.code, change.wait().error.code,
                                     queued_read.answer.wait(), submitted_read.answer.wait()})
    CHECK(code == errc::stopped);
}

TEST_CASE("node: one that is no member refuses a client's lease") {
  struct no_member final : request_receiver {
    void accept(write_operation&) override {}
    void accept(read_operation&) override {}
    void accept(cluster_operation&) override {}
    void accept_cancel(std::uint64_t) override {}
  } receiver;
  failure refused;
  receiver.accept_lease_call(lease_call::revoke(1), [&](const lease_outcome& done) { refused = done.error; });
  CHECK(refused.code == errc::not_a_member);
  CHECK(refused.what == "only a member serves clients' leases: connect to one");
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

TEST_CASE("node: a start from an old image of the directory gets other request numbers") {
  const incarnation_id directory(7);
  const auto process = [&](std::uint64_t counted, std::uint64_t random) {
    return first_request(unique_boot(counted, random), directory) >> 32;
  };
  CHECK(process(5, 1) != process(5, 2));
  CHECK(process(5, 1) != process(6, 1));
  CHECK(process(1023, ~std::uint64_t{0}) < std::uint64_t{1} << 31);
}
