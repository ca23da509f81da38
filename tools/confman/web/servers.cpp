// These functions run the HTTP servers of `ui` and of `metrics --http`.
#include <fmt/format.h>

#include <asio/signal_set.hpp>
#include <csignal>
#include <cstdlib>
#include <random>

#include "../../confmand/http_api.hpp"
#include "cluster/connection.hpp"
#include "commands.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/prometheus.hpp"
#include "confman/transport/address.hpp"
#include "exit_code.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "web/client_store.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

// Returns the URL of the server's root.
std::string listen_for_http(confmand::http_server& server, const std::string& address) {
  result<host_port> place = parse_address(address);
  if (!place)
    wrong_usage(fmt::format("--http needs HOST:PORT, such as 127.0.0.1:8400, not {}", excerpt(address)));
  require_success(server.listen(place->host, place->port));
  place->port = static_cast<std::uint16_t>(server.port());
  return fmt::format("http://{}/", to_string(*place));
}

void serve_until_signal(asio::io_context& io, confmand::http_server& server,
                        const std::string& announcement) {
  std::signal(SIGPIPE, SIG_IGN);
  asio::signal_set signals(io, SIGINT, SIGTERM);
  // Requests that wait for the cluster are abandoned, so the objects must not be destroyed under them.
  signals.async_wait([](std::error_code, int) { std::_Exit(0); });
  server.start();
  print(announcement);
  treat_output_as_log();
  io.run();
}

class metrics_handler final : public confmand::http_handler {
 public:
  explicit metrics_handler(std::function<std::string()> scrape) : scrape_(std::move(scrape)) {}

  void handle(const confmand::call& c) override {
    confmand::check_name(c->req, {});
    if (!is_probe(c->req)) throw confmand::problem_of_status(404, "this server answers only GET /metrics");
    // Anybody may ask, so a flood of requests must not reach the members.
    if (std::chrono::steady_clock::now() >= scraped_at_ + 500ms) {
      text_ = confmand::piece_of(scrape_());
      scraped_at_ = std::chrono::steady_clock::now();
    }
    c->res.set_content(text_, prometheus_content_type);
    c->send();
  }
  [[nodiscard]] bool is_probe(const confmand::request& req) const override {
    return req.reads() && req.path() == "/metrics";
  }
  void complete(confmand::response&) const override {}

 private:
  const std::function<std::string()> scrape_;
  confmand::piece text_;
  std::chrono::steady_clock::time_point scraped_at_{};
};

}  // namespace

void run_ui(const invocation& asked) {
  const std::string address = asked.has("http") ? asked.text("http") : "127.0.0.1:0";
  if (parse_address(address) && !detail::startup::is_loopback_address(address))
    wrong_usage(
        "the page has no TLS, so --http must be a loopback address, such as 127.0.0.1:8400. From another "
        "machine, run `confman ui` there, or use an SSH tunnel");
  confmand::settings settings;
  std::random_device random;
  for (int i = 0; i < 4; ++i) settings.token += fmt::format("{:08x}", random());
  settings.max_connections = 256;
  settings.max_watches = 64;

  client_options o = options_of(asked);
  o.wait_for_cluster = false;  // The page asks again by itself, and says meanwhile what is wrong.
  asio::io_context io;
  const std::unique_ptr<confmand::store> store = store_of_client(io, o);
  confmand::http_api api(io, *store, settings);
  const std::string url = listen_for_http(api.server(), address) + "?token=" + settings.token;
  serve_until_signal(io, api.server(),
                     asked.has("json") ? json_line().text("url", url).finish() : url + '\n');
}

void serve_metrics(const invocation& asked, const std::function<std::string()>& scrape) {
  asio::io_context io;
  metrics_handler handler(scrape);
  confmand::http_server server(io, {.max_connections = 64, .idle_timeout = 10min, .pause_timeout = 30s},
                               handler);
  serve_until_signal(io, server, listen_for_http(server, asked.text("http")) + "metrics\n");
}

}  // namespace confman::cli
