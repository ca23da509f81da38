// These classes run a partitioned_map's watches on their own thread, and queue batches for the callbacks.
#pragma once

#include <asio/steady_timer.hpp>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/node/host/host_calls.hpp"
#include "confman/detail/partition/watch/watch_gate.hpp"
#include "confman/detail/partition/watch/watch_merger.hpp"
#include "confman/detail/partition/watch/watch_server.hpp"
#include "confman/detail/watch/watch_delivery.hpp"

namespace confman::detail {

// Returns the event for a watch that has ended with this error.
[[nodiscard]] inline failure ended_watch(const failure& why) {
  return {why.code, "a watch has ended and reports no more changes: " + why.what};
}

// A receiver gets the batches of one watch from the watch_service, which holds it weakly.
class watch_receiver {
 public:
  // The partition sends its next batch after watch_service::taken().
  virtual void deliver(partitioned_batch&& batch) noexcept = 0;
  void begun_as(std::uint64_t id) noexcept { id_ = id; }

 protected:
  ~watch_receiver() = default;

  std::uint64_t id_ = 0;  // The service sets this before the first batch.
};

// A handle owns this queue of batches for one callback. Any thread may call it.
class partitioned_watcher final : public watch_receiver,
                                  public std::enable_shared_from_this<partitioned_watcher> {
 public:
  // `context` keeps the map's own callback context alive. `service` is null if the watch was refused.
  partitioned_watcher(std::shared_ptr<void> context,
                      std::shared_ptr<watch_delivery<partitioned_batch>> delivery,
                      const std::shared_ptr<watch_service>& service)
      : context_(std::move(context)), delivery_(std::move(delivery)), service_(service) {}

  // Without memory for the batch, the watch receives nothing more from that partition.
  inline void deliver(partitioned_batch&& batch) noexcept override;
  inline void end() noexcept;
  void wait() noexcept { delivery_->wait(); }

 private:
  [[nodiscard]] inline partitioned_batch take();

  const std::shared_ptr<void> context_;
  const std::shared_ptr<watch_delivery<partitioned_batch>> delivery_;
  const std::weak_ptr<watch_service> service_;
  std::mutex mutex_;  // It guards the batches.
  std::deque<partitioned_batch> batches_;
};

// This class keeps all work for watches off the Raft thread. Any thread may call its public functions, but
// begin() and close() must not overlap. After close(), the functions do nothing, and the object no longer
// accesses its constructor's arguments.
class watch_service {
 public:
  using time = std::chrono::milliseconds;

  // The service calls these functions on its own thread.
  struct hooks {
    std::function<void(node_id to, shared_bytes&&)> send;
    std::function<void()> begun;               // Held writes may proceed.
    std::function<void()> broke;               // This runs in the catch block of an exception.
    std::function<void(const failure&)> warn;  // A watch has failed, or may be missing changes.
  };

  watch_service(node_id self, const replica_table& replicas, watch_limits limits, std::uint64_t seed,
                time timeout, hooks to)
      : self_(self),
        replicas_(replicas),
        to_(std::move(to)),
        thread_("confman watches", to_.broke),
        timer_(thread_.get_executor()),
        check_timer_(thread_.get_executor()),
        server_(self, replicas, limits,
                {[this](node_id host, watch_answer&& answer) { send(host, std::move(answer)); },
                 [this](watch_server::name which) { post([this, which] { server_.look(which, now()); }); }}),
        merger_(self, replicas, seed >> 1, timeout,
                {[this](node_id host, watch_question&& question) { send(host, std::move(question)); },
                 [this](std::uint64_t id, partitioned_batch&& batch) { deliver(id, std::move(batch)); },
                 [this](std::uint64_t id) {
                   if (starts_.note_begun(id)) to_.begun();
                 },
                 to_.warn,
                 [this](std::uint64_t id, std::vector<partition_id> left) {
                   starts_.note_unheard(id, std::move(left));
                 }}) {}

  // Starts the thread, which then handles the earlier requests.
  void begin() { (void)thread_.start(); }
  // Ends all watches with errc::stopped, and then the thread.
  void close() {
    {
      const std::lock_guard lock(mutex_);
      if (std::exchange(closed_, true)) return;
    }
    asio::post(thread_.get_executor(), [this] {
      merger_.end_all(stopped());
      server_.clear();
      timer_.cancel();
      check_timer_.cancel();
    });
    thread_.finish();
    thread_.keep_alive()->poll();  // This runs the pending work if the thread never started.
  }
  [[nodiscard]] bool forked() const noexcept { return thread_.forked(); }

  void add(const std::shared_ptr<watch_receiver>& watcher, partitioned_watch_options what) {
    std::unique_lock lock(mutex_);
    if (closed_) {
      lock.unlock();
      partitioned_batch last;
      last.through = what.after.value_or(version_vector());
      last.timeline = what.timeline;
      last.error = stopped();
      return watcher->deliver(std::move(last));
    }
    watch_starts::start start = starts_.add(replicas_, !what.after);
    watcher->begun_as(start.id);
    post_open(
        [this, start = std::move(start), weak = std::weak_ptr(watcher), what = std::move(what)]() mutable {
          watchers_[start.id] = weak;
          count_ = watchers_.size();
          merger_.add(start.id, std::move(what), start.here, now());
        });
  }
  void remove(std::uint64_t id) {
    post([this, id] {
      merger_.remove(id);
      forget(id);
    });
  }
  void report_position(std::uint64_t id) {
    post([this, id] { merger_.report_position(id); });
  }
  void taken(std::uint64_t id, partition_id partition) {
    post([this, id, partition] { merger_.taken(id, partition, now()); });
  }

