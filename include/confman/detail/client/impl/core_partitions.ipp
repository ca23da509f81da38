// The client's core decides here which calls address partitioned keys, and prepares their requests.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"

namespace confman::detail {

// The keys that a client has been using must not silently become other keys.
CONFMAN_DECL failure client_core::check_kind(const protocol::welcome& welcome) const {
  if (options_.config_space || partitioned_.value_or(welcome.partitioned) == welcome.partitioned) return {};
  return {errc::wrong_cluster,
          welcome.partitioned
              ? worded("it is a host of a partitioned cluster, but this client has been using a config_map: "
                       "correct the address, or restart this process, with [[client_options.config_space]] "
                       "if its keys are now in the config space")
              : "it is a member of a config_map, but this client has been using a partitioned cluster: "
                "correct the address, or restart this process"};
}

// Partitions keep working while the directory group has no leader. The client prefers a host that knows one,
// because a host without one is more often cut off.
CONFMAN_DECL known_member* client_core::host_without_leader(const client_call& call, turn_state& look) {
  if (call.space == key_space::config || (call.space == key_space::chosen && options_.config_space))
    return nullptr;
  known_member* const host = partitioned_.value_or(false) ? roster_.serving(false, look.now) : nullptr;
  if (!host || !roster_.cut_off(*host, look.now)) return nullptr;
  const client_link& link = *link_to(host);
  if (link.unidentified || link.partitions == 0) return nullptr;
  look.wants_member = true;
  return host;
}

// Returns why the call has no meaning for partitioned keys, if that is so.
[[nodiscard]] inline failure refusal_of_partitions(const client_call& call) {
  if (call.expects_lock)
    return {errc::bad_option,
            "a transaction on partitioned keys can't expect a lock, because locks are in the config space: "
            "store the lock's fence() in a key, and compare that key instead"};
  const auto* const get = std::get_if<protocol::get>(&call.request);
  const auto* const list = std::get_if<protocol::list>(&call.request);
  const bool of_past = (get && get->revision) || (list && list->revision) ||
                       protocol::is_any_of<protocol::history, protocol::diff, protocol::revert>(call.request);
  return of_past ? protocol::no_history() : failure();
}

// Returns false if the call has failed, or has to wait.
CONFMAN_DECL bool client_core::choose_space(client_call& call, const client_link& to) {
  const bool is_host = to.welcome().partitioned;
  if (call.space == key_space::chosen && is_host && !options_.config_space)
    call.space = key_space::partitions;
  if (call.space != key_space::partitions) return true;
  if (const failure wrong = is_host ? refusal_of_partitions(call) : protocol::not_a_host(to.member.name()))
    return fail(call, wrong), false;
  if (call.record.kind != call_kind::write || call.record.in_doubt) return true;
  if (to.partitions == 0) return false;
  // A restore may have changed the number of partitions since the last attempt.
  const auto* const write = std::get_if<protocol::write>(&call.request);
  call.partition =
      write ? partition_of(write->key, to.partitions)
            : protocol::sole_partition(std::get<protocol::commit>(call.request).items, to.partitions);
  call.record.sessionless = !call.partition;
  if (call.record.sessionless) call.session.reset();
  return true;
}

CONFMAN_DECL void client_core::complete_for_partitions(client_call& call, const client_link& to) const {
  using level = protocol::freshness::level;
  // Returns the revisions that a read must see, apart from the client's own.
  const auto wanted = [&call](auto& read) {
    // A single version names no partition.
    if (!read.partitioned && read.fresh.kind == level::at_least) read.fresh = {level::linearizable, {}};
    if (!call.versions) call.versions = read.partitioned.value_or(version_vector());
    return *call.versions;
  };
  if (auto* const write = std::get_if<protocol::write>(&call.request)) {
    write->partitioned = true;
    write->repeated = call.record.in_doubt;
  } else if (auto* const commit = std::get_if<protocol::commit>(&call.request)) {
    commit->partitioned = true;
    if (!call.session) commit->once = {};
  } else if (auto* const get = std::get_if<protocol::get>(&call.request)) {
    version_vector least = wanted(*get);
    const partition_id its = to.partitions == 0 ? 0 : partition_of(get->key, to.partitions);
    to.partitions == 0 ? least.merge(seen_versions_) : least.raise(its, seen_versions_.changes_of(its));
    get->partitioned = std::move(least);
  } else if (auto* const list = std::get_if<protocol::list>(&call.request)) {
    version_vector least = wanted(*list);
    least.merge(seen_versions_);
    list->partitioned = std::move(least);
  }
}

CONFMAN_DECL void client_core::saw(const version_vector& versions, timeline_id of_history) {
  if (partitions_timeline_.exchange(of_history.value()) != of_history.value()) seen_versions_ = {};
  for (const version_vector::entry& each : versions.entries())
    if (each.writer < max_partitions) seen_versions_.raise(each.writer, each.changes);
}

}  // namespace confman::detail
