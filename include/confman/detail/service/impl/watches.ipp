// This handler serves the watches of clients.
#pragma once

#include <algorithm>
#include <bit>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/map/watch.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

// A watch of the map costs its writer time, and keeps values alive, while nobody takes its changes. So a
// client's watch has one only as long as the client keeps up. Otherwise it is just the revision up to which
// the client has everything, and goes on from the map's history when the client asks again.
class watch_task final : public task {
 public:
  watch_task(const request_context& o, watch_options what, std::shared_ptr<void> combination)
      : task(o.client, o.id),
        what_(std::move(what)),
        count_(client_.take(resource::watches, what_.keys.size() + what_.prefixes.size())),
        combination_(std::move(combination)) {}
  ~watch_task() override { detach(); }

  void begin() {
    const timeline_id timeline = client_.home.source.timeline();
    if (!what_.after || !what_.timeline) what_.timeline = timeline;
    if (!what_.after) what_.after = state().revision();
    // A member that is starting may not know its timeline yet, and a resync would give the client an old
    // state.
    const bool matches = what_.timeline == timeline ||
                         (what_.timeline == timeline_label(timeline) && client_.home.source.ready());
    if (!(matches ? attach() : catch_up())) return;
    protocol::watch_answer first;
    first.batch.through = told_ = *what_.after;
    first.batch.timeline = timeline_of(what_.timeline);
    answer(std::move(first), false);
    // A watch that begins in the past fetches its changes only when the client asks for them.
    if (*what_.after < state().revision()) detach();
    news_ = true;
  }

  void resume() override {
    if (allowed_ == 0 || catches_up_ || put_off_ || !news_) return;
    if (!watch_ && (!attach() || catches_up_)) return;
    if (next_ == taken_.changes.size() && !take()) return;
    send_part();
    if (allowed_ != 0 && news_) client_.schedule(*this);
  }

  void look(loop_time now) override {
    put_off_ = false;
    if (allowed_ != 0) {
      // A notice of progress is due each second, or more rarely where that would be thousands. It is always
      // due if the client's position would otherwise fall out of the history.
      const auto watches = static_cast<std::int64_t>(client_.home.used[resource::watches]);
      const auto pause = std::chrono::milliseconds(std::max<std::int64_t>(1000, 2 * watches));
      if (told_ < client_.home.old_revision || (now - answered_at_ >= pause && state().revision() > told_))
        news_ = notice_due_ = true;
      if (news_) client_.schedule(*this);
    } else if (in_difference_) {
      if (now - answered_at_ > client_.home.settings.clients.stall_timeout)
        end({errc::watch_lagged,
             "the watch was ended because the client was too slow: it did not fetch the pending changes "
             "within the member's options.clients.stall_timeout; restart the watch"});
    } else if (news_ && now - answered_at_ > std::chrono::seconds(1)) {
      detach();
    }
  }

 private:
  static constexpr std::size_t changes_at_once = 1024;

  [[nodiscard]] map_reader& state() const { return client_.home.map().state(); }
  [[nodiscard]] std::weak_ptr<watch_task> weak() {
    return std::static_pointer_cast<watch_task>(shared_from_this());
  }
  [[nodiscard]] timeline_id timeline_of(timeline_id known) const noexcept {
    return client_.speaks() >= 2 && known != no_timeline ? known : timeline_id();
  }
  // A revision has a meaning only together with its timeline. An unchecked watch must not adopt no_timeline,
  // because it would then resync if this member learns its timeline late.
  void reach(std::uint64_t through) noexcept {
    what_.after = through;
    if (taken_.timeline && (what_.timeline || taken_.timeline != no_timeline))
      what_.timeline = taken_.timeline;
  }

  // The more watches there are, the less each may have waiting. In powers of two: equal limits share a
  // buffer.
  [[nodiscard]] watch_limits limits() const {
    const options& o = client_.home.settings;
    const std::size_t share = (std::size_t{1} << 20) / std::bit_ceil(client_.home.used[resource::watches]);
    return {std::min(o.watch_buffer_changes, std::max<std::size_t>(share, 32)), o.watch_buffer_bytes};
  }

