// The lock manager acquires locks and maintains ephemeral keys on its own thread, using the map's API.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <asio/bind_executor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/lock.hpp"

namespace confman::detail {

// Returns whether a retry may succeed, for example after a failover.
[[nodiscard]] inline bool is_transient(std::error_code code) noexcept {
  return code == errc::no_leader || code == errc::not_leader || code == errc::busy ||
         code == errc::timed_out || code == errc::outcome_unknown || code == errc::session_expired;
}

[[nodiscard]] inline failure of_lock(std::string_view key, const failure& why) {
  return {why.code, "lock(" + detail::quoted(key) + "): " + why.what};
}

// Describes an error from opening a live session.
[[nodiscard]] inline failure explain_opening(std::error_code code) {
  if (code != errc::format_unsupported) return code ? failure(code, code.message()) : failure();
  return {code,
          "all members must be running confman 0.2 or later when a cluster creates its first lock or "
          "ephemeral key: start the members that are down, and upgrade those on confman 0.1"};
}

// A lock's queue consists of the keys below it (places), in the order of their creation. The first one holds
// the lock. Each waiter watches its predecessor, so erasing a place wakes only one waiter. Everything except
// the functions of lock_manager runs on the lock thread.
class lock_manager_impl final : public lock_manager, public std::enable_shared_from_this<lock_manager_impl> {
 public:
  // The map must outlive end().
  lock_manager_impl(any_config_map& map, std::function<void(const failure&)> report)
      : map_(map), node_(map.node_), application_(map.get_executor()), report_(std::move(report)) {}

  // Starts the lock thread when the member is ready, so that a server may fork until then. Only a caller that
  // waits for an answer starts it earlier. Call this once.
  void start_when_ready() { map_.node_->when_run_and_ready(*new starter(weak_from_this())); }
  // Retries a start that failed in the background. Throws as start() does.
  void start_if_overdue() {
    if (lacks_thread_) start();
  }
  void start() override {
    if (forked()) return;
    const std::lock_guard lock(start_mutex_);
    if (started_ || ended_) return;
    (void)map_.node_that_calls();
    started_ = context_.start();
  }
  void start_with_application() override {
    if (started_ || ended_ || forked()) return;
    if (map_.owned_ || map_.status().running ||
        !post_to_application(application_, [weak = weak_from_this()] { start_or_report(weak); }))
      start();
  }
  void start_thread(std::function<void()> begin) override {
    run([begin = std::move(begin)](lock_manager_impl& self) {
      try {
        begin();
      } catch (const std::system_error&) {
        self.report(no_more_threads());
        self.later(long_pause, [begin](lock_manager_impl& again) { again.start_thread(begin); });
      }
    });
  }

  [[nodiscard]] bool forked() const noexcept override {
    const std::shared_ptr<any_node> node = node_.lock();
    return context_.forked() || (node && node->forked());
  }
  void end() override {
    if (std::unique_lock lock(start_mutex_); !started_) {
      ended_ = true;
      lock.unlock();
      context_.keep_alive()->poll();  // completes the waiters with errc::stopped
      return;
    }
    if (context_.running_in_this_thread()) return end_here();
    std::promise<void> ended;
    asio::post(context_.get_executor(), [&] {
      end_here();
      ended.set_value();
    });
    ended.get_future().wait();
  }
  void finish() override { context_.finish(); }

  [[nodiscard]] asio::any_io_executor application() const override {
    const std::shared_ptr<any_node> node = node_.lock();
    return node ? node->executor() : application_;  // a child of a fork may have another
  }
  [[nodiscard]] std::uint64_t next_number() noexcept override { return ++last_number_; }
  void report(const failure& event) override {
    (void)post_to_application(application_, [report = report_, event] { report(event); });
  }

