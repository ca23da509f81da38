// A map below a prefix, as the code sees it that doesn't know the prefix.
#include <doctest/doctest.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/redirect_error.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>
#include <future>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/scope.hpp"
#include "confman/setting.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

using scope_listener = void (*)(const scoped_batch&);
template <class Scope>
concept scope_takes_one_text = requires(const Scope& scope, std::string text, scope_listener f) {
  scope.watch({}, f);
  scope.watch("/a", f);
  scope.watch(text, f);
  scope.list(text);
};
// A std::string_view of two texts begins at the one and ends at the other, wherever they are.
template <class Scope>
concept scope_takes_two_texts = requires(const Scope& scope, scope_listener f) {
  scope.watch({"/a", "/b"}, f);
}
|| requires(const Scope& scope) {
  scope.list({"/a", "/b"});
};
static_assert(scope_takes_one_text<map_scope> && !scope_takes_two_texts<map_scope>);

// A map that leads, with keys beside those of the scope.
struct billing_scope {
  billing_scope() {
    map.async_run([](std::error_code) {});
    REQUIRE_FALSE(map.wait_until_ready(15s));
    map.put("/prod/billing2/rate", "beside");
    map.put("/prod/billing", "above");
  }

  loopback_network network;
  running_context host;
  memory_map map{host.io().get_executor(), memory_options(), network};
  const map_scope billing = map.scope("/prod/billing");
  std::error_code error;
};

// Keys and values, one after the other.
template <class Entries>
std::string contents_of(const Entries& entries) {
  std::string all;
  for (const auto& each : entries) all += std::string(each.key()) + "=" + std::string(each.value()) + " ";
  return all;
}

}  // namespace

TEST_CASE_FIXTURE(billing_scope,
                  "keys in a scope are relative, where they are given and where they come out") {
  const write_result first = billing.put("/rate", "1");
  CHECK(map.get("/prod/billing/rate")->value() == "1");
  const std::optional<scoped_entry> rate = billing.get("/rate");
  REQUIRE(rate);
  CHECK(rate->key() == "/rate");
  CHECK(rate->modify_revision() == first.revision);
  CHECK(billing.get("/rate", linearizable, error)->key() == "/rate");
  CHECK_FALSE(billing.get("/none"));

  billing.compare_exchange("/rate", first.revision, "2", error);
  CHECK_FALSE(error);
  billing.compare_erase("/rate", first.revision, error);
  CHECK(error == errc::compare_failed);
  billing.update("/count", [](std::optional<std::string_view> now) { return edit::put(now ? "2" : "1"); });
  CHECK(contents_of(billing.list("")) == "/count=1 /rate=2 ");
  CHECK(contents_of(billing.list("/")) == "/count=1 /rate=2 ");
  CHECK(contents_of(billing.list("/r")) == "/rate=2 ");
  CHECK(billing.erase("/count").existed);
  CHECK(contents_of(map.list("/prod/")) ==
        "/prod/billing=above /prod/billing/rate=2 /prod/billing2/rate=beside ");

  const map_scope prod = map.scope("/prod/");
  CHECK(contents_of(prod.scope("/billing").list("/")) == "/rate=2 ");
  CHECK(prod.scope("/").get("/billing/rate")->key() == "/billing/rate");
  CHECK(map.scope("/").get("/prod/billing/rate")->key() == "/prod/billing/rate");
}

TEST_CASE_FIXTURE(billing_scope, "a scope refuses what is no key, and lists nothing where it has no prefix") {
  billing.put("rate", "1", error);
  CHECK(error == errc::key_not_a_path);
  billing.put("", "1", error);
  CHECK(error == errc::key_empty);
  const std::string long_key = "/" + std::string(max_key_bytes - 1, 'k');
  map.put(long_key, "1", error);
  CHECK_FALSE(error);
  billing.put(long_key, "1", error);
  CHECK(error == errc::key_too_long);
  CHECK_THROWS_WITH_AS(billing.put(long_key, "1"), doctest::Contains("'/prod/billing/kkk"),
                       failure_exception);
  for (const char* const prefix : {"", "prod", "prod/"}) {
    const map_scope none = map.scope(prefix);
    none.put("/rate", "1", error);
    CHECK(error == errc::key_not_a_path);
    CHECK(none.list("").empty());
    CHECK(none.list("/").empty());
    CHECK_FALSE(none.get("/prod/billing"));
  }
}

TEST_CASE_FIXTURE(billing_scope,
                  "a transaction in a scope names its keys relatively, and so does its answer") {
  const std::uint64_t revision = billing.put("/rate", "1").revision;
  billing.put("/old/a", "x");
  map.put("/old/a", "x");
  transaction t, other;
  t.expect("/rate", revision).put("/rate", "2").erase_below("/old/");
  other.put("/late", "1");
  CHECK_FALSE(billing.commit(t).failed);
  CHECK(contents_of(billing.list("/")) == "/rate=2 ");
  CHECK(map.get("/old/a"));

  const commit_result lost = billing.commit(t, error);
  CHECK(error == errc::compare_failed);
  CHECK(lost.failed_key == "/rate");
  CHECK(lost.what.find("'/prod/billing/rate' isn't at revision") != std::string::npos);
  t.otherwise(other);
  const commit_result late = billing.async_commit(t, asio::use_future).get();
  CHECK(late.branch == 1);
  CHECK(late.failed_key == "/rate");
  CHECK(contents_of(billing.list("/")) == "/late=1 /rate=2 ");
}

