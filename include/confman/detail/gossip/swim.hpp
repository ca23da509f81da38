// This state machine runs SWIM (Das, Gupta and Motivala, 2002) among relays. It does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/gossip/message.hpp"
#include "confman/detail/gossip/phi_accrual.hpp"
#include "confman/detail/gossip/source_table.hpp"

namespace confman::detail::gossip {

// All other times are multiples of `period`: docs/format/gossip.md.
struct swim_options {
  duration period = std::chrono::seconds(1);  // a relay probes one other in this time; at least 1 ms
  std::size_t max_sources = 1024;             // entries of the table, tombstones included
};

struct envelope {
  std::string to;  // an address
  message body;
};

// A relay's part in the gossip, or, without an address, a member's: a member takes what relays tell it and
// answers them, but probes nobody, is probed by nobody, and sends nothing unasked.
//
// Each message has at most one answer, which receive() returns at once. So a carrier needs only requests:
// send each envelope as one, give it to the peer's receive(), and give the answer, if any, to this receive().
// A carrier may lose, repeat, delay and reorder messages, and needn't report that it did.
//
// Not thread-safe. `now` never goes back.
class swim {
 public:
  // `address`: where this relay listens, or empty on a member. `seed`: differs between processes.
  CONFMAN_DECL swim(cluster_id cluster, std::string address, std::uint64_t seed, instant now,
                    const swim_options& options = {});

  // Sets this relay's offer; it begins without one. Cheap, so call it at each change: the others are
  // told at most once a period, and of the room only when it has ended, begun, halved or doubled.
  CONFMAN_DECL void describe(std::string_view prefix, std::uint32_t depth, std::uint32_t room);
  // The members' addresses. Relays that know no other, or only those on their side of a healed partition,
  // find each other there. All relays together ask each member about once in five periods.
  CONFMAN_DECL void set_members(std::vector<std::string> addresses);
  // Exchanges tables with this relay or member at the next tick: call it with each new source.
  CONFMAN_DECL void meet(std::string address);
  // Tells a few others that this relay ends. Afterwards it sends and answers nothing.
  CONFMAN_DECL void leave();

  // A message or an answer came. Returns the answer to it. Messages of other clusters are ignored.
  [[nodiscard]] CONFMAN_DECL std::optional<message> receive(const message& m, instant now);
  // Does what is due. Call it at next_tick(), which any other call may move; more often does no harm. A
  // member needs no timer, if it calls this before sample().
  CONFMAN_DECL void tick(instant now);
  [[nodiscard]] CONFMAN_DECL instant next_tick() const noexcept;
  // The messages to send. Take them after each receive(), tick() and leave().
  [[nodiscard]] std::vector<envelope> take_outgoing() { return std::exchange(outgoing_, {}); }

  // Up to `count` other relays that are alive and hold all of `prefix`, drawn anew each time: those with room
  // first, and among them the shallow ones.
  [[nodiscard]] std::vector<source> sample(std::string_view prefix, std::size_t count) {
    return table_.sample(prefix, count, random_);
  }
  // All other relays that are known.
  [[nodiscard]] const source_table& table() const noexcept { return table_; }
  // This relay's news about itself.
  [[nodiscard]] const rumour& self() const noexcept { return self_; }

 private:
  // A probe of this relay's own.
  struct probe {
    std::string target;
    instant began, due;
    enum class stage : std::uint8_t { direct, indirect, failed } at = stage::direct;
    std::uint64_t incarnation = 0;  // the target's when the probe began
    bool last = false;     // the target is a suspect whose time is up: it is dead if this probe fails
    bool excused = false;  // its time was extended once
  };
  // A probe for another relay.
  struct indirect_probe {
    std::string target, asker;
    std::uint64_t sequence = 0;  // the asker's
    instant until;
  };

  [[nodiscard]] bool passive() const noexcept { return self_.who.address.empty(); }
  [[nodiscard]] CONFMAN_DECL message compose(message_kind kind, std::string_view to, std::uint64_t sequence,
                                             std::string_view subject);
  CONFMAN_DECL void send(const std::string& to, message_kind kind, std::uint64_t sequence = 0,
                         std::string_view subject = {});
  [[nodiscard]] CONFMAN_DECL message compose_table(message_kind kind, const message* theirs);
  CONFMAN_DECL void learn(const rumour& heard, const message& in, instant now);
  CONFMAN_DECL void refute(const rumour& heard);
  CONFMAN_DECL void on_ack(const message& m, instant now);
  CONFMAN_DECL void on_probe_for(const message& m, instant now);
  CONFMAN_DECL void begin_period(instant now);
  CONFMAN_DECL void announce();
  CONFMAN_DECL void exchange_tables();
  CONFMAN_DECL void judge_suspects(instant now);
  CONFMAN_DECL void begin_probe(const std::string& target, bool last, instant now);
  CONFMAN_DECL void advance(std::uint64_t sequence, probe& p, instant now);

  cluster_id cluster_;
  swim_options options_;
  random_source random_;
  rumour self_;
  source offer_;  // what describe() was told last
  source_table table_;
  phi_accrual round_trips_, refutations_;
  std::vector<std::string> members_, round_;  // round_: whom this round has yet to probe
  std::string to_meet_;
  std::map<std::uint64_t, probe> probes_;
  std::map<std::uint64_t, indirect_probe> indirect_probes_;
  std::vector<envelope> outgoing_;
  std::uint64_t sequence_;
  instant now_, next_period_;
  bool learning_ = true;  // the last exchange of tables named relays that were not known
};

}  // namespace confman::detail::gossip

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/gossip/impl/swim.ipp"
#endif