  void ask(std::uint64_t number, std::string key, lock_options how, lock_use use,
           completion<held_lock>& answer, std::thread::id blocked) override {
    const auto who = std::make_shared<waiter>(number, std::move(key), std::move(how), use, answer, blocked);
    if (forked()) return end_wait(*who, failure(errc::process_forked));
    if (!ended_) run([who](lock_manager_impl& self) { self.begin(who); });
  }
  void cancel(std::uint64_t number) override {
    run([number](lock_manager_impl& self) {
      if (const auto found = self.waiters_.find(number); found != self.waiters_.end())
        self.give_up(found->second, failure(asio::error::operation_aborted, "the wait was cancelled"));
    });
  }
  void leave(const lock_place& place) override {
    run([session = place.session, key = place.key](lock_manager_impl& self) { self.leave(session, key, 0); });
  }
  void announce(std::string key, std::string value, std::chrono::milliseconds time_to_live) override {
    run([key = std::move(key), value = std::move(value), time_to_live](lock_manager_impl& self) mutable {
      announcement& a = self.announcements_[key];
      a.value = std::move(value);
      a.time_to_live = time_to_live;
      a.sent = false;
      self.advance(key);
    });
  }
  void withdraw(std::string key) override {
    run([key = std::move(key)](lock_manager_impl& self) {
      const auto found = self.announcements_.find(key);
      if (found == self.announcements_.end()) return;
      found->second.value.reset();
      self.advance(key);
    });
  }

 private:
  using milliseconds = std::chrono::milliseconds;
  static constexpr milliseconds pause{100};  // the delay before a retry
  static constexpr milliseconds long_pause{1000};

  // Starts the lock thread when the member is ready or has ended. The object deletes itself.
  class starter final : public read_operation {
   public:
    explicit starter(std::weak_ptr<lock_manager_impl> manager) : manager_(std::move(manager)) {}
    void complete(std::error_code) override {
      const std::unique_ptr<starter> self(this);
      start_or_report(manager_);
    }

   private:
    std::weak_ptr<lock_manager_impl> manager_;
  };
  static void start_or_report(const std::weak_ptr<lock_manager_impl>& manager) {
    const auto self = manager.lock();
    if (!self) return;
    try {
      self->start();
    } catch (const std::system_error&) {
      self->lacks_thread_ = true;
      self->report(no_more_threads());
    }
  }

  // A pending lock request. The destructor answers it with `stopped` if nothing else has answered it.
  struct waiter {
    waiter(std::uint64_t n, std::string lock, lock_options o, lock_use used_as, completion<held_lock>& who,
           std::thread::id blocked)
        : number(n), key(std::move(lock)), how(std::move(o)), use(used_as), thread(blocked), answer(&who) {}
    waiter(const waiter&) = delete;
    waiter& operator=(const waiter&) = delete;
    ~waiter() { end_wait(*this, failure(errc::stopped)); }

    const std::uint64_t number;
    const std::string key;
    lock_options how;
    const lock_use use;
    const std::thread::id thread;
    completion<held_lock>* answer;  // null once the caller is answered
    live_session session{};
    std::string place{};
    std::uint64_t revision = 0;
    watch_handle before{};  // the watch on the preceding place
    std::unique_ptr<asio::steady_timer> deadline{};
  };
  using waiter_ptr = std::shared_ptr<waiter>;
  struct announcement {
    // The desired state.
    std::optional<std::string> value;  // empty after withdraw()
    milliseconds time_to_live{};
    // The progress towards the desired state.
    live_session session{};      // the session of the last put
    std::uint64_t revision = 0;  // the revision of the last successful put under that session
    std::uint64_t former = 0;    // the previous session, whose key may still exist
    bool sent = false;           // the value is stored, or its put is in flight
    bool busy = false;           // an opening or a put has not been answered
    bool retries = false;        // a retry is scheduled
    bool told = false;           // the failure was reported to on_event
  };
  // Locks and announcements with the same name share a session. Announcements share none with locks, so they
  // vanish at stop() even if a lock has to expire.
  struct session_name {
    milliseconds time_to_live;
    std::optional<lock_use> use;  // empty for announcements
    std::string lock;             // empty for announcements and plain locks

