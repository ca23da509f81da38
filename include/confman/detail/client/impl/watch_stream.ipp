// This file has the call that runs a client's watch, and the queue that holds its batches.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/client/core.hpp"
#include "confman/detail/client/partition_position.hpp"
#include "confman/detail/client/watch_position.hpp"
#include "confman/detail/client/watch_stream.hpp"
#include "confman/detail/client/watched_keys.hpp"
#include "confman/detail/map/timeline_label.hpp"

namespace confman::detail {

// A watch that derives erases first lists its prefix, and then watches after the revision of that list. A
// watch of partitioned keys has a position in each partition instead, and never uses the bulk link.
class watch_call final : public client_call {
 public:
  watch_call(watch_options wanted, std::string title, std::shared_ptr<watch_stream> stream,
             bool derives_erases)
      : client_call(call_kind::watch, protocol::watch{}, std::move(title)),
        wanted_(std::move(wanted)),
        stream_(std::move(stream)),
        timeline_(wanted_.after ? wanted_.timeline : timeline_id()) {
    paged = derives_erases;
  }
  // Makes the watch address the partitioned keys, and pass its position to the consumer.
  void report_partitions(partition_position from) {
    space = key_space::partitions;
    partitions_ = std::move(from);
    reports_partitions_ = true;
  }

  void admitted(client_core& core) override {
    position_ = watch_position(wanted_.after, core.seen().index.value());
    holds_writes = !wanted_.after && !(partitions_ && partitions_->after());
    if (lists()) keys_.emplace(core.options().max_result_bytes);
    for (const std::string& prefix : wanted_.prefixes)
      if (const failure mistake = doubt_prefix(prefix)) core.log(severity::warning, mistake);
  }
  void prepare(client_core& core, const client_link& to, client_time) override {
    if (space == key_space::partitions) return prepare_partitions(core);
    // The client compares the timelines itself, because a member of version 1 cannot.
    if (timeline_ && timeline_ != timeline_label(core.timeline())) timeline_changed(core);
    accepted_ = false;
    owed_ = 0;
    note_upload(to);
    if (lists()) {
      request = protocol::list{.prefix = wanted_.prefixes.front(),
                               .start_after = keys_->last_key(),
                               .limit = finds_revision_ ? 1u : 0u,
                               .keys_only = finds_revision_ || !keys_->keeps_values()};
      return;
    }
    // A member that does not know its timeline yet would take any for a different one.
    const bool compares = to.welcome().version >= 2 && (to.timeline || timeline_ == no_timeline);
    request = protocol::watch{{wanted_.keys, wanted_.prefixes, position_.resume(), wanted_.every_change,
                               compares ? timeline_ : timeline_id()}};
  }

