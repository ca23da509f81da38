// Resolves host names without blocking the caller.
#pragma once

#include <asio/any_io_executor.hpp>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "confman/error.hpp"
#include "confman/transport/host_addresses.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman::detail {

// A thread of the transport's own that gets no memory tries again after so long.
inline constexpr std::chrono::milliseconds pause_without_memory{10};

// The longest that listen() blocks its caller. /etc/hosts and a nearby name server answer sooner.
inline constexpr std::chrono::milliseconds own_name_timeout{200};

// Each look-up has a thread of its own, so that a slow name holds up no other. A look-up can't be cancelled:
// its thread is left alone, and finds in the box that it shares with this object whether anybody still
// listens. Used on the executor only.
//
// Invariants:
//   1. at most one look-up of a name is under way.
//   2. once stop() has returned, no thread touches the executor or calls anything.
class name_lookup : public std::enable_shared_from_this<name_lookup> {
 public:
  using answer = result<host_addresses>;
  using listener = std::function<void(const answer&)>;

  CONFMAN_DECL name_lookup(asio::any_io_executor executor, host_lookup look_up);

  // Calls `then` on the executor when the look-up of this host has ended, which may take very long; never
  // after stop(), nor when `owner` has gone. What it gets is an error or at least one address.
  CONFMAN_DECL void ask(const std::string& host, std::weak_ptr<const void> owner, listener then);
  // The same for a caller that can wait a moment. Nothing: it is still under way.
  [[nodiscard]] CONFMAN_DECL std::optional<answer> ask_briefly(const std::string& host,
                                                               std::chrono::milliseconds timeout);
  // What the last successful look-up found; empty if there was none. With the system's resolver, a name's
  // first look-up here inherits the addresses that another object of this process has found.
  [[nodiscard]] CONFMAN_DECL host_addresses last_good(const std::string& host) const;
  // Returns last_good(), unless the name server has since said that the name does not exist. Its address may
  // then belong to somebody else.
  [[nodiscard]] CONFMAN_DECL host_addresses still_good(const std::string& host) const;
  // Returns whether a look-up has ended, and the name leads to no other machine.
  [[nodiscard]] CONFMAN_DECL bool leads_nowhere(const std::string& host) const;
  CONFMAN_DECL void stop();

 private:
  struct box {
    std::mutex mutex;
    std::condition_variable filled;
    asio::any_io_executor executor;         // guarded by mutex; empty: nobody listens any more
    std::map<std::string, answer> answers;  // guarded by mutex: not yet delivered
  };
  struct waiter {
    std::weak_ptr<const void> owner;
    listener then;
  };
  struct name {
    bool under_way = false;
    bool has_ended = false;
    bool withdrawn = false;  // The name server's last answer had no address.
    host_addresses good;
    std::vector<waiter> waiting;
  };

  name& entry_of(const std::string& host);
  void begin(const std::string& host);
  static void put(const std::shared_ptr<box>& into, const std::weak_ptr<name_lookup>& owner,
                  const std::string& host, answer found);
  void deliver();

  const bool asks_system_;
  host_lookup look_up_;
  std::shared_ptr<box> box_;
  std::map<std::string, name> names_;
};

// getaddrinfo(), blocking.
[[nodiscard]] CONFMAN_DECL result<host_addresses> look_up_host(const std::string& host);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/name_lookup.ipp"
#endif
