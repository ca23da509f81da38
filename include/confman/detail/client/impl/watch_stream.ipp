// This file has the call that runs a client's watch, and the two streams that pass its batches to a consumer.
#pragma once

#include <asio/error.hpp>
#include <chrono>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/client/watch_position.hpp"
#include "confman/detail/client/watch_stream.hpp"
#include "confman/detail/client/watched_keys.hpp"

namespace confman::detail {

// A watch that derives erases first lists its prefix, and then watches after the revision of that list.
class watch_call final : public client_call {
 public:
  watch_call(watch_options wanted, std::string name, std::shared_ptr<watch_stream> stream,
             bool derives_erases)
      : client_call(call_kind::watch, protocol::watch{}, std::move(name)),
        wanted_(std::move(wanted)),
        stream_(std::move(stream)) {
    paged = derives_erases;
  }

  void admitted(client_engine& engine) override {
    position_ = watch_position(wanted_.after, engine.seen().index.value());
    holds_writes = !wanted_.after;
    if (lists()) keys_.emplace(engine.options().max_result_bytes);
    for (const std::string& prefix : wanted_.prefixes)
      if (const failure mistake = doubt_prefix(prefix)) engine.log(severity::warning, mistake);
  }
  void prepare(client_time) override {
    wanted_.after = position_.resume();
    owes_more_ = false;
    if (lists())
      request = protocol::list{.prefix = wanted_.prefixes.front(),
                               .start_after = keys_->last_key(),
                               .keys_only = !keys_->keeps_values()};
    else
      request = protocol::watch{wanted_};
  }

  void take(client_engine& engine, protocol::answer&& answer, client_time now) override {
    if (!answer.error) served(engine);
    if (!answer.error && lists())
      return take_page(engine, std::get<protocol::list_page>(answer.body), answer.last, now);
    auto* const body = std::get_if<protocol::watch_answer>(&answer.body);
    watch_batch batch = body ? std::move(body->batch) : watch_batch();
    batch.error = answer.error;
    std::vector<watch_batch> ready;
    const std::optional<std::uint64_t> before = position_.after();
    const bool goes_on = position_.take(std::move(batch), ready);
    if (position_.after() != before) search = {};  // After progress, every member is a candidate again.
    if (!answer.error) note_begun();
    if (!hand_over(engine, std::move(ready))) return;
    if (keys_ && position_.after() != before) keys_->passed(*position_.after());
    if (position_.kept_bytes() > engine.options().max_result_bytes)
      return engine.fail(*this, {errc::value_too_large,
                                 "the watched keys and values together are larger than "
                                 "client_options.max_result_bytes: raise that limit, or watch fewer keys"});
    if (!goes_on || answer.last) return engine.take_back(*this, now);
    tries = 0;
    owes_more_ = true;
    ask_for_more();
  }
  void fail(client_engine& engine, failure why) override { end(engine, position_.last(std::move(why))); }
  void cluster_replaced(client_engine& engine) override {
    if (!position_.forget() || !wanted_.every_change) return;
    engine.fail(*this, {errc::compacted,
                        "the watch can't resume, because the cluster was bootstrapped again and its old "
                        "history is gone. To recover, read the keys again, then start a new watch after the "
                        "revision that the read returns"});
  }

  // A watch that has begun waits without a deadline. Its consumer could mistake that for a lack of changes.
  client_time look_while_waiting(client_engine& engine, client_time now) override {
    if (!has_begun()) return client_time::max();
    if (!warn_at_) warn_at_ = now + engine.options().request_timeout;
    if (now < *warn_at_) return *warn_at_;
    warn_at_ = client_time::max();
    failure notice(last ? last.code : make_error_code(errc::unreachable),
                   watch_name(wanted_) + " is receiving no changes, because no member is serving it" +
                       (last ? " (" + last.what + ")" : "") +
                       "; the client keeps retrying. Check that the members are running and have not reached "
                       "their watch limit");
    warned_ = engine.waiting_watches.admit(notice.what, now);
    if (warned_) engine.log(severity::warning, notice, event_kind::lag);
    return client_time::max();
  }

  void ask_for_more() {
    if (!owes_more_ || !link || !stream_->drained()) return;
    owes_more_ = false;
    link->tell(id, protocol::more{});
  }

 private:
  [[nodiscard]] bool lists() const noexcept { return paged; }
  [[nodiscard]] bool has_begun() const noexcept { return deadline == client_time::max(); }