  void take(client_core& core, protocol::answer&& answer, client_time now) override {
    if (partitions_) return take_partitions(core, *partitions_, answer);
    const bool is_first = !accepted_;
    if (!answer.error) {
      // The member was still starting when it got the watch, and has learned since that it has a timeline.
      if (timeline_ == no_timeline && (core.timeline() || (link && link->timeline))) {
        core.take_back(*this, now);
        return timeline_changed(core);
      }
      accepted_ = served_ = true;
      answered_at_ = now;
      if (std::exchange(upload_ends_, 0) != 0) resumed(core);
      if (timeline_ != no_timeline) timeline_ = core.timeline();
    }
    if (!answer.error && lists())
      return take_page(core, std::get<protocol::list_page>(answer.body), answer.last, now);
    auto* const body = std::get_if<protocol::watch_answer>(&answer.body);
    watch_batch batch = body ? std::move(body->batch) : watch_batch();
    batch.error = answer.error;
    lacks_room_ = batch.more && batch.changes.empty() && !batch.from_snapshot && !batch.anew;
    if (lacks_room_ && link)
      last = {errc::busy, link->member.name() +
                              " has no room to send the changes that the watch has missed, because its "
                              "clients have reached options.clients.max_listings"};
    if (bulk && (is_first || batch.more || client_bytes(batch) > protocol::bulk_bytes)) needed_bulk_at_ = now;
    std::vector<watch_batch> ready;
    const std::optional<std::uint64_t> before = position_.after();
    const bool goes_on = position_.take(std::move(batch), ready);
    if (position_.after() != before) search = {};  // After progress, every member is a candidate again.
    if (!answer.error) note_begun();
    if (!hand_over(core, std::move(ready))) return;
    if (keys_ && position_.after() != before) keys_->passed(*position_.after());
    if (position_.kept_bytes() > core.options().max_result_bytes) return core.fail(*this, too_large());
    if (!goes_on || answer.last) return core.take_back(*this, now);
    tries = 0;
    if (may_leave_bulk(now)) return leave_bulk(core, now);
    owed_ = 1;
    ask_for_more();
  }
  void fail(client_core& core, failure why) override { end(core, position_.last(std::move(why))); }
  // The client's writes wait until the watch knows its revision, and the bulk link may be busy for minutes.
  void redirected() override {
    finds_revision_ = holds_writes && lists() && !finds_revision_;
    bulk = !finds_revision_;
  }
  void timeline_changed(client_core& core) override {
    timeline_ = {};
    if (!position_.forget() || !wanted_.every_change) return;
    core.fail(*this,
              {errc::compacted,
               "the watch can't resume, because the cluster was bootstrapped again or restored, and its "
               "old history is gone. To recover, read the keys again, then start a new watch after the "
               "revision that the read returns"});
  }

  client_time look(client_core& core, client_time now) override {
    if (!link || !accepted_ || lacks_room_ || link->member.leaderless_since) return unserved(core, now);
    client_time next = client_time::max();
    if (link->written() < upload_ends_)  // No event tells the watch when the upload has been sent.
      next = std::min(unserved(core, now), now + core.options().silence_timeout);
    else
      resumed(core);
    if (!bulk || lists()) return next;
    // In an idle cluster no answer comes after which the watch could leave the bulk link.
    if (now < answered_at_ + unused_link_stays) return std::min(next, answered_at_ + unused_link_stays);
    if (!may_leave_bulk(now) || owed_ != 0 || position_.after() < link->revision)
      return std::min(next, now + unused_link_stays);
    leave_bulk(core, now);
    return client_time::max();
  }

  void ask_for_more() {
    if (owed_ != 0 && link && stream_->has_room()) send_more(std::exchange(owed_, 0));
  }

 private:
  // Each answer has the changes of one partition, so several may be on their way.
  static constexpr std::uint32_t partitions_window = 16;

  [[nodiscard]] bool lists() const noexcept { return paged; }
  [[nodiscard]] static failure too_large() {
    return {
        errc::value_too_large,
        worded("the watched keys and values together are larger than [[client_options.max_result_bytes]]: "
               "watch fewer keys[[cpp_only|, or raise that limit]]")};
  }

  // The host compares the timelines, and ends the watch if they differ.
  void prepare_partitions(client_core& core) {
    if (wanted_.after)
      return core.fail(
          *this,
          {errc::bad_option, worded("a watch of partitioned keys can't start after a single revision, "
                                    "because each partition counts its own: pass a version vector to "
                                    "partitioned_client::watch(), or set [[client_options.config_space]]")});
    partition_position& at = partitions_ ? *partitions_ : partitions_.emplace(std::nullopt, timeline_id());
    at.resume();
    keys_.reset();
    paged = accepted_ = false;
    owed_ = 0;
    request = protocol::watch_partitions{
        {wanted_.keys, wanted_.prefixes, at.after(), wanted_.every_change, at.timeline()},
        at.after() ? version_vector() : core.seen_versions()};
  }

