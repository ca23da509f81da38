// These handlers serve the lists and watches of partitioned keys, and the backups of a partitioned cluster.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/protocol/key_spaces.hpp"
#include "confman/detail/service/list_items.hpp"
#include "confman/detail/service/partition_requests.hpp"
#include "confman/detail/service/routing.hpp"

namespace confman::detail::service {

// The host answers such a task on another thread, by which time the client may have cancelled it.
template <class Derived>
class partition_task : public task {
 protected:
  using task::task;

  [[nodiscard]] std::weak_ptr<Derived> weak() {
    return std::static_pointer_cast<Derived>(shared_from_this());
  }

  // Passes the answer of a read to Derived::take(), or fails the task if more bytes would not help.
  void ask_host(route_request request, std::shared_ptr<listing_quota> listing = nullptr) {
    const result<call_pointer> waits = request_context{client_, id, 0}.begin_call();
    if (!waits) return fail(waits.error());
    (*waits)->listing = std::move(listing);
    route(*waits, std::move(request), [self = weak()](const call_pointer&, route_answer&& found) {
      const std::shared_ptr<Derived> still = self.lock();
      if (!still) return;
      found.error&& found.needed_bytes == 0 ? still->fail(std::move(found.error))
                                            : still->take(std::move(found));
    });
  }
  void check_stall(loop_time now) {
    if (allowed_ == 0 && now - answered_at_ > client_.home.settings.clients.stall_timeout)
      fail(page_not_requested(client_.home));
  }
};

// --- lists

// Each read asks every partition, so the task reads a chunk of several pages at a time. A small chunk is
// always allowed, and a larger one counts as resource::fetched_bytes. The first chunk is small, so that a
// list reserves nothing while it waits for a partition that is down.
class partition_listing final : public partition_task<partition_listing> {
 public:
  partition_listing(const request_context& o, protocol::list&& asked)
      : partition_task(o.client, o.id),
        asked_(std::move(asked)),
        quota_(take_listing(client_)),
        left_(asked_.limit == 0 ? ~std::uint64_t{0} : asked_.limit) {
    if (asked_.prefix.empty()) asked_.prefix = "/";
    after_ = key_past(asked_, asked_.start_after);
  }

  void resume() override {
    if (reading_ || allowed_ == 0) return;
    skip_listed();
    if (next_ == chunk_.size() && more_) return read();
    protocol::list_page made;
    for (std::size_t size = 0; next_ < chunk_.size() && left_ != 0; skip_listed()) {
      const record& r = *chunk_[next_];
      const std::string_view directory = listed_directory(asked_, r.key());
      const std::size_t one = item_bytes(asked_, r, directory);
      if (size != 0 && size + one + versions_bytes() > client_.page_bytes()) break;
      size += one;
      --left_;
      add_item(made, asked_, r, directory);
      if (asked_.keys_only && directory.empty()) made.value_bytes.back() += withheld_[next_];
      after_ = key_past(asked_, r.key());
    }
    // At the limit, only the next chunk can show whether the keys that follow are in a listed directory.
    made.truncated = left_ == 0 && next_ < chunk_.size();
    const bool last = made.truncated || (next_ == chunk_.size() && !more_);
    made.placed = placed_;
    answer(std::move(made), last);
    if (!last && allowed_ != 0) client_.schedule(*this);
  }
  void look(loop_time now) override {
    if (needs_large_chunk_ && !reading_) client_.schedule(*this);
    // A slow client must not keep the room from others. The task reads the rest of its chunk again.
    if (allowed_ == 0 && !reading_ && quota_->bytes.amount() != 0 && now - read_at_ > timeout_when_full &&
        client_.home.full(resource::fetched_bytes))
      drop_chunk();
    check_stall(now);
  }

