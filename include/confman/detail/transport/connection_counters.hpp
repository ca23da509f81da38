// What the connections of one member count for its metrics.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string_view>
#include <system_error>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Why a connection, of a member or of a client, was not let in.
enum class refusal_reason : std::uint8_t {
  busy,          // too many connections or handshakes
  silent,        // it didn't say in time who it is
  certificate,   // none, not valid, not trusted, or of somebody else
  tls_mismatch,  // plain text against TLS, either way
  stranger,      // of another cluster, or no member
  not_allowed,   // a client, where none or not this one is served
  protocol,      // anything else: no confman, or no version in common
};
// By the number of the reason.
inline constexpr std::array<std::string_view, 7> refusal_reason_names{
    "busy", "silent", "certificate", "tls_mismatch", "stranger", "not_allowed", "protocol"};

[[nodiscard]] inline refusal_reason refusal_reason_of(std::error_code code) noexcept {
  if (code == errc::busy) return refusal_reason::busy;
  if (code == errc::timed_out) return refusal_reason::silent;
  if (code == errc::bad_certificate) return refusal_reason::certificate;
  if (code == errc::tls_mismatch) return refusal_reason::tls_mismatch;
  if (code == errc::not_allowed) return refusal_reason::not_allowed;
  if (code == errc::wrong_cluster || code == errc::wrong_node || code == errc::unknown_peer)
    return refusal_reason::stranger;
  return refusal_reason::protocol;
}

// Thread safety: any thread counts, any thread reads.
struct connection_counters {
  // Of the connection on which this member sends to one peer.
  struct link {
    std::atomic<bool> connected{false};
    std::atomic<std::uint64_t> sent_bytes{0};  // of frames, without what TLS adds
  };
  struct peer_figures {
    node_id peer;
    bool connected = false;
    std::uint64_t sent_bytes = 0;
  };

  std::atomic<std::uint64_t> members{0};  // open now, in both directions, guests included
  std::atomic<std::uint64_t> clients{0};  // open now
  std::array<std::atomic<std::uint64_t>, refusal_reason_names.size()> refused{};  // by refusal_reason
  // In seconds since 1970; 0 without TLS.
  std::atomic<std::int64_t> certificate_expiry{0};
  std::atomic<std::int64_t> authority_expiry{0};
  std::atomic<std::int64_t> certificate_issued{0}, authority_issued{0};
  std::atomic<bool> plain_beyond_loopback{false};  // other machines may connect without TLS

  void count_refusal(std::error_code why) noexcept {
    refused[static_cast<std::size_t>(refusal_reason_of(why))].fetch_add(1, std::memory_order_relaxed);
  }

  // The peers of this moment, by id.
  [[nodiscard]] std::vector<peer_figures> peers() const {
    const std::lock_guard lock(mutex_);
    std::vector<peer_figures> all;
    all.reserve(links_.size());
    for (const auto& [peer, one] : links_) all.push_back({peer, one->connected, one->sent_bytes});
    return all;
  }
  [[nodiscard]] std::shared_ptr<link> add_peer(node_id peer) {
    const std::lock_guard lock(mutex_);
    return links_[peer] = std::make_shared<link>();
  }
  void remove_peer(node_id peer) {
    const std::lock_guard lock(mutex_);
    links_.erase(peer);
  }

 private:
  mutable std::mutex mutex_;
  std::map<node_id, std::shared_ptr<link>> links_;
};

}  // namespace confman::detail
