// Where one peer may be.
#pragma once

#include <algorithm>
#include <asio/ip/address.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman::detail {

// Several sources say where a peer is, and any of them may be out of date: the members' list of the cluster,
// the options, the peer itself, and where its connections come from. All are tried; a peer proves who it is.
// Free of I/O. Not thread-safe.
class peer_addresses {
 public:
  peer_addresses() = default;
  explicit peer_addresses(host_port configured) : configured_(std::move(configured)) {}

  // Takes the address from add_peer(). False: it is the same as before.
  bool told(host_port address) {
    if (told_ == address) return false;
    left_ = std::exchange(told_, std::move(address));
    return true;
  }
  // Takes the address from the peer's hello, on a connection from `from`. False: that adds nothing new.
  bool heard(const host_port& advertised, const asio::ip::address& from) {
    const std::optional<asio::ip::address> ip = numeric_address(advertised.host);
    if (advertised.port == 0) return false;
    const bool nowhere = ip && ip->is_unspecified();
    const host_port seen{from.to_string(), advertised.port};
    const std::vector<host_port> before = all();
    // It was where the list has it, and has moved on: maybe back to where it was before.
    if (!nowhere && advertised_ == told_ && advertised != advertised_) left_.reset();
    if (!nowhere) advertised_ = advertised;
    seen_ = seen;
    return all() != before;
  }

  // Each once, the most trustworthy first.
  [[nodiscard]] std::vector<host_port> all() const {
    std::vector<host_port> list;
    for (const auto* source : {&told_, &configured_, &advertised_, &seen_})
      if (*source && std::find(list.begin(), list.end(), **source) == list.end()) list.push_back(**source);
    return list;
  }

  // An address that nobody wrote anywhere: that nobody is there is no news.
  [[nodiscard]] std::optional<host_port> guess() const {
    return seen_ == told_ || seen_ == configured_ || seen_ == advertised_ ? std::nullopt : seen_;
  }

  // Whether the members' list should have this address, at which the peer has just answered. `silent`: where
  // the list has it, nobody answered.
  [[nodiscard]] bool is_news(const host_port& reached, bool silent) const {
    if (!told_ || reached == *told_) return false;
    // The list was changed ahead of a move that hasn't come yet.
    if (left_ == reached) return false;
    return advertised_ == reached || (silent && configured_ == reached);
  }
  [[nodiscard]] const std::optional<host_port>& in_list() const noexcept { return told_; }

 private:
  std::optional<host_port> told_;
  std::optional<host_port> left_;  // what told_ was before, until the peer has been there and goes on
  std::optional<host_port> configured_;
  std::optional<host_port> advertised_;
  std::optional<host_port> seen_;
};

}  // namespace confman::detail
