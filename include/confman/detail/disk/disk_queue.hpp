// These classes run blocking disk I/O on separate threads, so that a slow sync never delays heartbeats.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/post.hpp>
#include <asio/thread_pool.hpp>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/api/core/hard_state.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/core/ready.hpp"
#include "confman/detail/monitor/request_meter.hpp"
#include "confman/detail/storage/log_upkeep.hpp"
#include "confman/detail/storage/spare_segments.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/error.hpp"
#include "confman/storage/file_system.hpp"
#include "confman/storage/log.hpp"

namespace confman::detail {

// This class prepares the next log segment and checks that the data directory still exists. It has its own
// thread, so that this work and log writes do not wait for each other. The thread wakes every two seconds,
// and more often while it prepares a segment. The destructor waits for the current step.
//
// `Storage` must allow wants_preparation(), prepare() and check_place() concurrently with other calls.
template <class Storage>
class segment_preallocator {
 public:
  // The thread calls notify(what, fatal) if the directory is gone (fatal, at most once), or if the segment
  // cannot be prepared. `storage` must outlive this object. Without a thread it throws std::system_error.
  // It also calls upkeep() after each check, unless the directory is gone.
  segment_preallocator(Storage& storage, std::function<void(const failure& what, bool fatal)> notify,
                       std::function<void()> upkeep = {})
      : storage_(storage),
        notify_(std::move(notify)),
        upkeep_(std::move(upkeep)),
        thread_([this, words = detail::current_vocabulary()] {
          detail::exchange_vocabulary(words);
          run();
        }) {}
  segment_preallocator(const segment_preallocator&) = delete;
  segment_preallocator& operator=(const segment_preallocator&) = delete;
  ~segment_preallocator() {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }

  // The writing thread calls this after each write. It costs two loads, unless a segment is needed.
  void wrote() {
    if (!storage_.wants_preparation() || !idle_.load()) return;
    {
      const std::lock_guard lock(mutex_);
      idle_ = false;
    }
    wake_.notify_one();
  }

 private:
  using clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds check_interval{2000};
  // Unless the segment is urgent, this pause between steps limits the rate to about 25 MB/s.
  static constexpr std::chrono::milliseconds step_pause{10};

  // If memory runs out, the step is skipped. The log then creates the segment itself, or reports the error.
  preparation step(clock::time_point& next_check) noexcept {
    try {
      if (clock::now() >= next_check) {
        next_check = clock::now() + check_interval;
        if (!lost_ && notify_)
          if (const failure gone = storage_.check_place()) {
            lost_ = true;
            notify_(gone, true);
          }
        if (!lost_ && upkeep_) upkeep_();
      }
      const preparation made = storage_.prepare();
      if constexpr (requires { storage_.take_trouble(); }) report_once(storage_.take_trouble());
      return made;
    } catch (const std::exception&) {
      return preparation::nothing_to_do;
    }
  }

  // Reports a problem, unless it repeats the previous one.
  void report_once(const failure& trouble) {
    if (!trouble || !notify_ || std::exchange(reported_, trouble.what) == trouble.what) return;
    notify_(
        {trouble.code,
         "the next log segment can't be prepared; unless this is fixed, writes will stop when the current "
         "segment is full. Cause: " +
             trouble.what},
        false);
  }

  void run() {
    detail::name_this_thread("confman care");
    clock::time_point next_check = clock::now();
    std::unique_lock lock(mutex_);
    while (!ended_) {
      lock.unlock();
      const preparation made = step(next_check);
      lock.lock();
      if (made == preparation::behind) continue;
      if (made == preparation::ahead) {
        wake_.wait_for(lock, step_pause, [this] { return ended_; });
        continue;
      }
      idle_ = true;
      wake_.wait_until(lock, next_check, [this] { return ended_ || !idle_; });
      idle_ = false;
    }
  }

  Storage& storage_;
  std::function<void(const failure& what, bool fatal)> notify_;
  std::function<void()> upkeep_;
  bool lost_ = false;
  std::string reported_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::atomic<bool> idle_{false};
  bool ended_ = false;
  std::thread thread_;  // It comes last, because it uses the other fields.
};

// This class owns the storage and the disk thread, and performs one write at a time. `Storage` has append()
// and sync(); see storage/concepts.hpp. `Batch` has `seq` and empty(). Jobs after close() are dropped.
template <class Storage, class Batch = write_batch>
class disk_queue {
 public:
  // This callback receives the result of a write.
  using completion = std::function<void(write_seq, failure)>;
  // This callback receives unsolicited failures. After a `fatal` one, no further write is durable.
  using notice = std::function<void(const failure& what, bool fatal)>;

