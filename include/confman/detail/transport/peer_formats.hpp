// Chooses the format of each message for a custom transport, which may negotiate nothing (ADR 34).
#pragma once

#include <map>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/config.hpp"

namespace confman::detail {

// Sits between a member and its custom transport. Members announce the format that they read in spare bits of
// a heartbeat's round, which 0.1.0 and 0.2.0 return unchanged. For a peer that announces nothing,
// message::reads shows the format. docs/format/protocol.md specifies the rule.
//
// This class has no I/O and is not thread-safe.
class peer_formats {
 public:
  // `reads` is the newest format of this member.
  explicit peer_formats(format_number reads = newest_format) : reads_(reads) {}

  // Messages of other clusters say nothing about the peers. Call this before received().
  void start(cluster_id cluster) noexcept { cluster_ = cluster; }
  // Prepares a message, so that encode_message() without a format writes what the peer can read. Returns
  // false if the peer does not know this type of message.
  [[nodiscard]] CONFMAN_DECL bool sending(message& m);
  // Removes the announcement from a message. Sets m.reads to the sender's format, or to 0 if the message does
  // not show it.
  CONFMAN_DECL void received(message& m);
  // The peer may restart as another release.
  CONFMAN_DECL void unreachable(node_id id);
  CONFMAN_DECL void remove(node_id id);
  // The cluster writes this format, so every member reads it.
  void require(format_number format) noexcept { required_ = format; }

 private:
  struct peer {
    format_number format = 0;     // It is 0 while unknown.
    bool announces = false;       // The peer is newer than 0.2.0, and has a custom transport.
    bool alive = false;           // It sends other messages, but does not answer heartbeats.
    unsigned unanswered = 0;      // This counts heartbeats.
    unsigned votes = 0;           // This counts the votes sent since the peer last showed its format.
    term_t announced_in;          // The peer led this term, and its heartbeats had an announcement.
    format_number as_leader = 0;  // Those heartbeats announced this format.
  };

  [[nodiscard]] CONFMAN_DECL format_number usual_format(const peer& p) const noexcept;
  [[nodiscard]] CONFMAN_DECL format_number heartbeat_format(peer& p, heartbeat& beat) const;
  [[nodiscard]] CONFMAN_DECL format_number vote_format(peer& p, term_t term) const;
  CONFMAN_DECL void learn(message& m, format_number announced);

  format_number reads_;
  cluster_id cluster_;
  format_number required_ = oldest_format;
  format_number old_release_ = 0;  // The latest peer without an announcement wrote this format.
  std::map<node_id, peer> peers_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/peer_formats.ipp"
#endif