TEST_CASE_FIXTURE(billing_scope, "asynchronous calls of a scope take any token, and call where it says") {
  CHECK(billing.async_put("/rate", "1", asio::use_future).get().revision != 0);
  const std::optional<scoped_entry> found = billing.async_get("/rate", linearizable, asio::use_future).get();
  CHECK(found->key() == "/rate");
  CHECK_FALSE(billing.async_get("/none", local, asio::use_future).get());
  CHECK_THROWS_AS(billing.async_get("rate", local, asio::use_future).get(), std::system_error);

  asio::io_context own;
  std::string key;
  billing.async_get("/rate", local, asio::bind_executor(own, [&](std::error_code, const auto& entry) {
                      key = entry->key();
                    }));
  CHECK(run_until(own, [&] { return !key.empty(); }));
  CHECK(key == "/rate");

  loopback_network elsewhere;
  memory_map lonely(host.io().get_executor(), memory_options(1, 3), elsewhere);  // never has a leader
  lonely.async_run([](std::error_code) {});
  REQUIRE(eventually([&] { return lonely.status().running; }));
  asio::cancellation_signal signal;
  std::promise<std::error_code> ended;
  lonely.scope("/a").async_get("/b", linearizable,
                               asio::bind_cancellation_slot(signal.slot(), [&](std::error_code code, auto&&) {
                                 ended.set_value(code);
                               }));
  signal.emit(asio::cancellation_type::total);
  CHECK(ended.get_future().get() == asio::error::operation_aborted);
}

TEST_CASE_FIXTURE(billing_scope, "watches of a scope tell its keys, and those of no other") {
  asio::io_context own;
  std::vector<std::string> told;
  const auto tell = [&](const scoped_batch& batch) {
    for (const scoped_change& c : batch.changes)
      told.push_back((c.kind == change_kind::put ? "put " : "erase ") + std::string(c.key()) + "=" +
                     std::string(c.entry.value()));
  };
  const watch_handle all = billing.watch("", asio::bind_executor(own, tell));
  const watch_handle none = map.scope("").watch("/", asio::bind_executor(own, tell));
  map.put("/prod/billing2/rate", "beside");
  billing.put("/rate", "1");
  billing.erase("/rate");
  CHECK(run_until(own, [&] { return told.size() == 2; }));
  CHECK(told == std::vector<std::string>{"put /rate=1", "erase /rate=1"});

  told.clear();
  const std::uint64_t revision = billing.put("/rate", "2").revision;
  std::string before;
  const watch_handle one = billing.watch(
      {.keys = {"/rate"}, .after = revision}, asio::bind_executor(own, [&](const scoped_batch& batch) {
        before = std::string(batch.before.at(0).key()) + "=" + std::string(batch.before.at(0).value());
      }));
  scoped_reader reader = billing.watch({.prefixes = {"/"}, .after = revision});
  std::future<scoped_batch> next = reader.next(asio::use_future);
  billing.put("/rate", "3");
  CHECK(run_until(own, [&] { return !before.empty(); }));
  CHECK(before == "/rate=2");
  const scoped_batch batch = next.get();
  CHECK(batch.changes.at(0).key() == "/rate");
  CHECK(batch.before.at(0).key() == "/rate");
  CHECK(batch.through >= batch.last);
}

TEST_CASE_FIXTURE(billing_scope, "settings that are attached to a scope follow its keys") {
  settings s;
  const setting<int> workers{s, "/app/workers", 4};
  CHECK(billing.attach(s, "/eu").code == errc::bad_option);  // as the map says it
  REQUIRE_FALSE(billing.attach(s, "/eu/"));
  billing.put("/eu/app/workers", "5");
  CHECK(eventually([&] { return *workers == 5; }));
  CHECK(map.get("/prod/billing/eu/app/workers"));
}

#if defined(ASIO_HAS_CO_AWAIT)
TEST_CASE("what a coroutine asks of a scope may begin when the map is gone, and says so") {
  loopback_network network;
  asio::io_context io;
  std::optional<memory_map> map(std::in_place, io.get_executor(), memory_options(), network);
  std::optional<map_scope> billing(map->scope("/billing"));
  std::error_code of_get, of_commit;
  asio::co_spawn(
      io,
      [&]() -> asio::awaitable<void> {
        transaction t;
        t.put("/rate", "1");
        auto get =
            billing->async_get("/rate", linearizable, asio::redirect_error(asio::use_awaitable, of_get));
        auto commit = billing->async_commit(t, asio::redirect_error(asio::use_awaitable, of_commit));
        billing.reset();
        map.reset();
        CHECK_FALSE(co_await std::move(get));
        CHECK((co_await std::move(commit)).revision == 0);
      },
      asio::detached);
  CHECK(run_until(io, [&] { return bool(of_commit); }));
  CHECK(of_get == errc::stopped);
  CHECK(of_commit == errc::stopped);
}
#endif