  // Starts the thread, runs open_storage() on it, then opened(failure) on `executor`. An exception of
  // open_storage() becomes that failure.
  template <class Open, class Opened>
  void open(const asio::any_io_executor& executor, Open open_storage, Opened opened) {
    const std::lock_guard lock(mutex_);
    if (closed_) return;
    thread_ = std::make_unique<asio::thread_pool>(1);
    asio::post(*thread_, [this, executor, open_storage = std::move(open_storage), opened = std::move(opened),
                          words = detail::current_vocabulary()]() mutable {
      detail::name_this_thread("confman disk");
      detail::exchange_vocabulary(words);
      failure error = caught("to open the data directory", [&]() -> failure {
        auto result = open_storage();
        if (!result) return result.error();
        storage_ = *std::move(result);
        note_size();
        start_preallocator();
        return {};
      });
      asio::post(executor,
                 [opened = std::move(opened), error = std::move(error)]() mutable { opened(error); });
    });
  }

  // Registers notify(what, fatal), which runs on `executor` until close(). It reports a lost data directory
  // (fatal), a write that waits for a file descriptor, and a log segment that cannot be prepared.
  void on_notice(const asio::any_io_executor& executor, notice notify) {
    const std::lock_guard lock(notice_mutex_);
    notice_ = [executor, notify = std::make_shared<notice>(std::move(notify))](const failure& what,
                                                                               bool fatal) {
      asio::post(executor, [notify, what, fatal] { (*notify)(what, fatal); });
    };
    if (early_) notice_(std::exchange(early_, {}), false);
    if (lost_) notice_(lost_, true);
  }

  // Registers follow(report), which runs on `executor` every few seconds if the log is the built-in one.
  void on_report(const asio::any_io_executor& executor, std::function<void(const disk_report&)> follow) {
    const std::lock_guard lock(notice_mutex_);
    follow_ = [executor, follow = std::move(follow)](const disk_report& report) {
      asio::post(executor, [follow, report] { follow(report); });
    };
    if (report_) follow_(*report_);
  }

  // Writes and syncs the batch on the disk thread, then runs `done` on `executor`. The storage must be open.
  void write(const asio::any_io_executor& executor, Batch&& batch, completion done) {
    on_thread([this, executor, batch = std::move(batch), done = std::move(done)]() mutable {
      failure error = write_with_retry(batch);
      const write_seq seq = batch.seq;
      asio::post(executor, [done = std::move(done), seq, error = std::move(error)]() mutable {
        done(seq, std::move(error));
      });
      batch = {};  // This frees the payloads here instead of on the Raft thread.
    });
  }

  // Writes and syncs the batch on the calling thread.
  [[nodiscard]] failure write_here(const Batch& batch) noexcept {
    try {
      return write_with_retry(batch);
    } catch (const std::bad_alloc&) {
      return {errc::storage_failed, "out of memory"};  // This message needs no allocation.
    }
  }
  // Returns true if the disk thread is idle and no recent write was slow. A small write then costs less on
  // the calling thread than on the disk thread.
  [[nodiscard]] bool quick() const noexcept {
    return jobs_.load(std::memory_order_relaxed) == 0 && slow_.load(std::memory_order_relaxed) == 0;
  }

  // Returns how long the latest write and its sync took, or zero before the first. Any thread may call it.
  [[nodiscard]] std::chrono::steady_clock::duration last_sync_time() const noexcept {
    return std::chrono::steady_clock::duration(last_sync_time_.load(std::memory_order_relaxed));
  }

  // Copies the disk's metrics into `m`. Any thread may call it.
  void read_into(metrics& m) const noexcept {
    m.disk_sync_duration = syncs_.read();
    m.log_bytes = stored_bytes_.load(std::memory_order_relaxed);
  }

  // Reads log entries on the disk thread, then runs done(entries or failure) on `executor`.
  template <class Fetch = entry_fetch, class Done>
  void read(const asio::any_io_executor& executor, const Fetch& what, Done done) {
    on_thread([this, executor, what, done = std::move(done)]() mutable {
      auto entries = caught("to read the log", [&] {
        const std::lock_guard storage_lock(storage_mutex_);
        if constexpr (std::is_same_v<Fetch, entry_fetch>)
          return storage_->read(what.from, what.last, what.max_bytes);
        else
          return storage_->fetch(what);
      });
      asio::post(executor, [done = std::move(done), entries = std::move(entries)]() mutable {
        done(std::move(entries));
      });
    });
  }
  // Reads log entries on the calling thread, for a storage that does not block.
  [[nodiscard]] result<std::vector<entry>> read_now(const entry_fetch& what) {
    const std::lock_guard lock(mutex_);
    if (closed_) return failure(errc::stopped, "the member is shutting down: its log is closed");
    return storage_->read(what.from, what.last, what.max_bytes);
  }

