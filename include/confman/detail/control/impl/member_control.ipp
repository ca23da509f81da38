#pragma once

#include <algorithm>
#include <chrono>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/store.hpp"

namespace confman::detail::control {

// Changes that keep coming are handled together, so that a large fleet is not scanned for each row.
inline constexpr fleet::duration work_gap = std::chrono::milliseconds(20);
inline constexpr fleet::duration work_gap_per_row = std::chrono::microseconds(10);
inline constexpr fleet::duration idle_interval = std::chrono::seconds(1);
inline constexpr fleet::duration expiry_interval = std::chrono::seconds(5);
inline constexpr fleet::duration rejection_lifetime = std::chrono::minutes(1);

CONFMAN_DECL member_control::moment::moment(member_control& of)
    : map(of.owner_.snapshot()),
      catalogs(of.store_.refresh(map)),
      upgraded(written_format(map) >= system_keys_format),
      at{map, of.rows_, *catalogs, cluster, of.owner_.now(), of.owner_.wall_time()} {
  const node_status status = of.owner_.status();
  cluster.cluster = of.owner_.cluster().value();
  cluster.timeline = of.owner_.timeline().value();
  cluster.leader = status.leader.value();
  cluster.term = status.term.value();
  for (const node_id id : status.members.ids())
    if (status.members.is_voter(id)) cluster.voters.push_back(id.value());
  for (const auto& [peer, heard] : of.heard_)
    if (heard + fleet::silent_after < at.now) cluster.unreachable.push_back(peer.value());
  cluster.complete = of.links_.complete(at.now);
}

CONFMAN_DECL member_control::member_control(control_owner& owner, node_id self, std::uint64_t seed)
    : owner_(owner),
      self_(self),
      rows_(seed),
      links_(
          rows_, [this](node_id peer, std::string bytes) { owner_.send(peer, std::move(bytes)); }, ~seed) {}

CONFMAN_DECL control_owner::completion member_control::guarded(control_owner::completion done) {
  return
      [alive = std::weak_ptr(alive_), then = std::move(done)](const failure& failed, std::uint64_t revision) {
        if (!alive.expired()) then(failed, revision);
      };
}

CONFMAN_DECL void member_control::on_own_row(fleet::process_row row,
                                             std::shared_ptr<const std::string> catalog) {
  const bool leaves = row.left;
  if (std::exchange(own_catalog_, row.catalog) != row.catalog && catalog)
    queue_catalog({row.catalog, catalog});
  rows_.set_own(std::move(row), std::move(catalog), owner_.now());
  if (leaves) links_.on_time(owner_.now());
  on_change();
}

CONFMAN_DECL bool member_control::own_catalog_settled() const {
  return std::none_of(unstored_.begin(), unstored_.end(),
                      [this](const catalog::entry& one) { return one.hash == own_catalog_; });
}

CONFMAN_DECL bool member_control::flushed() const {
  return links_.flushed(owner_.now());
}

CONFMAN_DECL void member_control::on_peer(node_id from, std::string_view bytes) {
  const std::uint64_t before = rows_.changes();
  if (const auto peer = heard_.find(from); peer != heard_.end()) peer->second = owner_.now();
  links_.on_message(from, bytes, owner_.now());
  if (rows_.changes() != before) on_change();
}

CONFMAN_DECL void member_control::on_change() {
  const fleet::duration gap = work_gap + work_gap_per_row * static_cast<fleet::duration::rep>(rows_.size());
  next_work_ = std::min(next_work_, std::max(owner_.now(), last_work_ + gap));
}

CONFMAN_DECL instant member_control::next_time() const noexcept {
  return std::min(next_work_, links_.next_time());
}

CONFMAN_DECL void member_control::on_time() {
  const instant now = owner_.now();
  const std::uint64_t before = rows_.changes();
  links_.on_time(now);
  if (rows_.changes() != before) on_change();
  if (now < next_work_) return;
  last_work_ = now;
  next_work_ = instant::max();
  if (written_format(owner_.snapshot()) < system_keys_format) return;
  next_work_ = now + idle_interval;
  follow_members(now);
  const moment m(*this);
  const bool leads = m.cluster.leader == self_.value();
  if (leads && std::exchange(led_term_, m.cluster.term) != m.cluster.term) store_.restart_expiry();
  if (leads) collect_catalogs(m);
  write_catalogs(m);
  if (leads) drive_rollouts(m);
  silences_.update(rows_, now);
  resume_calls();
}

CONFMAN_DECL void member_control::follow_members(instant now) {
  const node_status status = owner_.status();
  // A member that has just started may have an outdated membership, and nobody to hear from.
  if (!status.leader && heard_.empty()) return;
  std::vector<node_id> peers = status.members.ids();
  std::erase_if(peers, [this](node_id id) { return id == self_ || !owner_.sends_rows(id); });
  std::erase_if(heard_, [&peers](const auto& one) {
    return !std::binary_search(peers.begin(), peers.end(), one.first);
  });
  for (const node_id peer : peers) heard_.try_emplace(peer, now);
  links_.set_peers(peers, now);
}

// Returns whether all that the catalog declares or closes lies under `prefix`.
[[nodiscard]] inline bool lies_under(const program_catalog& content, std::string_view prefix) {
  return std::all_of(content.settings.begin(), content.settings.end(),
                     [prefix](const setting_declaration& one) { return one.key.starts_with(prefix); }) &&
         std::all_of(content.closed.begin(), content.closed.end(),
                     [prefix](const std::string& directory) { return directory.starts_with(prefix); });
}

CONFMAN_DECL void member_control::collect_catalogs(const moment& m) {
  std::erase_if(rejected_, [&m](const auto& one) { return one.second.at + rejection_lifetime < m.at.now; });
  const auto lacks = [&](fleet::catalog_hash hash, bool binding, std::string_view prefix) {
    const auto queued = [hash](const catalog::entry& one) { return one.hash == hash; };
    if (std::any_of(unstored_.begin(), unstored_.end(), queued)) return false;
    const catalog::entry* const stored = m.catalogs->find(hash);
    return stored == nullptr || (binding && !stored->binding && lies_under(*stored->content, prefix));
  };
  rows_.fetch_catalogs(lacks, m.at.now);
  for (const fleet::catalog_body& body : rows_.take_catalogs()) queue_catalog(body);
}

CONFMAN_DECL void member_control::queue_catalog(const fleet::catalog_body& body) {
  result<catalog::entry> parsed = catalog::parse_entry(*body.bytes);
  if (!parsed) {
    if (body.binding) reject_catalog(body.hash, parsed.error());
    return;
  }
  if (parsed->hash != body.hash || unstored_.size() >= catalog::max_catalogs) return;
  parsed->binding = body.binding && lies_under(*parsed->content, body.prefix);
  unstored_.push_back(std::move(*parsed));
}

CONFMAN_DECL void member_control::reject_catalog(fleet::catalog_hash hash, const failure& why) {
  if (rejected_.size() >= catalog::max_catalogs) return;
  const std::string what =
      "a program's catalog is not stored, so its settings are not validated: " + why.what;
  if (rejected_.insert_or_assign(hash, rejection{what, owner_.now()}).second)
    owner_.report({severity::warning, event_kind::bound, why.code, what});
}

CONFMAN_DECL void member_control::write_catalogs(const moment& m) {
  if (writing_catalog_ || m.cluster.leader == 0 || m.at.now < next_catalog_write_) return;
  std::optional<transaction> write;
  // An entry leaves the queue when a later call finds nothing to write for it.
  while (!write && !unstored_.empty()) {
    const catalog::entry& next = unstored_.front();
    result<std::optional<transaction>> step = store_.publish(m.map, next);
    if (step) write = std::move(*step);
    if (!step && next.binding) reject_catalog(next.hash, step.error());
    if (!write) unstored_.pop_front();
  }
  if (!write && m.cluster.leader == self_.value() && m.cluster.complete && m.at.now >= next_expiry_) {
    std::set<fleet::catalog_hash> in_use;
    rows_.for_each([&](const fleet::known_process& process) {
      const catalog::entry* const stored = m.catalogs->find(process.row->catalog);
      const bool may_run =
          process.state == fleet::presence::live || process.state == fleet::presence::unknown;
      if (may_run && stored != nullptr && (process.binding || !stored->binding)) in_use.insert(stored->hash);
      return true;
    });
    write = store_.expire(m.map, m.at.now, in_use);
    if (!write) next_expiry_ = m.at.now + expiry_interval;
  }
  if (!write) return;
  writing_catalog_ = true;
  owner_.commit(*write, guarded([this](const failure& failed, std::uint64_t) {
    writing_catalog_ = false;
    if (failed && failed.code != errc::compare_failed) next_catalog_write_ = owner_.now() + idle_interval / 2;
    on_change();
  }));
}

CONFMAN_DECL void member_control::drive_rollouts(const moment& m) {
  if (!rollout::any_running(m.map)) return;
  next_work_ = std::min(next_work_, m.at.now + rollout::step_interval);
  for (rollout::proposal& next : controller_.step(m.at)) {
    auto committed = [this, id = next.rollout, state = next.state, reason = std::move(next.reason)](
                         const failure& failed, std::uint64_t) {
      on_change();
      if (failed.code == errc::compare_failed) controller_.failed(id);
      if (failed) return;
      const bool bad = state == rollout::phase::rolled_back || state == rollout::phase::aborted;
      if (!bad && state != rollout::phase::promoted) return;
      const char* const verb = !bad                               ? "promoted"
                               : state == rollout::phase::aborted ? "aborted"
                                                                  : "rolled back";
      owner_.report(
          {bad ? severity::warning : severity::info,
           event_kind::host,
           {},
           one_line("rollout " + std::to_string(id) + " was " + verb + (bad ? ": " + reason : ""))});
    };
    owner_.commit(next.write, guarded(std::move(committed)));
  }
}

CONFMAN_DECL void member_control::count_rollouts(const moment& m) {
  figures_.running_rollouts = figures_.holding_rollouts = 0;
  for (const rollout::status& one : rollout::read_all(m.at)) {
    figures_.running_rollouts += rollout::has_ended(one.state) ? 0u : 1u;
    figures_.holding_rollouts += one.state == rollout::phase::holding ? 1u : 0u;
    const bool fresh = counted_until_ && one.revision > *counted_until_;
    figures_.rollbacks += fresh && one.state == rollout::phase::rolled_back ? 1u : 0u;
  }
  // A member that replays its log must not count the rollbacks again.
  if (counted_until_ || m.cluster.complete) counted_until_ = m.map.revision();
}

CONFMAN_DECL figures member_control::measure() {
  const moment m(*this);
  count_rollouts(m);
  const std::uint64_t catalogs = m.catalogs->entries().size();
  const bool same_catalogs = std::exchange(figures_.catalogs, catalogs) == catalogs;
  // A refusal may arrive before the change that it concerns, so it is examined until it is gone.
  if (std::exchange(measured_rows_, rows_.changes()) == rows_.changes() && same_catalogs &&
      figures_.refusing == 0)
    return figures_;
  fleet_summary all;
  count_processes(rows_, *m.catalogs, all);
  describe_keys(m.at, {.only_problems = true}, {}, all, std::numeric_limits<std::size_t>::max());
  figures_.live = all.live;
  figures_.lost = all.lost;
  figures_.unknown = all.unknown;
  figures_.unhealthy = all.unhealthy;
  figures_.split_keys = figures_.refusing = 0;
  for (const key_usage& key : all.keys) figures_.split_keys += key.split ? 1u : 0u;
  rows_.for_each([this](const fleet::known_process& process) {
    const auto& listed = process.row->exceptions;
    const bool refuses = !listed.empty() && listed.front().kind == fleet::exception_kind::refused;
    figures_.refusing +=
        refuses && process.speaks_for(listed.front().key) && process.state == fleet::presence::live ? 1u : 0u;
    return true;
  });
  return figures_;
}

}  // namespace confman::detail::control
