#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <exception>
#include <random>
#include <utility>

#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/platform/host_name.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/process/process_agent.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail {

CONFMAN_DECL row_delivery::~row_delivery() {
  if (const auto agent = from_.lock()) agent->on_row_dropped();
}

CONFMAN_DECL process_agent::process_agent(process_options options, process_host host, outlets out,
                                          std::shared_ptr<const map_reader> map)
    : options_(std::move(options)), out_(std::move(out)), map_(std::move(map)), host_(std::move(host)) {
  identity_.member = host_.member;
}

CONFMAN_DECL void process_agent::add(std::shared_ptr<settings_binding> binding) {
  {
    const std::lock_guard lock(mutex_);
    bindings_.push_back(std::move(binding));
  }
  on_settings_change();
}

CONFMAN_DECL void process_agent::on_settings_change() noexcept {
  const std::lock_guard lock(mutex_);
  settings_changed_ = true;
  if (!std::exchange(woken_, true)) reports_wake_.notify_one();
}

CONFMAN_DECL void process_agent::wake() noexcept {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(woken_, true)) reports_wake_.notify_one();
}

CONFMAN_DECL void process_agent::on_row_dropped() noexcept {
  const std::lock_guard lock(mutex_);
  publish_again_at_ = std::min<fleet::instant>(publish_again_at_, now() + std::chrono::seconds(1));
  reports_wake_.notify_one();
}

// --- the life cycle ---

struct process_agent::exit_list {
  std::mutex mutex;
  std::vector<std::weak_ptr<process_agent>> agents;
};

// The list is never destroyed, because on_exit() runs among the destructors of static objects.
CONFMAN_DECL process_agent::exit_list& process_agent::running_at_exit() {
  static exit_list* const list = new exit_list;
  [[maybe_unused]] static const int is_registered = std::atexit(on_exit);
  return *list;
}

// The maps keep running, because other threads may still call them. Their settings keep the candidates, so
// that no callback runs during the exit.
CONFMAN_DECL void process_agent::on_exit() noexcept {
  exit_list& list = running_at_exit();
  const std::unique_lock listed(list.mutex, std::try_to_lock);  // A forked child may find it locked.
  if (!listed) return;
  std::chrono::milliseconds delivery{0};
  for (const std::weak_ptr<process_agent>& each : list.agents) {
    const std::shared_ptr<process_agent> agent = each.lock();
    if (!agent || !agent->published_ || agent->process_.forked_since()) continue;
    std::unique_lock lock(agent->mutex_);
    if (agent->left_) continue;
    agent->ended_ = true;
    const bool matters = agent->identity_.exposure->lasts();
    lock.unlock();
    agent->leave(fleet::ending::exit);
    delivery = std::max(delivery, std::chrono::milliseconds(matters ? 500 : 20));
  }
  std::this_thread::sleep_for(delivery);
}

CONFMAN_DECL void process_agent::begin() {
  try {
    // The id is drawn here, because the children of a fork before the start must not share it.
    std::random_device device;
    const std::uint64_t id = std::uint64_t{device()} << 32 | device();
    std::string host = name_of_this_host();
    system_change_log::subscription candidates =
        map_->system_changes().listen({key_tag::candidate, key_tag::last_good}, [weak = weak_from_this()] {
          if (const auto self = weak.lock()) self->wake();
        });
    if (exit_list& list = running_at_exit(); const std::unique_lock listed{list.mutex, std::try_to_lock}) {
      std::erase_if(list.agents, [](const auto& each) { return each.expired(); });
      list.agents.push_back(weak_from_this());
    }
    const std::lock_guard lock(mutex_);
    if (ended_ || begun_) return;
    identity_ = {std::max<std::uint64_t>(id, 1), identity_.member, std::move(host), now()};
    identity_.pid = id_of_this_process();
    candidates_ = std::move(candidates);
    process_ = fork_mark();
    if (options_.health)
      health_thread_ = start_quiet_thread([self = shared_from_this()] { self->run_health(); });
    reports_thread_ = start_quiet_thread([self = shared_from_this()] { self->run_reports(); });
    begun_ = true;
  } catch (const std::exception& why) {
    out_.report(
        "this process sends no reports and takes no part in rollouts, because its threads could not "
        "start: " +
        std::string(why.what()));
  }
}

CONFMAN_DECL void process_agent::on_ready() {
  if (!begun_ || published_) return;
  {
    const std::lock_guard lock(mutex_);
    if (left_) return;
    ready_ = woken_ = true;
    reports_wake_.notify_one();
    health_wake_.notify_one();
  }
  step();
}

CONFMAN_DECL void process_agent::await_start_test(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  (void)stepped_.wait_for(lock, limit, [this] { return !ready_ || left_ || !may_test_start_; });
}

