#include "fleet/machine.hpp"

#include <algorithm>
#include <asio/error.hpp>
#include <cstdlib>

#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/reader/feed_messages.hpp"

namespace fleet_sim {
namespace {

constexpr micros handshake_cost = 3 * ms;
constexpr std::string_view client_hello = "TLS";
constexpr micros read_cost = 15;
constexpr micros retransmission = 200 * ms;
constexpr micros dead_after = 10 * second;  // TCP gives up on unacknowledged data after this time.

// The timer keeps at most one useful event, because most timers are postponed before they expire.
class simulated_timer final : public loop_timer {
 public:
  simulated_timer(loop& on, std::function<void()> due)
      : state_(std::make_shared<state>(state{on, std::move(due)})) {}

  void set(loop_time when) override {
    state_->due = when;
    if (when < state_->wakes) schedule(state_);
  }
  void cancel() noexcept override { state_->due = loop_time::max(); }

 private:
  struct state {
    loop& on;
    std::function<void()> call;
    loop_time due = loop_time::max();
    loop_time wakes = loop_time::max();
    std::uint64_t event = 0;
  };
  static void schedule(const std::shared_ptr<state>& s) {
    const loop_time now = s->on.now();
    s->wakes = std::clamp(s->due, now, now + std::chrono::hours(1));
    const auto delay = static_cast<micros>((s->wakes - now).count() / (1000 + s->on.host.drift)) + 1;
    s->on.later(delay, [weak = std::weak_ptr(s), event = ++s->event] {
      const std::shared_ptr<state> self = weak.lock();
      if (!self || self->event != event) return;
      self->wakes = loop_time::max();
      if (self->due == loop_time::max()) return;
      if (self->due > self->on.now()) return schedule(self);
      self->due = loop_time::max();
      self->call();
    });
  }

  const std::shared_ptr<state> state_;
};

class simulated_certificate final : public security {
 public:
  explicit simulated_certificate(tls_identity who) : who_(std::move(who)) {}
  [[nodiscard]] std::unique_ptr<secure_channel> make_channel(side) override { std::abort(); }
  [[nodiscard]] tls_identity self() const override { return who_; }
  [[nodiscard]] tls_stage stage() const noexcept override { return tls_stage::only; }
  [[nodiscard]] expiry_times expiry() const override { return {INT32_MAX, INT32_MAX}; }
  failure reload() override { return {}; }
  [[nodiscard]] std::shared_ptr<void> observe(std::function<void(const event&)>) override { return {}; }

 private:
  const tls_identity who_;
};

// Rewrites the hello at the start of a client's bytes, so that it offers only protocol 1.
std::string with_old_hello(std::string_view bytes) {
  frame_reader reader(max_greeting_bytes, max_greeting_bytes);
  const std::span<char> room = reader.prepare()[0];
  reader.commit(bytes.copy(room.data(), room.size()));
  frame hello_frame;
  if (!reader.next(hello_frame)) std::abort();
  const protocol::request first = *protocol::decode_request(hello_frame);
  std::string before, after;
  protocol::append_request(before, first.id, first.body);
  protocol::append_request(after, first.id,
                           protocol::hello{1, 1, std::get<protocol::hello>(first.body).cluster});
  return after.append(bytes.substr(before.size()));
}

// Returns the answers that `bytes` complete, without the fields of a feed that release 0.2.0 ignores.
std::string with_old_feed(frame_reader& reader, std::string_view bytes) {
  std::string answers;
  while (!bytes.empty()) {
    for (const std::span<char> room : reader.prepare()) {
      if (room.empty()) continue;
      const std::size_t size = bytes.copy(room.data(), room.size());
      reader.commit(size);
      bytes.remove_prefix(size);
      break;
    }
    for (frame next; reader.next(next);) {
      protocol::answer answer = *protocol::decode_answer(next);
      if (auto* const carried = std::get_if<protocol::carried_answer>(&answer.body))
        if (result<readers::feed_answer> fed = readers::decode_answer(carried->bytes)) {
          fed->cluster = {fed->cluster.name, fed->cluster.id};
          carried->bytes = readers::encode(*fed);
        }
      protocol::append_answer(answers, answer);
    }
  }
  return answers;
}

}  // namespace

// This is the kernel's part of one end of a connection. It outlives its stream while segments are in flight.
struct socket_end : std::enable_shared_from_this<socket_end> {
  enum class kind { data, handshake, fin, reset };
  struct segment {
    kind what;
    micros arrives;
    std::string bytes;
  };

  explicit socket_end(loop& on) : thread(on), net(on.net) {}

