// Where a peer may be, and when the members' list of the cluster is out of date.
#include <doctest/doctest.h>

#include <vector>

#include "confman/detail/transport/tcp_link.hpp"

using namespace confman;
using namespace confman::detail;
using confman::detail::peer_addresses;

namespace {

const host_port list{"10.0.0.1", 7401}, configured{"10.0.0.2", 7401}, moved{"10.0.0.3", 7401};
const asio::ip::address from = asio::ip::make_address("10.0.0.3");

}  // namespace

TEST_CASE("a peer's addresses are tried in the order of how much they are worth, each once") {
  peer_addresses a(configured);
  CHECK(a.all() == std::vector<host_port>{configured});
  CHECK(a.told(list));
  CHECK_FALSE(a.told(list));
  CHECK(a.heard({"c.example", 7401}, from));
  CHECK(a.all() == std::vector<host_port>{list, configured, {"c.example", 7401}, moved});
  CHECK(a.guess() == moved);
  CHECK_FALSE(a.heard({"c.example", 7401}, from));
  CHECK(a.heard(moved, from));
  CHECK(a.all() == std::vector<host_port>{list, configured, moved});
  CHECK_FALSE(a.guess());
}

TEST_CASE("a peer that claims to be everywhere is looked for where it came from") {
  peer_addresses a(list);
  CHECK(a.heard({"0.0.0.0", 7403}, from));
  CHECK(a.all() == std::vector<host_port>{list, {"10.0.0.3", 7403}});
  CHECK_FALSE(a.heard({"10.0.0.9", 0}, from));
}

TEST_CASE("the list is corrected when the peer says where it is, or when only the options were right") {
  peer_addresses a(configured);
  CHECK_FALSE(a.is_news(configured, true));  // there is no list yet
  a.told(list);
  CHECK_FALSE(a.is_news(list, false));
  CHECK_FALSE(a.is_news(configured, false));  // the list's may be as good
  CHECK(a.is_news(configured, true));
  a.heard(moved, from);
  CHECK(a.is_news(moved, false));
  a.heard({"elsewhere", 7401}, from);
  CHECK_FALSE(a.is_news(moved, true));  // a connection came from there, that's all
}

TEST_CASE("a list that was changed ahead of a move isn't changed back") {
  peer_addresses a(list);
  a.told(list);
  a.told(moved);
  a.heard(list, asio::ip::make_address(list.host));
  CHECK_FALSE(a.is_news(list, true));
  CHECK(a.all() == std::vector<host_port>{moved, list});
}

TEST_CASE("the list is corrected again when a peer that has moved comes back") {
  const asio::ip::address before = asio::ip::make_address(list.host);
  peer_addresses a;
  a.told(list);
  a.heard(list, before);
  a.heard(moved, from);
  CHECK(a.is_news(moved, false));
  a.told(moved);
  CHECK_FALSE(a.is_news(list, false));  // a connection from before the move
  a.heard(list, before);
  CHECK(a.is_news(list, false));
}