  // False: the watch has ended.
  [[nodiscard]] bool attach() {
    const auto notify = [loop = &client_.home.loop, self = weak()] {
      try_post(*loop, [self] {
        if (const std::shared_ptr<watch_task> watch = self.lock()) watch->wake();
      });
    };
    const result<watch_id> added = begin_watch(state(), what_, limits(), notify, caught_up_);
    if (added) return watch_ = *added, true;
    if (added.error().code == errc::revision_in_future && !caught_up_) return catch_up();
    end(added.error(), added.error().code == errc::compacted ? state().revision() : 0);
    return false;
  }
  void detach() {
    if (watch_) state().watches().remove(std::exchange(watch_, watch_id()));
    forget_taken();
    place_.set(0);
    in_difference_ = false;
  }
  void forget_taken() {
    taken_ = {};
    next_ = 0;
  }
  void wake() {
    news_ = true;
    if (allowed_ != 0) client_.guard([this] { client_.schedule(*this); });
  }

  // After a linearizable read either the revision is here, or this cluster has never had it.
  [[nodiscard]] bool catch_up() {
    catches_up_ = true;
    request_context{client_, id, 0}.when_fresh({protocol::freshness::level::linearizable, {}},
                                               [self = weak()](const failure& error) {
                                                 const std::shared_ptr<watch_task> watch = self.lock();
                                                 if (!watch) return;
                                                 if (error) return watch->end(error);
                                                 watch->catches_up_ = false;
                                                 watch->caught_up_ = true;
                                                 watch->wake();
                                               });
    return client_.find(id) != nullptr;
  }

  // Whether there is something to send.
  [[nodiscard]] bool take() {
    forget_taken();
    state().watches().take(watch_, changes_at_once, taken_);
    news_ = taken_.more || taken_.error;
    if (!taken_.changes.empty() || taken_.anew) return true;
    if (taken_.error.code == errc::watch_lagged) {
      if (taken_.through != 0) reach(taken_.through);
      detach();
    } else if (taken_.error) {
      end(taken_.error, taken_.restart_at);
      return false;
    }
    if (news_) client_.schedule(*this);
    if (news_) return false;
    // The end of a difference has to be told at once.
    if (in_difference_ || notice_due_) return true;
    place_.set(0);
    if (taken_.through > *what_.after) reach(taken_.through);
    return false;
  }

  // Returns where the next part of `taken_` ends. A revision is never cut, but a difference may be cut
  // anywhere.
  [[nodiscard]] std::size_t end_of_part(std::size_t& size) const {
    const std::vector<change>& all = taken_.changes;
    const std::size_t most = client_.page_bytes();
    std::size_t end = next_, sum = 0;
    for (std::size_t i = next_; i < all.size(); ++i) {
      sum += wire_bytes(all[i].entry) + wire_bytes(all[i].erasure) +
             (all[i].kind == change_kind::put ? wire_bytes(taken_.before[i]) : 0) + 20;
      if (end != next_ && sum > most) break;
      if (i + 1 == all.size() || taken_.from_snapshot || all[i + 1].revision() != all[i].revision()) {
        end = i + 1;
        size = sum;
      }
    }
    return end;
  }

  void send_part() {
    std::size_t size = 0;
    const std::size_t stop = end_of_part(size);
    if (size > protocol::max_answer_bytes - protocol::request_overhead_bytes)
      return end({errc::compacted,
                  "the changes of one revision exceed the maximum response size: read the keys again, then "
                  "watch after the revision of that read"},
                 state().revision());
    if (size > ordinary_page_bytes && client_.redirects() && redirect(size)) return;
    const bool whole = stop == taken_.changes.size();
    const bool goes_on = !whole || taken_.more;
    // What is left to send keeps values or a whole state in memory, as a listing does.
    const bool may_keep = !goes_on || place_.amount() != 0 || !client_.lacks(resource::listings);
    if (!may_keep && taken_.from_snapshot) return wait_for_room();  // It can't be resumed in the middle.
    said_it_waits_ = false;
    protocol::watch_answer part{cut(stop)};
    const std::uint64_t through = part.batch.through;
    in_difference_ = goes_on && through == 0;
    if (through != 0) reach(told_ = through);
    news_ = news_ || goes_on;
    notice_due_ = false;
    answer(std::move(part), false);
    if (whole) forget_taken();
    place_.set(goes_on ? 1 : 0);
    if (!may_keep) detach();
  }

