// How the wait of a watch_reader ends when something else has ended first: the reader, an executor, a
// process.
#include <doctest/doctest.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/post.hpp>
#include <asio/use_awaitable.hpp>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

using listener = void (*)(const change_batch&);
struct has_a_name {
  operator std::string_view() const { return "/a"; }
};
template <class Map, class Text>
concept watches = requires(const Map& map, Text text, listener f) {
  map.watch(text, f);
  map.watch(text, 1, f);
  map.watch(text, across_snapshots, f);
};
static_assert(watches<memory_map, const char*> && watches<memory_map, const char (&)[3]> &&
              watches<memory_map, std::string> && watches<memory_map, const std::string&> &&
              watches<memory_map, std::string_view> && watches<memory_map, has_a_name>);
template <class Map>
concept watches_one_text = requires(const Map& map, listener f) {
  map.watch({}, f);
  map.watch({"/a"}, f);
  map.watch({"/a", 1}, f);
};
static_assert(watches_one_text<memory_map>);

// A std::string_view of two texts begins at the one and ends at the other, wherever they are.
template <class Map, class Transaction>
concept takes_two_texts_for_one = requires(const Map& map, listener f) {
  map.watch({"/a", "/b"}, f);
}
|| requires(const Map& map, listener f) {
  map.watch({"/a", "/b"}, 1, f);
}
|| requires(const Map& map, listener f) {
  map.watch({"/a", "/b"}, across_snapshots, f);
}
|| requires(const Map& map) {
  map.list({"/a", "/b"});
}
|| requires(const Map& map) {
  map.diff(1, 2, {"/a", "/b"});
}
|| requires(const Map& map) {
  map.revert({"/a/", "/b/"}, 1);
}
|| requires(const Map& map, bool (*f)(const record&)) {
  map.snapshot().for_each_prefix({"/a", "/b"}, f);
}
|| requires(const Map& map) {
  diff(map.snapshot(), map.snapshot(), {"/a", "/b"});
}
|| requires(Transaction& t) {
  t.erase_below({"/a/", "/b/"});
};
static_assert(!takes_two_texts_for_one<memory_map, transaction>);

}  // namespace

TEST_CASE("a handler whose context goes before the map runs is destroyed, although it owns its reader") {
  loopback_network network;
  std::optional<asio::io_context> io(std::in_place);
  std::optional<memory_map> map(std::in_place, io->get_executor(), memory_options(1, 1), network);
  auto reader = std::make_shared<watch_reader>(map->watch({.prefixes = {"/"}, .after = 5}));
  const std::weak_ptr<watch_reader> left = reader;
  watch_reader& waits = *reader;
  waits.next([own = std::move(reader)](std::error_code, const watch_batch&) {});
  map.reset();
  io.reset();
  CHECK(left.expired());
}

TEST_CASE("a wait that its executor drops makes room for the next one") {
  loopback_network network;
  asio::io_context io;
  memory_map map(io.get_executor(), memory_options(1, 1), network);
  watch_reader reader = map.watch({.prefixes = {}});  // refused: there is something to tell at once
  {
    asio::io_context gone;
    reader.next(asio::bind_executor(gone, [](std::error_code, const watch_batch&) {}));
  }
  std::optional<std::error_code> told;
  reader.next([&](std::error_code code, const watch_batch&) { told = code; });
  CHECK(run_until(io, [&] { return told.has_value(); }));
  CHECK(*told == errc::bad_option);
}

#if defined(ASIO_HAS_CO_AWAIT)
TEST_CASE("a wait that begins when its reader is gone ends at once") {
  loopback_network network;
  asio::io_context io;
  memory_map map(io.get_executor(), memory_options(1, 1), network);
  std::error_code told;
  asio::co_spawn(
      io,
      [&]() -> asio::awaitable<void> {
        std::optional<watch_reader> reader(map.watch({.keys = {"/k"}}));
        asio::cancellation_signal signal;
        reader->next(asio::bind_cancellation_slot(signal.slot(), [](std::error_code, const watch_batch&) {}));
        co_await asio::post(io, asio::use_awaitable);  // it has looked, and waits
        signal.emit(asio::cancellation_type::all);
        co_await asio::post(io, asio::use_awaitable);
        asio::awaitable<watch_batch> later = reader->next(asio::use_awaitable);
        reader.reset();
        try {
          (void)co_await std::move(later);
        } catch (const std::system_error& e) {
          told = e.code();
        }
      },
      asio::detached);
  CHECK(run_until(io, [&] { return bool(told); }));
  CHECK(told == asio::error::operation_aborted);
}
#endif

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("a reader starts no thread before somebody waits: its map may run in a child process") {
  temporary_directory directory;
  config_map map(quick_options(1, {{1, free_address()}}, directory / "data"));
  watch_reader reader = map.watch({.keys = {"/k"}});
  std::promise<std::size_t> told;  // not asio::use_future: its threads may have stayed in the parent
  const int status = in_child([&] {
    if (map.start() || map.put("/k", "1").revision == 0) return 1;
    reader.next([&](std::error_code, const watch_batch& batch) { told.set_value(batch.changes.size()); });
    std::future<std::size_t> changes = told.get_future();
    return changes.wait_for(15s) == std::future_status::ready && changes.get() == 1 ? 0 : 2;
  });
  CHECK(status == 0);
}

TEST_CASE("a reader says in a child process that its map isn't there") {
  temporary_directory directory;
  config_map map(quick_options(1, {{1, free_address()}}, directory / "data"));
  REQUIRE_FALSE(map.start());
  watch_reader reader = map.watch({.keys = {"/k"}});
  std::promise<std::error_code> told;
  const int status = in_child([&] {
    reader.next([&](std::error_code code, const watch_batch&) { told.set_value(code); });
    std::future<std::error_code> answer = told.get_future();
    const bool answered = answer.wait_for(5s) == std::future_status::ready;
    return answered && answer.get() == errc::process_forked ? 0 : 1;
  });
  CHECK(status == 0);
}
#endif
