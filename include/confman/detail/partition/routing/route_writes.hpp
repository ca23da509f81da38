// This class numbers writes in a session per partition, and resends them until there is an answer.
#pragma once

#include <bitset>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/base/send_window.hpp"
#include "confman/detail/map/upload_progress.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/partition/routing/route_reads.hpp"

namespace confman::detail {

// A write of one partition. Its key and value have been checked, and are copied.
struct partition_write {
  partition_id partition = 0;
  tick_count deadline = 0;
  command_kind kind = command_kind::transaction;
  std::string_view key;
  std::string_view value;
  std::uint64_t expected = 0;
  bool waits_for_locks = true;  // else a lock in its way ends it with lock_taken
  bool visible = true;          // it ends when the replica here, if there is one, shows it
  caller_session session{};     // For session_open, `expected` is the time to live.
};

// A session is opened by the first write to its partition. Nobody keeps it alive, since that would wake the
// group: when it has been idle for half its time to live, the next write opens another.
class route_writes {
 public:
  // Called once, never inside write(). A result without a version has no entry, and every code but
  // outcome_unknown means that it never will.
  using handler = std::function<void(const stamped_result&)>;

  route_writes(route_links& links, route_reads& reads)
      : links_(links), reads_(reads), calls_(links.random.next()) {}

  [[nodiscard]] std::size_t size() const noexcept { return calls_.size() - window_.in_flight(); }

  CONFMAN_DECL void write(const partition_write& what, handler done);

  CONFMAN_DECL void receive(node_id from, const write_reply& reply);
  // The replica here has changed.
  CONFMAN_DECL void changed(partition_id partition);
  CONFMAN_DECL void unreachable(node_id peer);
  CONFMAN_DECL void tick();

 private:
  static constexpr std::uint64_t session_ttl_ms = 60 * 60 * 1000;

  enum class stage : std::uint8_t {
    opening,     // it opens the session
    uploading,   // the pieces of a large value go first
    piece,       // it sends one piece, once, for the call `whole`
    unnumbered,  // it waits for a session, or for room in it
    writing,
    blocked,  // it waits for a lock to go
    unseen,   // it is done, and waits for the replica here
  };
  struct call;
  struct sent_piece {
    call* request;
    std::size_t number;
    send_window::ticket ticket;
  };
  struct upload {
    shared_bytes value;
    upload_progress progress;
    std::vector<sent_piece> in_flight;
  };
  struct call : route_attempt {
    stage now = stage::unnumbered;
    bool waits_for_locks = false;
    bool visible = false;
    bool of_caller = false;   // The command is complete, so `session` and `sequence` stay 0.
    bool has_upload = false;  // it counts in its session's `uploads`
    bool in_doubt = false;    // a try under the present number may be applied
    errc refusal = errc::no_leader;
    shared_bytes command;
    std::uint64_t session = 0;
    std::uint64_t sequence = 0;  // 0: it has none
    std::size_t bytes_away = 0;
    std::unique_ptr<upload> large;  // a value that goes in pieces
    call* whole = nullptr;          // the write to which a piece belongs
    stamped_result result;
    handler done;
  };
  struct partition_session {
    std::uint64_t id = 0;
    bool opening = false;
    std::int64_t used_at = 0;  // the hybrid time of its latest entry
    std::size_t uploads = 0;   // that this host has under way in the partition
    std::uint64_t next = 1;
    std::uint64_t acknowledged = 1;
    std::bitset<max_kept_answers> ended;  // by sequence, of those from `acknowledged` on
    std::deque<std::uint64_t> unnumbered;
    std::vector<std::uint64_t> unseen;

    [[nodiscard]] bool has_room() const noexcept { return id != 0 && next - acknowledged < max_kept_answers; }
  };

  [[nodiscard]] partition_session& session_of(partition_id partition);
  void number(call& c, command_view command);
  void queue(call& c);
  void drain(partition_id partition);
  void release(call& c);

  [[nodiscard]] bool may_upload(call& c);
  void send_pieces(call& c);
  void piece_applied(call& piece);
  void piece_failed(call& piece, std::error_code why, bool timed_out);
  void drop_pieces(call& c);

  void send(call& c);
  [[nodiscard]] bool has_room(node_id to);
  void transmit(call& c, node_id to, shared_bytes command);
  void returned(call& c);
  void lost(call& c, bool timed_out);

  void refused(call& c, std::error_code why);
  void applied(call& c, const stamped_result& result);
  void take_result(call& c, const stamped_result& result);
  void wait_for_locks(call& c, std::uint64_t refused_at);
  [[nodiscard]] log_index shown(partition_id partition) const noexcept;
  void finish(call& c);
  void fail(call& c, errc why);

  route_links& links_;
  route_reads& reads_;
  route_table<call> calls_;
  std::vector<partition_session> sessions_;
  send_window window_{initial_upload_window, max_upload_window};  // All uploads of this host share it.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/route_writes.ipp"
#endif