    friend bool operator<(const session_name& a, const session_name& b) {
      return std::tie(a.time_to_live, a.use, a.lock) < std::tie(b.time_to_live, b.use, b.lock);
    }
  };
  struct shared_queue {
    lock_queue places;
    std::size_t waiters = 0;
  };
  struct shared_session {
    live_session session;
    std::vector<std::function<void(const failure&, const live_session&)>> waiting;
  };
  struct guarded {
    std::weak_ptr<lock_place> place;
    std::function<void()> at_risk;
    bool told = false;
  };

  template <class Work>
  void run(Work work) {
    if (forked()) return;  // a thread of the parent may have held the context's mutex
    asio::post(context_.get_executor(), [weak = weak_from_this(), work = std::move(work)]() mutable {
      if (const auto self = weak.lock(); self && !self->ended_) work(*self);
    });
  }
  // Wraps `work` in a handler that runs on the lock thread, unless the manager has ended.
  template <class Work>
  auto here(Work work) {
    return asio::bind_executor(context_.get_executor(), [weak = weak_from_this(), work = std::move(work)](
                                                            auto&&... arguments) mutable {
      if (const auto self = weak.lock(); self && !self->ended_)
        work(*self, std::forward<decltype(arguments)>(arguments)...);
    });
  }
  template <class Work>
  void later(milliseconds time, Work work) {
    auto timer = std::make_shared<asio::steady_timer>(context_.get_executor(), time);
    timers_.insert(timer);
    timer->async_wait(
        [weak = weak_from_this(), timer, work = std::move(work)](std::error_code error) mutable {
          const auto self = weak.lock();
          if (!self) return;
          self->timers_.erase(timer);
          if (!error && !self->ended_) work(*self);
        });
  }

  void end_here();
  static void end_wait(waiter& who, failure why, held_lock&& got = {}) {
    if (auto* const answer = std::exchange(who.answer, nullptr))
      answer->finish(std::move(why), std::move(got));
  }

  // --- sessions ---
  void with_session(const session_name& name, std::function<void(const failure&, const live_session&)> then);
  void check_sessions();
  void schedule_check(milliseconds time);
  void note_in_doubt(const std::string& key, const live_session& session);
  void erase_strays();

  // --- locks ---
  void begin(const waiter_ptr& who);
  void join(const waiter_ptr& who);
  void joined(const waiter_ptr& who, const live_session& session, const std::string& place,
              std::error_code code, const commit_result& done);
  void try_again(const waiter_ptr& who, const failure& why);
  // Explains why lock_options::wait has passed without a grant.
  [[nodiscard]] failure explain_timeout(const waiter& who);
  [[nodiscard]] bool waits_for_itself(const waiter& who) const;
  void report_self_deadlock(const waiter_ptr& who);
  // Removes `who` from waiters_. The returned node keeps it alive while its caller is answered.
  [[nodiscard]] std::map<std::uint64_t, waiter_ptr>::node_type forget(waiter& who);
  void check_queue(const waiter_ptr& who);
  void grant(const waiter_ptr& who);
  void give_up(const waiter_ptr& who, const failure& why);
  // Erases a key of this process. A nonzero `revision` makes that conditional on the key's revision.
  void leave(const live_session& session, const std::string& key, std::uint64_t revision);

  // --- announcements ---
  void advance(const std::string& key);
  void publish(const std::string& key, const live_session& session);
  void published(const std::string& key, const failure& why, std::uint64_t revision);
  [[nodiscard]] bool is_ours(std::uint64_t session) const;

