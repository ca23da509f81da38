// A running_node is the member, reader or client behind a confman_node.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "callback_gate.hpp"
#include "calls.hpp"
#include "confman/client.hpp"
#include "confman/lock.hpp"
#include "confman/node.hpp"
#include "confman/reader.hpp"

namespace confman::detail::c_api {

// A shared_ptr must own it. Thread safety: Any thread may call stop() and kind(), and the other functions
// while it has a `use`.
class running_node : public std::enable_shared_from_this<running_node> {
 public:
  // A use keeps stop() from destroying the map or the client. Its constructor throws once stop() has begun.
  class use {
   public:
    explicit use(std::shared_ptr<running_node> of);
    use(const use&) = delete;
    use& operator=(const use&) = delete;
    ~use() { of_->leave(); }
    [[nodiscard]] running_node& operator*() const noexcept { return *of_; }

   private:
    const std::shared_ptr<running_node> of_;
  };

  running_node(std::shared_ptr<callback_gate> gate, node_config config, settings& attached);
  running_node(std::shared_ptr<callback_gate> gate, client_options options);
  // Takes over the node of `inherited` in a forked child. After an exception, `inherited` still has it.
  explicit running_node(running_node* inherited);

  void stop() noexcept;

  [[nodiscard]] confman_node_kind kind() const noexcept { return kind_; }
  [[nodiscard]] bool ready();
  [[nodiscard]] bool is_inherited() const noexcept { return process_.forked_since(); }
  [[nodiscard]] bool has_values() const { return node_ && node_->has_values(); }
  [[nodiscard]] membership_status membership() const {
    return node_ ? node_->membership() : membership_status();
  }
  void wait_until_ready(std::chrono::milliseconds limit);

  // Exactly one of map() and as_client() is not null.
  [[nodiscard]] any_config_map* map() noexcept { return node_ ? &node_->map() : nullptr; }
  [[nodiscard]] client* as_client() noexcept { return client_ ? &*client_ : nullptr; }
  [[nodiscard]] reader* as_reader() noexcept { return node_ ? node_->as_reader() : nullptr; }
  // Calls `call` with the map or the client, whose operations have the same form.
  template <class Call>
  auto with_store(Call call) {
    return node_ ? call(node_->map()) : call(*client_);
  }

  // Returns the entry of a lock's holder. Throws failure_exception.
  [[nodiscard]] std::optional<map_entry> holder(std::string_view key);

  // Throws if this is a reader that can never hold the key, or any key with the prefix. It would otherwise
  // answer that there is none.
  void require_in_reach(std::string_view key, bool is_prefix = false) const;
  // Returns a function that passes a call through `gate`, and logs its exception.
  [[nodiscard]] auto caller(std::shared_ptr<callback_gate> gate) const {
    return [own = std::move(gate), log = client_log_](const auto& call) {
      try {
        own->pass(call);
      } catch (...) {
        if (!log) throw;  // A map logs it.
        log({severity::warning, event_kind::host, errc::bad_value,
             "a callback threw an exception: " + what_was_thrown()});
      }
    };
  }
  // Returns a gate for the callback of a watch or lock.
  [[nodiscard]] std::shared_ptr<callback_gate> new_gate() const {
    return std::make_shared<callback_gate>(gate_);
  }

 private:
  // A client learns of its readiness by asking for a member's status.
  struct probe {
    std::atomic<bool> pending{false}, succeeded{false};
  };

  void leave() noexcept;
  void end() noexcept;

  const std::shared_ptr<callback_gate> gate_;
  confman_node_kind kind_;
  std::string reach_ = "/";
  const fork_mark process_;
  const std::shared_ptr<probe> probe_;
  const std::function<void(const event&)> client_log_;
  std::optional<node> node_;
  std::optional<client> client_;
  std::atomic<std::size_t> uses_{0};
  std::atomic<bool> stopping_{false};
  std::mutex mutex_;
  std::condition_variable changed_;  // It is notified when the last use ends after stop(), and with ended_.
  bool ended_ = false;
  // A reader's client outlasts the reader's stop, so end() cancels the calls with these numbers.
  std::list<std::uint64_t> holder_calls_;
};

}  // namespace confman::detail::c_api

struct confman_node {
  std::shared_ptr<confman::detail::c_api::running_node> running;
};

struct confman_settings {
  std::shared_ptr<confman::settings> group = std::make_shared<confman::settings>();
};

struct confman_lock {
  std::shared_ptr<confman::detail::c_api::callback_gate> gate;
  confman::client_lock held;  // It also wraps the lock of a map.
};

namespace confman::detail::c_api {

// Runs the body of a C function that calls a node.
template <class Body>
int attempt_on(const char* function, confman_node* handle, Body body) noexcept {
  return attempt(function, [&] {
    const running_node::use active(required(handle, "node")->running);
    body(*active);
  });
}

}  // namespace confman::detail::c_api
