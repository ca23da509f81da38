// A reader's lock manager runs replica_locks on the thread of the reader's client.
#pragma once

#include <asio/any_io_executor.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "confman/detail/client/client_locks.hpp"
#include "confman/detail/locks/lock_manager.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/node_request.hpp"
#include "confman/detail/node/reader/replica_locks.hpp"

namespace confman::detail {

class reader_locks final : public lock_manager {
 public:
  // The node must live until it has closed its client.
  reader_locks(any_node& node, std::shared_ptr<client_locks> of_client)
      : lock_manager(std::nullopt), node_(node), client_(std::move(of_client)) {}

  // Any thread may call it, and must do so before the client is closed.
  using lock_manager::end_soon;

  [[nodiscard]] bool forked() const noexcept override { return client_->forked(); }
  void start() override {
    if (!ended()) client_->start();
  }
  [[nodiscard]] asio::any_io_executor application() const override { return client_->application(); }
  void report(const failure& event) override { client_->report(event); }

 private:
  // A read barrier of the reader that answers on the client's thread. The object deletes itself.
  class barrier final : public node_request, public read_operation {
   public:
    barrier(std::shared_ptr<client_engine> engine, std::function<void(std::error_code)> done)
        : engine_(std::move(engine)), done_(std::move(done)) {}
    void deliver(request_receiver& to) override { to.accept(static_cast<read_operation&>(*this)); }
    void discard() noexcept override { delete this; }
    void abandon() noexcept override { delete this; }
    void complete(std::error_code code) override {
      const std::unique_ptr<barrier> self(this);
      engine_->post([done = std::move(done_), code] { done(code); });
    }

   private:
    const std::shared_ptr<client_engine> engine_;
    std::function<void(std::error_code)> done_;
  };

  void catch_up(std::optional<version> position, std::function<void(std::error_code)> done) {
    barrier& read = *new barrier(client_->engine(), std::move(done));
    read.mode = position ? read_mode::applied_version : read_mode::read_index;
    read.token = position.value_or(version());
    if (const std::error_code refused = node_.send(read)) read.complete(refused);
  }

  [[nodiscard]] event_loop& loop() noexcept override { return client_->engine()->core()->loop(); }
  void post(std::function<void()> work) override { client_->engine()->post(std::move(work)); }
  [[nodiscard]] std::shared_ptr<lock_backend> make_backend(
      std::function<void(const failure&)> on_problem) override {
    return std::make_shared<replica_locks>(
        client_->engine()->core(), client_->backend(),
        [this](std::optional<version> position, std::function<void(std::error_code)> done) {
          catch_up(position, std::move(done));
        },
        std::move(on_problem));
  }

  any_node& node_;
  const std::shared_ptr<client_locks> client_;
};

}  // namespace confman::detail
