// What confmand takes apart: the bytes of a connection, then paths, parameters and headers. And the JSON that
// it answers with.
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/base/base64.hpp"
#include "confmand/change_list.hpp"
#include "confmand/http_request.hpp"
#include "confmand/http_wire.hpp"
#include "confmand/json.hpp"
#include "confmand/percent.hpp"
#include "confmand/precondition.hpp"
#include "confmand/problem.hpp"
#include "fuzz/target.hpp"

namespace {

constexpr std::array parameters{"add",      "learner",  "remove", "promote", "demote",
                                "address",  "priority", "name",   "limit",   "consistency",
                                "at_least", "flag",     "prefix", "actor",   "comment"};
constexpr std::array headers{"If-Match", "If-None-Match", "Idempotency-Key", "Last-Event-ID",
                             "Origin",   "Host",          "Sec-Fetch-Site"};
// Pieces that good requests are made of.
constexpr std::array pieces{"4",
                            ",",
                            "a:1",
                            "\"",
                            "*",
                            "-",
                            "local",
                            "linearizable",
                            "12:3",
                            "W/\"1\"",
                            "%2F%",
                            "/v1/kv",
                            "/v1/members/",
                            "/promote",
                            "?",
                            "18446744073709551615"};

std::string text(fuzz::input& in) {
  std::string made;
  for (std::size_t n = in.below(6); n > 0; --n) {
    if (in.below(4) == 3)
      made += in.bytes(20);
    else
      made += pieces[in.below(pieces.size())];
  }
  return made;
}

// One end or the other: an answer, or a problem that can be sent.
template <class Function>
void either(Function&& function) {
  try {
    function();
  } catch (const confmand::problem& p) {
    fuzz::expect(p.status >= 400 && p.status < 600, "a problem has a status");
    fuzz::expect(confman::detail::is_utf8(confmand::to_json(p, "/x")), "a problem can be sent as JSON");
  }
}

void check_route(const std::string& target) {
  either([&] {
    const confmand::route found = confmand::find_route(target);
    if (found.what != confmand::resource::key) return;
    fuzz::expect(found.key.starts_with('/'), "a key begins with a slash");
    const auto again = confmand::find_route("/v1/kv" + confmand::percent_encode(found.key));
    fuzz::expect(again.what == confmand::resource::key && again.key == found.key, "a key survives its URL");
  });
}

confmand::request made_up_request(fuzz::input& in) {
  confmand::request request;
  for (std::size_t n = in.below(5); n > 0; --n)
    request.params.emplace(in.byte() == 255 ? text(in) : parameters[in.below(parameters.size())], text(in));
  for (std::size_t n = in.below(4); n > 0; --n)
    request.headers.emplace(confmand::lower_case(headers[in.below(headers.size())]), text(in));
  return request;
}

void check_request(const confmand::request& request) {
  either(
      [&] { fuzz::expect(confmand::prefix_parameter(request).starts_with('/'), "a prefix has its slash"); });
  either([&] { (void)confmand::wanted_note(request); });
  either([&] { confmand::check_name(request, {"a"}); });
  either([&] { (void)confmand::wanted_checks(request); });
  either([&] { confmand::check_origin(request); });
  either([&] { confmand::allow_parameters(request, {"add", "limit"}); });
  either([&] { (void)confmand::number_parameter(request, "limit"); });
  either([&] { (void)confmand::flag_parameter(request, "flag"); });
  either([&] { (void)confmand::wanted_freshness(request); });
  either([&] {
    const confmand::condition wanted = confmand::wanted_condition(request);
    if (const auto only = wanted.only_revision())
      fuzz::expect(wanted.allows(*only) && !wanted.allows(*only + 1), "a condition allows its only revision");
  });
  either([&] { (void)confmand::last_event_id(request); });
  confmand::response answer{200, {{"ETag", "\"4\""}}, {}};
  (void)confmand::apply_condition(request, answer);
  either([&] {
    const std::string name = confmand::file_name_parameter(request, "name");
    fuzz::expect(!name.empty() && name.front() != '.' && name.find('/') == std::string::npos &&
                     name.find('\0') == std::string::npos,
                 "a file's name leads nowhere else");
  });
  either([&] {
    if (const auto token = confmand::wanted_once(request))
      fuzz::expect(token->session != 0 && token->sequence != 0 && token->acknowledged <= token->sequence,
                   "a token makes sense");
  });
  either([&] {
    confman::configuration now;
    now.incoming.push_back({confman::node_id(4), {}, "b:2", 1});
    for (const confman::member_change& c : confmand::wanted_changes(request, now))
      fuzz::expect(static_cast<bool>(c.who.id), "a change names a member");
  });
}

constexpr std::size_t max_body_bytes = 40;

// Pieces that connections are made of.
constexpr std::array lines{"GET /v1/kv?prefix=/a+b%2F&limit=%zz&&=& HTTP/1.1\r\nHost: a\r\n",
                           "PUT /v1/kv/a HTTP/1.1\r\nHost: a\r\n",
                           "POST /v1/members?add=4,[::1]:1 HTTP/1.0\r\n",
                           "PUT /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n",
                           "Content-Length: 5\r\n",
                           "Content-Length: 41\r\n",
                           "Transfer-Encoding: chunked\r\n",
                           "Transfer-Encoding: gzip\r\n",
                           "If-Match: \"4\"\r\n",
                           "Connection: close\r\n",
                           " folded\r\n",
                           "\r\n",
                           "\n",
                           "hello",
                           "5\r\nhello\r\n",
                           "14;a=b\r\n01234567890123456789\r\n",
                           "0\r\n",
                           "0\r\n\r\n"};

// The requests before the end of the bytes, or before the first that is refused.
std::vector<confmand::request> read_in_parts(std::string_view wire, std::size_t part_bytes) {
  using progress = confmand::request_reader::progress;
  std::vector<confmand::request> read;
  confmand::request_reader reader(max_body_bytes);
  either([&] {
    for (; !wire.empty(); wire.remove_prefix(std::min(wire.size(), part_bytes))) {
      // A copy, so that the sanitizer sees a read beyond its end.
      const std::vector<char> copy(wire.begin(), wire.begin() + std::min(wire.size(), part_bytes));
      std::string_view part(copy.data(), copy.size());
      for (progress made; (made = reader.feed(part)) != progress::more;) {
        fuzz::expect(reader.current().body.size() <= max_body_bytes, "a body keeps its limit");
        if (made == progress::done) read.push_back(reader.take());
      }
      fuzz::expect(part.empty(), "a reader that wants more has used all");
    }
  });
  return read;
}

void check_wire(fuzz::input& in) {
  std::string wire;
  for (std::size_t n = in.below(24); n > 0; --n) {
    if (in.below(8) == 7)
      wire += in.bytes(40);
    else
      wire += lines[in.below(lines.size())];
  }
  const std::vector<confmand::request> at_once = read_in_parts(wire, wire.size());
  fuzz::expect(read_in_parts(wire, 1 + in.below(9)) == at_once,
               "how the network cuts the bytes up changes no request");
  for (const confmand::request& request : at_once) {
    fuzz::expect(request.target.find_first_of("\r\n ") == std::string::npos,
                 "a target can stand in a header");
    check_route(request.target);
    check_request(request);
  }
  (void)confmand::body_of_success("HTTP/1.1 200 OK\r\n" + wire);
}

// A string of JSON holds no control character and no quote that isn't escaped.
void check_json(std::string_view value) {
  std::string json = confmand::json_writer().bytes("n", value).finish();
  fuzz::expect(confman::detail::is_utf8(json), "JSON is UTF-8");
  std::size_t quotes = 0;
  for (std::size_t i = 0; i < json.size(); ++i) {
    fuzz::expect(static_cast<unsigned char>(json[i]) >= 0x20, "no control character in JSON");
    if (json[i] == '\\')
      ++i;
    else if (json[i] == '"')
      ++quotes;
  }
  fuzz::expect(quotes == 4 && json.back() == '}', "one name and one value");
  fuzz::expect(confman::detail::from_base64(confman::detail::to_base64(value)) == value,
               "bytes survive base64");
  fuzz::expect(confmand::percent_decode(confmand::percent_encode(value)) == value, "bytes survive a URL");
}

}  // namespace

FUZZ_TARGET(http) {
  fuzz::input in(bytes);
  const std::string path = "/v1/kv/" + text(in);
  check_route(in.flip() ? path : text(in));
  check_request(made_up_request(in));
  fuzz::input again(bytes);
  check_wire(again);
  const std::string rest(in.rest());
  check_json(rest);
  for (const std::string& body : {rest, R"({"changes":[{"key":"/a",)" + rest + "}]}"})
    either([&] { fuzz::expect(confmand::parse_change_list(body).size() != 0, "a list has changes"); });
}