  // Drops a malformed message. Its sender then times out and asks another replica.
  void receive(node_id from, shared_bytes bytes) {
    post([this, from, bytes = std::move(bytes)] {
      if (result<watch_message> m = decode_watch_message(bytes.view())) open(from, *std::move(m));
    });
  }
  void unreachable(node_id peer) {
    post([this, peer] { merger_.unreachable(peer, now()); });
  }
  // Call this when the replica_table has changed.
  void look_again() {
    if (looks_.exchange(true)) return;
    post([this] {
      looks_ = false;
      server_.look_at_all(now());
      merger_.look_again(now());
    });
  }

  [[nodiscard]] watch_starts& starts() noexcept { return starts_; }
  // Returns the number of watches that have not ended, including those of clients.
  [[nodiscard]] std::size_t count() const noexcept { return count_; }

  // Runs work() on this object's thread. After close(), it only returns false.
  template <class Work>
  bool post(Work work) {
    const std::lock_guard lock(mutex_);
    if (!closed_) post_open(std::move(work));
    return !closed_;
  }

 private:
  [[nodiscard]] static time now() {
    return std::chrono::duration_cast<time>(std::chrono::steady_clock::now().time_since_epoch());
  }
  [[nodiscard]] static failure stopped() { return {errc::stopped, "the map is stopped"}; }

  // The caller must hold the mutex.
  template <class Work>
  void post_open(Work work) {
    asio::post(thread_.get_executor(), [this, work = std::move(work)]() mutable {
      work();
      plan_tick();
      plan_check();
    });
  }
  void plan_tick() {
    if (!(merger_.wants_ticks() || server_.wants_ticks()) || std::exchange(ticking_, true)) return;
    timer_.expires_after(watch_merger::pause);
    timer_.async_wait([this](std::error_code) {
      post([this] {
        ticking_ = false;
        server_.tick(now());
        merger_.tick(now());
      });
    });
  }
  void plan_check() {
    if (!merger_.wants_checks() || std::exchange(checking_, true)) return;
    check_timer_.expires_after(watch_answer_interval);
    check_timer_.async_wait([this](std::error_code) {
      post([this] {
        checking_ = false;
        merger_.check(now());
      });
    });
  }

  void send(node_id to, watch_message&& m) {
    if (to != self_) return to_.send(to, encode_watch_message(m));
    post([this, m = std::move(m)]() mutable { open(self_, std::move(m)); });
  }
  void open(node_id from, watch_message&& m) {
    if (const auto* const question = std::get_if<watch_question>(&m))
      return server_.ask(from, *question, now());
    merger_.answered(from, std::get<watch_answer>(std::move(m)), now());
  }
  void deliver(std::uint64_t id, partitioned_batch&& batch) {
    const auto at = watchers_.find(id);
    if (at == watchers_.end()) return;
    const std::shared_ptr<watch_receiver> watcher = at->second.lock();
    // A client reports the end of its watch itself.
    if (batch.error && batch.error.code != errc::stopped &&
        dynamic_cast<const partitioned_watcher*>(watcher.get()) != nullptr)
      to_.warn(ended_watch(batch.error));
    if (batch.error) forget(id);
    if (watcher) watcher->deliver(std::move(batch));
  }
  void forget(std::uint64_t id) {
    watchers_.erase(id);
    count_ = watchers_.size();
  }

  const node_id self_;
  const replica_table& replicas_;
  const hooks to_;
  std::atomic<bool> looks_{false};
  std::atomic<std::size_t> count_{0};
  watch_starts starts_;
  std::mutex mutex_;  // It guards closed_.
  bool closed_ = false;
  owned_context thread_;  // Only this thread accesses the members below.
  asio::steady_timer timer_;
  asio::steady_timer check_timer_;
  bool ticking_ = false;
  bool checking_ = false;
  watch_server server_;
  watch_merger merger_;
  std::map<std::uint64_t, std::weak_ptr<watch_receiver>> watchers_;
};

inline void partitioned_watcher::deliver(partitioned_batch&& batch) noexcept {
  try {
    const std::lock_guard lock(mutex_);
    batches_.push_back(std::move(batch));
  } catch (const std::bad_alloc&) {
    return;
  }
  delivery_->notify([self = shared_from_this()] { return std::optional(self->take()); });
}

inline partitioned_batch partitioned_watcher::take() {
  std::unique_lock lock(mutex_);
  partitioned_batch batch = std::move(batches_.front());
  batches_.pop_front();
  lock.unlock();
  // The partition may send its next batch now, even if the callback throws for this one.
  if (const auto service = service_.lock(); service && !service->forked())
    service->taken(id_, batch.partition);
  return batch;
}

inline void partitioned_watcher::end() noexcept {
  delivery_->end();
  try {
    if (const auto service = service_.lock(); service && !service->forked()) service->remove(id_);
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): its streams stop at their next batch
  }
}

}  // namespace confman::detail
