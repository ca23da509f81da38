// The service's HTTP routes. The handlers run on the threads of cpp-httplib, and may block.
#include <fmt/format.h>
#include <httplib.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "../../tools/common/http_host.hpp"
#include "confman/prometheus.hpp"
#include "confman/setting.hpp"
#include "parcels.hpp"
#include "price.hpp"

namespace parcels {
namespace {

using httplib::Request;
using httplib::Response;

std::atomic<long> quotes_given{0};
std::atomic<long> parcels_booked{0};
// These count the weights that had a price, and those that had none, since health() was last called.
std::atomic<long> recently_priced{0}, recently_unpriced{0};

void answer(Response& response, int status, const std::string& line) {
  response.status = status;
  response.set_content(line + "\n", "text/plain; charset=utf-8");
}

// The price for the request's `grams`; without one it has answered why.
std::optional<int> price_or_refuse(const Request& request, Response& response) {
  const std::string text = request.get_param_value("grams");
  int grams = 0;
  const char* const end = text.data() + text.size();
  const bool readable = std::from_chars(text.data(), end, grams).ptr == end && grams > 0;
  const std::optional<int> cents = readable ? price(grams) : std::nullopt;
  if (!readable) answer(response, 400, "grams must be a whole number above 0, such as grams=1200");
  if (readable) ++(cents ? recently_priced : recently_unpriced);
  if (readable && !cents) answer(response, 422, "the tariff has no band for so heavy a parcel");
  return cents;
}

// Reads a setting from memory, and so works without a majority, too.
void quote(const Request& request, Response& response) {
  const std::optional<int> cents = price_or_refuse(request, response);
  if (!cents) return;
  ++quotes_given;
  answer(response, 200, std::to_string(*cents));
}

// The client names the parcel, so that it may repeat a request whose answer it didn't get.
void book(confman::config_map& map, const Request& request, Response& response) {
  const std::string name = request.matches[1], label = request.get_param_value("label");
  const auto is_control = [](unsigned char c) { return c < ' '; };
  if (label.empty() || label.size() > 200 || std::any_of(label.begin(), label.end(), is_control))
    return answer(response, 400, "label must say where the parcel goes, in one line of up to 200 bytes");
  const std::optional<int> cents = price_or_refuse(request, response);
  if (!cents) return;

  confman::transaction t;
  t.expect(waiting + name, 0)
      .expect(shipped + name, 0)
      .put(waiting + name, fmt::format("{} {}", *cents, label));
  std::error_code error;
  map.commit(t, error);
  if (error == confman::errc::compare_failed) return answer(response, 409, name + " is booked already");
  if (error == confman::errc::outcome_unknown)
    return answer(response, 504, "it may have been booked: send the same request again");
  if (error) return answer(response, 503, "not booked: " + error.message());
  ++parcels_booked;
  answer(response, 201, std::to_string(*cents));
}

// Checks Host before `handler` runs. A pre-routing handler would leave a refused request's body unread, and
// cpp-httplib would take that for the next request.
httplib::Server::Handler checked(const deployment& here, httplib::Server::Handler handler) {
  return [&here, handler = std::move(handler)](const Request& request, Response& response) {
    const auto header = [&request](const char* name) {
      return request.has_header(name) ? std::optional(request.get_header_value(name)) : std::nullopt;
    };
    const std::size_t hosts = request.get_header_value_count("Host");
    if (hosts > 1 || (hosts == 0 && request.version != "HTTP/1.0") ||
        !http_host::host_of(request.get_header_value("Host")))
      return answer(response, 400, "a request needs one Host header with HOST or HOST:PORT");
    if (http_host::browser_uses_foreign_name(header, here.http_names))
      return answer(response, 403,
                    "this name is not the service's: use its address, or add the name to http.names");
    handler(request, response);
  };
}

std::string metrics_text(const confman::config_map& map) {
  std::string text = confman::to_prometheus(map.metrics());
  const auto add = [&](const char* name, const char* type, const char* help, auto value) {
    text += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n{0} {3}\n", name, help, type, value);
  };
  add("parcels_quotes_total", "counter", "Prices that this process has quoted.", quotes_given.load());
  add("parcels_booked_total", "counter", "Parcels that this process has booked.", parcels_booked.load());
  add("parcels_setting_problems", "gauge", "Values that this process refuses, and other faults of settings.",
      confman::settings::of_process().problems().size());
  if (const auto all = map.list(manifests); !all.empty())
    add("parcels_last_manifest_timestamp_seconds", "gauge", "When the nightly job last succeeded.",
        all.back().timestamp() / 1'000'000);
  return text;
}

}  // namespace

std::string health() {
  const long priced = recently_priced.exchange(0), unpriced = recently_unpriced.exchange(0);
  return unpriced >= 3 && unpriced > priced ? "most parcels get no price" : "";
}

void add_routes(httplib::Server& server, confman::config_map& map, const deployment& here,
                const std::atomic<bool>& leaving) {
  server.set_payload_max_length(4096);
  server.set_default_headers({{"X-Content-Type-Options", "nosniff"},
                              {"Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'"}});
  const auto get = [&](const char* path, httplib::Server::Handler handler) {
    server.Get(path, checked(here, std::move(handler)));
  };
  get("/quote", quote);
  server.Put("/parcels/([A-Za-z0-9-]{1,32})",
             checked(here, [&](const Request& q, Response& r) { book(map, q, r); }));
  get("/ready", [&](const Request&, Response& r) {
    leaving ? answer(r, 503, "leaving") : answer(r, 200, fmt::format("version {}", version));
  });
  get("/metrics", [&](const Request&, Response& r) {
    r.set_content(metrics_text(map), std::string(confman::prometheus_content_type));
  });
  get("/", [&](const Request&, Response& r) { r.set_content(status_page(map), "text/html; charset=utf-8"); });
}

}  // namespace parcels