  void note_begun() {
    if (has_begun()) return;
    deadline = waits_until = client_time::max();
    holds_writes = false;
    stream_->begun(*position_.after());
  }
  void served(client_engine& engine) {
    warn_at_.reset();
    if (std::exchange(warned_, false))
      engine.log(severity::info, {std::error_code(), watch_name(wanted_) + " has resumed"}, event_kind::lag);
  }

  void take_page(client_engine& engine, const protocol::list_page& page, bool is_last, client_time now) {
    const std::uint64_t revision = page.at.index.value();
    if (!position_.after()) position_ = watch_position(revision, revision);
    keys_->add_page(page.entries, revision);
    search = {};
    tries = 0;
    if (is_last || !keys_->keeps_keys()) {
      paged = false;
      return engine.take_back(*this, now);
    }
    note_begun();  // The client's writes must not wait for a long listing.
    if (std::get<protocol::list>(request).keys_only == keys_->keeps_values())
      return engine.take_back(*this, now);  // The listing continues without values.
    link->tell(id, protocol::more{});
  }

  // Passes the batches to the consumer. Returns false if the watch has ended.
  [[nodiscard]] bool hand_over(client_engine& engine, std::vector<watch_batch>&& ready) {
    for (watch_batch& each : ready) {
      if (!each.changes.empty()) engine.saw({each.changes.back().at.term, log_index(each.through)});
      if (keys_) keys_->follow(each);
      if (each.error) {
        engine.finish(*this);
        end(engine, std::move(each));
        return false;
      }
      if (!keys_ || !each.changes.empty()) stream_->push(std::move(each));
    }
    return true;
  }

  // This runs on the caller's thread if the engine has refused the watch.
  void end(client_engine& engine, watch_batch&& batch) {
    try {
      if (batch.error.code != asio::error::operation_aborted && !engine.closed()) {
        failure why = batch.error;
        if (why.what.starts_with(what + ": ")) why.what.erase(0, what.size() + 2);
        why = watch_ended(watch_name(wanted_), why, batch.through);
        if (engine.ended_watches.admit(why.what, std::chrono::steady_clock::now()))
          engine.log(severity::warning, why);
      }
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the consumer still needs its error
    }
    stream_->push(std::move(batch));
  }

  watch_options wanted_;
  const std::shared_ptr<watch_stream> stream_;
  watch_position position_{std::nullopt, 0};
  std::optional<watched_keys> keys_;
  std::optional<client_time> warn_at_;  // This is empty while a member serves the watch.
  bool warned_ = false;
  bool owes_more_ = false;
};

CONFMAN_DECL void watch_stream::begin(watch_options what, bool derives_erases) {
  failure wrong;
  if (what.keys.empty() && what.prefixes.empty())
    wrong = {errc::bad_option,
             "a watch needs at least one key or prefix; use the prefix \"/\" to watch all keys"};
  for (const auto* paths : {&what.keys, &what.prefixes})
    for (const std::string& path : *paths)
      if (!wrong) wrong = validate_key(path);
  const std::string name =
      wrong ? "watch"
            : "watch " + detail::quoted(what.prefixes.empty() ? what.keys.front() : what.prefixes.front());
  engine_->submit(number_,
                  std::make_shared<watch_call>(std::move(what), name, shared_from_this(), derives_erases),
                  wrong);
}

CONFMAN_DECL void watch_stream::end() noexcept {
  guard held = hold();
  ended_ = true;  // This comes first, so that the callback never receives the cancellation's error.
  engine_->cancel(number_);
  notified(held);
}

CONFMAN_DECL result<std::uint64_t> watch_stream::wait_until_begun() {
  if (engine_->forked()) return failure(errc::process_forked);
  guard held(mutex_);
  has_begun_.wait(held, [this] { return beginning_.has_value(); });  // The call's deadline limits this wait.
  return *beginning_;
}

CONFMAN_DECL void watch_stream::begun(std::uint64_t after) {
  const guard held(mutex_);
  beginning_.emplace(after);
  has_begun_.notify_all();
}

CONFMAN_DECL void watch_stream::push(watch_batch&& batch) {
  guard held = hold();
  if (batch.error && !beginning_ && held) {
    beginning_.emplace(batch.error);
    has_begun_.notify_all();
  }
  if (ended_) return;
  batches_.push_back(std::move(batch));
  notified(held);
}

CONFMAN_DECL bool watch_stream::drained() {
  const guard held(mutex_);
  return batches_.empty();
}

CONFMAN_DECL watch_batch watch_stream::pop() {
  watch_batch batch = std::move(batches_.front());
  batches_.pop_front();
  if (batches_.empty())
    engine_->with(number_, [](client_call& call) { static_cast<watch_call&>(call).ask_for_more(); });
  return batch;
}

// This stream passes its batches to a callback. The engine may keep the stream longer than the executor's
// context lives, so the stream frees the callback and its executor when the owner ends the watch.
class callback_watch_stream final : public watch_stream {
 public:
  callback_watch_stream(std::shared_ptr<client_engine> engine,
                        std::shared_ptr<watch_delivery<watch_batch>> delivery)
      : watch_stream(std::move(engine)), delivery_(std::move(delivery)) {
    delivery_->hold_executor();
  }

