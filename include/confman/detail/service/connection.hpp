// One client's connection: its socket, its bounds and its deadlines.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/service/access.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/transport/stream.hpp"

namespace confman::detail::service {

// Cuts a client's bytes into requests, without I/O.

// Unlike a frame_reader it takes memory only for bytes that have arrived, none while it is idle, and lets its
// owner refuse a request by its first bytes. Usage: append(); then, while there is a head(): skip() it, or
// take() it once it is complete(). Not thread-safe.
class request_reader {
 public:
  struct request_head {
    std::uint64_t id = 0;
    std::size_t kind = 0;   // the index in protocol::request_body, if it is one
    std::size_t bytes = 0;  // of the frame's body
  };

  CONFMAN_DECL void append(std::string_view bytes);

  // Of the next request; nothing: more bytes are needed, or error() says what is wrong.
  [[nodiscard]] CONFMAN_DECL std::optional<request_head> head();
  // Precondition of these three: there is a head().
  [[nodiscard]] bool complete() const noexcept { return buffered() - frame_header_bytes >= body_bytes(); }
  // Drops the request, also what is still to come of it.
  CONFMAN_DECL void skip();
  // Precondition: complete(). Nothing: see error().
  [[nodiscard]] CONFMAN_DECL std::optional<protocol::request> take();

  // bad_frame. The stream can't be read on.
  [[nodiscard]] const failure& error() const noexcept { return error_; }
  [[nodiscard]] std::size_t buffered() const noexcept { return bytes_.size() - at_; }
  // Whether a request has begun to arrive.
  [[nodiscard]] bool in_request() const noexcept { return buffered() != 0 || skipping_ != 0; }

 private:
  [[nodiscard]] CONFMAN_DECL std::size_t body_bytes() const noexcept;
  CONFMAN_DECL void drop(std::size_t size);

  std::string bytes_;
  std::size_t at_ = 0;
  std::uint64_t skipping_ = 0;
  failure error_;
};

// A request that outlasts its first answer: a stream, or a lock. Its connection owns it; all others hold it
// weakly.
class task : public std::enable_shared_from_this<task> {
 public:
  CONFMAN_DECL task(connection& of, std::uint64_t request);
  task(task&&) = delete;
  virtual ~task() = default;

  const std::uint64_t id;
  bool queued = false;  // the connection's: it will call go_on()

  // After connection::schedule(), when the connection has room for an answer.
  virtual void go_on() {}
  // Now and then.
  virtual void look(clock::time_point now) = 0;
  // The connection ends without the client having cancelled this.
  virtual void abandon() noexcept {}
  // The client has asked for further answers.
  CONFMAN_DECL void allow(std::uint32_t answers);

 protected:
  // Sends an answer of the stream. After the last one this is no task of the connection any more.
  CONFMAN_DECL void answer(protocol::answer_body body, bool last, failure error = {});

  connection& client_;
  std::uint64_t allowed_ = 1;
  clock::time_point answered_at_ = clock::now();

 private:
  const std::shared_ptr<connection> kept_;  // claims refer to it; closing it drops its tasks
};

// A turn reads once, serves requests for a moment, and writes; then the others have theirs. While the client
// doesn't take its answers nothing is read, so that TCP holds it back. Threads: the server's.
class connection : public std::enable_shared_from_this<connection> {
 public:
  CONFMAN_DECL connection(server& at, connection_limiter::ticket ticket);

  // --- for the server ---

  CONFMAN_DECL void begin(native_socket descriptor);
  CONFMAN_DECL void shake_hands();
  // Now and then. `running`: whether the member does.
  CONFMAN_DECL void look(clock::time_point now, bool running);
  // The map is gone: says so if the socket takes it at once, and closes.
  CONFMAN_DECL void finish();

  // --- for requests and tasks ---

  server& home;
  protocol::session_name proven;  // the last session that has passed the check

