// When a connection that was idle is taken for dead, by the kernel's numbers.
#include <doctest/doctest.h>

#include "confman/detail/transport/sign_of_life.hpp"

#if defined(__linux__)

using namespace confman::detail;
using namespace std::chrono_literals;

namespace {

// 100 bytes were sent 150 ms ago, and the last acknowledgement came a second before.
tcp_info silent() {
  tcp_info info{};
  info.tcpi_last_ack_recv = 1150;
  info.tcpi_unacked = 1;
  info.tcpi_total_retrans = 4;
  return info;
}

}  // namespace

TEST_CASE("an acknowledgement since the write is a sign of life, and so is that none is missing") {
  tcp_info info = silent();
  CHECK(judge(info, 100, 150ms, 4) == sign_of_life::awaited);
  CHECK(judge(info, 0, 150ms, 4) == sign_of_life::given);
  info.tcpi_last_ack_recv = 100;
  CHECK(judge(info, 100, 150ms, 4) == sign_of_life::given);
}

TEST_CASE("what was sent again, or can't even be sent, is missing its acknowledgement") {
  tcp_info info = silent();
  CHECK(judge(info, 100, 150ms, 3) == sign_of_life::missing);
  info.tcpi_unacked = 0;
  info.tcpi_probes = 1;
  CHECK(judge(info, 100, 150ms, 4) == sign_of_life::missing);
}

TEST_CASE("a keep-alive that was on its way when the connection was used again says nothing yet") {
  tcp_info info = silent();
  info.tcpi_probes = 1;
  CHECK(judge(info, 100, 150ms, 4) == sign_of_life::awaited);
  info.tcpi_probes = 2;
  CHECK(judge(info, 100, 150ms, 4) == sign_of_life::missing);
}

#endif
