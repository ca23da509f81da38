// The real host and router of a partitioned cluster, with files in memory. By default the cluster has only
// this host. Its messages to others are kept.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/log/host_disk.hpp"
#include "confman/detail/partition/routing/router.hpp"
#include "confman/storage/memory_file_system.hpp"

namespace fuzz {

class lone_host final : public confman::detail::host_owner {
 public:
  static constexpr std::uint32_t partitions = 2;

  [[nodiscard]] static confman::detail::host_disk_options disk_options(std::uint64_t self = 1) {
    confman::detail::host_disk_options how;
    how.log.cluster = confman::cluster_id(7);
    how.log.node = confman::node_id(self);
    how.log.fresh_incarnation = confman::incarnation_id(100 * self + 1);
    how.log.segment_bytes = 64 << 10;
    how.log.prepare_ahead = false;
    return how;
  }

  explicit lone_host(std::uint64_t self = 1, std::uint64_t founders = 1) : self_(self), founders_(founders) {}
  ~lone_host() { end(); }

  // With what the files hold.
  [[nodiscard]] confman::failure start() {
    confman::detail::recovered_host found;
    auto opened = disk::open(files, "data", disk_options(self_), cancelled_, found);
    if (!opened) return opened.error();
    disk_ = *std::move(opened);
    confman::detail::host_options o;
    o.group.raft.cluster = found.cluster;
    o.group.raft.self = confman::node_id(self_);
    o.group.raft.seed = self_;
    o.group.raft.incarnation = found.incarnation;
    o.group.raft.boot = found.boot;
    o.group.raft.heartbeat_ticks = 1;
    o.group.raft.election_ticks = 3;
    for (std::uint64_t id = 1; id <= founders_; ++id)
      o.founders.incoming.push_back({confman::node_id(id), {}});
    o.partitions = partitions;
    groups.emplace(o, std::move(found.replicas), *this);
    routes.emplace(confman::detail::router_options{}, *groups, clock);
    pass(12);
    return {};
  }
  void end() {
    if (routes) routes->stop();
    routes.reset();
    groups.reset();
    jobs_.clear();
    disk_.reset();
  }

  void pass(confman::detail::tick_count ticks) {
    for (; ticks != 0; --ticks) {
      ++now_;
      routes->tick();
      while (routes->pump() || !jobs_.empty())
        for (const confman::detail::disk_job& job : std::exchange(jobs_, {})) groups->done(disk_->run(job));
    }
  }
  // From host 2.
  std::error_code receive(std::uint8_t service, std::string_view bytes) {
    const confman::detail::raft_options& own = groups->options().group.raft;
    return groups->receive({own.cluster,
                            {},
                            confman::node_id(2),
                            own.self,
                            confman::incarnation_id(201),
                            {},
                            confman::host_message{service, confman::shared_bytes::copy(bytes)}});
  }

  const std::shared_ptr<confman::memory_file_system> files = std::make_shared<confman::memory_file_system>();
  confman::hybrid_clock clock{std::chrono::seconds(1),
                              [this] { return std::chrono::microseconds(wall_time()); }};
  std::optional<confman::detail::host> groups;
  std::optional<confman::detail::router> routes;
  std::vector<confman::message> sent;

 private:
  using disk = confman::detail::host_disk<confman::memory_file_system>;

  void send(confman::message&& m) override { sent.push_back(std::move(m)); }
  void run(confman::detail::disk_job&& job) override { jobs_.push_back(std::move(job)); }
  void run(confman::detail::snapshot_job&&) override {}  // no input is long enough to need one
  void destroy(confman::detail::loaded_map&&) override {}
  void on_refused(confman::node_id) override {}
  [[nodiscard]] confman::detail::boot_time boot_time() const override {
    return std::chrono::milliseconds(10 * now_ + 1);
  }
  [[nodiscard]] std::int64_t wall_time() const override {
    return 1'700'000'000'000'000 + 10'000 * static_cast<std::int64_t>(now_);
  }

  const std::uint64_t self_, founders_;
  std::atomic<bool> cancelled_{false};
  std::unique_ptr<disk> disk_;
  std::vector<confman::detail::disk_job> jobs_;
  confman::detail::tick_count now_ = 0;
};

}  // namespace fuzz
