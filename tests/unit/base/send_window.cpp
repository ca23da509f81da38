// Tests the send window and a client's page requests against a model of a link.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>

#include "confman/detail/base/send_window.hpp"
#include "confman/detail/client/page_requests.hpp"

namespace confman::detail {
namespace {

// The link sends one piece at a time. Its times are in milliseconds.
struct modelled_link {
  std::uint64_t round_trip = 0;
  std::uint64_t per_piece = 0;
  std::uint64_t now = 0;
  std::uint64_t longest_latency = 0;

  // Returns the duration of the transfer.
  std::uint64_t transfer(send_window& window, int pieces) {
    const std::uint64_t began = now;
    std::uint64_t idle_at = now;
    std::deque<std::pair<std::uint64_t, send_window::ticket>> acknowledgements;
    longest_latency = 0;
    while (pieces != 0 || !acknowledgements.empty()) {
      for (; pieces != 0 && window.has_room(); --pieces) {
        idle_at = std::max(idle_at, now) + per_piece;
        acknowledgements.emplace_back(idle_at + round_trip, window.send(now));
      }
      now = acknowledgements.front().first;
      longest_latency = std::max(longest_latency, now - acknowledgements.front().second.sent_at);
      window.acknowledged(acknowledgements.front().second, now);
      acknowledgements.pop_front();
    }
    return now - began;
  }
};

TEST_CASE("send window: it keeps a long link busy from the first piece on") {
  send_window window(16, 32);
  modelled_link link{40, 4};
  CHECK(link.transfer(window, 40) == 40 * 4 + 40);
  CHECK(window.in_flight() == 0);
}

TEST_CASE("send window: it shrinks on a slow link, which stays busy") {
  send_window window(16, 32);
  modelled_link link{2, 200};
  CHECK(link.transfer(window, 40) == 40 * 200 + 2);
  CHECK(link.longest_latency <= 16 * 200 + 2);
  CHECK(window.size() <= 3);
  CHECK(link.transfer(window, 40) == 40 * 200 + 2);
  CHECK(link.longest_latency <= 3 * 202);
}

TEST_CASE("send window: it opens again when the path has become longer, up to its limit") {
  send_window window(16, 32);
  modelled_link link{0, 2};
  (void)link.transfer(window, 100);
  REQUIRE(window.size() <= 4);
  link.round_trip = 200;
  CHECK(link.transfer(window, 100) <= 8 * 200);
  CHECK(window.size() == 32);
}

TEST_CASE("send window: one late piece costs one place, and short transfers do not open it") {
  send_window window(16, 32);
  modelled_link link{40, 1};
  for (int i = 0; i < 50; ++i) (void)link.transfer(window, 2);
  CHECK(window.size() == 16);
  const send_window::ticket first = window.send(0), second = window.send(0);
  window.acknowledged(first, 40);
  window.acknowledged(second, 4000);
  CHECK(window.size() == 15);
}

TEST_CASE("page requests: the pages per round trip double, up to the limit or the caller's room") {
  const auto round_trips = [](std::size_t pages, std::size_t room) {
    loop_time now;
    page_requests requests(now);
    int trips = 0;
    for (std::size_t asked = 1, received = 0; received < pages; ++trips) {
      REQUIRE((asked != 0 && asked <= room));
      now += std::chrono::milliseconds(40);
      for (std::size_t left = std::exchange(asked, 0); left != 0; --left, ++received) {
        requests.arrived(now);
        asked += requests.ask(now, room);
      }
    }
    return trips;
  };
  CHECK(round_trips(1 + 2 + 4 + 8 + 16, page_requests::max_ahead) == 5);
  CHECK(round_trips(1 + 2 + 4 + 8 + 3 * 16, page_requests::max_ahead) == 7);
  CHECK(round_trips(10, 1) == 10);
}

TEST_CASE("page requests: a page that nobody has asked for changes nothing") {
  const loop_time now;
  page_requests requests(now);
  for (int i = 0; i < 5; ++i) requests.arrived(now);
  CHECK(requests.ask(now) == 2);
}

}  // namespace
}  // namespace confman::detail