  void take_partitions(client_core& core, partition_position& at, protocol::answer& answer) {
    if (answer.error) {
      core.finish(*this);
      return fail(core, std::move(answer.error));
    }
    auto& part = std::get<protocol::partition_changes>(answer.body);
    // The consumer of a watch_batch could not tell which keys to discard.
    if (part.anew && !reports_partitions_)
      return core.fail(
          *this, {errc::compacted, "no replica of partition " + std::to_string(part.partition) +
                                       " still has the missed changes: list the keys and watch again, or use "
                                       "partitioned_client::watch(), which resyncs single partitions"});
    std::optional<watch_batch> batch = at.take(part);
    if (at.kept_bytes() > core.options().max_result_bytes) return core.fail(*this, too_large());
    owed_ += std::exchange(accepted_, true) ? 1 : partitions_window;
    search = {};
    tries = 0;
    note_begun();
    if (batch) {
      version_vector newest;
      for (const change& c : batch->changes) newest.raise(part.partition, c.revision());
      core.saw(newest, at.timeline());
      push(*std::move(batch), part.partition);
    }
    if (answer.last) return core.take_back(*this, core.loop().now());
    ask_for_more();
  }

  void push(watch_batch&& batch, partition_id from = 0) {
    if (!partitions_) return stream_->push(std::move(batch));
    batch.timeline = partitions_->timeline();
    if (!reports_partitions_) return stream_->push(std::move(batch));
    stream_->push(std::move(batch), partition_mark{from, partitions_->after().value_or(version_vector())});
  }

  void note_begun() {
    if (deadline == client_time::max()) return;
    deadline = waits_until = client_time::max();
    holds_writes = false;
    stream_->begun(wanted_.after.value_or(position_.after().value_or(0)));
  }

  void send_more(std::uint32_t answers = 1) {
    note_upload(*link);
    link->tell(id, protocol::more{answers});
  }
  // The member sends nothing until it has the watch's next frame, and that frame cannot overtake an upload.
  void note_upload(const client_link& on) {
    upload_ends_ = on.bulk && on.bytes() != 0 && on.has_unsent() ? on.queued() : 0;
    if (upload_ends_ != 0)
      last = {errc::busy,
              "it waits behind an upload of this client to " + on.member.name() +
                  ", because large values share one connection; a separate client for uploads avoids this"};
  }

  void resumed(client_core& core) {
    warn_at_.reset();
    if (std::exchange(warned_, false))
      core.log(severity::info, {std::error_code(), watch_name(wanted_) + " has resumed"}, event_kind::lag);
  }
  // The consumer could mistake a watch that waits for a lack of changes.
  [[nodiscard]] client_time unserved(client_core& core, client_time now) {
    if (!warn_at_) warn_at_ = now + core.options().silence_timeout;
    if (now < *warn_at_) return *warn_at_;
    const failure cause = core.why_unserved(*this, now);
    failure notice(cause.code, watch_name(wanted_) +
                                   " is receiving no changes, because no member is serving it (" +
                                   cause.what +
                                   "); the client keeps retrying. Check that the members are running, have a "
                                   "leader, and have not reached their watch limit");
    warned_ = core.waiting_watches.admit(notice.what, now);
    if (warned_) core.log(severity::warning, notice, event_kind::lag);
    warn_at_ = warned_ ? client_time::max() : now + std::chrono::minutes(1);
    return *warn_at_;
  }

  // A watch leaves only while its position is fresh, because the history may be short.
  [[nodiscard]] bool may_leave_bulk(client_time now) const noexcept {
    return bulk && !position_.is_in_difference() && now >= needed_bulk_at_ + unused_link_stays;
  }
  void leave_bulk(client_core& core, client_time now) {
    bulk = false;
    core.take_back(*this, now);
  }

