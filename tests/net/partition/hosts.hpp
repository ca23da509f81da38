// Hosts of a partitioned cluster in one process, with sockets and directories.
#pragma once

#include <doctest/doctest.h>

#include <filesystem>
#include <set>

#include "confman/partitioned_map.hpp"
#include "net/net_harness.hpp"

namespace confman::testing {

using namespace confman::detail;

inline bool says(const std::string& text, const std::string& part) {
  const bool found = text.find(part) != std::string::npos;
  if (!found) MESSAGE(text);
  return found;
}

// The text of a failure, so that an assertion shows it.
inline std::string text_of(const failure& f) {
  return f ? f.code.message() + ": " + f.what : std::string();
}

class socket_hosts {
 public:
  static constexpr std::uint32_t partitions = 8;

  // `founders` hosts found the cluster; up to four have addresses, and the others may join.
  explicit socket_hosts(std::uint64_t founders = 3, std::uint32_t replicas = 3) : founders_(founders) {
    how.partitions = partitions;
    how.replicas = replicas;
    how.change_timeout = 60s;
  }

  [[nodiscard]] options options_of(std::uint64_t id) {
    options o = quick_options(id, {{id, addresses_.at(id)}}, directory_ / std::to_string(id));
    for (std::uint64_t each = 1; each <= founders_; ++each) o.members[each] = addresses_.at(each);
    o.join = id > founders_;
    o.request_timeout = 30s;
    // A founding waits for two elections, and no test minds one more. A single host has nobody to wait for.
    o.heartbeat_interval /= founders_ == 1 ? 10 : 2;
    o.election_timeout /= founders_ == 1 ? 10 : 2;
    o.on_log = log_.sink();
    if (change) change(o);
    return o;
  }
  void start(std::uint64_t id) {
    maps_[id] = std::make_unique<partitioned_map>(options_of(id), how);
    if (before_start) before_start(id, *maps_[id]);
    REQUIRE(text_of(maps_[id]->start()) == "");
  }
  void wait_until_ready(std::uint64_t id) { REQUIRE(text_of((*this)[id].wait_until_ready(60s)) == ""); }
  void start_ready(std::uint64_t id) {
    start(id);
    wait_until_ready(id);
  }
  void start_founders() {
    for (std::uint64_t id = 1; id <= founders_; ++id) start(id);
    for (std::uint64_t id = 1; id <= founders_; ++id) wait_until_ready(id);
  }
  void destroy(std::uint64_t id) { maps_.erase(id); }
  void restart(std::uint64_t id) {
    destroy(id);
    start_ready(id);
  }
  void wipe(std::uint64_t id) {
    destroy(id);
    std::filesystem::remove_all(options_of(id).directory);
  }
  [[nodiscard]] partitioned_map& operator[](std::uint64_t id) { return *maps_.at(id); }
  [[nodiscard]] const std::string& address(std::uint64_t id) const { return addresses_.at(id); }

  // How many partitions a host serves, and leads.
  [[nodiscard]] std::size_t served_by(std::uint64_t id) {
    return count(id, [](const partition_status& p) { return p.here; });
  }
  [[nodiscard]] std::size_t led_by(std::uint64_t id) {
    return count(id, [](const partition_status& p) { return p.role == role::leader; });
  }
  // Returns the leader of the config space. The short timeouts can cause an election at any time.
  [[nodiscard]] std::uint64_t config_leader() {
    std::uint64_t leader = 0;
    REQUIRE(eventually([&] { return (leader = (*this)[1].config().status().leader.value()) != 0; }, 60s));
    return leader;
  }
  // Whether any host's on_log has got these words; or gets them soon.
  [[nodiscard]] bool has_logged(const std::string& part) const { return log_.count(mentioning(part)) != 0; }
  [[nodiscard]] bool logs(const std::string& part) const { return log_.gets(mentioning(part)); }

  partitioning how;
  std::function<void(options&)> change;
  std::function<void(std::uint64_t, partitioned_map&)> before_start;

 private:
  std::size_t count(std::uint64_t id, bool (*pick)(const partition_status&)) {
    const partitioned_status status = (*this)[id].status();
    return static_cast<std::size_t>(std::count_if(status.partitions.begin(), status.partitions.end(), pick));
  }

  temporary_directory directory_{place_without_stalls()};
  std::uint64_t founders_;
  std::map<std::uint64_t, std::string> addresses_ = free_members(4);
  collected<event> log_;
  std::map<std::uint64_t, std::unique_ptr<partitioned_map>> maps_;
};

// Hosts whose founders are ready.
class founded_hosts : public socket_hosts {
 public:
  explicit founded_hosts(std::uint64_t founders = 3, std::uint32_t replicas = 3,
                         const std::function<void(options&)>& adjust = {})
      : socket_hosts(founders, replicas) {
    change = adjust;
    start_founders();
  }
};

// A key of this partition that begins with `stem`.
inline std::string key_in(partition_id partition, const std::string& stem = "/k/") {
  for (int i = 0;; ++i)
    if (std::string key = stem + std::to_string(i); partition_of(key, socket_hosts::partitions) == partition)
      return key;
}

// Repeats a put through a host or a client until it succeeds.
template <class Writer>
bool put_succeeds_within(std::chrono::milliseconds limit, Writer& writer, const std::string& key,
                         const std::string& value = "1") {
  const auto succeeds = [&] {
    std::error_code error;
    (void)writer.put(key, value, error);
    return !error;
  };
  return eventually(succeeds, limit);
}

// Collects the changes that a watch tells.
class told {
 public:
  [[nodiscard]] auto function() const {
    return [all = all_](const partitioned_batch& batch) {
      const std::lock_guard lock(all->mutex);
      all->through = batch.through;
      all->timeline = batch.timeline;
      all->error = batch.error;
      for (const change& c : batch.changes)
        all->values[std::string(c.key())].emplace_back(c.kind == change_kind::put ? c.entry.value() : "-");
      all->count += batch.changes.size();
    };
  }
  [[nodiscard]] bool reaches(std::size_t count) const {
    return eventually([&] { return read(&seen::count) >= count; }, 60s);
  }
  // By key, in their order; "-": it was erased.
  [[nodiscard]] auto values() const { return read(&seen::values); }
  [[nodiscard]] version_vector through() const { return read(&seen::through); }
  [[nodiscard]] timeline_id timeline() const { return read(&seen::timeline); }
  [[nodiscard]] bool ends_with(errc code) const {
    return eventually([&] { return read(&seen::error).code == code; });
  }

 private:
  struct seen {
    std::mutex mutex;
    std::map<std::string, std::vector<std::string>> values;
    std::size_t count = 0;
    version_vector through;
    timeline_id timeline;
    failure error;
  };
  template <class T>
  T read(T seen::*field) const {
    const std::lock_guard lock(all_->mutex);
    return (*all_).*field;
  }

  std::shared_ptr<seen> all_ = std::make_shared<seen>();  // a call may outlast the watch's handle
};

}  // namespace confman::testing