  // Runs the storage's idle maintenance, then done(whether more remains, or a failure) on `executor`.
  template <class Done>
  void maintain(const asio::any_io_executor& executor, Done done) {
    on_thread([this, executor, done = std::move(done)]() mutable {
      result<bool> more = caught("to maintain the log", [&] {
        const std::lock_guard storage_lock(storage_mutex_);
        return storage_->maintain();
      });
      asio::post(executor,
                 [done = std::move(done), more = std::move(more)]() mutable { done(std::move(more)); });
    });
  }

  // Runs job() on the disk thread before any later write, then done(failure) on `executor`. If an earlier
  // job has not begun, `job` replaces it, and only the earlier `done` is called. close() runs a waiting job.
  template <class Done>
  void run_latest(const asio::any_io_executor& executor, std::function<failure()> job, Done done) {
    {
      const std::lock_guard lock(latest_mutex_);
      if (std::exchange(latest_, std::move(job))) return;
    }
    on_thread([this, executor, done = std::move(done)]() mutable {
      asio::post(executor, [done = std::move(done), error = finish_latest()]() mutable { done(error); });
    });
  }

  // Writes on the calling thread, for a storage that does not block. After close() it returns nothing.
  [[nodiscard]] std::optional<failure> write_now(const Batch& batch) {
    const std::lock_guard lock(mutex_);
    if (closed_) return std::nullopt;
    return append_and_sync(batch);
  }

  // Fails a write that waits for a file descriptor, because the node is stopping. Any thread may call it.
  void stop_waiting() {
    {
      const std::lock_guard lock(waiting_mutex_);
      waits_cancelled_ = true;
    }
    waiting_.notify_all();
  }

  // Waits for the current job, drops the queued ones, writes `last` unless it is empty, and closes the
  // storage. Nothing depends on `last`, so its failure is ignored. Any thread but the disk thread may call
  // this function. Nothing is posted after it has returned.
  void close(const Batch& last = {}) {
    stop_waiting();
    const std::lock_guard lock(mutex_);
    closed_ = true;
    if (thread_) {
      thread_->stop();
      thread_->join();
    }
    thread_.reset();  // This destroys queued jobs, whose callbacks may own the node that owns this object.
    std::unique_lock storage_lock(storage_mutex_);
    std::unique_ptr<preallocator> ending = std::move(preallocator_);
    storage_lock.unlock();  // Its thread may be waiting for the storage.
    ending.reset();
    storage_lock.lock();
    if (storage_ && !gone_) (void)finish_latest();
    if (storage_ && !last.empty() && !gone_)
      (void)caught("to write to the log", [&] { return append_and_sync(last); });
    // This records that the last batch was synced, so later damage to it is not mistaken for a torn write.
    if constexpr (requires(Storage & s) { s.maintain(); })
      if (storage_) (void)caught("to maintain the log", [&] { return storage_->maintain(); });
    if (upkeep_ && !gone_) (void)caught("to close the log", [&] { return upkeep_->record_end(), failure(); });
    upkeep_.reset();
    storage_.reset();
    const std::lock_guard notice_lock(notice_mutex_);
    notice_ = nullptr;  // The callback may own the node, too.
    follow_ = nullptr;
  }

  ~disk_queue() { close(); }

 private:
  // Returns the object whose segments a second thread prepares, or null if the storage has no segments.
  [[nodiscard]] static auto* segments_of(Storage& storage) noexcept {
    if constexpr (requires { storage.built_in_log(); })
      return storage.built_in_log();
    else
      return &storage;
  }
  using segments = std::remove_pointer_t<decltype(segments_of(std::declval<Storage&>()))>;
  static constexpr bool preallocates = requires(segments & s) { s.prepare_beside(); };
  struct no_preallocator {};
  using preallocator = std::conditional_t<preallocates, segment_preallocator<segments>, no_preallocator>;

  void start_preallocator() {
    if constexpr (preallocates) {
      segments* const own = segments_of(*storage_);
      if (!own) return;
      own->prepare_beside();
      if constexpr (std::is_same_v<segments, log<native_file_system>>)
        upkeep_.emplace(*own);
      else if constexpr (requires { own->inner_log(); })
        upkeep_.emplace(own->inner_log());
      preallocator_ = std::make_unique<preallocator>(
          *own, [this](const failure& what, bool fatal) { notify(what, fatal); }, [this] { run_upkeep(); });
    }
  }

  // This runs on the preallocator's thread, so that no write waits for the verification.
  void run_upkeep() {
    if (!upkeep_) return;
    upkeep_->verify();
    const std::lock_guard storage_lock(storage_mutex_);
    const descriptor_timeout::waiting wait = wait_for_descriptor();
    const result<disk_report> report = upkeep_->maintain(wait);
    if (!report) return notify(report.error(), true);
    if constexpr (requires { storage_->follow(*report); }) {
      const descriptor_timeout retries(wait);
      if (const failure error = storage_->follow(*report)) return notify(error, true);
    }
    note_size();
    const std::lock_guard lock(notice_mutex_);
    report_ = *report;
    if (follow_) follow_(*report);
  }