  void take(route_answer&& found) {
    reading_ = false;
    needs_large_chunk_ = found.needed_bytes != 0;
    if (needs_large_chunk_) {
      if (!placed_ && client_.redirects()) return answer(protocol::use_bulk{}, true);
      large_chunk_bytes_ = std::max(large_chunk_bytes_, with_margin(found.needed_bytes));
      quota_->bytes.set(0);
      return client_.schedule(*this);
    }
    chunk_ = std::move(found.entries);
    withheld_ = std::move(found.withheld);
    withheld_.resize(chunk_.size());
    read_at_ = client_.home.loop.now();
    std::size_t bytes = 0;
    for (const map_entry& entry : chunk_) bytes += listed_bytes(entry);
    quota_->bytes.set(bytes > small_chunk_bytes ? bytes : 0);
    more_ = found.more && !chunk_.empty();
    // The partitions send as many keys as the limit allows, so it follows what fits into a chunk.
    limit_ = std::clamp<std::size_t>(chunk_.size() < limit_ ? 2 * chunk_.size() : 4 * limit_, 2,
                                     asked_.one_level ? first_limit : largest_limit);
    client_.home.share.charge(cost_of_bytes(20 * chunk_.size()));
    if (!placed_) {
      placed_ = placement_in(client_.home, found);
      if (is_bulk()) return answer(protocol::use_bulk{}, true);
    }
    client_.schedule(*this);
  }

 private:
  static constexpr std::size_t first_limit = 1024, largest_limit = 16384;
  static constexpr std::size_t small_chunk_bytes = std::size_t{256} << 10;

  // The first read has waited for all that the client must see, and its versions are those of the list.
  void read() {
    drop_chunk();
    const bool has_room = !client_.home.full(resource::fetched_bytes);
    // Another host may have room for a new list. A list that has begun waits, and look() resumes it.
    if (needs_large_chunk_ && !has_room) return placed_ ? void() : fail(no_room_to_fetch(client_.home));
    const bool reserves = has_room && (placed_ || needs_large_chunk_);
    if (reserves) quota_->bytes.set(large_chunk_bytes_);
    route_request request =
        placed_ ? read_request(route_kind::list, {}, placed_->versions)
                : read_request(route_kind::list, asked_.fresh, asked_.partitioned.value_or(version_vector()));
    request.key = asked_.prefix;
    request.start_after = after_;
    if (left_ < limit_ && !asked_.one_level) limit_ = static_cast<std::size_t>(left_) + 1;
    request.limit = limit_;
    request.max_bytes = reserves ? large_chunk_bytes_ : small_chunk_bytes;
    request.keys_only = asked_.keys_only || left_ == 0;
    reading_ = true;
    ask_host(std::move(request), quota_);
  }
  void drop_chunk() noexcept {
    more_ = more_ || next_ < chunk_.size();
    chunk_.clear();
    next_ = 0;
    quota_->bytes.set(0);
  }
  void skip_listed() noexcept {
    while (next_ < chunk_.size() && chunk_[next_].key() <= after_) ++next_;
  }
  [[nodiscard]] std::size_t versions_bytes() const noexcept {
    const std::size_t bytes =
        placed_ ? placed_->versions.entries().size() * sizeof(version_vector::entry) : 0;
    return std::min(bytes, client_.page_bytes() / 2);
  }
  // Only the first page can redirect the client, so a list whose later values are unknown is bulk.
  [[nodiscard]] bool is_bulk() const {
    if (!client_.redirects() || asked_.keys_only) return false;
    const auto is_large = [](const map_entry& e) { return wire_bytes(e) > ordinary_page_bytes; };
    return (more_ && chunk_.size() <= left_) || std::any_of(chunk_.begin(), chunk_.end(), is_large);
  }

  protocol::list asked_;
  const std::shared_ptr<listing_quota> quota_;
  std::uint64_t left_;
  std::string after_;  // The client has all items up to this key.
  std::optional<protocol::placement> placed_;
  std::vector<map_entry> chunk_;
  std::vector<std::uint32_t> withheld_;  // See route_answer.
  loop_time read_at_{};
  std::size_t large_chunk_bytes_ = std::size_t{4} << 20;
  bool needs_large_chunk_ = false;  // The next entry did not fit into the last read.
  std::size_t next_ = 0;
  std::size_t limit_ = first_limit;
  bool more_ = true;  // Keys may follow the chunk.
  bool reading_ = false;
};

CONFMAN_DECL void handle_on_host(const request_context& o, protocol::list&& r) {
  if (failure full = o.client.lacks(resource::listings)) return o.refuse(std::move(full));
  const auto list = std::make_shared<partition_listing>(o, std::move(r));
  o.client.add(list);
  list->resume();
}

// --- watches

// The host keeps at most one batch of each partition for a client that does not ask for more.
class partition_watch final : public partition_task<partition_watch> {
 public:
  partition_watch(const request_context& o, partitioned_watch_options what, std::size_t streams,
                  std::shared_ptr<void> combination)
      : partition_task(o.client, o.id),
        what_(std::move(what)),
        told_(what_.after.value_or(version_vector())),
        count_(client_.take(resource::watches, what_.keys.size() + what_.prefixes.size())),
        streams_(unlimited_, client_.home.used, resource::watches, streams),
        combination_(std::move(combination)) {}

