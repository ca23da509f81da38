// A client_side does what client_engine does, on the process's only thread. Clients and readers have one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/client/core.hpp"
#include "confman/detail/client/lock_router.hpp"
#include "fleet/users.hpp"

namespace fleet_sim {

[[nodiscard]] inline apply_result outcome_of(const protocol::answer& of_write) {
  const auto* const body = std::get_if<protocol::write_answer>(&of_write.body);
  return body ? body->result : apply_result();
}

class client_side final : private client_owner {
 public:
  client_side(world& in, loop& on, client_options o)
      : core(std::make_shared<client_core>(on, static_cast<client_owner&>(*this), std::move(o))),
        locks(lock_router::make(core, [](const failure&) {})),
        user(in, on, *locks, false),
        w_(in),
        thread_(on) {
    if (w_.tls) count_replacements();
  }

  // `done` runs later, unless the process has crashed.
  std::uint64_t call(call_kind kind, protocol::request_body request, client_core::done_function done,
                     which_member target = {}) {
    const auto later = [this, done = std::move(done)](protocol::answer&& got) {
      thread_.post([this, done, got = std::move(got)]() mutable {
        if (!thread_.ended()) done(std::move(got));
      });
    };
    const std::uint64_t number = core->next_number();
    auto made = std::make_shared<single_call>(kind, std::move(request), later);
    made->target = std::move(target);
    core->submit(number, std::move(made), {});
    return number;
  }
  // Releases the locks and closes the client, as its destructor does.
  void close(std::function<void()> done) {
    if (thread_.ended()) return;
    closed_ = std::move(done);
    user.stop();
    locks->stop();
    core->close();
  }
  // The process has crashed.
  void end() {
    closed_ = nullptr;
    locks->stop();
    core->shut_down();
  }

  const std::shared_ptr<client_core> core;
  const std::shared_ptr<lock_router> locks;
  lock_user user;
  std::function<void(const cluster_memory&)> learned;

 private:
  // Counts the links that end within 100 ms of their planned replacement, so it misses those that must wait.
  void count_replacements() {
    for (const auto& [link, due] : std::exchange(planned_, {}))
      if (link.expired() && due <= thread_.now()) w_.judge.count("connections replaced after a renewal");
    for (client_link* const link : {core->main_link(), core->standby_link()})
      if (link && link->replace_at && *link->replace_at > thread_.now())
        planned_.emplace_back(link->weak_from_this(), *link->replace_at);
    thread_.later(100 * ms, [this] { count_replacements(); });
  }

  void on_event(event what) override { w_.net.trace(thread_.host, "client: {}", what.what); }
  void on_learned(const cluster_memory& known) override { learned(known); }
  void on_closed() override {
    if (closed_) w_.net.after(10 * ms, closed_);
  }

  world& w_;
  loop& thread_;
  std::function<void()> closed_;
  std::vector<std::pair<std::weak_ptr<member_link>, client_time>> planned_;
};

}  // namespace fleet_sim
