#include "http_wire.hpp"

#include <algorithm>
#include <ctime>

// Beast 1.74 asserts that an empty chunked body doesn't arrive in parts, though it reads that correctly. No
// client may end the server so.
#define BOOST_DISABLE_ASSERTS
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/chunk_encode.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/version.hpp>

#include "../common/http_host.hpp"
#include "percent.hpp"
#include "problem.hpp"

namespace confmand {

namespace {

namespace http = boost::beast::http;
using beast_error = boost::beast::error_code;
using beast_text = boost::beast::string_view;

constexpr std::size_t max_target_bytes = 8 << 10, max_head_bytes = 32 << 10;
// Each takes some hundred bytes here, however short it was on the wire.
constexpr std::size_t max_headers = 100, max_parameters = 256;

std::string_view view_of(beast_text text) {
  return {text.data(), text.size()};
}

problem target_too_long() {
  return problem_of_status(414, "the path and query may have at most " + std::to_string(max_target_bytes) +
                                    " bytes: shorten them");
}

// Beast's parser with a body that is a string, and nothing else kept.
template <bool IsRequest>
class body_parser : public http::basic_parser<IsRequest> {
 public:
  explicit body_parser(std::string& body) : body_(body) {}

  // Returns how many bytes it took.
  std::size_t give(std::string_view bytes, beast_error& error) {
    return this->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
  }

  int status = 0;

 private:
  void on_request_impl(http::verb, beast_text, beast_text, int, beast_error&) override {}
  void on_response_impl(int code, beast_text, int, beast_error&) override { status = code; }
  void on_field_impl(http::field, beast_text, beast_text, beast_error&) override {}
#if BOOST_VERSION >= 109000  // older versions pass trailers to on_field_impl()
  void on_trailer_field_impl(http::field, beast_text, beast_text, beast_error&) override {}
#endif
  void on_header_impl(beast_error&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, beast_error&) override {}
  std::size_t on_body_impl(beast_text bytes, beast_error&) override {
    body_ += view_of(bytes);
    return bytes.size();
  }
  void on_chunk_header_impl(std::uint64_t, beast_text, beast_error&) override {}
  std::size_t on_chunk_body_impl(std::uint64_t, beast_text bytes, beast_error& error) override {
    return on_body_impl(bytes, error);
  }
  void on_finish_impl(beast_error&) override {}

  std::string& body_;
};

void read_query(request& req) {
  std::string_view rest = std::string_view(req.target).substr(req.path().size());
  while (!rest.empty()) {
    rest.remove_prefix(1);  // '?' or '&'
    const std::string_view item = rest.substr(0, rest.find('&'));
    rest.remove_prefix(item.size());
    const std::string_view name = item.substr(0, item.find('='));
    if (name.empty()) continue;
    if (req.params.size() == max_parameters)
      throw bad_request("a query may have at most " + std::to_string(max_parameters) +
                        " parameters: send fewer");
    std::pair<const std::string, std::string> pair(
        query_decode(name), query_decode(item.substr(std::min(item.size(), name.size() + 1))));
    const auto [first, end] = req.params.equal_range(pair.first);
    if (std::find(first, end, pair) == end) req.params.insert(std::move(pair));  // said twice is said once
  }
}

// RFC 9112, 3.2. The authority of a target in absolute form takes the header's place.
void settle_host(request& req, const std::optional<std::string>& authority) {
  if (!req.has_header("Host") && !req.version_1_0)
    throw bad_request(
        "the Host header is missing, but HTTP/1.1 requires it: set it to this server's name or address");
  if (!http_host::host_of(req.header("Host")))
    throw bad_request("Host is malformed: write HOST or HOST:PORT");
  if (!authority) return;
  if (http_host::host_of(*authority).value_or("").empty())
    throw bad_request(
        "the URL in the request line is malformed: write http://HOST:PORT/PATH, or the path alone");
  req.headers.erase("host");
  req.headers.emplace("host", *authority);
}

// Refuses headers that Beast accepts, but with which this server would misunderstand the request.
void check_headers(const request& req) {
  // Beast takes an unknown coding for no body, and would read the body as the next request.
  const std::size_t codings = req.count_header("Transfer-Encoding");
  if (codings > 1 || (codings == 1 && lower_case(req.header("Transfer-Encoding")) != "chunked"))
    throw bad_request(
        "Transfer-Encoding: only 'chunked' is supported; send it once, or use Content-Length instead");
  for (const char* const name : {"Host", "Content-Encoding", "Idempotency-Key"})
    if (req.count_header(name) > 1)
      throw bad_request(std::string(name) + " appears twice in the headers: send it only once");
  if (req.method != "PUT") return;
  if (req.has_header("Content-Range"))
    throw bad_request(
        "Content-Range: partial writes are not supported; send the whole value. Nothing was done");
  if (req.has_header("Content-Encoding") && lower_case(req.header("Content-Encoding")) != "identity")
    throw own_problem(415, "encoding_unsupported", "Content-Encoding is not supported",
                      "Content-Encoding: this server doesn't decompress values, so readers would get the "
                      "compressed bytes; send the value uncompressed, without this header. Nothing was done");
}

[[noreturn]] void refuse(const beast_error& error, std::size_t max_body_bytes) {
  if (error == http::error::body_limit)
    throw problem_of_status(
        413, "a value may have at most " + std::to_string(max_body_bytes) + " bytes (--max-value-bytes)");
  throw bad_request("the request is not valid HTTP/1.1: " + error.message());
}

template <class Buffers>
std::string joined(const Buffers& buffers) {
  std::string text;
  for (const boost::asio::const_buffer part : buffers)
    text.append(static_cast<const char*>(part.data()), part.size());
  return text;
}

std::string date_now() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  gmtime_r(&now, &parts);
  char text[40];
  return {text, std::strftime(text, sizeof(text), "%a, %d %b %Y %H:%M:%S GMT", &parts)};
}

}  // namespace