 private:
  void notified(guard& held) override {
    if (ended_) {
      const auto delivery = std::move(delivery_);
      delivery->end();
      delivery->release_executor();
      if (held) held.unlock();  // The callback's destructor may call the client.
      return;
    }
    const bool is_last = static_cast<bool>(batches_.back().error);
    delivery_->notify([self = shared_from_this(), this] {
      const guard again = hold();
      return std::optional(pop());
    });
    // The posted turns keep the executor busy until the last batch is delivered.
    if (is_last) delivery_->release_executor();
  }

  std::shared_ptr<watch_delivery<watch_batch>> delivery_;
};

// This stream keeps its batches until a watch_reader asks for them.
class pulled_watch_stream final : public watch_stream, public pulled_watch {
 public:
  pulled_watch_stream(std::shared_ptr<client_engine> engine, asio::any_io_executor executor)
      : watch_stream(std::move(engine)), executor_(std::move(executor)) {}

  [[nodiscard]] asio::any_io_executor executor() const noexcept override { return executor_; }
  [[nodiscard]] std::uint64_t next_number() noexcept override { return engine_->next_number(); }

  void wait(batch_wait::pointer who) override {
    guard held = hold();
    if (!held || active_ != 0) {
      who->refused = held ? errc::busy : errc::process_forked;
      return post(held, std::move(who));
    }
    active_ = who->number;
    cancelled_ = false;
    waiting_ = std::move(who);
    notified(held);
  }
  void cancel(std::uint64_t number) override {
    guard held = hold();
    if (!held || active_ != number) return;
    cancelled_ = true;
    notified(held);
  }
  void forget(std::uint64_t number) noexcept override {
    if (const guard held = hold(); active_ == number) active_ = 0;
  }
  void close() noexcept override {
    end();
    executor_ = {};
  }

  void serve(batch_wait::pointer who) override {
    std::error_code code = who->refused;
    watch_batch batch;
    if (!code) {
      const guard held = hold();
      active_ = 0;
      if (cancelled_ || ended_) {
        code = asio::error::operation_aborted;
      } else {
        // The batch with the error stays queued, so that every later call receives it.
        batch = batches_.front().error ? batches_.front() : pop();
        code = batch.error.code;
      }
    }
    who.release()->complete(code, std::move(batch));
  }

 private:
  void notified(guard& held) override {
    if (held && waiting_ && (cancelled_ || ended_ || !batches_.empty())) post(held, std::move(waiting_));
  }
  void post(guard& held, batch_wait::pointer who) {
    if (held) held.unlock();
    batch_wait& waits = *who;
    waits.post({std::move(who), std::static_pointer_cast<pulled_watch_stream>(shared_from_this())});
  }

  asio::any_io_executor executor_;  // Only the owner accesses this.
  batch_wait::pointer waiting_;
  std::uint64_t active_ = 0;  // This identifies the next() that is waiting or being served.
  bool cancelled_ = false;    // The active next() was cancelled.
};

CONFMAN_DECL std::shared_ptr<watch_stream> start_callback_stream(
    std::shared_ptr<client_engine> engine, watch_options what,
    std::unique_ptr<watch_delivery<watch_batch>> delivery, bool derives_erases) {
  auto stream = std::make_shared<callback_watch_stream>(std::move(engine), std::move(delivery));
  stream->begin(std::move(what), derives_erases);
  return stream;
}

CONFMAN_DECL std::shared_ptr<pulled_watch> start_pulled_stream(std::shared_ptr<client_engine> engine,
                                                               watch_options what,
                                                               const asio::any_io_executor& executor) {
  auto stream = std::make_shared<pulled_watch_stream>(std::move(engine), executor);
  stream->begin(std::move(what));
  return stream;
}

}  // namespace confman::detail