  [[nodiscard]] descriptor_timeout::waiting wait_for_descriptor() {
    return [this, reported = false](const failure& why) mutable {
      if (!std::exchange(reported, true))
        notify(
            {why.code, "writes are paused until this process has a free file descriptor again: " + why.what},
            false);
      std::unique_lock lock(waiting_mutex_);
      return !waiting_.wait_for(lock, std::chrono::milliseconds(20), [this] { return waits_cancelled_; });
    };
  }

  // Runs job() on the disk thread, unless close() was called.
  template <class Job>
  void on_thread(Job job) {
    const std::lock_guard lock(mutex_);
    if (closed_) return;
    jobs_.fetch_add(1, std::memory_order_relaxed);
    asio::post(*thread_, [this, job = std::move(job)]() mutable {
      job();
      jobs_.fetch_sub(1, std::memory_order_relaxed);
    });
  }

  [[nodiscard]] failure append_and_sync(const Batch& batch) {
    const auto begin = std::chrono::steady_clock::now();
    failure error = storage_->append(batch);
    if (!error) error = storage_->sync();
    const auto took = std::chrono::steady_clock::now() - begin;
    syncs_.add(took);
    last_sync_time_.store(took.count(), std::memory_order_relaxed);
    note_size();
    if (took > long_wait)
      slow_.store(remembered, std::memory_order_relaxed);
    else if (const int left = slow_.load(std::memory_order_relaxed); left != 0)
      slow_.store(left - 1, std::memory_order_relaxed);
    return error;
  }

  [[nodiscard]] failure finish_latest() {
    std::function<failure()> job;
    {
      const std::lock_guard lock(latest_mutex_);
      job.swap(latest_);
    }
    return job ? job() : failure();
  }

  void note_size() {
    if constexpr (requires(Storage & s) { std::uint64_t{s.stored_bytes()}; })
      stored_bytes_.store(storage_->stored_bytes(), std::memory_order_relaxed);
  }

  // Writes and syncs the batch. If the process has no free file descriptor, it waits and retries.
  [[nodiscard]] failure write_with_retry(const Batch& batch) {
    if (gone_.load(std::memory_order_relaxed)) {
      const std::lock_guard lock(notice_mutex_);
      return lost_;
    }
    const descriptor_timeout::waiting wait = wait_for_descriptor();
    const descriptor_timeout retries(wait);
    const std::lock_guard storage_lock(storage_mutex_);
    if (!storage_) return failure(errc::stopped);
    failure error = caught("to write to the log", [&] { return append_and_sync(batch); });
    if constexpr (preallocates) {
      if (!preallocator_) return error;
      preallocator_->wrote();
      // If the directory is gone, any step can fail, so the lost directory is reported as the cause.
      if (error)
        if (failure lost = segments_of(*storage_)->check_place()) return lost;
    }
    return error;
  }

  // Passes a notice to the callback, or saves it until on_notice(). Any thread may call it.
  void notify(const failure& what, bool fatal) {
    const std::lock_guard lock(notice_mutex_);
    if (fatal) {
      lost_ = what;
      gone_ = true;
    }
    if (notice_)
      notice_(what, fatal);
    else if (!fatal)
      early_ = what;
  }

  static constexpr std::chrono::milliseconds long_wait{2};
  static constexpr int remembered = 8;  // The disk counts as slow for this many writes after a long one.

  std::unique_ptr<Storage> storage_;
  std::mutex storage_mutex_;
  std::atomic<int> jobs_{0};
  std::atomic<int> slow_{0};
  shared_histogram syncs_;
  std::atomic<std::chrono::steady_clock::rep> last_sync_time_{0};
  std::atomic<std::uint64_t> stored_bytes_{0};
  std::mutex mutex_;  // It is needed because any thread may call close().
  bool closed_ = false;
  std::mutex latest_mutex_;
  std::function<failure()> latest_;  // This job of run_latest() has not begun.
  std::optional<log_upkeep<native_file_system>> upkeep_;
  std::mutex notice_mutex_;
  notice notice_;
  std::function<void(const disk_report&)> follow_;
  std::optional<disk_report> report_;  // This is the latest one.
  failure early_;                      // The last notice before on_notice().
  failure lost_;                       // The failure that reported the lost directory.
  std::atomic<bool> gone_{false};      // It is true once lost_ is set.
  std::mutex waiting_mutex_;
  std::condition_variable waiting_;
  bool waits_cancelled_ = false;
  std::unique_ptr<preallocator> preallocator_;  // open() creates these last two fields.
  std::unique_ptr<asio::thread_pool> thread_;
};

}  // namespace confman::detail
