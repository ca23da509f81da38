// check_transport(): what confman ships passes it.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "confman/conformance/transport.hpp"
#include "confman/transport/loopback_transport.hpp"
#include "confman/transport/tcp_transport.hpp"
#include "confman/wire/message_codec.hpp"
#include "lib/relays.hpp"
#include "net_harness.hpp"

namespace {

using namespace confman;
using namespace confman::detail;
using conformance::transport_under_test;

std::string texts(const std::vector<conformance::finding>& findings) {
  std::string all;
  for (const conformance::finding& f : findings) all += f.text();
  return all;
}

// Each message passes through the codec, which is given no format.
class byte_transport {
 public:
  byte_transport(loopback_network& network, node_id self, asio::any_io_executor executor)
      : inner_(network, self, std::move(executor)) {}
  void start(transport_handlers handlers) { inner_.start(std::move(handlers)); }
  void stop() { inner_.stop(); }
  void send(message&& m) {
    gather_buffer bytes;
    encode_message(std::exchange(m, {}), bytes);
    if (result<message> decoded = decode_message(bytes.str())) inner_.send(*std::move(decoded));
  }

 private:
  loopback_transport inner_;
};

// This receiver takes six seconds for the full queue that the check of a hung member leaves.
class slow_transport : public loopback_transport {
 public:
  using loopback_transport::loopback_transport;
  void start(transport_handlers handlers) {
    handlers.on_message = [deliver = std::move(handlers.on_message)](message&& m) {
      const auto* const numbered = std::get_if<forward_request>(&m.body);
      if (numbered && numbered->request > 2000 && numbered->request < 14000 && numbered->request % 10 == 0)
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
      deliver(std::move(m));
    };
    loopback_transport::start(std::move(handlers));
  }
};

}  // namespace

TEST_CASE("a transport that is slow to empty its queue passes the checks") {
  loopback_network network;
  transport_under_test<slow_transport> subject;
  subject.make = [&network](node_id self, asio::any_io_executor executor) {
    return std::make_unique<slow_transport>(network, self, std::move(executor));
  };
  subject.patience = std::chrono::seconds(4);
  CHECK(texts(check_transport(subject)) == "");
}

TEST_CASE("loopback_transport does what a transport must") {
  loopback_network network;
  transport_under_test<loopback_transport> subject;
  subject.make = [&network](node_id self, asio::any_io_executor executor) {
    return std::make_unique<loopback_transport>(network, self, std::move(executor));
  };
  subject.isolate = [&network](node_id member) { network.isolate(member); };
  subject.heal = [&network] { network.heal(); };
  CHECK(texts(check_transport(subject)) == "");
}

TEST_CASE("a transport that passes no format to the codec passes the checks") {
  loopback_network network;
  transport_under_test<byte_transport> subject;
  subject.make = [&network](node_id self, asio::any_io_executor executor) {
    return std::make_unique<byte_transport>(network, self, std::move(executor));
  };
  CHECK(texts(check_transport(subject)) == "");
}

TEST_CASE("tcp_transport does what a transport must") {
  const std::vector<std::uint16_t> ports = testing::free_ports(4);
  confman::testing::relays relays;
  transport_under_test<tcp_transport> subject;
  subject.make = [&](node_id self, asio::any_io_executor executor) {
    tcp_options options;
    options.self = self;
    options.listen = "127.0.0.1:" + std::to_string(ports[self.value()]);
    // Where nobody listens: else peers would find the way around the relays.
    options.advertise = "127.0.0.1:" + std::to_string(ports[0]);
    options.seed = self.value();
    for (std::uint64_t peer = 1; peer <= 3; ++peer)
      if (peer != self.value()) options.peers[node_id(peer)] = relays.way(self.value(), peer, ports[peer]);
    return std::make_unique<tcp_transport>(std::move(executor), options);
  };
  subject.isolate = [&relays](node_id member) { relays.isolate(member.value()); };
  subject.heal = [&relays] { relays.heal(); };
  CHECK(texts(check_transport(subject)) == "");
}
