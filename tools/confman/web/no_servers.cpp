// A build without the HTTP libraries has these bodies instead of those in servers.cpp.
#include "commands.hpp"
#include "exit_code.hpp"

namespace confman::cli {

void run_ui(const invocation&) {
  wrong_usage(
      "this confman was built without its HTTP server, which needs Linux, Boost.Beast and uriparser (Debian: "
      "libboost-dev and liburiparser-dev): install those, and build it again");
}

void serve_metrics(const invocation& asked, const std::function<std::string()>&) {
  run_ui(asked);
}

}  // namespace confman::cli
