// A connection reads one client's requests, writes its answers, and enforces its limits and deadlines.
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

// Splits a client's bytes into requests, without I/O. Unlike frame_reader, it allocates only for bytes that
// have arrived, and lets its owner refuse a request by its first bytes. Call append(). Then, while there is a
// head(), skip() the request, or take() it once it is complete(). The class is not thread-safe.
class request_reader {
 public:
  struct request_head {
    std::uint64_t id = 0;
    std::size_t kind = 0;   // The index in protocol::request_body, if it is valid.
    std::size_t bytes = 0;  // The size of the frame's body.
  };

  CONFMAN_DECL void append(std::string_view bytes);

  // Returns the head of the next request, or nothing if more bytes are needed or error() is set.
  [[nodiscard]] CONFMAN_DECL std::optional<request_head> head();
  // complete(), skip() and take() require a head().
  [[nodiscard]] bool complete() const noexcept { return buffered() - frame_header_bytes >= body_bytes(); }
  // Drops the request, including its bytes that have not arrived yet.
  CONFMAN_DECL void skip();
  // Decodes a complete() request. Returns nothing and sets error() if the request is invalid.
  [[nodiscard]] CONFMAN_DECL std::optional<protocol::request> take();

  // Returns bad_frame once the stream has become unreadable.
  [[nodiscard]] const failure& error() const noexcept { return error_; }
  [[nodiscard]] std::size_t buffered() const noexcept { return bytes_.size() - at_; }
  // Returns whether part of a request has arrived.
  [[nodiscard]] bool in_request() const noexcept { return buffered() != 0 || skipping_ != 0; }

 private:
  [[nodiscard]] CONFMAN_DECL std::size_t body_bytes() const noexcept;
  CONFMAN_DECL void drop(std::size_t size);

  std::string bytes_;
  std::size_t at_ = 0;
  std::uint64_t skipping_ = 0;
  failure error_;
};

// A task is a request that outlasts its first answer: a stream or a lock. Only its connection owns it.
class task : public std::enable_shared_from_this<task> {
 public:
  CONFMAN_DECL task(connection& of, std::uint64_t request);
  task(task&&) = delete;
  virtual ~task() = default;

  const std::uint64_t id;
  bool queued = false;  // The connection sets this while a call of resume() is scheduled.

  // Continues the task after connection::schedule(), once the connection has room for an answer.
  virtual void resume() {}
  // Checks the task's deadlines. The connection calls this periodically.
  virtual void look(clock::time_point now) = 0;
  // The connection calls this if it ends before the client has cancelled the task.
  virtual void abandon() noexcept {}
  // Records that the client has asked for further answers.
  CONFMAN_DECL void allow(std::uint32_t answers);

 protected:
  // Sends an answer of the stream. The last answer removes the task from its connection.
  CONFMAN_DECL void answer(protocol::answer_body body, bool last, failure error = {});

  connection& client_;
  std::uint64_t allowed_ = 1;
  clock::time_point answered_at_ = clock::now();

 private:
  const std::shared_ptr<connection> kept_;  // Quota guards refer to it. Closing it drops its tasks.
};

// In each turn a connection reads once, serves requests briefly, writes, and yields. It stops reading while
// the client does not read its answers, so TCP applies backpressure. It runs on the server's thread.
class connection : public std::enable_shared_from_this<connection> {
 public:
  CONFMAN_DECL connection(server& at, connection_limiter::ticket ticket);

  // --- for the server ---

  CONFMAN_DECL void begin(native_socket descriptor);
  CONFMAN_DECL void shake_hands();
  // Checks the deadlines. The server calls this periodically, and says whether the member is `running`.
  CONFMAN_DECL void look(clock::time_point now, bool running);
  // Tells the client that the map has stopped, if that does not block, and closes.
  CONFMAN_DECL void finish();

  // --- for requests and tasks ---

  server& home;
  protocol::session_name proven;  // The last session whose proof was verified.

  [[nodiscard]] const caller& who() const noexcept { return who_; }
  // Returns the name for events, such as "client 10.0.0.7:50112 (admin/ann)".
  [[nodiscard]] CONFMAN_DECL std::string name() const;
  // Queues an answer, unless the connection is closing.
  CONFMAN_DECL void send(protocol::answer what);
  CONFMAN_DECL void refuse(std::uint64_t id, failure why);
  // Tells the client why, and closes.
  CONFMAN_DECL void dismiss(const failure& why);

  // Returns busy if `amount` more would exceed a limit.
  [[nodiscard]] CONFMAN_DECL failure lacks(resource what, std::size_t amount = 1) const;
  [[nodiscard]] quota_guard take(resource what, std::size_t amount) noexcept {
    return {used_, home.used, what, amount};
  }
  // Returns how many bytes of keys and values one answer of a stream should hold.
  [[nodiscard]] CONFMAN_DECL std::size_t page_bytes() const noexcept;

  // Precondition: the connection has no task with this id.
  void add(const std::shared_ptr<task>& what) { tasks_.emplace(what->id, what); }
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<task> find(std::uint64_t id) const;
  void remove(std::uint64_t id) { tasks_.erase(id); }
  CONFMAN_DECL void schedule(task& what);

  // Runs `work` unless the connection is closed. An exception (out of memory) closes only this connection.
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
  CONFMAN_DECL void report_failure(const failure& why);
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
  std::size_t since_progress_ = 0;  // The bytes of the incoming request since heard_at_.

  std::string sending_;  // It does not change until all of it is sent.
  std::size_t sent_ = 0;
  std::string next_;  // The bytes to send after sending_.
  // These answers follow next_ once there is room. Until then they share their values with the map.
  std::list<protocol::answer> held_;
  quota_guard unsent_ = take(resource::answer_bytes, 0);

  std::map<std::uint64_t, std::shared_ptr<task>> tasks_;
  std::list<std::weak_ptr<task>> scheduled_;

  clock::time_point since_ = clock::now();  // The start of this state. The states before `open` count as one.
  clock::time_point heard_at_ = since_;     // The arrival of a whole request, or of progress_bytes of one.
  clock::time_point wrote_at_ = since_;     // The last write, or the last time with nothing to write.
  clock::time_point handshake_at_;          // The start of the handshake, in server::unpaused_time().
  state state_ = state::silent;
  bool awake_ = false;     // A turn is posted or running.
  bool readable_ = false;  // The socket may have bytes to read.
  bool waits_for_bytes_ = false;
  bool writing_ = false;
  bool finishing_ = false;
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/connection.ipp"
#endif