  // look() tries again. The client hears once that the watch waits, and then of its changes or its progress.
  void wait_for_room() {
    detach();
    news_ = put_off_ = true;
    if (client_.speaks() < 2 || std::exchange(said_it_waits_, true)) return;
    protocol::watch_answer notice;
    notice.batch.more = true;
    notice_due_ = true;
    answer(std::move(notice), false);
  }

  // Brings the client up to the revision before a large part, and then sends it to a bulk connection. Returns
  // false if the watch needs every change, and the history may lose this one before the client resumes.
  [[nodiscard]] bool redirect(std::size_t size) {
    const std::uint64_t before = taken_.from_snapshot ? 0 : taken_.changes[next_].revision() - 1;
    if (what_.every_change &&
        (state().watches().floor() > before || size > client_.home.settings.watch_history_bytes / 2))
      return false;
    if (before <= told_) return answer(protocol::use_bulk{}, true), true;
    reach(told_ = before);
    protocol::watch_answer notice;
    notice.batch.through = before;
    notice.batch.timeline = timeline_of(what_.timeline);
    news_ = true;
    answer(std::move(notice), false);
    return true;
  }

  [[nodiscard]] watch_batch cut(std::size_t stop) {
    const auto move_over = [&](auto& from, auto& to) {
      to.assign(std::make_move_iterator(from.begin() + static_cast<std::ptrdiff_t>(next_)),
                std::make_move_iterator(from.begin() + static_cast<std::ptrdiff_t>(stop)));
    };
    const bool whole = stop == taken_.changes.size();
    watch_batch part;
    move_over(taken_.changes, part.changes);
    move_over(taken_.before, part.before);
    part.from_snapshot = taken_.from_snapshot;
    part.timeline = timeline_of(taken_.timeline ? taken_.timeline : what_.timeline);
    part.anew = taken_.anew && next_ == 0;
    part.more = !whole || taken_.more;
    if (!part.changes.empty()) {
      part.first = part.from_snapshot ? taken_.first : part.changes.front().revision();
      part.last = part.from_snapshot ? taken_.last : part.changes.back().revision();
    }
    part.through = whole ? taken_.through : part.from_snapshot ? 0 : part.last;
    next_ = stop;
    return part;
  }

  void end(failure why, std::uint64_t restart_at = 0) {
    protocol::watch_answer last;
    last.batch.through = in_difference_ ? 0 : *what_.after;
    last.batch.timeline = timeline_of(what_.timeline);
    last.batch.restart_at = restart_at;
    answer(std::move(last), true, std::move(why));
  }

  watch_options what_;  // `after`: the client has been sent everything up to there
  const quota_guard count_;
  const std::shared_ptr<void> combination_;
  quota_guard place_ = client_.take(resource::listings, 0);
  watch_id watch_;  // 0: none for now
  watch_batch taken_;
  std::size_t next_ = 0;    // the first change of taken_ that isn't sent
  std::uint64_t told_ = 0;  // the latest `through` that was sent
  bool news_ = false;       // there may be something to send
  bool notice_due_ = false;
  bool in_difference_ = false;  // the client has a part of one
  bool put_off_ = false;        // until the next look()
  bool said_it_waits_ = false;
  bool catches_up_ = false;
  bool caught_up_ = false;
};

CONFMAN_DECL void handle(const request_context& o, protocol::watch&& r) {
  if (failure wrong = detail::watch_selection::check(r.what)) return o.refuse(std::move(wrong));
  const std::size_t parts = r.what.keys.size() + r.what.prefixes.size();
  if (failure full = o.client.lacks(resource::watches, parts)) return o.refuse(std::move(full));
  server& home = o.client.home;
  std::shared_ptr<void> combination = parts > 1 ? home.count_combination(r.what) : nullptr;
  if (parts > 1 && !combination)
    return o.refuse(
        bound{"watch_combinations", 0, home.settings.clients.max_watch_combinations}.refusal(false));
  const auto watch = std::make_shared<watch_task>(o, std::move(r.what), std::move(combination));
  o.client.add(watch);
  watch->begin();
}

}  // namespace confman::detail::service
