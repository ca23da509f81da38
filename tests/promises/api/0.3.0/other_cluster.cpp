// A transport reports that a member of another cluster answers at a peer's address.
#include <confman/confman.hpp>

#include <asio/io_context.hpp>

#include "../job.hpp"

int main() {
  job::within(120);
  const auto at = job::addresses(2);
  const confman::node_id one(1), two(2);
  asio::io_context loop;
  confman::tcp_transport ours(loop.get_executor(), {.self = one, .listen = at[0], .peers = {{two, at[1]}}});
  confman::tcp_transport theirs(loop.get_executor(), {.self = two, .listen = at[1]});
  job::expect(!ours.listen() && !theirs.listen(), "the transports do not listen");

  confman::node_id reported;
  confman::transport_handlers handlers;
  handlers.on_other_cluster = [&](confman::node_id peer) { reported = peer; };
  theirs.start(confman::cluster_id(20), confman::incarnation_id(2), {});
  ours.start(confman::cluster_id(10), confman::incarnation_id(1), handlers);
  job::wait_for("on_other_cluster is not called", [&] {
    loop.run_for(std::chrono::milliseconds(20));
    return reported == two;
  });
  ours.stop();
  theirs.stop();
}