  void take_page(client_core& core, const protocol::list_page& page, bool is_last, client_time now) {
    const std::uint64_t revision = page.at.index.value();
    if (!position_.after()) position_ = watch_position(revision, revision);
    search = {};
    tries = 0;
    if (std::exchange(finds_revision_, false)) {
      keys_->add_page({}, revision);
      note_begun();
      bulk = true;
      return core.take_back(*this, now);
    }
    keys_->add_page(page.entries, revision);
    if (is_last || !keys_->keeps_keys()) {
      core.take_back(*this, now);
      paged = bulk = false;
      return;
    }
    note_begun();  // The client's writes must not wait for a long listing.
    if (std::get<protocol::list>(request).keys_only == keys_->keeps_values())
      return core.take_back(*this, now);  // The listing continues without values.
    send_more();
  }

  // Passes the batches to the consumer. Returns false if the watch has ended.
  [[nodiscard]] bool hand_over(client_core& core, std::vector<watch_batch>&& ready) {
    for (watch_batch& each : ready) {
      if (!each.changes.empty()) core.saw({each.changes.back().at.term, log_index(each.through)});
      if (keys_) keys_->follow(each);
      if (each.error) {
        core.finish(*this);
        end(core, std::move(each));
        return false;
      }
      each.timeline = timeline_label(timeline_);
      if (!keys_ || !each.changes.empty()) stream_->push(std::move(each));
    }
    return true;
  }

  // This runs on the caller's thread if the client has refused the watch.
  void end(client_core& core, watch_batch&& batch) {
    try {
      if (!cancelled && batch.error.code != errc::stopped && batch.error.code != errc::process_forked) {
        failure why = batch.error;
        if (const std::string prefix = name() + ": "; why.what.starts_with(prefix))
          why.what.erase(0, prefix.size());
        why = space == key_space::partitions
                  ? failure(why.code,
                            watch_name(wanted_) + " has ended and reports no more changes: " + why.what)
                  : watch_ended(watch_name(wanted_), why, batch.through);
        if (core.ended_watches.admit(why.what, core.loop().now())) core.log(severity::warning, why);
      }
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the consumer still needs its error
    }
    batch.timeline = served_ ? timeline_label(timeline_) : timeline_;
    push(std::move(batch));
  }

