// A connection reads one client's requests, writes its answers, and enforces its limits and deadlines.
#pragma once

#include <array>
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

#include "confman/config.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/service/access.hpp"
#include "confman/detail/service/request_reader.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail::service {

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
  virtual void look(loop_time now) = 0;
  // The connection calls this if it ends before the client has cancelled the task.
  virtual void abandon() noexcept {}
  // Records that the client has asked for further answers.
  CONFMAN_DECL void allow(std::uint32_t answers);

 protected:
  // Sends an answer of the stream. The last answer removes the task from its connection.
  CONFMAN_DECL void answer(protocol::answer_body body, bool last, failure error = {});
  // Refuses the request, and removes the task from its connection.
  CONFMAN_DECL void fail(failure why);

  connection& client_;
  std::uint64_t allowed_ = 1;
  loop_time answered_at_;

 private:
  const std::shared_ptr<connection> kept_;  // Quota guards refer to it. Closing it drops its tasks.
};

// In each turn a connection reads once, serves requests briefly, writes, and yields. Requests wait while
// their class of work is paused, or while the client does not read its answers. The connection then moves
// them to a bounded backlog, and serves the renewals and pings behind them. When the backlog is full, TCP
// applies backpressure. The connection runs on the server's thread.
class connection : public std::enable_shared_from_this<connection> {
 public:
  CONFMAN_DECL connection(server& at, std::uint64_t number, std::unique_ptr<byte_stream> stream,
                          connection_ticket ticket);

  // --- for the server ---

  CONFMAN_DECL void begin();
  CONFMAN_DECL void shake_hands();
  // Checks the deadlines. The server calls this periodically, and says whether the member is `running`.
  CONFMAN_DECL void look(loop_time now, bool running) noexcept;
  // Tells the client that the map has stopped, if that does not block, and closes.
  CONFMAN_DECL void finish();
  [[nodiscard]] bool closed() const noexcept { return state_ == state::closed; }

  // --- for requests and tasks ---

  server& home;
  // It has the last session whose proof was verified, for each partition and for the config space.
  std::map<std::optional<partition_id>, protocol::session_name> proven;
  allowance pings;
  loop_time holds_until = loop_time::min();  // The leases that it has renewed last until then.

  [[nodiscard]] const caller& who() const noexcept { return who_; }
  [[nodiscard]] const control::rights& rights() const noexcept { return rights_; }
  // Returns the checks that the client's writes skip.
  [[nodiscard]] control::skipped_checks skipped() const noexcept { return skipped_; }
  // Returns the protocol version that the handshake has negotiated.
  [[nodiscard]] std::uint16_t speaks() const noexcept { return version_; }
  [[nodiscard]] bool certificate_replaced() const { return stream_->certificate_replaced(); }
  [[nodiscard]] bool uses_other_authority() const { return stream_->uses_other_authority(); }
  // Returns whether the client must get use_bulk instead of a large answer.
  [[nodiscard]] bool redirects() const noexcept { return version_ >= 2 && class_ != work_class::bulk; }
  // Returns the name for events, such as "client 10.0.0.7:50112 (admin/ann)".
  [[nodiscard]] CONFMAN_DECL std::string name() const;
  // Queues an answer, unless the connection is closing.
  CONFMAN_DECL void send(protocol::answer what);
  CONFMAN_DECL void refuse(std::uint64_t id, failure why);
  // Answers the request, now or later, with the session that the hello has announced. Returns false if there
  // is no such session.
  [[nodiscard]] CONFMAN_DECL bool claim_early_session(std::uint64_t id, const protocol::open_session& asked);
  // Tells the client why, and closes.
  CONFMAN_DECL void dismiss(const failure& why);

