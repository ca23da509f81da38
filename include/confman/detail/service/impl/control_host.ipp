#pragma once

#include <algorithm>
#include <utility>
#include <variant>

#include "confman/detail/control/answer_to.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/service/control_host.hpp"

namespace confman::detail::service {

// Returns whether the cluster can store no catalog until an operator raises its format.
[[nodiscard]] inline bool awaits_upgrade(served_map& map) {
  const read_guard now = map.state().read();
  return written_format(now) < system_keys_format && has_had_writes(now) && map.ready();
}

CONFMAN_DECL control_host::control_host(event_loop& loop, served_map& map, scheduler& share, node_id self,
                                        bool reports)
    : loop_(loop),
      map_(map),
      share_(share),
      timer_(loop.make_timer([this] { on_time(); })),
      hold_timer_(loop.make_timer([this] { on_hold_time(); })),
      awaits_catalog_(reports),
      control_(*this, self, loop.random()) {}

// --- inputs

CONFMAN_DECL void control_host::on_change() {
  if (finished_) return;
  control_.on_change();
  proceed();
}

CONFMAN_DECL void control_host::on_peer(node_id from, std::string_view bytes) {
  if (finished_) return;
  share_.enter(work_class::urgent);
  control_.on_peer(from, bytes);
  proceed();
}

CONFMAN_DECL void control_host::on_own_row(fleet::process_row row,
                                           std::shared_ptr<const std::string> catalog) {
  if (finished_) return;
  has_own_row_ = true;
  control_.on_own_row(std::move(row), std::move(catalog));
  proceed();
}

CONFMAN_DECL void control_host::handle(control::request asked, control::rights who,
                                       control::member_control::handler done) {
  if (ended_) return done(failure(errc::stopped));
  // The command line decides by these answers whether a write needs a trial. A member that has data but no
  // leader answers at once, because an operator may be examining it.
  const bool precedes_write = std::holds_alternative<control::list_catalogs>(asked) ||
                              std::holds_alternative<control::check_change>(asked);
  const bool waits =
      precedes_write && holds_writes() && (map_.ready() || !has_had_writes(map_.state().read()));
  auto run = [this, what = std::move(asked), caller = std::move(who), then = std::move(done)]() mutable {
    if (ended_) return then(failure(errc::stopped));
    control_.handle(std::move(what), std::move(caller), std::move(then));
    proceed();
  };
  waits ? hold(std::move(run)) : run();
}

// This member may not have applied the change that makes the write valid, or invalid. The write may also be
// the retry of one that was applied before a catalog or the key changed; proposing it only repeats the first
// answer.
CONFMAN_DECL void control_host::validate(unchecked_write write, std::function<void(failure)> done) {
  if (ended_) return done(failure(errc::stopped));
  const once token = write.token;
  map_.is_decided(
      token, [this, asked = std::move(write), then = std::move(done)](std::error_code code, bool decided) {
        if (ended_) return then(failure(errc::stopped));
        if (code || decided) return then(code ? cannot_validate(code) : failure());
        failure refused = validator.check_items(snapshot(), asked.items, asked.skipped, asked.who);
        if (refused || !validator.needs_trial) return then(std::move(refused));
        handle(control::try_change{asked.items}, asked.who, [this, then](result<control::answer> got) {
          then(ended_ ? failure(errc::stopped)
                      : control::refusal_in(control::answer_to<control::try_change>(std::move(got))));
        });
      });
}

CONFMAN_DECL void control_host::when_flushed(std::function<void()> done) {
  control_.rows().close();
  on_flushed_ = std::move(done);
  proceed();
}

CONFMAN_DECL void control_host::on_time() {
  share_.enter(work_class::urgent);
  timer_due_ = upgraded() ? now() + std::chrono::seconds(1) : fleet::instant::max();
  if (timer_due_ != fleet::instant::max())
    timer_->set(loop_.now() + std::chrono::seconds(1));  // The work may throw.
  if (control_.next_time() <= now()) control_.on_time();
  if (upgraded() && measure_at_ <= now()) {
    measure_at_ = now() + std::chrono::seconds(1);
    map_.show(control_.measure());
    control_.note_missing_catalogs();
  }
  proceed();
}

CONFMAN_DECL void control_host::proceed() {
  if (finished_) return;
  const fleet::instant due = std::min(control_.next_time(), upgraded() ? measure_at_ : fleet::instant::max());
  if (due < timer_due_) {
    timer_due_ = due;
    const fleet::instant time = now();
    timer_->set(loop_.now() + (std::max(due, time) - time));
  }
  if (on_flushed_ && control_.flushed()) std::exchange(on_flushed_, nullptr)();
  check_catalog();
  // The writes run in a handler of their own, because a client's request may be the caller.
  if (!held_.empty() && (!awaits_catalog_ || awaits_upgrade(map_))) hold_timer_->set(loop_.now());
}

CONFMAN_DECL bool control_host::upgraded() const {
  return written_format(map_.state().read()) >= system_keys_format;
}

// --- clients' first writes

CONFMAN_DECL void control_host::check_catalog() {
  if (!awaits_catalog_ || !has_own_row_ || !upgraded() || !control_.own_catalog_settled()) return;
  awaits_catalog_ = false;
  map_.catalog_settled();
}

CONFMAN_DECL bool control_host::holds_writes() {
  check_catalog();
  return (awaits_catalog_ && !awaits_upgrade(map_)) || !held_.empty();
}

CONFMAN_DECL void control_host::hold(std::function<void()> write) {
  if (held_.empty()) {
    was_ready_ = map_.ready();
    hold_timer_->set(loop_.now() + longest_hold);
  }
  held_.push_back(std::move(write));
  proceed();
}

// A member can store its catalog only when it is ready, so the time before that does not count.
CONFMAN_DECL void control_host::on_hold_time() {
  if (map_.ready()) {
    if (awaits_catalog_ && !awaits_upgrade(map_) && !std::exchange(was_ready_, true))
      return hold_timer_->set(loop_.now() + longest_hold);
    awaits_catalog_ = false;
  }
  release_writes();
}

CONFMAN_DECL void control_host::release_writes() {
  hold_timer_->cancel();
  for (const std::function<void()>& write : std::exchange(held_, {})) write();
}

CONFMAN_DECL void control_host::end() {
  ended_ = true;
  awaits_catalog_ = false;
  release_writes();
}

CONFMAN_DECL void control_host::finish() {
  end();
  finished_ = true;
  timer_->cancel();
}

// --- control_owner

// This time includes suspensions of the machine, as that of the feed does.
CONFMAN_DECL fleet::instant control_host::now() const {
  return std::chrono::duration_cast<fleet::instant>(loop_.boot_now());
}

CONFMAN_DECL served_map::commit_done control_host::completing(completion done) {
  return [this, then = std::move(done)](std::error_code code, const commit_result& outcome) {
    if (finished_) return;
    share_.enter(work_class::urgent);
    then(code ? failure(code, outcome.what.empty() ? code.message() : outcome.what) : failure(),
         outcome.revision);
    proceed();
  };
}

CONFMAN_DECL void control_host::fail_as_stopped(completion done) {
  loop_.post([then = completing(std::move(done))] { then(errc::stopped, {}); });
}

CONFMAN_DECL void control_host::commit(const transaction& t, completion done) {
  ended_ ? fail_as_stopped(std::move(done)) : map_.commit(t, {}, 0, completing(std::move(done)));
}

CONFMAN_DECL void control_host::barrier(std::uint64_t revision, completion done) {
  if (ended_) return fail_as_stopped(std::move(done));
  map_.read_barrier(revision == 0 ? linearizable : at_least({term_t(), log_index(revision)}),
                    [this, then = completing(std::move(done))](std::error_code code) {
                      commit_result reached;
                      reached.revision = map_.state().revision();
                      then(code, reached);
                    });
}

// Everything fails on a member that has stopped, so that is not reported.
CONFMAN_DECL void control_host::report(event what) {
  if (!ended_ && map_.status().running) map_.report(std::move(what));
}

}  // namespace confman::detail::service