  const watch_options wanted_;
  const std::shared_ptr<watch_stream> stream_;
  // The position belongs to this timeline. It is no_timeline only if the consumer has passed that, because a
  // watch that began in this client's cluster must continue if the client learns the timeline late.
  timeline_id timeline_;
  watch_position position_{std::nullopt, 0};
  std::optional<partition_position> partitions_;  // If it is set, it replaces position_ and timeline_.
  std::optional<watched_keys> keys_;
  std::optional<client_time> warn_at_;  // This is empty while a member serves the watch.
  client_time answered_at_{};
  client_time needed_bulk_at_{};
  // If it is not 0, the watch's latest frame follows an upload, and is sent after this many bytes of the
  // link.
  std::uint64_t upload_ends_ = 0;
  bool accepted_ = false;        // The member has answered the current attempt.
  bool served_ = false;          // A member has answered some attempt.
  bool finds_revision_ = false;  // The listing asks for no values, because only its revision matters.
  bool lacks_room_ = false;      // The member's last answer has announced changes, but had none.
  bool warned_ = false;
  bool reports_partitions_ = false;
  std::uint32_t owed_ = 0;  // The watch asks for this many answers once its consumer has room.
};

[[nodiscard]] inline failure check_watched(const watch_options& what) {
  failure wrong;
  if (what.keys.empty() && what.prefixes.empty())
    wrong = {errc::bad_option,
             "a watch needs at least one key or prefix; use the prefix \"/\" to watch all keys"};
  for (const auto* paths : {&what.keys, &what.prefixes})
    for (const std::string& path : *paths)
      if (!wrong) wrong = validate_key(path);
  return wrong;
}

[[nodiscard]] inline std::string watch_title(const watch_options& what) {
  if (check_watched(what)) return "watch";
  return "watch " + detail::quoted(what.prefixes.empty() ? what.keys.front() : what.prefixes.front());
}

CONFMAN_DECL void watch_stream::begin(watch_options what, bool derives_erases, bool of_config) {
  const failure wrong = check_watched(what);
  const std::string name = watch_title(what);
  const auto call = std::make_shared<watch_call>(std::move(what), name, shared_from_this(), derives_erases);
  if (of_config) call->space = key_space::config;
  dispatcher_->submit(number_, call, wrong);
}

CONFMAN_DECL void watch_stream::begin_partitioned(partitioned_watch_options what) {
  const watch_options keys{std::move(what.keys), std::move(what.prefixes), std::nullopt, what.every_change};
  const auto call = std::make_shared<watch_call>(keys, watch_title(keys), shared_from_this(), false);
  failure wrong = check_watched(keys);
  if (!wrong && what.after) wrong = protocol::check_versions(*what.after);
  call->report_partitions({std::move(what.after), what.timeline});
  dispatcher_->submit(number_, call, std::move(wrong));
}

CONFMAN_DECL void watch_stream::end() noexcept {
  guard held = hold();
  ended_ = true;  // This comes first, so that the callback never receives the cancellation's error.
  dispatcher_->cancel(number_);
  notified(held);
}

CONFMAN_DECL result<std::uint64_t> watch_stream::wait_until_begun() {
  if (dispatcher_->forked()) return failure(errc::process_forked);
  guard held(mutex_);
  has_begun_.wait(held, [this] { return beginning_.has_value(); });  // The call's deadline limits this wait.
  return *beginning_;
}

CONFMAN_DECL void watch_stream::begun(std::uint64_t after) {
  const guard held(mutex_);
  beginning_.emplace(after);
  has_begun_.notify_all();
}

CONFMAN_DECL void watch_stream::push(watch_batch&& batch, std::optional<partition_mark> mark) {
  guard held = hold();
  if (batch.error && !beginning_ && held) {
    beginning_.emplace(batch.error);
    has_begun_.notify_all();
  }
  if (ended_) return;
  queued_bytes_ += client_bytes(batch);
  // A slow consumer gets the changes that have accumulated in one batch.
  const auto is_plain = [](const watch_batch& b) { return !b.from_snapshot && !b.anew && !b.error; };
  if (!mark && !batches_.empty() && is_plain(batch) && is_plain(batches_.back())) {
    watch_batch& queued = batches_.back();
    append_all(queued.changes, std::move(batch.changes));
    append_all(queued.before, std::move(batch.before));
    queued.last = batch.last;
    queued.through = batch.through;
    queued.more = batch.more;
    queued.timeline = batch.timeline;
    return;
  }
  std::list<partition_mark> its;  // Both queues must grow, or neither.
  if (mark) its.push_back(*std::move(mark));
  batches_.push_back(std::move(batch));
  marks_.splice(marks_.end(), its);
  notified(held);
}

CONFMAN_DECL bool watch_stream::has_room() {
  const guard held(mutex_);
  return queued_bytes_ < room_bytes;
}

CONFMAN_DECL watch_batch watch_stream::pop() {
  watch_batch batch = std::move(batches_.front());
  batches_.pop_front();
  const bool was_full = queued_bytes_ >= room_bytes;
  queued_bytes_ -= client_bytes(batch);
  if (was_full && queued_bytes_ < room_bytes)
    dispatcher_->with(number_,
                      [](client_core&, client_call& call) { static_cast<watch_call&>(call).ask_for_more(); });
  return batch;
}

CONFMAN_DECL partitioned_batch watch_stream::pop_partitioned() {
  watch_batch batch = pop();
  partition_mark mark = std::move(marks_.front());
  marks_.pop_front();
  return {mark.partition,          std::move(batch.changes),
          std::move(batch.before), std::move(mark.through),
          batch.from_snapshot,     batch.anew,
          std::move(batch.error),  batch.timeline};
}

}  // namespace confman::detail
