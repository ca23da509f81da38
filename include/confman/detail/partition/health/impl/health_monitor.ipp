#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "confman/detail/partition/health/health_events.hpp"
#include "confman/detail/partition/health/health_monitor.hpp"
#include "confman/detail/partition/health/health_sampler.hpp"
#include "confman/detail/partition/health/health_view.hpp"
#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/host/host_groups.hpp"

namespace confman::detail {

// Returns true if two reports differ at most in their amounts of lag and progress.
[[nodiscard]] inline bool same_verdicts(const health_report& a, const health_report& b) {
  const auto same_replica = [](const reported_replica& x, const reported_replica& y) {
    return x.host == y.host && x.voter == y.voter && x.heard == y.heard &&
           x.lag.has_value() == y.lag.has_value();
  };
  const auto same_group = [&](const reported_group& x, const reported_group& y) {
    return x.group == y.group && x.term == y.term &&
           std::equal(x.replicas.begin(), x.replicas.end(), y.replicas.begin(), y.replicas.end(),
                      same_replica);
  };
  const auto same_backlog = [](const reported_backlog& x, const reported_backlog& y) {
    return x.group == y.group;
  };
  return a.disk_stalled_since == b.disk_stalled_since && a.unheard == b.unheard && a.starting == b.starting &&
         a.old_leaders == b.old_leaders &&
         std::equal(a.led.begin(), a.led.end(), b.led.begin(), b.led.end(), same_group) &&
         std::equal(a.backlogs.begin(), a.backlogs.end(), b.backlogs.begin(), b.backlogs.end(), same_backlog);
}

// A removed host may never receive the shard map that omits it. It then hears nobody, but its network works.
[[nodiscard]] inline bool seems_removed(const host& below) {
  const shard_map& map = below.shards();
  return std::any_of(map.hosts.begin(), map.hosts.end(), [&](const shard_host& h) {
    if (h.id == below.self()) return h.state == host_state::leaving && replicas_on(map, h.id) == 0;
    const host_peer* const p = below.peer(h.id);
    return p && p->rejects;
  });
}

// Reports are not acknowledged. Instead, each host repeats the number of its current report now and then, and
// a receiver that does not have that report asks for it.
class health_monitor::parts {
 public:
  parts(health_time tick, std::function<void(event)> sink) : tick_(tick), sink_(std::move(sink)) {}

  void receive(node_id from, std::string_view bytes) {
    if (links_.size() >= 2 * std::size_t{max_hosts} && !links_.contains(from)) return;
    result<health_message> m = decode_health_message(bytes);
    if (!m) return;
    link& l = links_[from];
    if (m->asks) l.sent_serial = 0;
    if (m->boot == l.boot && m->serial < l.serial) return;
    if (m->report || m->boot != l.boot || m->serial != l.serial) {
      l.report = std::move(m->report);
      l.boot = m->boot;
      l.serial = m->serial;
      l.written_at = m->now;
      l.offset.reset();
      reports_changed_ = true;
    }
    l.confirmed_at.reset();
  }

  void unreachable(node_id peer) {
    if (links_.erase(peer) != 0) reports_changed_ = true;
    // An operator who has just stopped that host must not be told to stop another. The reports wait for the
    // next round, so that the failure of many hosts does not cause as many reports to all others.
    const host_health* const seen = stages_ ? stages_->view.health().find(peer) : nullptr;
    if (seen && seen->liveness == host_liveness::live) refresh_due_ = true;
  }

  bool poll(host& below) {
    if (below.now() < next_round_) {
      if (refresh_due_ && !below.stopped()) refresh(below);
      return false;
    }
    const raft_options& raft = below.options().group.raft;
    // This is the interval of an idle host's beats.
    next_round_ = below.now() + tick_count{raft.heartbeat_ticks} *
                                    std::max<tick_count>(raft.election_ticks / 2 / raft.heartbeat_ticks, 1);
    if (below.stopped()) return false;
    const cluster_health& health = refresh(below);
    if (below.options().format >= reports_since) send_reports(below, health);
    if (!health.cut_off || !seems_removed(below)) stages_->events.update(time_of(below), health);
    return true;
  }

  const cluster_health& refresh(const host& below) {
    const health_time now = time_of(below);
    const std::lock_guard lock(mutex_);
    if (!stages_) {
      election_ = tick_ * static_cast<health_time::rep>(below.options().group.raft.election_ticks);
      stages_ = std::make_unique<stages>(tick_, election_, sink_);
    }
    refresh_due_ = false;
    health_view& view = stages_->view;
    const bool hosts_changed = view.see_hosts(below);
    const bool sampled = stages_->sampler.sample(below, now, view.health().hosts, hosts_changed);
    unpublished_ = unpublished_ || sampled;
    if (hosts_changed) std::erase_if(links_, [&](const auto& l) { return !view.health().find(l.first); });
    age_reports(below, now);
    if (std::exchange(reports_changed_, false) || sampled)
      view.see_groups(below, now, stages_->sampler.usage(), [&](node_id id) { return report_of(below, id); });
    view.see_reservation(below, now);
    view.advance(now);
    return view.health();
  }

