#include "member.hpp"

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/client.hpp"
#include "confman/confman.hpp"
#include "confman/lock.hpp"
#include "confman/partitioned_map.hpp"
#include "confman/reader.hpp"
#include "confman/transport/tcp_transport.hpp"
#include "job.hpp"
#include "loads.hpp"
#include "members.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace bench {
namespace {

// Adds the load that a map, a reader and a client all have.
template <class Store>
class caller : public writer<Store> {
 public:
  using writer<Store>::writer;

  std::string run(const job& j) {
    if (j.command != "read_linearizable") return this->obey(j);
    return this->run_clients(j, 1, [&](std::size_t i) {
      std::error_code error;
      return this->map_.get(key_of(j, i).view(), confman::linearizable, error).has_value();
    });
  }
};

class obedient_member : caller<confman::any_config_map> {
 public:
  using caller::caller;

  std::string answer(const job& j) {
    if (j.command == "read_local") return read_local(j);
    if (j.command == "write_stamps") return write_stamps(j);
    if (j.command == "fill") return fill(j);
    if (j.command == "watch_prefix" || j.command == "watch_keys") return watch(j);
    if (j.command == "watch_stamps") return watch_stamps();
    if (j.command == "stamps") return stamps();
    if (j.command == "lock") return lock();
    if (j.command == "unlock") return unlock();
    if (j.command == "await_applied") return await_applied(j.clients);
    if (j.command == "take_snapshot") return map_.take_snapshot() ? "ok" : "the snapshot failed";
    if (j.command == "system") return "confman";
    if (j.command == "term") return std::to_string(map_.status().term.value());
    if (j.command == "applied") return std::to_string(map_.status().applied.value());
    if (j.command == "snapshot") return std::to_string(map_.status().snapshot.value());
    if (j.command == "ready") return map_.wait_until_ready(std::chrono::seconds(60)) ? "not ready" : "ok";
    if (j.command == "leads") return leads(map_) ? "1" : "0";
    if (j.command == "wakes") return std::to_string(own_resources().ru_nvcsw);
    if (j.command == "memory") return std::to_string(peak_mebibytes());
    return run(j);
  }

 private:
  // A watch's callback shares this, because it may still run after the watch was dropped.
  struct observed {
    std::mutex mutex;
    samples ages;
    confman::failure stamps_ended;
  };

  std::string read_local(const job& j) {
    constexpr std::size_t each = 1000;  // one read is as quick as a look at the clock
    return run_clients(j, each, [&](std::size_t i) {
      bool found = true;
      for (std::size_t k = i * each; k < (i + 1) * each; ++k) {
        const confman::read_guard guard = map_.read();
        found &= guard.find(key_of(j, k).view()) != nullptr;
      }
      return found;
    });
  }

  // Without the pauses, the next put would bring followers the news that this one is committed.
  std::string write_stamps(const job& j) {
    stopwatch time;
    samples all;
    for (time.start(); time.seconds(clock::now()) < j.seconds;) {
      const auto start = clock::now();
      const bool good = put("/stamp", fmt::format("{:<{}}", shared_microseconds(), j.bytes));
      note(all, good, microseconds_since(start));
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    time.stop();
    return time.answer(all, failures_->exchange(0));
  }

  // By transactions, since millions of single puts would take minutes.
  std::string fill(const job& j) {
    const std::string value(j.bytes, 'v');
    while (filled_ < j.keys) {
      confman::transaction t;
      for (int n = 0; n < 1000 && filled_ < j.keys; ++n) t.put(key_of(j, filled_++).view(), value);
      map_.commit(t);
    }
    return "ok";
  }

  // A watch that has ended costs nothing any more, so it counts as a failure of the load.
  std::string watch(const job& j) {
    watches_.clear();
    for (std::size_t i = 0; i < j.clients; ++i) {
      const std::string prefix(j.command == "watch_keys" ? key_of(j, i).view() : "/bench/");
      watches_.push_back(map_.watch(prefix, [failures = failures_](const confman::change_batch& batch) {
        if (batch.error) ++*failures;
      }));
    }
    return "ok";
  }

  std::string watch_stamps() {
    watches_.clear();
    watches_.push_back(map_.watch("/stamp", [seen = seen_](const confman::change_batch& batch) {
      const auto now = static_cast<double>(shared_microseconds());
      const std::lock_guard lock(seen->mutex);
      if (batch.error) seen->stamps_ended = batch.error;
      for (const confman::change& c : batch.changes)
        seen->ages.values.push_back(now - std::stod(std::string(c.entry.value())));
    }));
    return "ok";
  }

  std::string stamps() {
    const std::lock_guard lock(seen_->mutex);
    if (const confman::failure why = std::exchange(seen_->stamps_ended, {}))
      throw std::runtime_error(why.what);
    samples ages = std::exchange(seen_->ages, {});
    if (ages.values.empty()) throw std::runtime_error("the watch has seen no write");
    return fmt::format("{} {}", ages.percentile(0.5), ages.percentile(0.99));
  }

  std::string lock() {
    held_ = map_.lock("/lock");
    return std::to_string(shared_microseconds());
  }

  std::string unlock() {
    const std::int64_t released = shared_microseconds();
    held_.release();
    return std::to_string(released);
  }

  std::string await_applied(std::uint64_t index) {
    for (const auto begin = clock::now(); map_.status().applied.value() < index;) {
      if (microseconds_since(begin) > 60e6) return "the member has not caught up within a minute";
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    return "ok";
  }

  const std::shared_ptr<observed> seen_ = std::make_shared<observed>();
  confman::held_lock held_;
  std::size_t filled_ = 0;
  std::vector<confman::watch_handle> watches_;
};

int serve(confman::any_config_map& map) {
  if (!start(map)) return 1;
  obedient_member member(map);
  answer_lines([&](const std::string& line) { return member.answer(job::parse(line)); });
  return stop(map);
}

// The cluster has one partition, so that one host leads for every key.
int serve_as_host(const confman::options& options) {
  confman::partitioned_map map(options, {.partitions = 1});
  if (!start(map)) return 1;
  writer<confman::partitioned_map> loads(map);
  const auto answer = [&](const job& j) -> std::string {
    if (j.command != "leads") return loads.obey(j);
    const confman::partitioned_status now = map.status();
    return !now.partitions.empty() && now.partitions[0].role == confman::role::leader ? "1" : "0";
  };
  answer_lines([&](const std::string& line) { return answer(job::parse(line)); });
  return 0;
}

}  // namespace

int run_member(confman::options options, const std::string& storage) {
  if (storage == "partitioned") return serve_as_host(options);
  if (storage == "memory") {
    confman::basic_config_map<confman::tcp_transport, confman::memory_storage> map(options);
    return serve(map);
  }
  if (storage == "whole_log")
    options.snapshot_log_bytes = options.snapshot_log_entries = std::size_t{1} << 36;
  if (storage == "small_cache") options.log_cache_bytes = 1 << 20;
  if (storage == "short_tail") options.log_tail_entries = 100;
  confman::config_map map(options);
  return serve(map);
}

int run_reader(const std::string& address) {
  confman::reader reader({.addresses = {address}});
  return serve(reader.as_map());
}

int run_client(const std::string& address) {
  confman::client client({.addresses = {address}, .learn_members = false});
  caller<confman::client> loads(client);
  answer_lines([&](const std::string& line) { return loads.run(job::parse(line)); });
  return 0;
}

}  // namespace bench
