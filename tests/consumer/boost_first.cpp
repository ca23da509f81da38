// One source file uses Boost.Asio, confman and standalone Asio, which it includes in this order.
#include <utility>  // Boost 1.74 forgets it.

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include <confman/confman.hpp>
#include <confman/local_cluster.hpp>

#include <asio.hpp>
#include <iostream>

int main() try {
  boost::asio::io_context host;
  asio::io_context other;
  confman::local_map map;
  map.async_put("/a", "1", asio::bind_executor(other, [&](std::error_code error, const auto&) {
                  if (error) return;
                  boost::asio::post(host, [&] { std::cout << "a = " << map.get("/a")->value() << '\n'; });
                }));
  other.run();
  host.run();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