// --- requests ---

class request_reader::parser final : public body_parser<true> {
 public:
  explicit parser(request& req) : body_parser(req.body), request_(req) {}

  std::size_t fields = 0;
  std::optional<std::string> authority;  // if the target has one

 private:
  void on_request_impl(http::verb, beast_text method, beast_text target, int version, beast_error&) override {
    if (target.size() > max_target_bytes) throw target_too_long();
    request_.method = view_of(method);
    request_.target = view_of(target);
    // As to a proxy: "GET http://host/path" (RFC 9112, 3.2.2).
    if (constexpr std::size_t scheme = 7; lower_case(request_.target.substr(0, scheme)) == "http://") {
      const std::size_t path = std::min(request_.target.find_first_of("/?", scheme), request_.target.size());
      authority = request_.target.substr(scheme, path - scheme);
      request_.target.erase(0, path);
      if (!request_.target.starts_with('/')) request_.target.insert(0, 1, '/');
    }
    request_.version_1_0 = version < 11;
  }
  void on_field_impl(http::field, beast_text name, beast_text value, beast_error&) override {
    if (is_header_done()) return;  // a trailer must not change what was asked
    if (++fields > max_headers)
      throw bad_request("a request may have at most " + std::to_string(max_headers) + " headers");
    std::string lower = lower_case(view_of(name));
    const bool of_tags = lower == "if-match" || lower == "if-none-match";
    if (value.empty() && !of_tags && lower != "host" && lower != "accept-language") return;
    const auto earlier = request_.headers.find(lower);
    if (earlier == request_.headers.end() || !of_tags)
      request_.headers.emplace(std::move(lower), view_of(value));
    else
      (earlier->second += ", ") += view_of(value);
  }

  request& request_;
};

request_reader::request_reader(std::size_t max_body_bytes) : max_body_bytes_(max_body_bytes) {}
request_reader::~request_reader() = default;

request_reader::progress request_reader::feed(std::string_view& bytes) {
  return parser_ ? feed_body(bytes) : feed_head(bytes);
}

request request_reader::take() {
  parser_.reset();
  std::string().swap(held_);
  return std::exchange(request_, {});
}

std::optional<std::size_t> request_reader::announced_bytes() const {
  if (parser_->chunked()) return std::nullopt;
  return static_cast<std::size_t>(parser_->content_length().value_or(0));
}