  // A watch from now on first reads the revisions of its partitions, so that the client knows its position.
  void begin(version_vector seen) {
    if (what_.after) return attach();
    seen_ = std::move(seen);
    what_.timeline = {};
    const auto reserved = [](const std::string& key) { return is_reserved_key(key); };
    const bool needs_all = reaches_all(what_) || std::any_of(what_.keys.begin(), what_.keys.end(), reserved);
    if (needs_all)
      return read_start(route_kind::list, selections() == 1 && reaches_all(what_) ? selected(0) : "/");
    unread_ = selections();
    read_next_selection();
  }
  void take(route_answer&& found) {
    start_.merge(found.versions);
    if (unread_ != 0) return read_next_selection();
    what_.after = std::exchange(start_, {});
    seen_ = {};
    attach();
  }

  // Returns whether a prefix has no tag, so that the watch needs a stream from each partition.
  [[nodiscard]] static bool reaches_all(const partitioned_watch_options& what) {
    return std::any_of(what.prefixes.begin(), what.prefixes.end(),
                       [](const std::string& prefix) { return !hash_tag(prefix); });
  }

  void resume() override {
    if (allowed_ == 0 || batches_.empty()) return;
    partitioned_batch& batch = batches_.front();
    if (batch.error) return fail(std::move(batch.error));
    protocol::partition_changes part = cut(batch);
    const bool is_batch = !batch.changes.empty() || batch.anew;
    if (!part.continues) {
      part.moved = protocol::moves_between(told_, batch.through);
      told_ = std::move(batch.through);
      if (is_batch) watch_->taken(batch.partition);
      moves_ = !part.moved.empty();
      batches_.pop_front();
      next_ = 0;
    }
    if (is_batch || moves_) answer(std::move(part), false);
    if (!batches_.empty()) client_.schedule(*this);
  }

  // Without progress notices, changes of other keys would push the client's position out of the history.
  void look(loop_time now) override {
    const std::chrono::milliseconds pause(moves_ ? 200 : 1000);
    if (!watch_ || allowed_ == 0 || !batches_.empty() || now < asked_at_ + pause) return;
    asked_at_ = now;
    watch_->report_position();
  }

 private:
  // The selections are the keys, and then the prefixes.
  [[nodiscard]] std::size_t selections() const noexcept { return what_.keys.size() + what_.prefixes.size(); }
  [[nodiscard]] std::string_view selected(std::size_t i) const noexcept {
    return i < what_.keys.size() ? what_.keys[i] : what_.prefixes[i - what_.keys.size()];
  }
  // The watch reads its keys one after another, so that it stays within max_requests_per_connection.
  void read_next_selection() {
    --unread_;
    read_start(unread_ < what_.keys.size() ? route_kind::get : route_kind::list, selected(unread_));
  }
  // The read transfers no value, and a list no key.
  void read_start(route_kind kind, std::string_view key) {
    route_request request = read_request(kind, {}, seen_);
    request.key = key;
    request.start_after = reserved_prefix;
    request.keys_only = true;
    ask_host(std::move(request));
  }

  void attach() {
    server& home = client_.home;
    if (home.ended()) return fail(failure(errc::stopped));
    if (!what_.timeline) what_.timeline = home.partitions->timeline();
    protocol::partition_changes first;
    version_vector start = what_.after.value_or(version_vector());
    first.moved = protocol::moves_between(told_, start);
    first.timeline = what_.timeline;
    told_ = std::move(start);
    answer(std::move(first), false);
    watch_ = home.partitions->watch(what_, [loop = &home.loop, self = weak()](partitioned_batch batch) {
      try_post(*loop, [self, got = std::move(batch)]() mutable {
        if (const std::shared_ptr<partition_watch> watch = self.lock()) watch->receive(std::move(got));
      });
    });
  }
  void receive(partitioned_batch&& batch) {
    client_.guard([&] {
      batches_.push_back(std::move(batch));
      client_.schedule(*this);
    });
  }

