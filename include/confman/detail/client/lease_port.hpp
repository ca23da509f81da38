// A lease_port gives a client's lock_core its leases and keeps them alive. It has no threads, clocks or I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/client/core.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/locks/lock_port.hpp"

namespace confman::detail {

// A lease belongs to whoever knows its secret, so any member serves it. Only the loop's thread may use the
// port, and a shared_ptr must own it.
class lease_port final : public lock_port, public std::enable_shared_from_this<lease_port> {
 public:
  // The port calls `on_loss` after it has given up leases.
  CONFMAN_DECL lease_port(std::shared_ptr<client_core> core, std::function<void()> on_loss);

  CONFMAN_DECL void open_lease(std::chrono::milliseconds time_to_live, lease_holder holder,
                               open_handler done) override;
  CONFMAN_DECL void close_lease(const lease_state& ended) override;
  CONFMAN_DECL void commit(const lease_state& owner, const transaction& changes,
                           commit_handler done) override;
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<void> await_turn(const lease_state& owner,
                                                              const std::string& lock,
                                                              const std::string& place,
                                                              std::uint64_t revision, bool wait,
                                                              turn_handler done) override;
  [[nodiscard]] CONFMAN_DECL failure explain_timeout(std::string_view lock, std::string_view place,
                                                     std::chrono::milliseconds wait) override;
  void on_announcement(const std::string& key, const announcement_news& news) override {
    if (core_->on_announcement) core_->on_announcement(key, news);
  }

  // Gives up all leases, and neither renews nor closes them.
  CONFMAN_DECL void abandon_leases();

 private:
  class lease_call;
  class opening_call;

  // The times are on the boot clock.
  struct lease {
    protocol::lease_name name{};
    std::shared_ptr<lease_state> state{};
    boot_time earliest{};  // From then on it joins the renewal of another lease.
    boot_time due{};
    std::weak_ptr<member_link> asked{};  // This link has not confirmed the latest renewal.
  };
  using lease_list = std::vector<std::shared_ptr<lease_state>>;

  [[nodiscard]] CONFMAN_DECL lease* find(const lease_state& state);
  // Starts a call about `owner`, which fails with session_expired if that lease was abandoned.
  CONFMAN_DECL void start(const std::shared_ptr<lease_call>& call, const lease* owner);
  CONFMAN_DECL void opened(const protocol::lease_secret& secret, std::shared_ptr<lease_state> state,
                           boot_time sent);
  CONFMAN_DECL void leases_changed();
  CONFMAN_DECL void schedule();
  CONFMAN_DECL void renew();
  CONFMAN_DECL void send_renewal(client_link& link, const lease_list& states);
  CONFMAN_DECL void renewed(const lease_list& states, std::vector<std::uint64_t>& alive, boot_time sent);

  const std::shared_ptr<client_core> core_;
  event_loop& loop_;
  const std::function<void()> on_loss_;
  std::map<std::uint64_t, lease> leases_;  // The key is the lease's id.
  std::unique_ptr<loop_timer> timer_;
  std::weak_ptr<client_call> latest_write_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/lease_port.ipp"
#endif
