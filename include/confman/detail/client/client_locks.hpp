// A client's lock manager runs a lock_router on the client's thread.
#pragma once

#include <asio/any_io_executor.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/lock_router.hpp"
#include "confman/detail/locks/lock_manager.hpp"

namespace confman::detail {

class client_locks final : public lock_manager {
 public:
  // `calls` is the context of `callbacks` if the client owns that context, and otherwise null.
  client_locks(std::shared_ptr<client_engine> of, asio::any_io_executor callbacks,
               std::shared_ptr<owned_context> calls)
      : lock_manager(std::nullopt),
        engine_(std::move(of)),
        calls_(std::move(calls)),
        application_(std::move(callbacks)) {}

  [[nodiscard]] const std::shared_ptr<client_engine>& engine() const noexcept { return engine_; }
  // Makes report() also call `on_event`, on the client's executor. Call this before any other function.
  void also_report_to(std::function<void(const failure&)> on_event) { on_event_ = std::move(on_event); }
  // Makes the engine keep this object until it is closed, and end the locks then. Call this once.
  void attach() {
    engine_->before_close([self = shared_from_this(), this] { end_here(); });
  }

  [[nodiscard]] bool forked() const noexcept override { return engine_->forked(); }
  void start() override {
    if (const failure error = engine_->start_thread(); error && !engine_->closed())
      throw failure_exception(error);
  }
  [[nodiscard]] asio::any_io_executor application() const override {
    try {
      if (calls_) (void)calls_->start();
    } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): the next use tries again
    }
    return application_;
  }
  void report(const failure& event) override {
    if (forked()) return;
    engine_->core()->log(severity::warning, event);
    if (on_event_) engine_->call_application([tell = on_event_, event] { tell(event); });
  }

 private:
  [[nodiscard]] event_loop& loop() noexcept override { return engine_->core()->loop(); }
  void post(std::function<void()> work) override { engine_->post(std::move(work)); }
  [[nodiscard]] std::shared_ptr<lock_backend> make_backend(
      std::function<void(const failure&)> on_problem) override {
    return lock_router::make(engine_->core(), std::move(on_problem));
  }

  const std::shared_ptr<client_engine> engine_;
  const std::shared_ptr<owned_context> calls_;
  const asio::any_io_executor application_;
  std::function<void(const failure&)> on_event_;
};

}  // namespace confman::detail
