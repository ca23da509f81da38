#pragma once

#include <asio/steady_timer.hpp>
#include <chrono>
#include <utility>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/watch/watch_source.hpp"

namespace confman::detail {

class watch_source::catch_up_read final : public read_operation, public node_request {
 public:
  catch_up_read(std::weak_ptr<watch_source> who, step which) : who_(std::move(who)), which_(which) {}
  void complete(std::error_code code) override {
    const std::unique_ptr<catch_up_read> own(this);
    if (const auto self = who_.lock()) self->answered(which_, code);
  }
  void deliver(request_receiver& to) override { to.accept(*this); }
  void abandon() noexcept override { delete this; }
  void discard() noexcept override { delete this; }

 private:
  std::weak_ptr<watch_source> who_;
  step which_;
};

// A step of the watch that runs on the application's executor. If the executor drops it, the destructor fails
// the watch, because nothing else would wake a waiting handler, which may own the watch.
template <class Work>
class watch_source::application_task {
 public:
  application_task(std::shared_ptr<watch_source> who, Work work)
      : who_(std::move(who)), work_(std::move(work)) {}
  application_task(application_task&&) noexcept = default;
  ~application_task() {
    if (who_ && who_->map() != nullptr) who_->refuse(failure(errc::stopped));
  }
  void operator()(std::error_code = {}) {
    const std::shared_ptr<watch_source> self = std::exchange(who_, nullptr);
    if (!self->ended() && self->map() != nullptr) work_(*self);
  }

 private:
  std::shared_ptr<watch_source> who_;
  Work work_;
};

CONFMAN_DECL watch_source::~watch_source() = default;

CONFMAN_DECL void watch_source::begin(std::string_view prefix, std::optional<std::uint64_t> after,
                                      bool past_snapshots) {
  map_reader* const from = map();
  if (from == nullptr) return refuse(failure(errc::process_forked));
  settle(from->watches().add(prefix, after, limits(), notification(), past_snapshots));
}

CONFMAN_DECL void watch_source::begin(const watch_options& what) {
  refused_.through = what.after.value_or(0);
  refused_.timeline = what.timeline;
  map_reader* const from = map();
  if (from == nullptr) return refuse(failure(errc::process_forked));
  if (what.after) asked_ = std::make_unique<const watch_options>(what);
  // A node that is starting may not know its timeline yet, and a resync would give the consumer an old state.
  if (what.after && what.timeline && what.timeline != from->timeline() && !watch_selection::check(what))
    return ask(step::catch_up);
  result<watch_id> added = begin_watch(*from, what, limits(), notification());
  if (added || added.error().code != errc::revision_in_future) return settle(added);
  ask(step::catch_up);
}

CONFMAN_DECL void watch_source::end() noexcept {
  ended_.store(true);
  if (const watch_id id = this->id())
    if (map_reader* const from = map()) from->watches().remove(id);
}

CONFMAN_DECL watch_batch watch_source::take() {
  watch_batch batch;
  map_reader* const from = map();
  if (has_refused_.load(std::memory_order_acquire)) {
    batch = refused_;
  } else if (const watch_id id = this->id(); id && from != nullptr) {
    from->watches().take(id, changes_at_once, batch);
    // Such a consumer already has to handle a difference and `anew`, and would resume in the same way.
    if (batch.error.code == errc::watch_lagged && asked_ && !asked_->every_change) resume(*from, batch);
  }
  if (batch.error && on_end_ && !ended()) std::exchange(on_end_, nullptr)(batch);
  return batch;
}

// The consumer has taken the whole buffer by now, so a stalled one never holds more than that.
CONFMAN_DECL void watch_source::resume(map_reader& from, watch_batch& last) {
  watch_options what = *asked_;
  what.after = refused_.through = last.through;
  what.timeline = refused_.timeline = last.timeline;
  const watch_id lagged = id();
  constexpr bool caught_up = true;
  settle(begin_watch(from, what, limits(), notification(), caught_up));
  from.watches().remove(lagged);
  last.error = {};
  last.more = true;
}

CONFMAN_DECL void watch_source::ask(step which) {
  auto* const asked = new catch_up_read(weak_from_this(), which);
  if (which == step::catch_up) return when_ready(*asked);
  if (const std::error_code refused = send(*asked)) asked->complete(refused);
}

CONFMAN_DECL void watch_source::answered(step which, std::error_code code) {
  if (ended()) return;
  if (which == step::confirm && code == errc::timed_out) return ask(step::confirm);  // No majority answered.
  if (which == step::confirm && code == errc::busy) return ask_later();
  if (code) return refuse(failure(errc::stopped));  // Any other error means that the member has stopped.
  if (which == step::catch_up && !continues_without_timeline()) return ask(step::confirm);
  // Computing the diff may take long, so it must not run on the Raft thread.
  (void)post_to_application(
      application(), application_task(shared_from_this(), [](watch_source& self) {
        constexpr bool caught_up = true;
        self.settle(begin_watch(*self.map(), *self.asked_, self.limits(), self.notification(), caught_up));
      }));
}

// A node that is ready has learned any timeline that its cluster can tell it, so it needs no majority for
// this.
CONFMAN_DECL bool watch_source::continues_without_timeline() {
  const map_reader* const from = map();
  return from != nullptr && asked_->timeline == no_timeline && !from->timeline() &&
         asked_->after <= from->revision();
}

CONFMAN_DECL void watch_source::ask_later() {
  const auto pause = std::make_shared<asio::steady_timer>(application(), std::chrono::milliseconds(20));
  pause->async_wait(
      application_task(shared_from_this(), [pause](watch_source& self) { self.ask(step::confirm); }));
}

CONFMAN_DECL watch_hub::notify_function watch_source::notification() {
  return [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->notified();
  };
}

CONFMAN_DECL void watch_source::settle(const result<watch_id>& added) {
  if (!added) return refuse(added.error());
  id_.store(added->value());
  if (ended_.load()) return end();  // The watch was ended concurrently.
  notified();                       // The history may already hold changes.
}

CONFMAN_DECL void watch_source::refuse(failure why) {
  map_reader* const from = map();
  if (why.code == errc::compacted && from != nullptr) refused_.restart_at = from->revision();
  refused_.error = std::move(why);
  has_refused_.store(true, std::memory_order_release);
  notified();
}

}  // namespace confman::detail