  // Moves the batch's next changes into an answer of about a page.
  [[nodiscard]] protocol::partition_changes cut(partitioned_batch& batch) {
    protocol::partition_changes part{.partition = batch.partition,
                                     .from_snapshot = batch.from_snapshot,
                                     .anew = batch.anew,
                                     .timeline = what_.timeline};
    for (std::size_t size = 0; next_ < batch.changes.size(); ++next_) {
      change& c = batch.changes[next_];
      size += 20 + wire_bytes(c.entry) + wire_bytes(c.erasure) + wire_bytes(batch.before[next_]);
      if (size > client_.page_bytes() && !part.changes.empty()) break;
      part.changes.push_back(std::move(c));
      part.before.push_back(std::move(batch.before[next_]));
    }
    part.continues = next_ < batch.changes.size();
    return part;
  }

  partitioned_watch_options what_;
  version_vector told_;  // The client has this position.
  // Until a watch from now on is attached, it has the client's versions, and those that it has read so far.
  version_vector seen_, start_;
  std::size_t unread_ = 0;  // The selections before this one remain to be read.
  const quota_guard count_;
  usage unlimited_;  // The streams count only against the limit for all clients.
  const quota_guard streams_;
  const std::shared_ptr<void> combination_;
  std::shared_ptr<served_watch> watch_;
  std::deque<partitioned_batch> batches_;
  std::size_t next_ = 0;  // The client has this many changes of the first batch.
  loop_time asked_at_ = answered_at_;
  bool moves_ = false;  // The position has changed with the last batch.
};

CONFMAN_DECL void handle_on_host(const request_context& o, protocol::watch_partitions&& r) {
  const watch_options selected{r.what.keys, r.what.prefixes};
  if (failure wrong = watch_selection::check(selected)) return o.refuse(std::move(wrong));
  server& home = o.client.home;
  const std::size_t parts = selected.keys.size() + selected.prefixes.size();
  if (failure full = o.client.lacks(resource::watches, parts)) return o.refuse(std::move(full));
  const std::size_t streams = partition_watch::reaches_all(r.what) ? home.partitions->count() - 1 : 0;
  const bound most = bound_of(home.settings, resource::watches);
  if (home.used[resource::watches] + parts + streams > most.in_all) return o.refuse(most.refusal(false));
  std::shared_ptr<void> combination = parts > 1 ? home.count_combination(selected) : nullptr;
  if (parts > 1 && !combination)
    return o.refuse(
        bound{"watch_combinations", 0, home.settings.clients.max_watch_combinations}.refusal(false));
  const auto watch = std::make_shared<partition_watch>(o, std::move(r.what), streams, std::move(combination));
  o.client.add(watch);
  watch->begin(std::move(r.seen));
}

// --- backups

// The host limits the number of its backups, and ends one that is not pulled.
class partition_backup final : public partition_task<partition_backup> {
 public:
  partition_backup(const request_context& o, capture_timeout timeout)
      : partition_task(o.client, o.id), stream_(o.client.home.partitions->backup(timeout)) {}

  void resume() override {
    if (reading_ || allowed_ == 0) return;
    if (client_.home.ended()) return fail(failure(errc::stopped));
    reading_ = true;
    stream_->next(
        once_on<result<backup_chunk>>(client_.home.loop, [self = weak()](result<backup_chunk> chunk) {
          if (const std::shared_ptr<partition_backup> backup = self.lock())
            backup->client_.guard([&] { backup->send(std::move(chunk)); });
        }));
  }
  void look(loop_time now) override { check_stall(now); }

 private:
  void send(result<backup_chunk>&& chunk) {
    reading_ = false;
    if (!chunk) return fail(chunk.error());
    client_.home.share.enter(work_class::bulk);
    answer(protocol::backup_piece{chunk->config, chunk->estimate, chunk->offset, std::move(chunk->bytes)},
           chunk->last);
    if (!chunk->last && allowed_ != 0) client_.schedule(*this);
  }

  const std::unique_ptr<backup_stream> stream_;
  bool reading_ = false;
};

CONFMAN_DECL void handle_on_host(const request_context& o, protocol::backup&& r) {
  if (o.client.home.ended()) return o.refuse(failure(errc::stopped));
  report_administration(o.client, "take a backup");
  const auto backup = std::make_shared<partition_backup>(
      o, r.wait_ms ? capture_timeout(std::chrono::milliseconds(*r.wait_ms)) : std::nullopt);
  o.client.add(backup);
  backup->resume();
}

}  // namespace confman::detail::service