// Line by line, so that nothing of what follows is taken.
void request_reader::hold_line(std::string_view& bytes) {
  const std::size_t end = bytes.find('\n');
  const std::string_view line = bytes.substr(0, end == std::string_view::npos ? end : end + 1);
  if (held_.size() + line.size() > max_head_bytes) {
    if (!parser_ && held_.find('\n') == std::string::npos) throw target_too_long();
    throw bad_request("the headers may have at most " + std::to_string(max_head_bytes) +
                      " bytes together: send fewer or shorter headers");
  }
  held_ += line;
  bytes.remove_prefix(line.size());
}

// Beast gets the head in one piece: its own limit counts only what it hasn't taken yet.
request_reader::progress request_reader::feed_head(std::string_view& bytes) {
  while (!held_.ends_with("\n\r\n") && !held_.ends_with("\n\n")) {
    if (bytes.empty()) return progress::more;
    if (held_.empty() && bytes.front() == '\x16')
      throw bad_request("this port doesn't support TLS: use http://");
    hold_line(bytes);
    if (held_.starts_with("CFMC"))  // it would wait for an answer, and this side for the end of the line
      throw bad_request("this is the HTTP port: confman clients must connect to an address from --members");
    if (held_ == "\r\n") held_.clear();  // some clients send one behind a body (RFC 9112, 2.2)
  }
  if (held_.ends_with("\n\n"))
    throw bad_request("the request is not valid HTTP/1.1: end each line with CR LF");
  parser_ = std::make_unique<parser>(request_);
  parser_->header_limit(max_head_bytes);
  parser_->body_limit(max_body_bytes_);
  beast_error error;
  parser_->give(held_, error);
  if (error) refuse(error, max_body_bytes_);
  held_.clear();
  check_headers(request_);
  settle_host(request_, parser_->authority);
  // A proxy of HTTP/1.0 knows no chunks, and may see another end of the body (RFC 9112, 6.1).
  request_.keep_alive = parser_->keep_alive() && !(request_.version_1_0 && parser_->chunked());
  read_query(request_);
  return progress::head;
}

request_reader::progress request_reader::feed_body(std::string_view& bytes) {
  while (!parser_->is_done()) {
    if (bytes.empty()) return progress::more;
    beast_error error;
    if (held_.empty()) {
      bytes.remove_prefix(parser_->give(bytes, error));
      while (error == http::error::need_more && !bytes.empty()) hold_line(bytes);
    } else {
      hold_line(bytes);
      held_.erase(0, parser_->give(held_, error));
    }
    if (error && error != http::error::need_more) refuse(error, max_body_bytes_);
  }
  return progress::done;
}

// --- answers ---

std::string head_of(const response& res, framing how, bool keep_alive) {
  http::response<http::empty_body> message;
  message.result(static_cast<unsigned>(res.status));
  for (const auto& [name, value] : res.headers) message.set(name, value);
  if (res.status >= 200) {
    message.set(http::field::date, date_now());
    message.set(http::field::connection, keep_alive ? "keep-alive" : "close");
  }
  const bool has_body = res.status >= 200 && res.status != 204 && res.status != 304;
  if (has_body && how == framing::length && res.has_length) message.content_length(res.body.bytes.size());
  if (has_body && how == framing::chunks) message.chunked(true);
  return joined(http::fields::writer(message, message.version(), message.result_int()).get());
}

void frame_as_chunk(std::vector<piece>& pieces, bool last) {
  std::size_t size = 0;
  for (const piece& p : pieces) size += p.bytes.size();
  if (size != 0) {
    pieces.insert(pieces.begin(), piece_of(joined(http::chunk_header(size))));
    pieces.push_back({"\r\n", nullptr});
  }
  if (last) pieces.push_back(piece_of(joined(http::make_chunk_last())));
}

// --- as a client ---

std::string get_request(std::string_view host, std::string_view target) {
  http::request<http::empty_body> message(http::verb::get, {target.data(), target.size()}, 11);
  message.set(http::field::host, beast_text(host.data(), host.size()));
  message.keep_alive(false);
  return joined(http::fields::writer(message, message.version(), message.method()).get());
}

std::optional<std::string> body_of_success(std::string_view answer) {
  std::string body;
  body_parser<false> parser(body);
  parser.eager(true);
  beast_error error;
  parser.give(answer, error);
  if (error || !parser.is_done() || parser.status != 200) return std::nullopt;
  return body;
}

}  // namespace confmand