  template <class Value>
  [[nodiscard]] Value read() const {
    const std::lock_guard lock(mutex_);
    return stages_ ? static_cast<const Value&>(stages_->view.health()) : Value{};
  }

 private:
  // These intervals are in election timeouts.
  static constexpr int amounts_every = 2;  // A report in which only amounts have changed waits this long.
  static constexpr int ask_every = 2;
  static constexpr int confirm_every = 10;
  static constexpr int expires_after = 25;

  struct stages {
    stages(health_time tick, health_time election, const std::function<void(event)>& sink)
        : sampler(election), view(tick, election), events(election, sink) {}
    health_sampler sampler;
    health_view view;
    health_events events;
  };
  // receive() is not told the time, so it resets `offset` and `confirmed_at`, and the next round sets them.
  struct link {
    std::optional<health_report> report;
    std::uint64_t boot = 0, serial = 0;
    health_time written_at{0};  // This is a reading of the peer's clock.
    std::optional<health_time> offset, confirmed_at;
    std::uint64_t sent_serial = 0;
    health_time sent_at{0};
  };

  [[nodiscard]] health_time time_of(const host& below) const noexcept {
    return tick_ * static_cast<health_time::rep>(below.now());
  }

  void age_reports(const host& below, health_time now) {
    for (auto& [id, l] : links_) {
      if (!l.report) continue;
      if (!l.offset) l.offset = now - l.written_at;
      if (!l.confirmed_at) l.confirmed_at = now;
      const host_peer* const p = below.peer(id);
      if (p && p->boot == l.boot && now - *l.confirmed_at < expires_after * election_) continue;
      l.report.reset();
      reports_changed_ = true;
    }
  }

  [[nodiscard]] current_report report_of(const host& below, node_id id) const {
    if (id == below.self()) return {&stages_->sampler.report()};
    const auto found = links_.find(id);
    if (found == links_.end()) return {};
    const link& l = found->second;
    return {l.report ? &*l.report : nullptr, l.offset.value_or(health_time(0))};
  }

  void publish(health_time now) {
    const health_report& latest = stages_->sampler.report();
    const bool same = serial_ != 0 && latest == published_;
    if (serial_ != 0 && !same && same_verdicts(latest, published_) &&
        now - published_at_ < amounts_every * election_)
      return;
    unpublished_ = false;
    if (same) return;
    published_ = latest;
    published_at_ = now;
    ++serial_;
  }

  void send_reports(host& below, const cluster_health& health) {
    const health_time now = time_of(below);
    if (unpublished_) publish(now);
    std::array<shared_bytes, 4> encoded;  // All peers share the encodings of the four possible messages.
    for (const host_health& h : health.hosts) {
      if (h.id == below.self() || h.liveness != host_liveness::live || h.format < reports_since) continue;
      link& l = links_[h.id];
      const bool asks = !l.report, with_report = l.sent_serial != serial_;
      if (!with_report && now - l.sent_at < (asks ? ask_every : confirm_every) * election_) continue;
      l.sent_serial = serial_;
      l.sent_at = now;
      shared_bytes& bytes = encoded[(with_report ? 2U : 0U) + (asks ? 1U : 0U)];
      if (bytes.empty())
        bytes = encode_health_message({below.options().group.raft.boot, serial_, now, asks,
                                       with_report ? std::optional(published_) : std::nullopt});
      below.send(h.id, health_service_number, bytes);
    }
  }

  const health_time tick_;
  const std::function<void(event)> sink_;
  health_time election_{0};
  tick_count next_round_ = 0;
  bool refresh_due_ = false;        // The view shows a host as live whose link has broken.
  mutable std::mutex mutex_;        // It guards `stages_` and its view, which only the queue changes.
  std::unique_ptr<stages> stages_;  // The first round creates them, because they need the host's options.
  std::map<node_id, link> links_;
  bool reports_changed_ = false;
  health_report published_;
  std::uint64_t serial_ = 0;
  health_time published_at_{0};
  bool unpublished_ = false;  // The latest sample may differ from `published_`.
};

CONFMAN_DECL health_monitor::health_monitor(std::chrono::milliseconds tick, std::function<void(event)> sink)
    : parts_(std::make_unique<parts>(tick, std::move(sink))) {}

CONFMAN_DECL health_monitor::~health_monitor() = default;

CONFMAN_DECL void health_monitor::receive(node_id from, std::string_view bytes) {
  parts_->receive(from, bytes);
}

CONFMAN_DECL void health_monitor::unreachable(node_id peer) {
  parts_->unreachable(peer);
}

CONFMAN_DECL bool health_monitor::poll(host& below) {
  return parts_->poll(below);
}

CONFMAN_DECL const cluster_health& health_monitor::refresh(const host& below) {
  return parts_->refresh(below);
}

CONFMAN_DECL cluster_health health_monitor::read() const {
  return parts_->read<cluster_health>();
}

CONFMAN_DECL cluster_summary health_monitor::summary() const {
  return parts_->read<cluster_summary>();
}

}  // namespace confman::detail
