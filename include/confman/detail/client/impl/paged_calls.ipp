// A paged call either collects its answers into one result, or hands them to a blocked thread one by one.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "confman/detail/client/page_requests.hpp"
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

  void prepare(client_core&, const client_link&, client_time now) override {
    requests_.emplace(now);
    if (std::exchange(collected_, 0) != 0) repeatable = ++restarts_ < max_restarts;
    result_ = {};
  }
  void take(client_core& core, protocol::answer&& answer, client_time now) override {
    if (!answer.error) collected_ += add_(result_, std::get<Page>(answer.body));
    if (collected_ > core.options().max_result_bytes)
      return core.fail(*this,
                       {errc::value_too_large,
                        worded("the result is larger than [[client_options.max_result_bytes]]: request less "
                               "data[[cpp_only|, raise that limit, or use list_pages()]]")});
    if (answer.last || answer.error) {
      core.finish(*this);
      return reply_(answer.error, answer.error ? Result() : std::move(result_));
    }
    deadline = now + core.options().request_timeout;
    requests_->arrived(now);
    if (const std::uint32_t pages = requests_->ask(now)) link->tell(id, protocol::more{pages});
  }
  void fail(client_core&, failure why) override { reply_(std::move(why)); }

 private:
  const add_function add_;
  owned_reply<Result> reply_;
  Result result_{};
  std::optional<page_requests> requests_;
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
    box_->filled.wait(lock, [this] { return !box_->pages.empty(); });
    protocol::answer page = std::move(box_->pages.front());
    box_->pages.pop_front();
    lock.unlock();
    engine_->with(number_, [](client_core& core, client_call& of) {
      static_cast<call&>(of).page_taken(core.loop().now(), core.options().request_timeout);
    });
    return page;
  }

 private:
  struct box {
    std::mutex mutex;
    std::condition_variable filled;
    std::deque<protocol::answer> pages;  // An error, or the first page of a new attempt, replaces them.
  };

  class call final : public client_call {
   public:
    call(single_request&& asked, std::shared_ptr<box> into, bool may_restart)
        : client_call(asked.kind, std::move(asked.body), asked.name),
          box_(std::move(into)),
          // A page of a list may have a value of any size, so a list holds only one page ahead.
          max_ahead_(asked.kind == call_kind::snapshot ? page_requests::max_ahead : 1),
          restarts_(may_restart ? 0 : max_restarts) {
      paged = true;
      prefers_leader = asked.kind == call_kind::snapshot;  // a member that is cut off has an old state
    }

    void prepare(client_core&, const client_link&, client_time now) override {
      if (std::exchange(has_begun_, false)) ++restarts_;
      requests_.emplace(now);
    }
    void take(client_core& core, protocol::answer&& answer, client_time now) override {
      const bool replaces = !std::exchange(has_begun_, true) || answer.error;
      repeatable = restarts_ < max_restarts;
      deadline = client_time::max();  // it is the reader's turn
      if (answer.last || answer.error)
        core.finish(*this);
      else
        requests_->arrived(now);
      put(std::move(answer), replaces);
    }
    void fail(client_core&, failure why) override { put({.error = std::move(why)}, true); }

    // If that page was of a stream that has broken since, the next one keeps the time that it was given.
    void page_taken(client_time now, client_time::duration timeout) {
      const std::lock_guard lock(box_->mutex);
      const std::size_t unread = box_->pages.size();
      if (unread == 0 && deadline == client_time::max()) deadline = now + timeout;
      if (!link) return;
      if (const std::uint32_t pages = requests_->ask(now, max_ahead_ - std::min(max_ahead_, unread)))
        link->tell(id, protocol::more{pages});
    }

   private:
    void put(protocol::answer&& answer, bool replaces) {
      const std::lock_guard lock(box_->mutex);
      // Excess pages of a faulty member must not exhaust memory. A backup detects the resulting gap.
      if (replaces || box_->pages.size() >= max_ahead_) box_->pages.clear();
      box_->pages.push_back(std::move(answer));
      box_->filled.notify_one();
    }

    const std::shared_ptr<box> box_;
    const std::size_t max_ahead_;
    std::optional<page_requests> requests_;
    unsigned restarts_;
    bool has_begun_ = false;
  };

  const std::shared_ptr<client_engine> engine_;
  const std::uint64_t number_;
  const std::shared_ptr<box> box_ = std::make_shared<box>();
};

}  // namespace confman::detail