CONFMAN_DECL void process_agent::leave(fleet::ending how) noexcept {
  if (begun_ && process_.forked_since()) return;  // The row belongs to the parent.
  process_host gone;
  {
    const std::lock_guard lock(host_mutex_);
    gone = std::exchange(host_, {});
    try {
      if (gone.publish && row_.sequence != 0)
        gone.publish(identity_.exposure->last_row(row_, how, identity_.started, now()), catalog_,
                     row_delivery(weak_from_this()));
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the process then counts as lost
    }
  }
  const std::lock_guard lock(mutex_);
  left_ = woken_ = true;
  reports_wake_.notify_one();
  health_wake_.notify_one();
}

CONFMAN_DECL void process_agent::end() noexcept {
  leave();
  const std::lock_guard lock(mutex_);
  ended_ = true;
  candidates_.reset();
  reports_wake_.notify_one();
}

CONFMAN_DECL void process_agent::finish() {
  // A health function or a `check` function may call exit(), which destroys a global map on its thread.
  for (std::thread* const thread : {&reports_thread_, &health_thread_})
    if (thread->joinable())
      thread->get_id() == std::this_thread::get_id() ? detach_thread(std::move(*thread)) : thread->join();
}

// --- reports ---

CONFMAN_DECL void process_agent::step() {
  const std::lock_guard one_at_a_time(step_mutex_);
  process_reporter::situation at;
  {
    const std::lock_guard lock(host_mutex_);
    if (const std::optional<std::chrono::milliseconds> age = host_.age ? host_.age() : std::nullopt)
      at.age = *age;
    at.leads = host_.leads && host_.leads();
    if (host_.describe) host_.describe(at);
  }
  std::unique_lock lock(mutex_);
  process_reporter& reporter = reporter_ ? *reporter_ : reporter_.emplace(options_, identity_, *map_);
  for (; added_ < bindings_.size(); ++added_) reporter.add(*bindings_[added_]);
  at.now = now();
  at.health = health_;
  at.settings_changed = std::exchange(settings_changed_, false);
  const bool again = !left_ && at.now >= publish_again_at_;
  lock.unlock();

  process_reporter::outcome done = reporter.step(at);
  out_.call(done.due);
  if (!done.problem.empty()) out_.report(std::move(done.problem));
  if (again && !std::exchange(told_dropped_, true))
    out_.report(
        "this process is missing from the fleet's status or outdated in it, because it has run out of "
        "threads, "
        "file descriptors or memory. It retries every second; raise the limits of the process");
  publish(reporter, again);
  lock.lock();
  next_step_ = reporter.next_time();
  may_test_start_ = reporter.may_test_start();
  stepped_.notify_all();
  reports_wake_.notify_one();
}

CONFMAN_DECL void process_agent::publish(const process_reporter& from, bool again) {
  if (again) {
    const std::lock_guard lock(mutex_);
    publish_again_at_ = fleet::instant::max();
  }
  const std::lock_guard lock(host_mutex_);
  if (!host_.publish || (!again && from.row().sequence == row_.sequence)) return;
  row_delivery delivery(weak_from_this());
  row_ = from.row();
  catalog_ = from.catalog();
  host_.publish(row_, catalog_, std::move(delivery));
  published_ = true;
}

CONFMAN_DECL void process_agent::run_reports() {
  // A report visits all settings under their lock, so a busy key must not cause one for each change.
  constexpr std::chrono::milliseconds pause{20};
  name_this_thread("confman reports");
  std::unique_lock lock(mutex_);
  reports_wake_.wait(lock, [this] { return ready_ || ended_; });
  for (bool was_last = false; !ended_ && !was_last;) {
    const fleet::instant due = std::min(next_step_, publish_again_at_);
    if (const fleet::instant time = now(); !woken_ && time < due) {
      (void)reports_wake_.wait_for(lock, std::min<fleet::duration>(due - time, std::chrono::hours(1)));
      continue;
    }
    woken_ = false;
    was_last = left_;  // Without the host the age is unknown, so this step drops all candidates.
    lock.unlock();
    if (!was_last && out_.stopped()) leave();
    try {
      step();
    } catch (const std::exception&) {  // Memory has run out, so try again.
      was_last = false;
      on_settings_change();
    }
    lock.lock();
    (void)reports_wake_.wait_for(lock, pause, [this] { return ended_; });
  }
}

// --- health ---

CONFMAN_DECL void process_agent::run_health() {
  name_this_thread("confman health");
  const auto ask = [this] {
    try {
      return options_.health();
    } catch (...) {
      return "the health function threw: " + what_was_thrown();
    }
  };
  std::unique_lock lock(mutex_);
  health_wake_.wait(lock, [this] { return ready_ || left_; });
  while (!left_) {
    const clock::time_point next = clock::now() + health_interval;
    health_.begin_call(now());
    lock.unlock();
    if (out_.stopped()) return leave();
    try {
      std::string reason = ask();
      lock.lock();
      health_.end_call(now(), std::move(reason));
    } catch (const std::exception&) {  // Memory has run out, and the next call tries again.
      if (!lock) lock.lock();
    }
    woken_ = true;
    reports_wake_.notify_one();
    (void)health_wake_.wait_until(lock, next, [this] { return left_; });
  }
}

}  // namespace confman::detail