  [[nodiscard]] const caller& who() const noexcept { return who_; }
  // For events: "client 10.0.0.7:50112 (admin/ann)".
  [[nodiscard]] CONFMAN_DECL std::string name() const;
  // Does nothing once the connection ends.
  CONFMAN_DECL void send(protocol::answer what);
  CONFMAN_DECL void refuse(std::uint64_t id, failure why);
  // Tells the client why, and closes.
  CONFMAN_DECL void dismiss(const failure& why);

  // busy, if so much more would pass a bound.
  [[nodiscard]] CONFMAN_DECL failure lacks(resource what, std::size_t amount = 1) const;
  [[nodiscard]] quota_guard take(resource what, std::size_t amount) noexcept {
    return {used_, home.used, what, amount};
  }
  // How much of keys and values to put into one answer of a stream.
  [[nodiscard]] CONFMAN_DECL std::size_t page_bytes() const noexcept;

  // Precondition: find() has none with its id.
  void add(const std::shared_ptr<task>& what) { tasks_.emplace(what->id, what); }
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<task> find(std::uint64_t id) const;
  void remove(std::uint64_t id) { tasks_.erase(id); }
  CONFMAN_DECL void schedule(task& what);

  // Runs `work` unless the connection has ended. A lack of memory costs this connection, and nothing else.
  template <class Work>
  void guard(Work work) noexcept {
    if (state_ == state::closed) return;
    try {
      work();
    } catch (const std::exception&) {
      close();
    }
  }

 private:
  enum class state : std::uint8_t { silent, shaking_hands, greeting, open, leaving, closed };

  CONFMAN_DECL void opened(const failure& error);
  CONFMAN_DECL void greet(const protocol::request& asked);
  CONFMAN_DECL void wake();
  CONFMAN_DECL void take_turn();
  CONFMAN_DECL void wait_for_bytes();
  CONFMAN_DECL void read();
  [[nodiscard]] CONFMAN_DECL bool serve_request();
  [[nodiscard]] CONFMAN_DECL bool serve_task();
  [[nodiscard]] CONFMAN_DECL failure admit(const request_reader::request_head& head);
  [[nodiscard]] CONFMAN_DECL bool holds_up_requests(clock::time_point now);
  [[nodiscard]] CONFMAN_DECL bool has_room() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool fits(std::size_t answer_bytes) const noexcept;
  CONFMAN_DECL void count_unsent() noexcept;
  CONFMAN_DECL void write();
  CONFMAN_DECL void wrote(std::size_t bytes) noexcept;
  [[nodiscard]] CONFMAN_DECL failure overdue(clock::time_point now) const;
  CONFMAN_DECL void tell_log(const failure& why);
  CONFMAN_DECL void drop_tasks() noexcept;
  CONFMAN_DECL void close() noexcept;
  [[nodiscard]] bool serves() const noexcept { return state_ == state::greeting || state_ == state::open; }

  connection_limiter::ticket ticket_;
  detail::stream stream_;
  asio::ip::tcp::endpoint peer_;
  caller who_;
  usage used_;

  request_reader reader_;
  quota_guard unread_ = take(resource::request_bytes, 0);
  std::size_t since_progress_ = 0;  // bytes of the request that is arriving

  std::string sending_;  // doesn't change until all of it is sent
  std::size_t sent_ = 0;
  std::string next_;  // behind that
  std::list<protocol::answer>
      held_;  // behind that, until there is room: they share their values with the map
  quota_guard unsent_ = take(resource::answer_bytes, 0);

  std::map<std::uint64_t, std::shared_ptr<task>> tasks_;
  std::list<std::weak_ptr<task>> scheduled_;

  clock::time_point since_ = clock::now();  // in this state; the states before `open` count as one
  clock::time_point heard_at_ = since_;     // a whole request, or a good part of one
  clock::time_point wrote_at_ = since_;     // or had nothing to write
  clock::time_point handshake_at_;          // by server::unpaused_time()
  state state_ = state::silent;
  bool awake_ = false;     // a turn is posted, or running
  bool readable_ = false;  // perhaps
  bool waits_for_bytes_ = false;
  bool writing_ = false;
  bool finishing_ = false;
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/connection.ipp"
#endif