  // Returns busy if `amount` more would exceed a limit.
  [[nodiscard]] CONFMAN_DECL failure lacks(resource what, std::size_t amount = 1) const;
  [[nodiscard]] quota_guard take(resource what, std::size_t amount) noexcept {
    return {used_, home.used, what, amount};
  }
  // Returns how many bytes the items in one answer of a stream may have, unless there is only one.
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
    server& at = home;
    try {
      work();
    } catch (const std::exception&) {
      close();
    }
    at.leave_handler();
  }

 private:
  enum class state : std::uint8_t { silent, shaking_hands, greeting, open, leaving, closed };
  using request_head = request_reader::request_head;
  struct held_answer {
    protocol::answer what;
    std::size_t bytes;
  };
  // The connection requests this session itself, with the id 0. If the client never claims it, it expires.
  struct early_session {
    protocol::open_session request;
    loop_time began;
    std::optional<protocol::session_answer> opened{};
    std::uint64_t claimed_by = 0;  // The client's request with this id waits for the session.
  };

  // A paused connection may read this often in search of an urgent request. Further reads are deferred.
  static constexpr std::uint8_t free_reads_ahead = 2;

  // impl/connection.ipp
  CONFMAN_DECL void opened(const failure& error);
  CONFMAN_DECL void greet(const protocol::request& asked);
  CONFMAN_DECL void open_early_session(const protocol::session_hint& hint);
  [[nodiscard]] CONFMAN_DECL bool settle_early_session(protocol::answer& outcome);
  CONFMAN_DECL void check_deadlines(loop_time now, bool running);
  [[nodiscard]] CONFMAN_DECL bool holds_up_requests(loop_time now);
  [[nodiscard]] CONFMAN_DECL failure overdue(loop_time now) const;
  CONFMAN_DECL void report_failure(const failure& why);
  CONFMAN_DECL void drop_work() noexcept;
  CONFMAN_DECL void close() noexcept;

  // impl/turns.ipp
  CONFMAN_DECL void wake();
  CONFMAN_DECL void take_turn(std::optional<work_class> granted);
  [[nodiscard]] CONFMAN_DECL bool may_do(work_class kind) const noexcept;
  [[nodiscard]] CONFMAN_DECL bool enter(work_class kind);
  CONFMAN_DECL void wait_for_share(work_class kind);
  CONFMAN_DECL void wait_for_bytes();
  [[nodiscard]] CONFMAN_DECL bool read();
  [[nodiscard]] CONFMAN_DECL bool read_large(std::size_t missing, std::size_t arrived);
  [[nodiscard]] CONFMAN_DECL std::size_t receive(std::size_t most);
  [[nodiscard]] CONFMAN_DECL std::size_t backlog_room() const noexcept;
  CONFMAN_DECL void count_unread();
  [[nodiscard]] CONFMAN_DECL bool serve_task();
  [[nodiscard]] CONFMAN_DECL bool serve_backlog();
  [[nodiscard]] CONFMAN_DECL bool serve_arrival();
  [[nodiscard]] CONFMAN_DECL bool serve_urgent(const request_head& head);
  [[nodiscard]] CONFMAN_DECL bool serve_next(request_reader& from);
  [[nodiscard]] CONFMAN_DECL failure admit(const request_head& head);
  [[nodiscard]] CONFMAN_DECL bool has_room() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool fits(std::size_t answer_bytes) const noexcept;
  [[nodiscard]] CONFMAN_DECL bool release_answer();
  CONFMAN_DECL void count_unsent() noexcept;
  CONFMAN_DECL void write();
  CONFMAN_DECL void wrote(std::size_t bytes) noexcept;

  [[nodiscard]] bool serves() const noexcept { return state_ == state::greeting || state_ == state::open; }
  [[nodiscard]] bool waits_for(work_class kind) const noexcept {
    return waits_for_share_[static_cast<std::size_t>(kind)];
  }
  // A renewal's answer must not wait for the share of a large answer before it.
  [[nodiscard]] bool paces_writes() const noexcept {
    return large_unsent_ && !renewal_unsent_ && state_ == state::open;
  }

  const std::uint64_t number_;
  connection_ticket ticket_;
  const std::unique_ptr<byte_stream> stream_;
  const host_port peer_;
  caller who_;
  control::rights rights_;
  control::skipped_checks skipped_ = control::skipped_checks::none;
  usage used_;
  std::optional<early_session> early_session_;

  request_reader reader_;
  request_reader backlog_;  // It has only complete requests, which precede those of reader_.
  quota_guard unread_ = take(resource::request_bytes, 0);
  quota_guard large_unread_ = take(resource::large_request_bytes, 0);
  quota_guard backlog_bytes_ = take(resource::backlog_bytes, 0);
  std::size_t since_progress_ = 0;  // The bytes of the incoming request since heard_at_.

  std::string sending_;  // It does not change until all of it is sent.
  std::size_t sent_ = 0;
  std::string next_;  // The bytes to send after sending_.
  // These answers follow next_ once there is room. Until then they share their values with the map.
  std::list<held_answer> held_;
  quota_guard unsent_ = take(resource::answer_bytes, 0);

  std::map<std::uint64_t, std::shared_ptr<task>> tasks_;
  std::list<std::weak_ptr<task>> scheduled_;

  loop_time since_;              // The start of this state. The states before `open` count as one.
  loop_time heard_at_ = since_;  // The arrival of a whole request, or of progress_bytes of one.
  loop_time wrote_at_ = since_;  // The last write, or the last time with nothing to write.
  loop_time turn_at_ = since_;   // The start of the last turn, or of the handshake.
  std::uint16_t version_ = 0;
  state state_ = state::silent;
  work_class class_ = work_class::ordinary;  // Its small requests and its tasks belong to this class.
  std::optional<work_class> granted_;        // The scheduler has started the current turn for this class.
  std::array<bool, work_class_count> waits_for_share_{};
  std::uint8_t reads_ahead_ = free_reads_ahead;
  bool posted_ = false;
  bool in_turn_ = false;
  bool readable_ = false;  // The stream may have bytes to read.
  bool waits_for_bytes_ = false;
  bool input_ended_ = false;  // The connection closes once the backlog is served.
  bool writing_ = false;
  bool large_unsent_ = false;
  bool renewal_unsent_ = false;
  bool finishing_ = false;
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/connection.ipp"
#include "confman/detail/service/impl/turns.ipp"
#endif