  any_config_map& map_;
  const std::weak_ptr<any_node> node_;
  const asio::any_io_executor application_;
  const std::function<void(const failure&)> report_;
  std::atomic<std::uint64_t> last_number_{0};
  owned_context context_{"confman locks"};
  std::mutex start_mutex_;  // serializes start() and end()
  std::atomic<bool> started_{false};
  std::atomic<bool> lacks_thread_{false};  // a start failed where no caller could be told
  std::atomic<bool> ended_{false};
  std::map<session_name, shared_session> sessions_;
  std::map<std::string, shared_queue> queues_;  // the queues that have waiters here
  std::map<std::uint64_t, waiter_ptr> waiters_;
  std::map<std::string, announcement> announcements_;
  std::list<guarded> guarded_;
  std::map<std::string, std::weak_ptr<lock_place>> taken_;  // the locks of blocking calls, by key
  // Keys, with their session, whose put ended with outcome_unknown: the cluster may apply it at any time.
  std::set<std::pair<std::string, std::uint64_t>> in_doubt_;
  std::uint64_t places_ = 0;
  std::set<std::shared_ptr<asio::steady_timer>> timers_;
  // The lock thread creates this, because the first timer opens descriptors that a fork must not share.
  std::optional<asio::steady_timer> check_timer_;
  bool check_scheduled_ = false;
};

CONFMAN_DECL void lock_manager_impl::end_here() {
  ended_ = true;
  for (const auto& [number, who] : std::exchange(waiters_, {})) {
    who->before.cancel();
    if (who->deadline) who->deadline->cancel();
    end_wait(*who, failure(errc::stopped));
  }
  for (const auto& timer : timers_) timer->cancel();
  if (check_timer_) check_timer_->cancel();
  sessions_.clear();
  queues_.clear();
  announcements_.clear();
  guarded_.clear();
  taken_.clear();
  in_doubt_.clear();
}

// --- sessions

CONFMAN_DECL void lock_manager_impl::with_session(
    const session_name& name, std::function<void(const failure&, const live_session&)> then) {
  shared_session& shared = sessions_[name];
  if (shared.session.alive()) return then({}, shared.session);
  shared.waiting.push_back(std::move(then));
  if (shared.waiting.size() > 1) return;
  auto answered = here([name](lock_manager_impl& self, std::error_code code, live_session opened) {
    shared_session& mine = self.sessions_[name];
    mine.session = std::move(opened);
    const live_session session = mine.session;
    const failure why = explain_opening(code);
    for (const auto& each : std::exchange(mine.waiting, {})) each(why, session);
    // The check comes soon, because clients may request many locks, each with its own session.
    self.schedule_check(std::min(name.time_to_live / 10, long_pause));
  });
  initiate_live(map_.node_that_calls())(
      std::move(answered), name.time_to_live, {},
      name.use == lock_use::client ? lease_holder::client : lease_holder::application);
}

// Runs periodically while sessions exist. It calls at_risk, recreates lost keys, and drops unused sessions.
CONFMAN_DECL void lock_manager_impl::check_sessions() {
  for (guarded& g : guarded_) {
    const std::shared_ptr<lock_place> place = g.place.lock();
    if (!place || place->released) continue;
    const bool risky = place->session.left() <= place->session.time_to_live() / 3;
    if (risky && !g.told)
      (void)post_to_application(application_, [at = g.place, warn = g.at_risk] {
        if (const auto held = at.lock(); held && !held->released) warn();
      });
    g.told = risky;
  }
  guarded_.remove_if([](const guarded& g) { return g.place.expired(); });
  std::erase_if(taken_, [](const auto& named) { return named.second.expired(); });
  erase_strays();
  for (const auto& [number, who] : std::map(waiters_))
    if (who->revision != 0 && !who->session.alive()) join(who);
  for (auto& [key, a] : std::map(announcements_))
    if (a.sent && !a.session.alive()) advance(key);
  // A session with one handle has no user: that handle is the one in sessions_.
  std::erase_if(sessions_, [](const auto& named) {
    const shared_session& s = named.second;
    return s.waiting.empty() && (!s.session.alive() || s.session.handles() == 1);
  });
  check_scheduled_ = false;
  if (!sessions_.empty())
    schedule_check(sessions_.begin()->first.time_to_live / 10);  // the shortest time to live
  if (!in_doubt_.empty()) schedule_check(long_pause);
}

CONFMAN_DECL void lock_manager_impl::schedule_check(milliseconds time) {
  if (!check_timer_) check_timer_.emplace(context_.get_executor());
  const auto when = std::chrono::steady_clock::now() + time;
  if (std::exchange(check_scheduled_, true) && check_timer_->expiry() <= when) return;
  check_timer_->expires_at(when);
  check_timer_->async_wait([weak = weak_from_this()](std::error_code error) {
    if (const auto self = weak.lock(); self && !error && !self->ended_) self->check_sessions();
  });
}

CONFMAN_DECL void lock_manager_impl::note_in_doubt(const std::string& key, const live_session& session) {
  in_doubt_.emplace(key, session.id());
  schedule_check(long_pause);
}

// Erases the keys in doubt that have appeared and that nobody wants. None can appear after its session's end.
CONFMAN_DECL void lock_manager_impl::erase_strays() {
  std::erase_if(in_doubt_, [this](const auto& put) {
    for (const auto& named : sessions_) {
      const live_session& session = named.second.session;
      if (session.id() != put.second || !session.alive()) continue;
      const auto wanted = announcements_.find(put.first);
      if (wanted != announcements_.end() && wanted->second.session.id() == session.id()) return false;
      if (const auto there = map_.get(put.first); there && there->owner() == session.id())
        leave(session, put.first, there->modify_revision());
      return false;
    }
    return true;
  });
}

// --- locks

CONFMAN_DECL void lock_manager_impl::begin(const waiter_ptr& who) {
  lock_options& how = who->how;
  how.time_to_live = map_.settle_time_to_live(how.time_to_live);
  if (const failure wrong = check_lock_key(who->key)) return end_wait(*who, wrong);
  if (const failure wrong = map_.check_time_to_live(how.time_to_live))
    return end_wait(*who, of_lock(who->key, wrong));
  waiters_.emplace(who->number, who);
  ++queues_.try_emplace(who->key, shared_queue{lock_queue(who->key)}).first->second.waiters;
  if (how.wait && *how.wait > longest_wait) how.wait.reset();
  if (how.wait && how.wait->count() > 0) {
    who->deadline = std::make_unique<asio::steady_timer>(context_.get_executor(), *how.wait);
    who->deadline->async_wait(
        here([weak = std::weak_ptr(who)](lock_manager_impl& self, std::error_code error) {
          const waiter_ptr late = weak.lock();
          if (!error && late && late->answer) self.give_up(late, self.explain_timeout(*late));
        }));
  }
  report_self_deadlock(who);
  join(who);
}

// Appends a place for `who` to the lock's queue.
CONFMAN_DECL void lock_manager_impl::join(const waiter_ptr& who) {
  if (!who->answer) return;
  who->before.cancel();
  who->revision = 0;
  const auto take_place = [this, who](const failure& why, const live_session& session) {
    if (!who->answer) return;
    if (why) return try_again(who, why);
    who->session = session;
    const std::string place = who->key + "/" + name_place(session.id(), ++places_);
    who->place = place;  // the map may have it before the answer comes
    transaction t;
    t.owned_by(session.id()).expect(place, 0).put(place, who->how.who);
    map_.async_commit(t, here([who, session, place](lock_manager_impl& self, std::error_code code,
                                                    const commit_result& done) {
                        self.joined(who, session, place, code, done);
                      }));
  };
  with_session({who->how.time_to_live, who->use, who->use == lock_use::plain ? std::string() : who->key},
               take_place);
}

// A caller that doesn't want to wait gets one try only.
CONFMAN_DECL void lock_manager_impl::try_again(const waiter_ptr& who, const failure& why) {
  const bool waits = !who->how.wait || who->how.wait->count() > 0;
  if (!waits || !is_transient(why.code)) return give_up(who, of_lock(who->key, why));
  later(pause, [who](lock_manager_impl& self) { self.join(who); });
}

CONFMAN_DECL void lock_manager_impl::joined(const waiter_ptr& who, const live_session& session,
                                            const std::string& place, std::error_code code,
                                            const commit_result& done) {
  if (code == errc::outcome_unknown) note_in_doubt(place, session);
  if (code == errc::session_expired) session.close();  // the cluster has already ended it
  if (!who->answer) {
    if (!code) leave(session, place, 0);
    return;
  }
  if (code) return try_again(who, {code, done.what});
  who->revision = done.revision;
  check_queue(who);
}

// Grants the lock if no place is before ours, or else watches an earlier one. This member has applied the
// entry that made our place, so it knows all earlier ones; if one is gone already, the watch will tell.
CONFMAN_DECL void lock_manager_impl::check_queue(const waiter_ptr& who) {
  if (!who->answer || who->revision == 0) return;
  const map_snapshot now = map_.snapshot();
  const record* const own = now.find(who->place);
  if (!who->session.alive() || !own) return join(who);
  const std::optional<std::string> before = queues_.at(who->key).places.before(now, *own);
  if (!before) return grant(who);
  if (who->how.wait && who->how.wait->count() <= 0) return give_up(who, explain_timeout(*who));
  watch_options what;
  what.keys = {*before};
  what.after = now.revision();
  const auto changed = [weak = std::weak_ptr(who)](lock_manager_impl& self, const watch_batch& batch) {
    const waiter_ptr next = weak.lock();
    if (!next) return;
    // An error means that the map has ended, so a new watch would fail at once too.
    if (batch.error) return self.give_up(next, batch.error);
    self.check_queue(next);
  };
  who->before = map_.watch(what, here(changed));
}

CONFMAN_DECL void lock_manager_impl::grant(const waiter_ptr& who) {
  const auto place = std::make_shared<lock_place>();
  place->session = who->session;
  place->key = who->place;
  place->revision = who->revision;
  place->manager = weak_from_this();
  place->taker = who->thread;
  if (who->thread != std::thread::id()) taken_[who->key] = place;
  if (who->how.at_risk) {
    guarded_.push_back({place, who->how.at_risk});
    place->make_promise();  // the holder expects a warning, and a third of the time to live after it
  }
  const auto kept = forget(*who);
  end_wait(*who, {}, held_lock(place));
}

// Cancelling doesn't stop a timer whose handler is queued already. If that comes after the grant, the place
// belongs to the holder, and erasing it would give the lock to a second one.
CONFMAN_DECL void lock_manager_impl::give_up(const waiter_ptr& who, const failure& why) {
  if (!who->answer) return;
  if (who->revision != 0) leave(who->session, who->place, 0);
  queues_.at(who->key).places.abandon(who->revision);
  const auto kept = forget(*who);
  end_wait(*who, why);
}

CONFMAN_DECL std::map<std::uint64_t, lock_manager_impl::waiter_ptr>::node_type lock_manager_impl::forget(
    waiter& who) {
  who.before.cancel();
  if (who.deadline) who.deadline->cancel();
  if (const auto queue = queues_.find(who.key); --queue->second.waiters == 0) queues_.erase(queue);
  return waiters_.extract(who.number);
}

// This retries until the key or the session is gone, because a leftover place would block all later waiters.
CONFMAN_DECL void lock_manager_impl::leave(const live_session& session, const std::string& key,
                                           std::uint64_t revision) {
  if (!session.alive()) return;
  transaction t;
  t.owned_by(session.id()).erase(key);
  if (revision != 0) t.expect(key, revision);
  map_.async_commit(
      t, here([session, key, revision](lock_manager_impl& self, std::error_code code, const commit_result&) {
        if (code && is_transient(code) && code != errc::session_expired)
          self.later(pause, [=](lock_manager_impl& again) { again.leave(session, key, revision); });
      }));
}

}  // namespace confman::detail
