#pragma once

#include <asio/error.hpp>
#include <utility>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/node/host/host_backups.hpp"
#include "confman/detail/storage/new_file.hpp"

namespace confman::detail {

[[nodiscard]] inline failure backup_has_stopped() {
  return {errc::stopped, "the backup was not written: the host is stopping"};
}

class host_backups::stream final : public backup_stream {
 public:
  stream(std::shared_ptr<host_backups> owner, std::uint64_t number, capture_timeout timeout = {})
      : owner_(std::move(owner)), number_(number), timeout_(timeout) {}
  stream(const stream&) = delete;
  stream& operator=(const stream&) = delete;
  ~stream() override { cancel(); }

  void next(backup_handler done) override { owner_->send({number_, std::move(done), timeout_}); }
  void cancel() { owner_->send({number_, nullptr}); }

 private:
  const std::shared_ptr<host_backups> owner_;
  const std::uint64_t number_;
  const capture_timeout timeout_;
};

// A job alternates between waiting for a chunk and writing it on the file thread.
class host_backups::file_job : public std::enable_shared_from_this<file_job> {
 public:
  file_job(host_backups& owner, std::uint64_t operation, std::uint64_t number, std::string path,
           file_handler done)
      : owner_(owner),
        operation_(operation),
        stream_(owner.shared_from_this(), number),
        file_(std::make_unique<new_file<native_file_system>>(system_, std::move(path), sync_bytes)),
        done_(std::move(done)) {}

  void begin() {
    on_file_thread([this] {
      const failure f = caught("to create the file", [this] { return file_->open(); });
      f ? end(not_written(f)) : pull();
    });
  }
  void cancel() {
    cancelled_ = true;
    stream_.cancel();
  }

 private:
  static constexpr std::uint64_t sync_bytes = 4 << 20;

  [[nodiscard]] static failure not_written(const failure& f) {
    return {f.code, "the backup was not written: " + f.what};
  }
  template <class Work>
  void on_file_thread(Work work) {
    if (owner_.files_.run([self = shared_from_this(), work = std::move(work)] { work(); })) return;
    std::unique_lock lock(owner_.mutex_);
    const bool closed = owner_.closed_;
    lock.unlock();
    end(closed ? backup_has_stopped() : no_more_threads());
  }
  void pull() {
    stream_.next([self = shared_from_this()](result<backup_chunk> chunk) {
      self->on_file_thread([job = self.get(), chunk = std::move(chunk)] { job->store(chunk); });
    });
    if (cancelled_) stream_.cancel();  // cancel() may have come just before the request.
  }
  void store(const result<backup_chunk>& chunk) {
    if (cancelled_) return end(not_written({asio::error::operation_aborted, "it was cancelled"}));
    if (!chunk) return end(chunk.error());
    const failure f = caught("to write the file", [&] {
      const failure appended = file_->append(chunk->bytes);
      return appended || !chunk->last ? appended : file_->commit();
    });
    if (f) return end(not_written(f));
    chunk->last ? end(chunk->summary) : pull();
  }
  void end(result<partitioned_backup_result> outcome) {
    stream_.cancel();
    file_.reset();
    {
      const std::lock_guard lock(owner_.mutex_);
      owner_.jobs_.erase(operation_);
    }
    std::exchange(done_, nullptr)(std::move(outcome));
  }

  host_backups& owner_;  // The stream keeps it alive.
  const std::uint64_t operation_;
  stream stream_;
  native_file_system system_;
  std::unique_ptr<new_file<native_file_system>> file_;
  file_handler done_;
  std::atomic<bool> cancelled_{false};
};

CONFMAN_DECL std::unique_ptr<backup_stream> host_backups::open(capture_timeout timeout) {
  return std::make_unique<stream>(shared_from_this(), ++streams_, timeout);
}

CONFMAN_DECL void host_backups::write(std::uint64_t operation, std::string path, file_handler done) {
  const auto job = std::make_shared<file_job>(*this, operation, ++streams_, std::move(path), std::move(done));
  {
    const std::lock_guard lock(mutex_);
    jobs_[operation] = job;
  }
  job->begin();
}

CONFMAN_DECL void host_backups::cancel(std::uint64_t operation) {
  std::shared_ptr<file_job> job;
  {
    const std::lock_guard lock(mutex_);
    if (const auto at = jobs_.find(operation); at != jobs_.end()) job = at->second.lock();
  }
  if (job) job->cancel();
}

CONFMAN_DECL void host_backups::send(request what) {
  {
    const std::lock_guard lock(mutex_);
    if (!closed_) {
      requests_.push_back(std::move(what));
      has_requests_ = true;
      return wake_();
    }
  }
  if (what.done) what.done(backup_has_stopped());
}

CONFMAN_DECL void host_backups::serve(backup_service& service, request what) {
  auto at = opened_.find(what.stream);
  if (!what.done) {
    if (at == opened_.end()) return;
    service.close(at->second);
    return void(opened_.erase(at));
  }
  if (at == opened_.end()) {
    const result<std::uint64_t> id = service.open(what.timeout);
    if (!id) return what.done(id.error());
    at = opened_.emplace(what.stream, *id).first;
  }
  service.pull(at->second, std::move(what.done));
}

CONFMAN_DECL std::vector<host_backups::request> host_backups::take_requests() {
  const std::lock_guard lock(mutex_);
  has_requests_ = false;
  return std::exchange(requests_, {});
}

CONFMAN_DECL bool host_backups::pump() {
  if (!service_) return false;
  backup_service& service = *service_;
  if (has_requests_.load(std::memory_order_relaxed))
    for (request& each : take_requests()) serve(service, std::move(each));
  return service.pump();
}

CONFMAN_DECL void host_backups::close() {
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
  }
  if (service_) service_->stop();
  service_.reset();
  for (const request& each : take_requests())
    if (each.done) each.done(backup_has_stopped());
  files_.close();
}

}  // namespace confman::detail
