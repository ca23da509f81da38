// Every callback of the C API passes a gate, which its handle closes before it is freed.
#pragma once

#include <chrono>
#include <exception>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail::c_api {

// A shared_ptr must own the gate. Thread safety: Any thread may call any function.
class callback_gate : public std::enable_shared_from_this<callback_gate> {
 public:
  // `parent` is the gate of a node or setting. Closing it, or waiting for it, includes this gate.
  explicit callback_gate(std::shared_ptr<callback_gate> parent = nullptr) : parent_(std::move(parent)) {}

  // Runs call() unless the gate is closed. The call may free the gate's handle.
  template <class Call>
  void pass(Call call) {
    try {
      const visit here(*this);
      if (here.is_admitted) call();
    } catch (...) {
      if (!std::current_exception()) abandon_thread();  // pthread_exit() unwinds without a C++ exception.
      throw;
    }
  }
  // Delays all calls while the result exists, so that none precedes the handle that it may want to free.
  [[nodiscard]] std::unique_lock<std::mutex> hold() { return std::unique_lock(held_); }
  // Admits no more calls.
  void close() noexcept { close(this); }
  // Waits for the calls on other threads. It does not wait for a call that is waiting, directly or through
  // others, for this thread. It returns false if such a call is still running.
  bool wait() const noexcept { return wait(this, std::nullopt); }
  bool close_and_wait() noexcept {
    close();
    return wait();
  }

  // Closes all gates of the process, including future ones, and waits for their calls.
  static void close_all(std::optional<std::chrono::milliseconds> limit) noexcept {
    close(nullptr);
    (void)wait(nullptr, limit);
  }
  [[nodiscard]] static bool in_callback() noexcept;
  // Returns whether a callback has called pthread_exit(), as Python does while it shuts down.
  [[nodiscard]] static bool has_lost_thread() noexcept;

 private:
  class registry;

  // Ends all callbacks and blocks for ever. The library's frames cannot be unwound, and would abort the
  // process.
  [[noreturn]] static void abandon_thread() noexcept;

  // A visit is a running call. The registry's mutex guards the fields that change.
  struct visit {
    explicit visit(callback_gate& of);
    visit(const visit&) = delete;
    visit& operator=(const visit&) = delete;
    ~visit();

    const std::shared_ptr<callback_gate> gate;
    const std::thread::id thread = std::this_thread::get_id();
    bool is_admitted = false;
    std::optional<const callback_gate*> awaits;  // The thread is inside wait() of this gate.
    bool is_seen = false;                        // A search for a cycle has been here.
    visit* next = nullptr;
  };

  // A null gate stands for all gates.
  static void close(callback_gate* gate) noexcept;
  static bool wait(const callback_gate* gate, std::optional<std::chrono::milliseconds> limit) noexcept;

  const std::shared_ptr<callback_gate> parent_;
  std::mutex held_;
  bool closed_ = false;  // The registry's mutex guards it.
};

// Runs work that a callback must not wait for. If no thread can be created, it runs the work here after all.
template <class Work>
void in_background(const Work& work) noexcept {
  try {
    detach_thread(start_quiet_thread(work));
  } catch (const std::exception&) {
    work();
  }
}

}  // namespace confman::detail::c_api
