#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/platform/timer_step.hpp"
#include "confman/detail/service/scheduler.hpp"

namespace confman::detail::service {

CONFMAN_DECL void time_share::spend(work_class kind, duration used) noexcept {
  if (kind != work_class::urgent) credit_[static_cast<std::size_t>(kind)] -= used;
}

CONFMAN_DECL std::int64_t time_share::earning() const noexcept {
  return std::count_if(credit_.begin(), credit_.end(), [this](duration each) { return each < burst_; });
}

CONFMAN_DECL void time_share::earn(duration passed, unsigned percent) noexcept {
  constexpr duration most_debt = std::chrono::milliseconds(250);
  duration left = std::min<duration>(passed, std::chrono::hours(1)) * percent / 100;
  for (std::int64_t takers = earning(); takers != 0 && left.count() >= takers; takers = earning()) {
    const duration part = left / takers;
    for (duration& credit : credit_) {
      const duration taken = std::min(part, burst_ - credit);
      credit += taken;
      left -= taken;
    }
  }
  for (duration& credit : credit_) credit = std::max(credit, percent >= 100 ? duration() : -most_debt);
}

CONFMAN_DECL time_share::duration time_share::pause(work_class kind, unsigned percent) const noexcept {
  return in_debt(kind) ? -credit_[static_cast<std::size_t>(kind)] * earning() * 100 / percent : duration();
}

CONFMAN_DECL scheduler::scheduler(event_loop& loop, unsigned percent, unsigned busy_percent,
                                  std::function<bool()> is_busy)
    : loop_(loop),
      percent_(percent),
      busy_percent_(std::min(percent, busy_percent)),
      is_busy_(std::move(is_busy)),
      buckets_(timer_step),  // Windows charges a whole step of its timers to the thread that runs just then.
      settled_at_(loop.now()),
      settled_use_(loop.cpu_time()),
      unlimited_(busy_percent_ >= 100) {
  for (std::size_t i = 0; i < work_class_count; ++i)
    queues_[i].timer = loop.make_timer([this, i] { run(static_cast<work_class>(i)); });
}

// The count of steps matters in a simulation, where time stands still during a handler.
CONFMAN_DECL void scheduler::enter(work_class kind) noexcept {
  const bool due = kind != current_ ||
                   (kind != work_class::urgent &&
                    (++unsettled_steps_ >= 128 || loop_.now() - settled_at_ >= std::chrono::milliseconds(1)));
  if (due) settle();
  current_ = kind;
}

CONFMAN_DECL void scheduler::settle() noexcept {
  if (unlimited_) return;
  const loop_time now = loop_.now();
  const duration use = loop_.cpu_time();
  duration used = use - std::exchange(settled_use_, use);
  busy_ = is_busy_();
  if (current_ == work_class::handshake && now < favored_until_) used = used * percent_now() / percent_;
  buckets_.spend(current_, used);
  buckets_.earn(now - std::exchange(settled_at_, now), percent_now());
  unsettled_steps_ = 0;
}

CONFMAN_DECL void scheduler::defer(work_class kind, std::function<void()> job) {
  queue& waiting = queue_of(kind);
  if (waiting.jobs.empty()) waiting.since = loop_.now();
  waiting.jobs.push_back(std::move(job));
  try {
    plan(kind);
  } catch (...) {
    waiting.jobs.pop_back();
    throw;
  }
}

CONFMAN_DECL scheduler::duration scheduler::pause(work_class kind) noexcept {
  using std::chrono::milliseconds;
  const loop_time now = loop_.now();
  const duration waited = now - queue_of(kind).since;
  if (kind == work_class::urgent) {
    // This makes at most 10,000 jobs a second.
    if (waited >= milliseconds(50)) urgent_jobs_left_ = 500;
    return urgent_jobs_left_ != 0 ? duration() : milliseconds(50) - waited;
  }
  if (now - settled_at_ >= milliseconds(1)) settle();
  // A class runs one job at least this often. A transfer that stands still for long looks like a dead member.
  const duration left = milliseconds(kind == work_class::ordinary ? 2000 : 500) - waited;
  if (unlimited_ || !buckets_.in_debt(kind) || left <= duration()) return {};
  // The pause ends early enough to notice that the hosts have stopped writing.
  return std::clamp<duration>(std::min(buckets_.pause(kind, percent_now()), left), milliseconds(1),
                              milliseconds(100));
}

CONFMAN_DECL void scheduler::plan(work_class kind) {
  queue& waiting = queue_of(kind);
  if (waiting.planned || waiting.jobs.empty() || finished_) return;
  const duration rest = pause(kind);
  if (rest != duration() || !loop_.post([this, kind] { run(kind); })) waiting.timer->set(loop_.now() + rest);
  waiting.planned = true;
  if (kind == work_class::ordinary) paused_ += rest;
}

CONFMAN_DECL void scheduler::run(work_class kind) {
  queue& waiting = queue_of(kind);
  waiting.planned = false;
  if (waiting.jobs.empty() || pause(kind) != duration()) return plan(kind);
  const bool last = waiting.jobs.size() == 1;
  waiting.since = loop_.now();
  if (kind == work_class::urgent) urgent_jobs_left_ = last ? 0 : urgent_jobs_left_ - 1;
  if (!last) plan(kind);  // This comes first, because the job may throw.
  const std::function<void()> job = std::move(waiting.jobs.front());
  waiting.jobs.pop_front();
  enter(kind);
  job();
}

CONFMAN_DECL void scheduler::finish() {
  finished_ = true;
  for (queue& waiting : queues_) {
    waiting.timer->cancel();
    for (const std::function<void()>& job : std::exchange(waiting.jobs, {})) job();
  }
}

}  // namespace confman::detail::service
