#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/node/setup_warnings.hpp"
#include "confman/detail/platform/volatile_storage.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman::detail {

[[nodiscard]] inline bool is_listed_on_loopback(const node_options& options) {
  const result<host_port> own = parse_address(options.cluster.members.at(options.group.raft.self.value()));
  if (!own) return false;
  const std::optional<asio::ip::address> ip = numeric_address(own->host);
  return ip ? ip->is_loopback() : own->host == "localhost";
}

CONFMAN_DECL std::optional<event> warn_of_volatile_directory(const node_options& options) {
  const volatile_storage kind = volatile_storage_at(options.directory);
  if (kind == volatile_storage::none || is_listed_on_loopback(options)) return std::nullopt;
  std::string what = "the data directory " + detail::quoted(options.directory, 1024) + " is on ";
  what += kind == volatile_storage::memory
              ? "a file system in memory, so a restart of the machine erases it"
              : "an overlay file system, so it is lost when the container is replaced";
  what += ". If that happens to most members, the cluster loses data: use a persistent disk or volume";
  return event{severity::warning, event_kind::disk, {}, std::move(what)};
}

CONFMAN_DECL std::optional<event> warn_of_unnamed_custom_storage(const node_options& options) {
  if (!options.cluster.name.empty()) return std::nullopt;
  return event{severity::warning,
               event_kind::host,
               {},
               worded("[[options.cluster]] is empty, so this member's custom storage will refuse its "
                      "directory if [[options.members]] changes. Keep both options unchanged in this "
                      "cluster, and set [[options.cluster]] when you bootstrap a new one")};
}

// A member with options.join never bootstraps, so its list may be short.
CONFMAN_DECL std::optional<event> warn_of_unlisted_voters(const node_options& options,
                                                          const configuration& members) {
  if (!options.group.join.automatic || options.cluster.joins) return std::nullopt;
  // A node that joins a restored cluster has omitted the listed machines that had not joined it yet.
  if (options.group.join.claim && options.group.join.claim->joins) return std::nullopt;
  std::vector<member> unlisted;
  for (const member& voter : members.incoming) {
    // A node only guesses the ids of machines that it does not know yet.
    const auto has_address = [&](const member& m) {
      return options.group.join.claim && m.address == voter.address;
    };
    const std::vector<member>& listed = options.members.incoming;
    if (!options.members.contains(voter.id) && std::none_of(listed.begin(), listed.end(), has_address))
      unlisted.push_back(voter);
  }
  if (unlisted.empty()) return std::nullopt;
  return event{severity::warning,
               event_kind::members,
               {},
               worded("[[options.members]] lacks ") + names_of(unlisted) +
                   (options.group.join.claim ? ". That is right if you are scaling down. Otherwise" : ":") +
                   " list all voters before this member's next start. With the outdated list, members that "
                   "lose their data directories could bootstrap a second cluster"};
}

// The default priority says nothing, because the operator may have changed the priority at run time.
CONFMAN_DECL std::optional<event> warn_of_ignored_priority(const node_options& options,
                                                           const configuration& members) {
  const node_id self = options.group.raft.self;
  const member* const listed = options.members.find_member(self);
  const member* const actual = members.find_member(self);
  const unsigned wanted = listed ? listed->priority : options.group.join.request.priority;
  if (!actual || wanted == 1 || wanted == actual->priority) return std::nullopt;
  return event{severity::warning,
               event_kind::members,
               {},
               worded("[[options.priorities]] gives this member ") + std::to_string(wanted) +
                   ", but its priority in the cluster is " + std::to_string(actual->priority) +
                   ". The option applies only when a member bootstraps or joins: run `confman members "
                   "priority " +
                   std::to_string(self.value()) + " " + std::to_string(wanted) + "`, or correct the option"};
}

}  // namespace confman::detail
