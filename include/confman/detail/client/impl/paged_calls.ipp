// A paged call either collects its answers into one result, or hands them to a blocked thread one by one.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "confman/detail/client/replies.hpp"
#include "confman/detail/client/watch_position.hpp"

namespace confman::detail {

// A stream that keeps breaking is given up, although each page gives it more time.
inline constexpr unsigned max_restarts = 3;

// add(Result&, Page&) returns how many bytes it has added.
template <class Result, class Page>
class collecting_call final : public client_call {
 public:
  using add_function = std::size_t (*)(Result&, Page&);
  collecting_call(single_request&& asked, add_function add, owned_reply<Result> reply)
      : client_call(asked.kind, std::move(asked.body), asked.name), add_(add), reply_(std::move(reply)) {
    paged = true;
    if (asked.of_config) space = key_space::config;
  }

  void prepare(client_core&, const client_link&, client_time) override {
    if (std::exchange(collected_, 0) != 0) repeatable = ++restarts_ < max_restarts;
    result_ = {};
  }
  void take(client_core& core, protocol::answer&& answer, client_time now) override {
    if (!answer.error) collected_ += add_(result_, std::get<Page>(answer.body));
    if (collected_ > core.options().max_result_bytes)
      return core.fail(*this, {errc::value_too_large,
                               "the result is larger than client_options.max_result_bytes: request less "
                               "data, raise that limit, or use list_pages()"});
    if (answer.last || answer.error) {
      core.finish(*this);
      return reply_(answer.error, answer.error ? Result() : std::move(result_));
    }
    deadline = now + core.options().request_timeout;
    link->tell(id, protocol::more{});
  }
  void fail(client_core&, failure why) override { reply_(std::move(why)); }

 private:
  const add_function add_;
  owned_reply<Result> reply_;
  Result result_{};
  std::size_t collected_ = 0;
  unsigned restarts_ = 0;
};

template <class Result, class Page>
[[nodiscard]] client_plan<Result> plan_collecting(single_request what, std::size_t (*add)(Result&, Page&)) {
  return plan_by<Result>([what = std::move(what), add](client_engine& engine, std::uint64_t number,
                                                       owned_reply<Result> reply) mutable {
    const failure wrong = what.wrong;
    engine.submit(number,
                  std::make_shared<collecting_call<Result, Page>>(std::move(what), add, std::move(reply)),
                  wrong);
  });
}

// The answers of a stream for a thread that blocks. Destroying it ends the stream.
class page_reader {
 public:
  // `may_restart`: the reader can cope with a stream that another member begins from the start.
  page_reader(std::shared_ptr<client_engine> engine, std::uint64_t number, single_request what,
              bool may_restart)
      : engine_(std::move(engine)), number_(number) {
    const failure wrong = what.wrong;
    engine_->submit(number, std::make_shared<call>(std::move(what), box_, may_restart), wrong);
  }
  page_reader(const page_reader&) = delete;
  page_reader& operator=(const page_reader&) = delete;
  ~page_reader() { engine_->cancel(number_); }

  // The core limits the wait. Precondition: the one before was neither the last nor an error.
  [[nodiscard]] protocol::answer next() {
    std::unique_lock lock(box_->mutex);
    box_->filled.wait(lock, [this] { return box_->page.has_value(); });
    protocol::answer page = *std::exchange(box_->page, std::nullopt);
    lock.unlock();
    engine_->with(number_, [](client_core& core, client_call& of) {
      static_cast<call&>(of).page_taken(core.loop().now() + core.options().request_timeout);
    });
    return page;
  }

 private:
  struct box {
    std::mutex mutex;
    std::condition_variable filled;
    std::optional<protocol::answer> page;  // an error, or the first of a new beginning, replaces it
  };

  class call final : public client_call {
   public:
    call(single_request&& asked, std::shared_ptr<box> into, bool may_restart)
        : client_call(asked.kind, std::move(asked.body), asked.name),
          box_(std::move(into)),
          restarts_(may_restart ? 0 : max_restarts) {
      paged = true;
      prefers_leader = asked.kind == call_kind::snapshot;  // a member that is cut off has an old state
    }

    void prepare(client_core&, const client_link&, client_time) override {
      if (std::exchange(has_begun_, false)) ++restarts_;
      owes_more_ = false;
    }
    void take(client_core& core, protocol::answer&& answer, client_time) override {
      has_begun_ = owes_more_ = true;
      repeatable = restarts_ < max_restarts;
      deadline = client_time::max();  // it is the reader's turn
      if (answer.last || answer.error) core.finish(*this);
      put(std::move(answer));
    }
    void fail(client_core&, failure why) override { put({.error = std::move(why)}); }

    // If that page was of a stream that has broken since, the next one keeps the time that it was given.
    void page_taken(client_time next_by) {
      if (deadline == client_time::max()) deadline = next_by;
      const std::lock_guard lock(box_->mutex);
      if (!link || box_->page || !std::exchange(owes_more_, false)) return;
      link->tell(id, protocol::more{});
    }

   private:
    void put(protocol::answer&& answer) {
      const std::lock_guard lock(box_->mutex);
      box_->page = std::move(answer);
      box_->filled.notify_one();
    }

    const std::shared_ptr<box> box_;
    unsigned restarts_;
    bool has_begun_ = false;
    bool owes_more_ = false;
  };

  const std::shared_ptr<client_engine> engine_;
  const std::uint64_t number_;
  const std::shared_ptr<box> box_ = std::make_shared<box>();
};

}  // namespace confman::detail
