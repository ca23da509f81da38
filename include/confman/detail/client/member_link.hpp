// A link is a client's connection to one member. It resolves, connects, handshakes, and exchanges frames.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

#include "confman/config.hpp"
#include "confman/detail/client/member_roster.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/detail/transport/framing.hpp"

namespace confman::detail {

// It has no timers: its owner bounds every wait by close(). Only the loop's thread may use it.
class member_link : public std::enable_shared_from_this<member_link> {
 public:
  // Never called inside a function of the link, nor after close().
  class listener {
   public:
    // The first one is the welcome.
    virtual void on_answer(member_link& from, protocol::answer&& answer) = 0;
    // The link is closed. `why` calls the member "it".
    virtual void on_lost(member_link& which, failure why) = 0;

   protected:
    ~listener() = default;
  };

  // A request without its last answer.
  struct asked {
    std::uint64_t call = 0;  // 0: nobody waits for it
    std::size_t bytes = 0;
    client_time at{};
    bool lasts = false;    // a watch or lock: it is no sign of trouble if no answer comes
    bool listing = false;  // the member keeps a state of the map for it
    bool direct = false;   // it lasts, and its sender notices a silent member without pings
    std::optional<std::uint32_t> partition{};  // It waits for this partition; see has_room_in().
  };

  CONFMAN_DECL member_link(event_loop& on, std::shared_ptr<listener> to, known_member& whom);

  // Precondition: parse_address() takes the member's address. `turn`: which of a name's addresses is first.
  CONFMAN_DECL void dial(std::shared_ptr<security> tls, const protocol::hello& greeting, std::size_t turn);
  // Dials the numeric address at which `other` has reached the same member.
  CONFMAN_DECL void dial_beside(member_link& other, std::shared_ptr<security> tls,
                                const protocol::hello& greeting);
  CONFMAN_DECL void close() noexcept;

  // These queue a frame, and flush() sends what is queued. ask() returns the request's id.
  CONFMAN_DECL std::uint64_t ask(const protocol::request_body& request, asked note);
  CONFMAN_DECL void tell(std::uint64_t id, const protocol::request_body& about_it);
  CONFMAN_DECL void ping(client_time now);
  CONFMAN_DECL void flush();

  // Null: it was forgotten.
  [[nodiscard]] CONFMAN_DECL asked* find(std::uint64_t id);
  CONFMAN_DECL void forget(std::uint64_t id);
  // Whether one more would be within the member's bounds.
  [[nodiscard]] CONFMAN_DECL bool has_room(std::size_t bytes) const noexcept;
  // A partition gets no more of those bounds than is still free, so that partitions without a leader leave
  // room for the others. Precondition: has_room().
  [[nodiscard]] CONFMAN_DECL bool has_room_in(std::uint32_t partition) const noexcept;
  [[nodiscard]] std::size_t requests() const noexcept { return requests_; }  // without those that last
  [[nodiscard]] std::size_t listings() const noexcept { return listings_; }
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }
  [[nodiscard]] const std::map<std::uint64_t, asked>& unanswered() const noexcept { return asked_; }
  // Returns whether a request other than a direct one is unanswered.
  [[nodiscard]] bool busy() const noexcept { return asked_.size() > direct_; }
  // Returns the time at which the oldest pending request was made.
  [[nodiscard]] std::optional<client_time> oldest_request() const noexcept {
    return requests_ != 0 ? std::optional(oldest_->second.at) : std::nullopt;
  }

  // Nothing: no ping is under way. Else its beginning, or the member's last sign of life if that is later.
  [[nodiscard]] std::optional<client_time> silent_since() const noexcept {
    return pinging_ ? std::optional(alive_at_) : std::nullopt;
  }
  [[nodiscard]] client_time pinged_at() const noexcept { return pinged_at_; }
  // Of the answer that is arriving.
  [[nodiscard]] std::size_t arriving_bytes() const noexcept { return arriving_; }
  [[nodiscard]] bool has_unsent() const noexcept { return !outbox_.empty(); }
  // These count the bytes since the connection began.
  [[nodiscard]] std::uint64_t queued() const noexcept { return queued_; }
  [[nodiscard]] std::uint64_t written() const noexcept { return written_; }
  [[nodiscard]] bool opened() const noexcept { return open_; }
  [[nodiscard]] bool welcomed() const noexcept { return welcomed_; }
  [[nodiscard]] std::size_t address_count() const noexcept { return stream_->address_count(); }
  [[nodiscard]] const protocol::welcome& welcome() const noexcept { return welcome_; }
  // Returns whom the peer's certificate names, or null without TLS.
  [[nodiscard]] const tls_identity* peer() const noexcept { return stream_->peer(); }
  [[nodiscard]] bool certificate_replaced() const { return stream_->certificate_replaced(); }

  known_member& member;
  // The owner sets these before it dials.
  bool takes_relays = false;     // The owner is a reader.
  bool may_be_starting = false;  // A proxy may accept the connection and close it while the member is down.

 private:
  static constexpr std::size_t chunk_bytes = std::size_t{256} << 10;

  CONFMAN_DECL void connect(const host_port& to, std::size_t turn, std::shared_ptr<security> tls);
  CONFMAN_DECL void read();
  CONFMAN_DECL void on_read(std::size_t size);
  CONFMAN_DECL void on_frame(const frame& f);
  CONFMAN_DECL void on_write(std::size_t size);
  CONFMAN_DECL void broken(failure why);
  CONFMAN_DECL void lose(failure why);

  std::shared_ptr<listener> listener_;  // null: closed
  const event_loop& loop_;
  const std::unique_ptr<byte_stream> stream_;
  bool open_ = false;
  bool heard_ = false;  // anything at all
  bool welcomed_ = false;
  protocol::welcome welcome_;
  frame_reader reader_;
  std::size_t arriving_ = 0;

  std::deque<std::string> outbox_;
  std::size_t front_written_ = 0;
  bool writing_ = false;
  std::uint64_t queued_ = 0;  // bytes since the beginning, as is the next
  std::uint64_t written_ = 0;

  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, asked> asked_;
  std::map<std::uint64_t, asked>::const_iterator oldest_;  // It is valid unless requests_ is 0.
  std::size_t requests_ = 0;
  std::size_t direct_ = 0;
  std::size_t listings_ = 0;
  std::size_t bytes_ = 0;
  struct partition_load {
    std::size_t requests = 0, bytes = 0;
  };
  std::map<std::uint32_t, partition_load> loads_;

  std::uint64_t pinging_ = 0;    // its id
  std::uint64_t ping_ends_ = 0;  // its place in what is queued
  client_time pinged_at_{};
  client_time alive_at_{};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/member_link.ipp"
#endif