  void connect(const std::string& address) {
    machine* const to = net.machine_at(address);
    if (closed || thread.ended()) return;
    if (!to || !net.reaches(thread.host, *to))
      return net.after(second, [self = shared_from_this(), address] { self->connect(address); });
    if (!to->listener) return opened({errc::unreachable, "connection refused"});
    const auto other = std::make_shared<socket_end>(*to->listener);
    far = to;
    peer = other;
    old_hello = thread.host.old || to->old;
    if (thread.host.old && thread.host.runs_reader) old_feed.emplace(protocol::max_answer_bytes, 4096);
    other->far = &thread.host;
    other->peer = weak_from_this();
    other->far_name = name;
    to->listener->post([other, accept = to->accept] { accept(stream_of(other)); });
    to->sockets.push_back(other);
    name ? send(kind::data, std::string(client_hello)) : opened({});
  }
  void opened(const failure& why) {
    if (on_open) thread.post([done = std::exchange(on_open, nullptr), why] { done(why); });
  }
  void present(const std::shared_ptr<security>& tls) {
    if (tls) name = tls->self();
    certificate = thread.host.certificate;
  }
  [[nodiscard]] bool certificate_replaced() const { return name && certificate != thread.host.certificate; }
  [[nodiscard]] failure check_certificate() const {
    if (name.has_value() != far_name.has_value()) return failure(errc::tls_mismatch);
    return name && name->cluster != far_name->cluster ? failure(errc::bad_certificate) : failure();
  }

  void send(kind what, std::string bytes = {}) {
    if (!far || forgotten) return;
    link_free = std::max(link_free, net.now()) + bytes.size() * ms / net.bytes_per_ms;
    flying.push_back({what, link_free + net.delay() + far->lag, std::move(bytes)});
    if (flying.size() == 1) deliver_at(flying.front().arrives);
  }
  void deliver_at(micros when) {
    net.after(std::max(when, net.now()) - net.now(), [self = shared_from_this()] { self->deliver(); });
  }
  void deliver() {
    for (; !forgotten && !flying.empty(); flying.pop_front()) {
      const segment& next = flying.front();
      if (next.arrives > net.now()) return deliver_at(next.arrives);
      if (!net.reaches(thread.host, *far)) {
        if (net.now() < next.arrives + dead_after) return deliver_at(net.now() + retransmission);
        return forget(asio::error::timed_out);
      }
      net.mix(next.bytes.size());
      const std::shared_ptr<socket_end> other = peer.lock();
      if (!other || other->closed || other->forgotten) return forget(asio::error::connection_reset);
      other->receive(next, *this);
    }
  }
  void receive(const segment& next, socket_end& from) {
    if (next.what == kind::reset) return forget(asio::error::connection_reset);
    if (next.what == kind::handshake) {
      far_name = from.name;
      return opened(check_certificate());
    }
    if (old_feed) {
      const std::string rewritten = with_old_feed(*old_feed, next.bytes);
      inbox += rewritten;
      from.unread = from.unread - next.bytes.size() + rewritten.size();
      net.after(0, [sender = from.shared_from_this()] { sender->notify(); });
    } else {
      inbox += next.bytes;
    }
    if (next.what == kind::fin) {
      ended = true;
      opened({errc::unreachable, "it has closed the connection"});
    }
    notify();
  }
  // The connection is over at this end. The other end learns of that only when it sends something.
  void forget(std::error_code why) {
    forgotten = true;
    if (!error) error = why;
    opened({errc::unreachable, why.message()});
    notify();
  }
  void close(kind last) {
    if (std::exchange(closed, true)) return;
    send(inbox.empty() ? last : kind::reset);
    error = asio::error::operation_aborted;
    inbox.clear();
    opened({error, "cancelled"});
    notify();
  }

  void write_some(std::string_view& bytes) {
    const std::size_t size = std::min(bytes.size(), net.window - std::min(unread, net.window));
    if (size == 0 || error) return;
    std::string piece(bytes.substr(0, size));
    if (std::exchange(old_hello, false)) piece = with_old_hello(piece);
    bytes.remove_prefix(size);
    unread += piece.size();
    thread.compute(read_cost + size / 500);
    send(kind::data, std::move(piece));
  }
  std::size_t read_some(std::span<char> into, std::error_code& why) {
    const std::size_t size = inbox.copy(into.data(), into.size());
    inbox.erase(0, size);
    why = size != 0 ? std::error_code() : error ? error : ended ? asio::error::eof : std::error_code();
    thread.compute(read_cost + size / 500);
    if (const std::shared_ptr<socket_end> other = peer.lock(); other && size != 0) {
      other->unread -= size;
      other->notify();
    }
    return size;
  }
  void notify() {
    if (on_readable && (!inbox.empty() || ended || error)) thread.post(std::exchange(on_readable, nullptr));
    if (!on_written) return;
    write_some(unwritten);
    if (unwritten.empty() || error)
      thread.post([done = std::exchange(on_written, nullptr), why = error] { done(why); });
  }
  static std::unique_ptr<byte_stream> stream_of(std::shared_ptr<socket_end> end);

