// A C++17 server with Boost.Asio that tells each connection a live setting (docs/develop/c-api.md):
//   ./boost_server --confman-dev 8080 &
//   confman put /billing/workers 16
//   nc 127.0.0.1 8080
#define BOOST_ASIO_NO_DEPRECATED

#include <confman/confman.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/write.hpp>
#include <csignal>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

namespace {

using boost::asio::ip::tcp;

confman_setting* const workers = confman_declare_int("/billing/workers", 4, 1, 64, "Worker threads", nullptr);

// Any thread may read a setting, as often as it likes.
std::string describe_workers() {
  return std::to_string(confman_read_int(workers)) + " workers\n";
}

void serve(tcp::acceptor& acceptor) {
  acceptor.async_accept([&acceptor](boost::system::error_code error, tcp::socket accepted) {
    if (!error) {
      const auto peer =
          std::make_shared<std::pair<tcp::socket, std::string>>(std::move(accepted), describe_workers());
      boost::asio::async_write(peer->first, boost::asio::buffer(peer->second), [peer](auto, auto) {});
    }
    serve(acceptor);
  });
}

// A callback runs on a thread of confman, so it passes its work to the event loop.
void on_change(void* loop, const confman_setting*) {
  boost::asio::post(*static_cast<boost::asio::io_context*>(loop),
                    [] { std::cout << describe_workers() << std::flush; });
}

}  // namespace

int main(int argc, char** argv) try {
  boost::asio::io_context loop;
  boost::asio::signal_set signals(loop, SIGTERM, SIGINT);
  signals.async_wait([&loop](auto, auto) { loop.stop(); });

  confman_node* node = nullptr;
  const std::unique_ptr<confman_options, void (*)(confman_options*)> options(confman_options_new(),
                                                                             confman_options_free);
  confman_options_set_strict(options.get());
  if (confman_start("billing", &argc, argv, options.get(), &node))
    throw std::runtime_error(confman_last_error());
  // The node ends before the loop, to which its callback refers.
  const std::unique_ptr<confman_node, void (*)(confman_node*)> running(node, confman_free);

  tcp::acceptor acceptor(loop, *tcp::resolver(loop).resolve("127.0.0.1", argc > 1 ? argv[1] : "0").begin());
  std::cout << "listening at " << acceptor.local_endpoint() << '\n' << std::flush;
  serve(acceptor);
  if (confman_follow(workers, on_change, &loop)) throw std::runtime_error(confman_last_error());
  loop.run();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
