// This program is written against 0.1.0. It uses names from headers that confman.hpp included then, and asks
// the transports how much room they have for snapshots.
#include <confman/confman.hpp>

// These lines come before all other includes, which would hide a missing header.
using included_containers = std::pair<std::deque<int>, std::list<std::condition_variable>>;
static double root_of_sum(const std::vector<double>& v) {
  return std::sqrt(std::accumulate(v.begin(), v.end(), 0.0));
}
static void run_on(const asio::any_io_executor& executor, bool& ran) {
  asio::dispatch(executor, [&ran] { ran = true; });
}

#include <asio/io_context.hpp>
#include <confman/transport/loopback_transport.hpp>
#include <confman/transport/tcp_transport.hpp>

#include "job.hpp"

static_assert(confman::paced_transport<confman::tcp_transport> &&
              confman::paced_transport<confman::loopback_transport>);

static confman::message piece_for(confman::node_id to) {
  confman::message m{};
  m.from = confman::node_id(1);
  m.to = to;
  m.body = confman::snapshot_piece{{}, 1, 1000, 0, confman::shared_bytes::copy(std::string(1000, 'x'))};
  return m;
}

int main() {
  job::within(120);
  const confman::node_id one(1), two(2);
  constexpr std::size_t all = confman::default_max_bulk_bytes;
  asio::io_context io;
  bool ran = false;
  run_on(io.get_executor(), ran);

  confman::loopback_network network;
  confman::loopback_transport a(network, one, io.get_executor()), b(network, two, io.get_executor());
  a.start({});
  job::expect(a.bulk_room(two) == 0, "loopback: a peer that has not started has room");
  b.start({});
  job::expect(confman::bulk_room_if_paced(a, two) == all, "loopback: an empty lane lacks room");
  a.send(piece_for(two));
  job::expect(a.bulk_room(two) <= all - 1000, "loopback: a queued piece takes no room");
  io.poll();
  job::expect(a.bulk_room(two) == all, "loopback: a delivered piece still takes room");
  job::expect(ran && root_of_sum({7, 9}) == 4, "the included functions do not work");

  const std::vector<std::string> addresses = job::addresses(2);
  const auto options_of = [&](confman::node_id self, confman::node_id peer) {
    confman::tcp_options o;
    o.self = self;
    o.listen = addresses[self.value() - 1];
    o.peers[peer] = addresses[peer.value() - 1];
    return o;
  };
  confman::tcp_transport c(io.get_executor(), options_of(one, two)),
      d(io.get_executor(), options_of(two, one));
  job::expect(c.bulk_room(two) == 0, "TCP: a peer without a connection has room");
  job::expect(!c.listen() && !d.listen(), "TCP: the transports cannot listen");
  c.start(confman::cluster_id(7), confman::incarnation_id(1), {});
  d.start(confman::cluster_id(7), confman::incarnation_id(2), {});
  job::wait_for("room on a new connection", [&] {
    io.restart();
    io.poll();
    return c.connected(two) && c.bulk_room(two) == all;
  });
  c.send(piece_for(two));
  job::expect(c.bulk_room(two) <= all - 1000, "TCP: a queued piece takes no room");
}