  loop& thread;
  network& net;
  machine* far = nullptr;
  std::weak_ptr<socket_end> peer;
  std::optional<tls_identity> name, far_name;
  std::uint64_t certificate = 0;
  std::deque<segment> flying;
  micros link_free = 0;
  std::size_t unread = 0;  // The other end has not read this many of the sent bytes.
  std::string inbox;
  std::optional<frame_reader> old_feed;
  std::string_view unwritten;
  std::error_code error;
  bool old_hello = false, ended = false, closed = false, forgotten = false;
  byte_stream::open_handler on_open;
  std::function<void()> on_readable;
  byte_stream::handler on_written;
};

namespace {

class simulated_stream final : public byte_stream {
 public:
  explicit simulated_stream(std::shared_ptr<socket_end> end) : end_(std::move(end)) {}
  ~simulated_stream() override { end_->close(socket_end::kind::fin); }

  void async_connect(const host_port& to, std::size_t, std::shared_ptr<security> tls,
                     open_handler done) override {
    if (end_->closed) return;
    end_->present(tls);
    end_->on_open = std::move(done);
    end_->net.after(2 * end_->net.delay(), [end = end_, address = to_string(to)] { end->connect(address); });
  }
  void async_accept(std::shared_ptr<security> tls, open_handler done) override {
    end_->present(tls);
    if (end_->far_name) {
      end_->inbox.erase(0, client_hello.size());
      end_->thread.compute(handshake_cost);
      end_->send(socket_end::kind::handshake);
    }
    end_->on_open = std::move(done);
    end_->opened(end_->error ? explain(end_->error) : end_->check_certificate());
  }

  [[nodiscard]] const tls_identity* peer() const noexcept override {
    return end_->far_name ? &*end_->far_name : nullptr;
  }
  [[nodiscard]] bool certificate_replaced() const override { return end_->certificate_replaced(); }
  [[nodiscard]] host_port remote() override {
    return end_->far ? *parse_address(end_->far->address) : host_port{};
  }
  [[nodiscard]] bool writable() const noexcept override { return true; }
  [[nodiscard]] bool has_unread_bytes() override { return !end_->inbox.empty(); }

  void async_read_some(const read_buffers& into, read_handler done) override {
    async_wait_readable([end = end_, into, done = std::move(done)](std::error_code error) {
      std::size_t size = error ? 0 : end->read_some(into[0], error);
      if (!end->inbox.empty()) size += end->read_some(into[1], error);
      done(error, size);
    });
  }
  void async_wait_readable(handler done) override {
    end_->on_readable = [end = end_, done = std::move(done)] {
      done(end->closed ? end->error : std::error_code());
    };
    end_->notify();
  }
  [[nodiscard]] std::size_t read_now(std::span<char> into, std::error_code& error) override {
    return end_->read_some(into, error);
  }

  void async_write(std::string_view bytes, handler done) override {
    end_->unwritten = bytes;
    end_->on_written = std::move(done);
    end_->notify();
  }
  [[nodiscard]] bool write_now(std::string_view& bytes, std::error_code& error) override {
    end_->write_some(bytes);
    error = end_->error;
    return bytes.empty() && !error;
  }

  void async_finish(handler done) override {
    end_->send(socket_end::kind::fin);
    discard_input(std::move(done));
  }
  void close() noexcept override { end_->close(socket_end::kind::fin); }
  void abort() noexcept override { end_->close(socket_end::kind::reset); }
  [[nodiscard]] failure explain(std::error_code error) const override { return {error, error.message()}; }

 private:
  void discard_input(handler done) {
    async_wait_readable([this, done = std::move(done)](std::error_code error) {
      std::string ignored(end_->inbox.size(), '\0');
      if (!error) (void)end_->read_some(ignored, error);
      error ? done(error == asio::error::eof ? std::error_code() : error) : discard_input(done);
    });
  }

