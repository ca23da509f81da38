// A node as the public map and its operations see it, whatever its transport and its storage are: a user's
// file then compiles nothing of the rest.
#pragma once

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "confman/clock/hybrid_clock.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"
#include "confman/map/change.hpp"
#include "confman/map/map_reader.hpp"
#include "confman/metrics.hpp"
#include "confman/runtime/mail.hpp"
#include "confman/runtime/node_status.hpp"
#include "confman/runtime/operation_numbers.hpp"
#include "confman/runtime/request_meter.hpp"

namespace confman {

class map_state;

// Thread safety: all functions may be called from any thread.
class any_node : public std::enable_shared_from_this<any_node> {
 public:
  any_node(const any_node&) = delete;
  any_node& operator=(const any_node&) = delete;
  CONFMAN_DECL virtual ~any_node();

  // Where the host's callbacks run if they name no executor of their own.
  [[nodiscard]] virtual asio::any_io_executor executor() const noexcept = 0;
  [[nodiscard]] map_reader& map() noexcept { return map_; }
  [[nodiscard]] const watch_limits& limits_of_watches() const noexcept { return watch_limits_; }
  [[nodiscard]] virtual bool on_queue() const noexcept = 0;
  // Whether it was started in another process, before a fork: its threads aren't here, its locks may be
  // held for ever, and what it has open belongs to that process. It must not be destroyed here either.
  [[nodiscard]] virtual bool forked() const noexcept = 0;

  // Opens the storage, listens and takes part until stop(). `finished` completes at the end: without an error
  // after stop(), else with what went wrong, on which last_failure() has more to say. `started`, if given,
  // completes as soon as the node takes part, or can't. Once. `owner`, if given, owns `finished`.
  // All of that begins when the host's executor runs: a server may become a daemon between async_run() and
  // io_context::run(), and only the child would have no member then. A caller that is about to block calls
  // begin() first.
  virtual void run(read_operation& finished, std::shared_ptr<void> owner,
                   std::shared_ptr<read_operation> started) = 0;
  void run(read_operation& finished) { run(finished, {}, {}); }
  // Does what run() asked for at once, if that still waits for the host's executor.
  virtual void begin() = 0;
  // Orderly: hands leadership over, takes a last snapshot if wanted, fails what waits, closes.
  virtual void stop() = 0;
  // For the owner's destructor. When it returns, address and directory are free, every operation was
  // completed, and nothing of the host's is touched any more. As stop(), but without the last snapshot.
  virtual void close() = 0;
  // Whether close() has begun.
  [[nodiscard]] virtual bool closing() const noexcept = 0;

  // errc::stopped or errc::busy: the letter was not taken.
  [[nodiscard]] virtual std::error_code send(mail& letter) = 0;
  virtual void send_always(mail& letter) = 0;

  [[nodiscard]] virtual bool ready() const noexcept = 0;
  // Completes `who` when this member is ready; errc::stopped if it doesn't run or ends before.
  virtual void when_ready(read_operation& who) = 0;
  // The same for who may come before run(), and then waits for it.
  virtual void when_run_and_ready(read_operation& who) = 0;
  virtual void stop_waiting(std::uint64_t operation, std::error_code why) = 0;

  // As the data directory remembers it; 0 until that is open.
  [[nodiscard]] cluster_id cluster() const noexcept { return cluster_id(cluster_.load()); }
  [[nodiscard]] virtual node_status status() const = 0;
  [[nodiscard]] virtual failure last_failure() const = 0;
  // Without the connections, which the map adds.
  [[nodiscard]] virtual confman::metrics metrics() const = 0;
  // To on_log, and into the metrics. Never blocks. The caller sees to it that it doesn't flood the log.
  virtual void report(event what) = 0;
  // A write ends before it is sent here.
  void count_refused_write(std::error_code why) noexcept { requests_.refused_write(why); }
  [[nodiscard]] detail::request_meter& requests() noexcept { return requests_; }

  // Copies the snapshot at `at`, or a newer one, to `path`, then done(result<version>) on the queue, also if
  // the node ends meanwhile. Precondition: called on the queue, by an operation that the group completes.
  template <class Done>
  void copy_snapshot(version at, const std::string& path, Done done) {
    // NOLINTNEXTLINE(performance-unnecessary-value-param): `done` may take the result by value
    copy(at, path, [shared = std::make_shared<Done>(std::move(done))](result<version> copied) {
      (*shared)(std::move(copied));
    });
  }

  // The cluster's time, for the host's events.
  [[nodiscard]] hybrid_clock& clock() noexcept { return clock_; }

  [[nodiscard]] std::uint64_t next_upload() noexcept { return numbers_.next_upload(); }
  [[nodiscard]] std::uint64_t next_operation() noexcept { return numbers_.next(); }

 protected:
  CONFMAN_DECL any_node(const history_limits& history, const watch_limits& watches);
  // For a node that applies no log itself, and has no machine_. `state` must outlive it.
  CONFMAN_DECL any_node(map_reader& state, const watch_limits& watches);

  virtual void copy(version at, std::string path, std::function<void(result<version>)> done) = 0;

  const std::unique_ptr<map_state> machine_;
  operation_numbers numbers_;
  std::atomic<std::uint64_t> cluster_{0};
  hybrid_clock clock_;
  detail::request_meter requests_;

 private:
  map_reader& map_;  // of that
  const watch_limits watch_limits_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/runtime/impl/any_node.ipp"
#endif
