// Locks that this member takes for its clients.
#pragma once

#include <memory>
#include <utility>

#include "confman/detail/service/served_map.hpp"
#include "confman/lock.hpp"

namespace confman::detail {

class lock_of_client final : public service::client_lock {
 public:
  explicit lock_of_client(held_lock&& lock) : lock_(std::move(lock)), work_(lock_.place_->begin_work()) {}

  [[nodiscard]] std::uint64_t fence() const noexcept override { return lock_.fence(); }
  [[nodiscard]] std::string_view place() const noexcept override { return lock_.key(); }
  [[nodiscard]] std::uint64_t revision() const noexcept override { return lock_.revision(); }
  [[nodiscard]] std::chrono::nanoseconds time_to_live() const noexcept override {
    return lock_.place_->lease->time_to_live();
  }
  [[nodiscard]] std::chrono::nanoseconds left() const noexcept override { return lock_.place_->left(); }

 private:
  held_lock lock_;
  std::shared_ptr<void> work_;
};

class client_lock_answer final : public completion<held_lock> {
 public:
  explicit client_lock_answer(std::shared_ptr<service::lock_request> request)
      : request_(std::move(request)) {}
  void finish(failure error, held_lock lock) override {
    const std::unique_ptr<client_lock_answer> self(this);
    request_->done(error, error ? nullptr : std::make_shared<lock_of_client>(std::move(lock)));
  }

 private:
  std::shared_ptr<service::lock_request> request_;
};

CONFMAN_DECL void lock_for_client(const std::shared_ptr<lock_manager>& manager,
                                  const std::shared_ptr<service::lock_request>& request) {
  manager->start();
  lock_options how;
  how.time_to_live = request->time_to_live;
  how.wait = request->wait;
  how.who = request->who;
  const std::uint64_t number = manager->next_number();
  manager->ask(number, request->key, std::move(how), lock_use::client, *new client_lock_answer(request), {});
  request->on_cancel([weak = std::weak_ptr(manager), number] {
    if (const std::shared_ptr<lock_manager> there = weak.lock()) there->cancel(number);
  });
}

}  // namespace confman::detail