  const std::shared_ptr<socket_end> end_;
};

}  // namespace

std::unique_ptr<byte_stream> socket_end::stream_of(std::shared_ptr<socket_end> end) {
  return std::make_unique<simulated_stream>(std::move(end));
}

std::shared_ptr<security> certificate_of(tls_identity who) {
  return std::make_shared<simulated_certificate>(std::move(who));
}

// --- threads

std::chrono::nanoseconds loop::boot_now() const noexcept {
  return std::chrono::hours(1) +
         std::chrono::nanoseconds(static_cast<std::int64_t>(net.now()) * (1000 + host.drift));
}

bool loop::post(std::function<void()> work) noexcept {
  ready_.push_back(std::move(work));
  wake();
  return true;
}

void loop::later(micros delay, std::function<void()> work) {
  if (ended_) return;
  net.after(delay, [this, work = std::move(work)]() mutable {
    if (ended_) return;
    ready_.push_back(std::move(work));
    if (!std::exchange(awake_, true)) run();
  });
}

void loop::compute(micros time) noexcept {
  computed_ += time;
  busy_until_ = std::max(busy_until_, net.now()) + time;
}

void loop::wake() {
  if (!ended_ && !std::exchange(awake_, true)) net.after(0, [this] { run(); });
}

void loop::run() {
  for (int handlers = 0; !ended_ && !ready_.empty(); ++handlers) {
    // A thread that never runs out of work takes time, or the run would not end.
    if (handlers == 100) compute(100);
    if (const micros free = std::max(busy_until_, host.paused_until); free > net.now())
      return net.after(free - net.now(), [this] { run(); });
    const std::function<void()> work = std::move(ready_.front());
    ready_.pop_front();
    work();
  }
  awake_ = false;
}

bool loop::drain() {
  const bool had_work = !ready_.empty();
  while (!ready_.empty()) {
    const std::function<void()> work = std::move(ready_.front());
    ready_.pop_front();
    work();
  }
  return had_work;
}

std::unique_ptr<loop_timer> loop::make_timer(std::function<void()> due) {
  return std::make_unique<simulated_timer>(*this, std::move(due));
}

std::unique_ptr<byte_stream> loop::make_stream() {
  const auto end = std::make_shared<socket_end>(*this);
  host.sockets.push_back(end);
  return socket_end::stream_of(end);
}

// --- the network

network::~network() = default;

void network::run(micros time) {
  const micros end = now() + time;
  while (!halted && !events_.empty() && events_.next_at() <= end) events_.take()();
  if (!halted) events_.wait_until(end);
}

machine& network::add_machine() {
  const auto any = static_cast<std::int64_t>(random.below(201)) - 100;
  const std::int64_t drift = random.pick(any, -100, 100);
  return machines_.emplace_back(machine{fmt::format("10.0.0.{}:7400", machines_.size() + 1), drift});
}

machine* network::machine_at(const std::string& address) {
  for (machine& each : machines_)
    if (each.address == address) return &each;
  return nullptr;
}

loop& network::add_thread(machine& on) {
  return *threads_.emplace_back(std::make_unique<loop>(*this, on));
}

void network::end_process(machine& on, bool power_loss) {
  on.listener = nullptr;
  on.accept = nullptr;
  on.paused_until = 0;
  on.powered = !power_loss;
  for (const std::weak_ptr<socket_end>& each : std::exchange(on.sockets, {}))
    if (const std::shared_ptr<socket_end> end = each.lock()) {
      end->forgotten = end->forgotten || power_loss;
      end->close(socket_end::kind::fin);
    }
}

bool network::break_connection(machine& on, bool half_open) {
  std::vector<std::shared_ptr<socket_end>> open;
  for (const std::weak_ptr<socket_end>& each : on.sockets)
    if (auto end = each.lock(); end && end->far && !end->error) open.push_back(std::move(end));
  if (open.empty()) return false;
  socket_end& end = *open[random.below(open.size())];
  if (const std::shared_ptr<socket_end> other = end.peer.lock(); other && !half_open)
    other->forget(asio::error::connection_reset);
  end.forget(asio::error::connection_reset);
  return true;
}

std::size_t network::count_connections(const machine& on, bool outdated) {
  std::size_t found = 0;
  for (const std::weak_ptr<socket_end>& each : on.sockets) {
    const std::shared_ptr<socket_end> end = each.lock(), other = end ? end->peer.lock() : nullptr;
    if (!other || end->error || other->error) continue;
    if ((end->certificate_replaced() || other->certificate_replaced()) == outdated) ++found;
  }
  return found;
}

void network::print(const machine& on, const std::string& text) const {
  fmt::print("{:10.6f} {:<14} {}\n", static_cast<double>(now()) / second, on.address, text);
}

}  // namespace fleet_sim
