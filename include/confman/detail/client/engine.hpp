// The engine runs a client's core on a thread of its own, and hands work over between it and other threads.
#pragma once

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "confman/api/client/options.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/client/core.hpp"
#include "confman/detail/transport/asio_loop.hpp"

namespace confman::detail {

// The thread starts with the first call, and keeps the engine alive until close(). User code never runs on
// it. Any thread may call the public functions.
class client_engine final : public client_dispatcher,
                            private client_owner,
                            public std::enable_shared_from_this<client_engine> {
 public:
  // `calls` is the context of `application` if the client owns that context, and otherwise null.
  CONFMAN_DECL client_engine(client_options o, asio::any_io_executor application,
                             std::shared_ptr<owned_context> calls);

  [[nodiscard]] std::uint64_t next_number() noexcept override { return core_->next_number(); }
  CONFMAN_DECL void submit(std::uint64_t number, call_pointer call, failure wrong) override;
  // The call fails with asio::error::operation_aborted.
  CONFMAN_DECL void cancel(std::uint64_t number) noexcept override;
  CONFMAN_DECL void with(std::uint64_t number, call_visitor work) noexcept override;
  [[nodiscard]] bool forked() const noexcept override { return context_.forked(); }

  // Starts the thread unless it runs. Errors: stopped, process_forked, no_more_threads().
  [[nodiscard]] CONFMAN_DECL failure start_thread();
  // Runs work() on the engine's thread, after all that was submitted before. It does not start the thread,
  // and drops the work after close().
  CONFMAN_DECL void post(std::function<void()> work);
  // Runs work() on a thread of its own, for which close() waits. Errors: those of start_thread().
  [[nodiscard]] CONFMAN_DECL failure run_in_thread(const char* name, std::function<void()> work);
  // Posts `work` to the executor of the client's callbacks.
  CONFMAN_DECL void call_application(std::function<void()> work) noexcept;

  // These call client_core's functions of the same names, but do not start the thread.
  CONFMAN_DECL void hear_of(std::vector<std::string> members);
  CONFMAN_DECL void pin(std::string name, cluster_id id, timeline_id timeline = {});
  // Ends all calls and joins the engine's thread, unless it runs on that thread. Call it at most once.
  CONFMAN_DECL void close();
  // Makes close() begin with `first`, which runs on the engine's thread if that has started. Call this before
  // any other function.
  void before_close(std::function<void()> first) { before_close_ = std::move(first); }

  [[nodiscard]] const client_options& options() const noexcept { return core_->options(); }
  // client_core says which of its functions other threads may call.
  [[nodiscard]] const std::shared_ptr<client_core>& core() const noexcept { return core_; }
  [[nodiscard]] CONFMAN_DECL bool closed() const;
  [[nodiscard]] CONFMAN_DECL version seen() const;
  [[nodiscard]] CONFMAN_DECL failure last_failure() const;
  // Stores the error for last_failure(), and returns it.
  CONFMAN_DECL failure noted(failure error);

 private:
  struct log_gate;
  struct helper {
    std::thread thread;
    std::shared_ptr<std::atomic<bool>> done;
  };
  // It is a new call, or other work.
  struct handover {
    call_pointer call{};
    std::function<void(client_core&)> work{};
  };

  // The caller of these two holds mutex_.
  [[nodiscard]] CONFMAN_DECL failure start();
  CONFMAN_DECL void wake();
  [[nodiscard]] CONFMAN_DECL failure hand_over(handover& what);
  CONFMAN_DECL void tell_if_running(std::function<void(client_core&)> work);

  CONFMAN_DECL void run(asio::io_context& context);
  CONFMAN_DECL void drain();
  CONFMAN_DECL void read_members_file();
  CONFMAN_DECL void write_members_file();

  CONFMAN_DECL void on_event(event what) override;
  void on_failure(const failure& error) override { noted(error); }
  CONFMAN_DECL void on_seen(version at) override;
  CONFMAN_DECL void on_learned(const cluster_memory& memory) override;
  CONFMAN_DECL void on_closed() override;

  owned_context context_{"confman client"};  // It comes first, because the other fields may refer to it.
  const std::shared_ptr<owned_context> calls_context_;
  const std::shared_ptr<log_gate> log_;
  asio_loop loop_;
  std::string members_file_;  // The path is absolute. It is empty if the client writes no file.
  const std::shared_ptr<client_core> core_;
  std::function<void()> before_close_;

  mutable std::mutex mutex_;  // It guards this group of fields.
  bool started_ = false;
  bool closed_ = false;  // Nothing is handed over any more.
  bool woken_ = false;   // A drain() is posted.
  std::vector<handover> inbox_;
  std::vector<std::string> heard_of_;
  bool has_heard_ = false;                 // The core does not know heard_of_ yet.
  std::function<void(client_core&)> pin_;  // The core has not been given this pin yet.
  std::list<helper> helpers_;

  mutable std::mutex shown_mutex_;  // It guards this group, so that answers do not wait for submitters.
  version seen_;
  failure last_failure_;
  asio::any_io_executor application_;
  std::optional<cluster_memory> unsaved_;
  bool saving_ = false;

  // Only the engine's thread uses these.
  std::vector<handover> taken_;
  std::size_t next_taken_ = 0;
  bool file_read_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/engine.ipp"
#endif
