// The port and the connections. One file, since each file that includes Asio takes seconds to compile.
#include "http_server.hpp"

#include <netinet/tcp.h>

#include <asio/post.hpp>

#include "http_connection.hpp"
#include "precondition.hpp"

namespace confmand {

namespace {

using asio::ip::tcp;
using namespace std::chrono_literals;

// Bodies up to the first size are bounded by the number of connections. Others count as they come, so that
// announcing one takes nothing away from anybody: up to the second size as small ones, then as large ones.
constexpr std::size_t tiny_body = 4 << 10, small_body = 1 << 20;
constexpr std::size_t small_bodies_at_once = 64, large_bodies_at_once = 4;
// While others lack room, an upload has to bring so much in this time.
constexpr std::size_t least_progress = 256 << 10;
constexpr auto time_for_progress = 1000ms;
// What is read beyond a request waits with its connection, so a head is read in small steps.
constexpr std::size_t least_read = 4 << 10, most_read = 256 << 10;
constexpr int unsent_in_kernel = 128 << 10;
constexpr std::size_t pieces_at_once = 64;  // Asio passes no more to one system call
constexpr auto spare_timeout = 2000ms, leave_timeout = 2000ms;

void set_tcp_option(tcp::socket& socket, int name, int value) {
  ::setsockopt(socket.native_handle(), IPPROTO_TCP, name, &value, sizeof(value));  // it works without, too
}

problem no_room(const std::string& why) {
  return problem_with_text({confman::errc::busy, why + ": nothing was done; try again later"});
}

void describe(const problem& p, const request& req, response& res) {
  res.status = p.status;
  res.has_length = true;
  if (p.retry_after_seconds > 0) res.headers["Retry-After"] = std::to_string(p.retry_after_seconds);
  if (p.current_revision.value_or(0) != 0) res.headers["ETag"] = etag_of(*p.current_revision);
  res.set_content(piece_of(to_json(p, req.target)), "application/problem+json");
}

}  // namespace

// --- the port ---

http_server::http_server(asio::io_context& io, const http_limits& limits, http_handler& handler)
    : limits_(limits),
      handler_(handler),
      acceptor_(io),
      accept_pause_(io),
      small_bodies_{small_bodies_at_once * small_body},
      large_bodies_{large_bodies_at_once * limits.max_body_bytes},
      scratch_(most_read) {}

confman::failure http_server::listen(const std::string& host, int port) {
  std::error_code error;
  tcp::resolver resolver(acceptor_.get_executor());
  for (const auto& found : resolver.resolve(host, std::to_string(port), tcp::resolver::passive, error)) {
    acceptor_.close(error);
    acceptor_.open(found.endpoint().protocol(), error);
    if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor_.bind(found.endpoint(), error);
    if (!error) acceptor_.listen(tcp::acceptor::max_listen_connections, error);
    loopback_ = found.endpoint().address().is_loopback();
    if (!error) return {};
    if (error == asio::error::address_in_use) break;  // its clients would reach the other process
  }
  const std::string flag = "--http " + host + ":" + std::to_string(port);
  if (error == asio::error::address_in_use)
    return {confman::errc::address_in_use,
            flag + ": the port is in use by another process; choose another port, or stop that process"};
  return {confman::errc::bad_address,
          flag + ": can't listen there: " + error.message() +
              "; use an address of this machine, and a port that this user may open"};
}

void http_server::accept() {
  acceptor_.async_accept([this](std::error_code error, tcp::socket socket) {
    if (stopping_) return;
    if (!error) {
      accept();
      return admit(std::move(socket));
    }
    // Out of files or memory: the same connection would fail again at once.
    accept_pause_.expires_after(50ms);
    accept_pause_.async_wait([this](std::error_code) {
      if (!stopping_) accept();
    });
  });
}

void http_server::admit(tcp::socket socket) {
  const bool spare = regular_.size() >= limits_.max_connections;
  // The oldest gives way, so that silent connections can't keep a health check out.
  if (spare && spare_.size() == http_limits::spare_connections) spare_.front()->shared_from_this()->evict();
  std::make_shared<connection>(*this, std::move(socket), spare)->await_request();
}

void http_server::forget(connection& c) {
  (c.spare_ ? spare_ : regular_).erase(c.place_);
  if (drained_ && connections() == 0) asio::post(acceptor_.get_executor(), std::exchange(drained_, {}));
}

bool http_server::make_room(budget& in, std::size_t bytes) {
  if (in.has_room(bytes)) return true;
  const auto now = std::chrono::steady_clock::now();
  for (connection* const c : regular_) {
    if (!c->room_.is_of(in) || !c->uploads_slowly(now)) continue;
    c->refuse(no_room(
        "the body is arriving too slowly, and other uploads need the memory"));  // it stays in the list
    if (in.has_room(bytes)) return true;
  }
  return false;
}

std::vector<std::shared_ptr<connection>> http_server::all() const {
  std::vector<std::shared_ptr<connection>> open;
  for (const auto* list : {&regular_, &spare_})
    for (connection* c : *list) open.push_back(c->shared_from_this());
  return open;
}

void http_server::stop(std::function<void()> drained) {
  stopping_ = true;
  std::error_code ignored;
  acceptor_.close(ignored);
  accept_pause_.cancel();
  if (connections() == 0) return asio::post(acceptor_.get_executor(), std::move(drained));
  drained_ = std::move(drained);
  for (const auto& c : all()) c->stop();
}

void http_server::close_all() {
  for (const auto& c : all()) c->close();
}

// --- a connection's life ---

connection::connection(http_server& server, tcp::socket socket, bool spare)
    : server_(server),
      socket_(std::move(socket)),
      timer_(socket_.get_executor()),
      reader_(server.limits_.max_body_bytes),
      spare_(spare) {
  std::list<connection*>& list = spare ? server.spare_ : server.regular_;
  place_ = list.insert(list.end(), this);
  std::error_code ignored;
  socket_.non_blocking(true, ignored);
  set_tcp_option(socket_, TCP_NODELAY, 1);
  // Else the kernel takes megabytes for a client that reads nothing, and hides the progress of a slow one.
  set_tcp_option(socket_, TCP_NOTSENT_LOWAT, unsent_in_kernel);
}

connection::~connection() {
  if (phase_ != phase::closed) server_.forget(*this);
}

void connection::close() {
  if (phase_ == phase::closed) return;
  phase_ = phase::closed;
  std::error_code ignored;
  socket_.close(ignored);
  never_expire();
  written_ = {};
  if (gone_) asio::post(socket_.get_executor(), std::exchange(gone_, {}));
  server_.forget(*this);
}

void connection::stop() {
  if (phase_ == phase::head || phase_ == phase::leaving) close();
}

void connection::evict() {
  if (phase_ == phase::head) refuse(one_too_many());  // Asio writes it before close() is reached
  close();
}

// Closing a socket with unread bytes resets the connection, and the client loses the answer. So the server
// says that nothing follows, and reads on for a moment.
void connection::leave() {
  std::error_code error;
  socket_.shutdown(tcp::socket::shutdown_send, error);
  if (error || server_.stopping_) return close();
  phase_ = phase::leaving;
  expire_after(leave_timeout);
  await_bytes();
}

void connection::expire_after(std::chrono::milliseconds time) {
  timer_.expires_after(time);
  timer_.async_wait([self = shared_from_this()](std::error_code error) {
    // The timer may have been set again after this call was queued.
    if (!error && self->timer_.expiry() <= asio::steady_timer::clock_type::now()) self->expired();
  });
}

void connection::never_expire() {
  timer_.expires_at(asio::steady_timer::time_point::max());
}

void connection::expired() {
  if (phase_ == phase::head && spare_) return refuse(one_too_many());
  std::error_code ignored;
  // A reset frees what the kernel holds for a client that takes nothing.
  if (!unsent_.empty()) socket_.set_option(tcp::socket::linger(true, 0), ignored);
  if ((phase_ != phase::head && phase_ != phase::body) || !reader_.begun()) return close();
  refuse(own_problem(408, "request_timeout", "The request timed out",
                     "the rest of the request didn't come within " +
                         std::to_string(server_.limits_.pause_timeout.count()) +
                         " ms (--pause-timeout-ms); nothing was done"));
}

// --- reading ---

void connection::await_request() {
  if (server_.stopping_) return close();
  phase_ = phase::head;
  expire_after(spare_ ? spare_timeout : server_.limits_.idle_timeout);
  take(std::exchange(unread_, {}));
}

void connection::await_bytes() {
  if (std::exchange(awaits_bytes_, true)) return;
  socket_.async_wait(tcp::socket::wait_read, [self = shared_from_this()](std::error_code) {
    self->awaits_bytes_ = false;
    if (self->phase_ != phase::closed && self->phase_ != phase::answering) self->read();
  });
}

void connection::read() {
  std::size_t wanted = most_read;
  if (phase_ == phase::head || phase_ == phase::body)
    wanted = std::clamp(reader_.current().body.size(), least_read, most_read);
  std::error_code error;
  const std::size_t got = socket_.read_some(asio::buffer(server_.scratch_.data(), wanted), error);
  if (error == asio::error::would_block) return await_bytes();
  if (error) return close();
  if (phase_ == phase::streaming || phase_ == phase::leaving) return await_bytes();
  take({server_.scratch_.data(), got});
}

void connection::take(std::string_view bytes) {
  using progress = request_reader::progress;
  try {
    const bool was_idle = !reader_.begun();
    progress made = reader_.feed(bytes);
    if (made == progress::head) {
      begin_body();
      made = reader_.feed(bytes);
    }
    if (phase_ == phase::body) claim_room();
    if (made == progress::done) {
      unread_ = bytes;
      return hand_over();
    }
    if (phase_ == phase::body || (was_idle && reader_.begun() && !spare_))
      expire_after(server_.limits_.pause_timeout);
    await_bytes();
  } catch (const problem& p) {
    refuse(p);
  } catch (const std::bad_alloc&) {
    refuse(out_of_memory(false));
  }
}

void connection::begin_body() {
  const request& req = reader_.current();
  const std::optional<std::size_t> announced = reader_.announced_bytes();
  if (spare_ && !(server_.handler_.is_probe(req) && announced == 0u)) throw one_too_many();
  // Better now than after most of it has come.
  if (announced > small_body && !server_.make_room(server_.large_bodies_, *announced))
    throw no_room("too many large values are being uploaded at once");
  phase_ = phase::body;
  progress_at_ = std::chrono::steady_clock::now();
  progress_bytes_ = 0;
  if (announced != 0u && !req.version_1_0 && lower_case(req.header("Expect")) == "100-continue")
    write({piece_of(head_of({100, {}, {}}, framing::length, true))}, {});
}

void connection::claim_room() {
  std::string& body = reader_.current().body;
  if (body.size() <= tiny_body) return;
  if (body.size() - progress_bytes_ >= least_progress) {
    progress_at_ = std::chrono::steady_clock::now();
    progress_bytes_ = body.size();
  }
  const bool large = body.size() > small_body;
  budget& bodies = large ? server_.large_bodies_ : server_.small_bodies_;
  room_ = {};
  if (!server_.make_room(bodies, body.size()) || !room_.resize(bodies, body.size()))
    throw no_room("too many large values are being uploaded at once");
  // A string that grows is copied, which would hold up all other clients. Untouched pages cost nothing.
  if (large) body.reserve(reader_.announced_bytes().value_or(server_.limits_.max_body_bytes));
}

// Bytes that wait in the kernel show that this server is the slow one.
bool connection::uploads_slowly(std::chrono::steady_clock::time_point now) {
  std::error_code ignored;
  return phase_ == phase::body && now - progress_at_ > time_for_progress && socket_.available(ignored) == 0;
}

void connection::hand_over() {
  phase_ = phase::answering;
  never_expire();  // what the map does has deadlines of its own
  const call c = std::make_shared<exchange>(shared_from_this(), reader_.take(), std::move(room_));
  guarded<>(c, [&] { server_.handler_.handle(c); })();
}

// Of a request that wasn't read to its end: nobody knows where the next one begins.
void connection::refuse(const problem& p) {
  request req = reader_.take();
  room_ = {};
  req.keep_alive = false;
  phase_ = phase::answering;
  response res;
  describe(p, req, res);
  send(req, std::move(res));
}

problem connection::one_too_many() {
  ++server_.refused_;
  return own_problem(503, "too_many_connections", "Too many connections",
                     "this process serves at most " + std::to_string(server_.limits_.max_connections) +
                         " connections (--max-connections): try another member, or retry later");
}

// --- writing ---

std::string connection::finished_head(response& res, framing how) {
  server_.handler_.complete(res);
  ++server_.answers_[res.status / 100];
  return head_of(res, how, keeps_alive_);
}

void connection::send(const request& req, response res) {
  keeps_alive_ = req.keep_alive && !spare_ && !server_.stopping_;
  std::vector<piece> pieces{piece_of(finished_head(res, framing::length))};
  if (req.method != "HEAD") pieces.push_back(std::move(res.body));
  write(std::move(pieces), [this] { keeps_alive_ ? await_request() : leave(); });
}

void connection::open_stream(const request& req, response res, std::function<void()> gone) {
  if (phase_ == phase::closed) return asio::post(socket_.get_executor(), std::move(gone));
  phase_ = phase::streaming;
  gone_ = std::move(gone);
  framing_ = req.version_1_0 ? framing::end_of_connection : framing::chunks;
  // A client whose machine is gone says nothing: then a heartbeat that isn't acknowledged ends the stream.
  set_tcp_option(socket_, TCP_USER_TIMEOUT, static_cast<int>(server_.limits_.pause_timeout.count()));
  keeps_alive_ = req.keep_alive && !req.version_1_0;
  write({piece_of(finished_head(res, framing_))}, {});
  await_bytes();  // for the end of the connection
}

void connection::write_stream(std::vector<piece> pieces, std::function<void()> written) {
  if (framing_ == framing::chunks) frame_as_chunk(pieces, false);
  write(std::move(pieces), std::move(written));
}

void connection::end_stream(piece last) {
  std::vector<piece> pieces{std::move(last)};
  if (framing_ == framing::chunks) frame_as_chunk(pieces, true);
  gone_ = {};
  write(std::move(pieces), [this] { keeps_alive_ ? await_request() : leave(); });
}

void connection::write(std::vector<piece> pieces, std::function<void()> written) {
  if (phase_ == phase::closed) return;
  const bool under_way = !unsent_.empty();
  unsent_.insert(unsent_.end(), std::move_iterator(pieces.begin()), std::move_iterator(pieces.end()));
  if (written) written_ = std::move(written);
  if (!under_way) write_more();
}

void connection::write_more() {
  expire_after(server_.limits_.pause_timeout);
  std::vector<asio::const_buffer> buffers;
  for (std::size_t i = 0; i < std::min(unsent_.size(), pieces_at_once); ++i)
    buffers.emplace_back(unsent_[i].bytes.data(), unsent_[i].bytes.size());
  socket_.async_write_some(buffers, [self = shared_from_this()](std::error_code error, std::size_t bytes) {
    if (error || self->phase_ == phase::closed) return self->close();
    self->wrote(bytes);
  });
}

void connection::wrote(std::size_t bytes) {
  auto rest = unsent_.begin();
  for (; rest != unsent_.end() && bytes >= rest->bytes.size(); ++rest) bytes -= rest->bytes.size();
  unsent_.erase(unsent_.begin(), rest);
  if (!unsent_.empty()) {
    unsent_.front().bytes.remove_prefix(bytes);
    return write_more();
  }
  if (phase_ == phase::streaming) never_expire();
  if (written_) std::exchange(written_, {})();
}

// --- an exchange ---

void exchange::send() {
  // Preconditions count only for a request that would succeed without them (RFC 9110, 13.2.1).
  if (!answered_ && req.reads() && res.status / 100 == 2)
    if (const std::optional<problem> refusal = apply_condition(req, res)) describe(*refusal, req, res);
  if (!std::exchange(answered_, true)) from_->send(req, std::move(res));
}

void exchange::refuse(const problem& p) {
  if (answered_) return;
  describe(p, req, res);
  send();
}

void exchange::open_stream(std::function<void()> gone) {
  if (!std::exchange(answered_, true)) from_->open_stream(req, std::move(res), std::move(gone));
}

void exchange::write(std::vector<piece> pieces, std::function<void()> written) {
  from_->write_stream(std::move(pieces), std::move(written));
}

void exchange::end_stream(piece last) {
  from_->end_stream(std::move(last));
}

}  // namespace confmand
