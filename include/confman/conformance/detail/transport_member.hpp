// Runs the transport under test on its own thread, as a map does.
#pragma once

// This header must precede Asio's headers.
#include "confman/config.hpp"

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "confman/conformance/detail/transport_witness.hpp"
#include "confman/conformance/finding.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/transport/concepts.hpp"

namespace confman::conformance::detail {

template <class Transport, class Subject>
class transport_member {
  // The state shared with the thread, which outlives this object if a call never returns.
  struct place {
    decltype(Subject::make) make;  // This copy keeps the function's captures alive.
    asio::io_context io{1};
    asio::executor_work_guard<asio::io_context::executor_type> work = asio::make_work_guard(io);
    std::unique_ptr<Transport> transport;
  };
  // The state of the transport from one start to the next stop.
  struct run_state {
    std::thread::id thread;
    std::atomic<bool> sending{false}, stopped{false};
  };

 public:
  transport_member(const Subject& subject, std::shared_ptr<transport_witness> witness, node_id self)
      : subject_(subject), witness_(std::move(witness)), self_(self), place_(std::make_shared<place>()) {
    place_->make = subject.make;
    thread_ = std::thread([p = place_] { p->io.run(); });
  }
  transport_member(const transport_member&) = delete;
  transport_member& operator=(const transport_member&) = delete;
  ~transport_member() {
    if (state_ && !stuck_) {
      try {
        stop();
      } catch (const deviation&) {  // NOLINT(bugprone-empty-catch): it was reported, or is harmless
      }
    }
    asio::post(place_->io, [p = place_.get()] { p->io.stop(); });  // Queued handlers run first.
    stuck_ ? confman::detail::detach_thread(std::move(thread_)) : thread_.join();
  }

  [[nodiscard]] node_id self() const { return self_; }

  // Creates and starts the transport.
  void start() {
    make();
    call("start()", [handlers = handlers(), self = self_](place& p) mutable {
      return begin(*p.transport, self, std::move(handlers));
    });
  }
  // Creates the transport without starting it. A map stops such a transport if its storage fails to open.
  void make() {
    auto state = std::make_shared<run_state>();
    call("the constructor", [self = self_, state](place& p) -> failure {
      state->thread = std::this_thread::get_id();
      p.transport = p.make(self, p.io.get_executor());
      return p.transport ? failure() : failure(errc::bad_option, "`make` returned a null pointer");
    });
    state_ = std::move(state);
  }
  // Stops the transport, and destroys it a little later, as a map does.
  void stop() {
    call("stop()", [state = std::exchange(state_, nullptr)](place& p) -> failure {
      p.transport->stop();
      state->stopped = true;
      asio::post(p.io, [gone = std::shared_ptr<Transport>(std::move(p.transport))] {});
      return {};
    });
  }

  void send(node_id to, lane l, std::uint64_t count = 1) {
    call("send()", [w = witness_, self = self_, state = state_, to, l, count](place& p) -> failure {
      for (std::uint64_t i = 0; i < count; ++i) {
        message m = w->next(self, to, l);
        state->sending = true;
        p.transport->send(std::move(m));
        state->sending = false;
      }
      flush_if_possible(*p.transport);
      return {};
    });
  }
  void send(message m) {
    call("send()", [m = std::move(m)](place& p) mutable -> failure {
      p.transport->send(std::move(m));
      return {};
    });
  }

  // Blocks the member's thread until the promise is fulfilled, or for at most a minute.
  [[nodiscard]] std::promise<void> freeze() {
    std::promise<void> thaw;
    asio::post(place_->io, [f = std::make_shared<std::future<void>>(thaw.get_future())] {
      f->wait_for(std::chrono::minutes(1));
    });
    return thaw;
  }
  // Makes the handler of the next message stop the transport.
  void stop_on_message() { stop_on_message_->store(true); }

 private:
  [[nodiscard]] static failure begin(Transport& transport, node_id self, transport_handlers handlers) {
    if constexpr (listening_transport<Transport>) {
      if (failure f = transport.listen()) return f;
      transport.start(transport_witness::cluster, transport_witness::incarnation_of(self),
                      std::move(handlers));
    } else {
      transport.start(std::move(handlers));
    }
    return {};
  }

  // Runs work(place) on the member's thread, and waits for it.
  template <class Work>
  void call(const std::string& name, Work work) {
    const auto outcome = std::make_shared<std::promise<failure>>();
    std::future<failure> done = outcome->get_future();
    asio::post(place_->io, [p = place_, outcome, work = std::move(work)]() mutable {
      try {
        outcome->set_value(work(*p));
      } catch (const std::exception& e) {
        outcome->set_value({errc::stopped, std::string("an exception: ") + e.what()});
      }
    });
    if (done.wait_for(subject_.patience) != std::future_status::ready) {
      stuck_ = true;
      deviate(name + " returns without waiting for the network",
              "it had not returned after " + std::to_string(subject_.patience.count()) + " ms");
    }
    require_success(done.get(), name.c_str());
  }

  [[nodiscard]] transport_handlers handlers() {
    // Records any violation by a handler call, and returns false if the call is on the wrong thread.
    const auto watch = [w = witness_, state = state_](const char* handler) {
      const std::string name = handler;
      const bool here = std::this_thread::get_id() == state->thread;
      if (!here) w->misused(name + " was called on another thread");
      if (here && state->sending) w->misused(name + " was called inside send()");
      if (here && state->stopped) w->misused(name + " was called after stop()");
      return here;
    };
    transport_handlers all;
    all.on_message = [watch, w = witness_, self = self_, state = state_, stop = stop_on_message_,
                      p = std::weak_ptr<place>(place_)](message&& m) {
      const bool right = watch("on_message");
      w->received(self, m);
      const auto at = p.lock();
      if (!right || !at || !at->transport || !stop->exchange(false)) return;
      at->transport->stop();
      state->stopped = true;
    };
    all.on_unreachable = [watch, w = witness_, self = self_](node_id peer) {
      (void)watch("on_unreachable");
      w->unreachable(self, peer);
    };
    all.on_batch_end = [watch, w = witness_, self = self_] {
      (void)watch("on_batch_end");
      w->batch_ended(self);
    };
    all.on_event = [watch](const failure&) { (void)watch("on_event"); };
    all.on_address = [watch](node_id, const std::string&) { (void)watch("on_address"); };
    all.on_unknown_here = [watch](node_id) { (void)watch("on_unknown_here"); };
    return all;
  }

  const Subject& subject_;
  std::shared_ptr<transport_witness> witness_;
  node_id self_;
  std::shared_ptr<place> place_;
  std::shared_ptr<run_state> state_;
  std::shared_ptr<std::atomic<bool>> stop_on_message_ = std::make_shared<std::atomic<bool>>(false);
  bool stuck_ = false;
  std::thread thread_;
};

}  // namespace confman::conformance::detail
