#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "confman/api/map/limits.hpp"
#include "confman/detail/group/auto_join.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/compression.hpp"
#include "confman/detail/wire/worded_format.hpp"
#include "confman/options.hpp"
#include "confman/transport/address.hpp"

namespace confman {

namespace detail {

inline failure bad_option(std::string what) {
  return {errc::bad_option, std::move(what)};
}

// Windows strips trailing spaces and dots from a path, but not always from its inner components. It would
// create one directory and look for the files in another.
inline failure validate_directory_names([[maybe_unused]] const std::string& directory,
                                        [[maybe_unused]] const std::string& option) {
#if defined(_WIN32)
  for (std::size_t at = drive_bytes(directory); at < directory.size();) {
    const std::size_t end = std::min(directory.find_first_of(path_separators, at), directory.size());
    const std::string_view name = std::string_view(directory).substr(at, end - at);
    if (name.ends_with(' ') || (name.ends_with('.') && name != "." && name != ".."))
      return bad_option(
          fmt::format("{} is '{}': the name '{}' ends in a space or a dot, which Windows "
                      "doesn't allow. Remove that character, or choose another name",
                      option, directory, name));
    at = end + 1;
  }
#endif
  return {};
}

inline failure validate_address(std::uint64_t id, const std::string& address) {
  failure bad = check_member_address(id, address);
  if (bad) bad.what = worded("[[options.members]]: ") + bad.what;
  return bad;
}

inline failure validate_priorities(const options& o) {
  if (o.join) return {};  // A joining member may list only some of the members.
  bool leads = false;
  for (const auto& [id, priority] : o.priorities)
    if (!o.members.count(id))
      return bad_option(
          worded_format("[[options.priorities]] contains node {}, which is not in [[options.members]]: "
                        "correct the id, or remove that priority",
                        id));
  for (const auto& [id, address] : o.members) {
    const auto found = o.priorities.find(id);
    leads = leads || found == o.priorities.end() || found->second != 0;
  }
  if (!leads)
    return bad_option(
        worded("[[options.priorities]] gives every member priority 0, so no leader could be elected: give at "
               "least one member a higher priority"));
  return {};
}

inline failure validate_auto_join(const options& o) {
  if (!o.auto_join) return {};
  if (o.cluster.empty())
    return bad_option(worded(
        "[[options.auto_join]] is set, but [[options.cluster]] is empty: give all members the same cluster "
        "name, because an unnamed cluster is identified by its first member list, which a scale-up changes"));
  if (o.first_election_by_majority)
    return bad_option(
        worded("[[options.auto_join]] and [[options.first_election_by_majority]] are both set: unset one of "
               "them, because a majority of new members could bootstrap a second cluster"));
  if (o.members.size() > max_auto_join_members)
    return bad_option(
        worded_format("[[options.auto_join]] is set, and [[options.members]] lists {} members: list at most "
                      "{}, and run the other processes as readers",
                      o.members.size(), max_auto_join_members));
  return {};
}

inline failure validate_members(const options& o) {
  if (o.members.empty())
    return bad_option(
        worded("[[options.members]] is empty: list every member of the cluster with its address"));
  std::map<std::string, std::uint64_t> seen;
  for (const auto& [id, address] : o.members) {
    if (id == 0)
      return bad_option(worded("[[options.members]]: node id 0 is reserved; number the members from 1"));
    if (failure error = validate_address(id, address)) return error;
    if (const auto [at, added] = seen.emplace(address, id); !added)
      return bad_option(worded_format("[[options.members]]: nodes {} and {} have the same address {}",
                                      at->second, id, address));
  }
  if (o.join && o.members.size() < 2)
    return bad_option(
        worded("[[options.join]] is set, but [[options.members]] lists no other member to contact: add a "
               "running member and its address"));
  if (o.join_as_learner && !o.join)
    return bad_option(worded("[[options.join_as_learner]] is set, but [[options.join]] is not: set both"));
  if (failure error = validate_auto_join(o)) return error;
  if (o.compress_snapshots && !zstd_available())
    return bad_option(
        worded("[[options.compress_snapshots]] is set, but this build of confman has no zstd: build it with "
               "libzstd"));
  if (!o.members.count(o.self))
    return bad_option(worded_format(
        "[[options.self]] is {}, which is not in [[options.members]]: set it to this member's id", o.self));
  if (!o.listen.empty()) {
    const result<host_port> parsed = parse_address(o.listen);
    if (!parsed || parsed->port == 0)
      return {errc::bad_address,
              worded_format(
                  "[[options.listen]] is '{}'; write host:port with a port from 1 to 65535, such as "
                  "0.0.0.0:7401, or leave it empty to listen at this member's address in [[options.members]]",
                  o.listen)};
  }
  return validate_priorities(o);
}

inline failure validate_times(const options& o) {
  using std::chrono::milliseconds;
  if (o.heartbeat_interval < milliseconds(1) || o.heartbeat_interval > milliseconds(10'000))
    return bad_option(fmt::format("options.heartbeat_interval is {} ms: choose 1 to 10000 ms",
                                  o.heartbeat_interval.count()));
  if (o.election_timeout < 3 * o.heartbeat_interval || o.election_timeout > milliseconds(100'000))
    return bad_option(
        worded_format("[[options.election_timeout]] is {} ms: choose at least three heartbeat intervals ({} "
                      "ms) and at most 100000 ms",
                      o.election_timeout.count(), 3 * o.heartbeat_interval.count()));
  if (o.request_timeout < milliseconds(1) || o.request_timeout > milliseconds(86'400'000))
    return bad_option(worded_format("[[options.request_timeout]] is {} ms: choose 1 to 86400000 ms (a day)",
                                    o.request_timeout.count()));
  return {};
}

struct size_limit {
  const char* name;
  std::size_t value, least, most;
};

inline failure validate_role(const std::string& option, const std::string& name, const client_role& role,
                             bool is_strict) {
  if (is_strict && role.declare && role.declare_below.empty() && !role.administer)
    return bad_option(fmt::format(
        "{} has `declare` without a path, so the role could erase the history of other programs' keys by "
        "declaring "
        "them as secrets: write declare:/PATH, or set declare_below, with the directory of its settings",
        words_for(option) + name.substr(0, name.find(']') + 1)));
  const std::vector<std::string> below(role.declare_below.empty() ? 0 : 1, role.declare_below);
  for (const auto& [field, paths] :
       {std::pair("read", &role.read), std::pair("write", &role.write), std::pair("declare_below", &below)})
    for (const std::string& path : *paths) {
      const bool pattern = path.ends_with('*');
      if (const failure wrong = validate_key(path); wrong || pattern)
        return bad_option(
            fmt::format("{} contains the invalid path {}: {}; write a path such as "
                        "/billing, which covers all keys below it, "
                        "or / for all keys",
                        words_for(option) + name + field, detail::quoted(path),
                        pattern && !wrong ? "'*' is not a wildcard here" : wrong.what));
    }
  return {};
}

inline failure validate_clients(const client_access& c, const std::string& owner, bool is_strict = false) {
  const std::string roles = owner + "clients.roles", plain = owner + "clients.plain";
  for (const auto& [name, role] : c.roles) {
    if (name.empty() || name.size() > 128 || name.find('/') != std::string::npos)
      return bad_option(
          fmt::format("{} contains {}, which is not a valid role name: a name must have 1 "
                      "to 128 bytes and no '/'; for clients without a certificate, use {}",
                      words_for(roles), detail::quoted(name), words_for(plain)));
    if (failure error = validate_role(roles, "[\"" + name + "\"].", role, is_strict)) return error;
  }
  if (failure error = c.plain ? validate_role(plain, "->", *c.plain, is_strict) : failure()) return error;
  for (const auto& [name, time] : {std::pair("hello", c.hello_timeout), std::pair("idle", c.idle_timeout),
                                   std::pair("stall", c.stall_timeout)})
    if (time < std::chrono::milliseconds(100) || time > std::chrono::hours(24))
      return bad_option(fmt::format("{}clients.{}_timeout is {} ms: choose 100 to 86400000 ms (a day)", owner,
                                    name, time.count()));
  return {};
}

// A user who lists roles expects them to restrict the clients.
inline failure validate_roles_apply(const options& o, const std::string& owner) {
  if (o.tls || o.clients.roles.empty() || o.clients.plain || !o.clients.enabled) return {};
  return bad_option(fmt::format(
      "{0} is set, but {1} is not: without TLS, clients have no certificates, so "
      "roles can't be enforced and every client could do everything. Set {1}, or use {2} to restrict clients "
      "that have no certificate",
      words_for(owner + "clients.roles"), words_for(owner + "tls"), words_for(owner + "clients.plain")));
}

inline failure validate_sizes(const options& o, const std::string& owner) {
  const client_access& c = o.clients;
  const size_limit limits[] = {
      {"max_value_bytes", o.max_value_bytes, 0, max_large_value_bytes},
      {"max_pending_requests", o.max_pending_requests, 1, 1 << 24},
      {"max_uncommitted_bytes", o.max_uncommitted_bytes, 1 << 10, std::size_t{1} << 40},
      {"segment_bytes", o.segment_bytes, 1 << 16, std::size_t{1} << 30},
      {"snapshot_log_bytes", o.snapshot_log_bytes, 1 << 10, std::size_t{1} << 40},
      {"snapshot_log_entries", o.snapshot_log_entries, 1, std::size_t{1} << 40},
      {"log_tail_bytes", o.log_tail_bytes, 0, std::size_t{1} << 40},
      {"log_tail_entries", o.log_tail_entries, 0, std::size_t{1} << 40},
      {"snapshot_send_bytes_per_second", o.snapshot_send_bytes_per_second, 0, std::size_t{1} << 40},
      {"log_cache_bytes", o.log_cache_bytes, 1 << 10, std::size_t{1} << 40},
      {"watch_history_changes", o.watch_history_changes, 0, 1 << 26},
      {"watch_history_bytes", o.watch_history_bytes, 0, std::size_t{1} << 40},
      {"watch_buffer_changes", o.watch_buffer_changes, 1, 1 << 26},
      {"watch_buffer_bytes", o.watch_buffer_bytes, 1, std::size_t{1} << 40},
      {"history_bytes", o.history_bytes, 0, std::size_t{1} << 40},
      {"max_state_bytes", o.max_state_bytes, 0, std::size_t{1} << 44},
      {"clients.max_connections", c.max_connections, 1, 1 << 24},
      {"clients.max_handshakes", c.max_handshakes, 1, 1 << 24},
      {"clients.max_requests_per_connection", c.max_requests_per_connection, 1, 1 << 24},
      {"clients.max_requests", c.max_requests, 1, 1 << 24},
      {"clients.max_request_bytes_per_connection", c.max_request_bytes_per_connection, 1 << 12,
       std::size_t{1} << 40},
      {"clients.max_request_bytes", c.max_request_bytes, 1 << 12, std::size_t{1} << 40},
      {"clients.max_answer_bytes_per_connection", c.max_answer_bytes_per_connection, 1 << 12,
       std::size_t{1} << 40},
      {"clients.max_answer_bytes", c.max_answer_bytes, 1 << 12, std::size_t{1} << 40},
      {"clients.max_watches_per_connection", c.max_watches_per_connection, 0, 1 << 24},
      {"clients.max_watches", c.max_watches, 0, 1 << 24},
      {"clients.max_locks_per_connection", c.max_locks_per_connection, 0, 1 << 15},
      {"clients.max_locks", c.max_locks, 0, 1 << 15},
      {"clients.max_listings_per_connection", c.max_listings_per_connection, 1, 1 << 24},
      {"clients.max_listings", c.max_listings, 1, 1 << 24},
      {"clients.max_watch_combinations", c.max_watch_combinations, 0, 1 << 24},
      {"clients.busy_time_percent", c.busy_time_percent, 1, 100},
      {"clients.time_percent", c.time_percent, 1, 100},
      {"clients.max_readers", c.max_readers, 1, 1 << 15},
      {"clients.max_leases", c.max_leases, 0, max_live_sessions},
  };
  for (const size_limit& l : limits)
    if (l.value < l.least || l.value > l.most)
      return bad_option(
          fmt::format("{} is {}: choose {} to {}", words_for(owner + l.name), l.value, l.least, l.most));
  // A smaller history would drop each change at once.
  if (constexpr std::size_t least = 16 << 10; o.history_bytes != 0 && o.history_bytes < least)
    return bad_option(
        fmt::format("{} is {}, which is too small to hold one change: the option counts "
                    "bytes, not changes; choose {} or more (16 << 20 is 16 MiB), or 0 for no history",
                    words_for(owner + "history_bytes"), o.history_bytes, least));
  if (o.segment_bytes % 8 != 0)
    return bad_option(fmt::format("options.segment_bytes is {}: choose a multiple of 8", o.segment_bytes));
  if (const std::size_t first = o.first_segment_bytes;
      first != 0 && (first < 1 << 16 || first > o.segment_bytes || first % 8 != 0))
    return bad_option(fmt::format(
        "options.first_segment_bytes is {}: choose 0, or a multiple of 8 from 65536 to segment_bytes ({})",
        first, o.segment_bytes));
  return {};
}

CONFMAN_DECL failure validate_common(const options& o, const std::string& owner) {
  const std::string directory = words_for(owner + "directory");
  if (o.directory.find('\0') != std::string::npos)
    return bad_option(directory + " contains a NUL byte: remove it");
  if (failure error = validate_directory_names(o.directory, directory)) return error;
  if (failure error = validate_clients(o.clients, owner, o.process.strict)) return error;
  if (failure error = validate_roles_apply(o, owner)) return error;
  if (failure error = validate_process(o.process, "/", owner)) return error;
  return validate_sizes(o, owner);
}

}  // namespace detail

CONFMAN_DECL failure validate(const options& o) {
  if (failure error = detail::validate_members(o)) return error;
  if (o.directory.empty())
    return detail::bad_option(detail::worded(
        "[[options.directory]] is empty: specify the directory in which this member keeps its log"));
  if (failure error = detail::validate_times(o)) return error;
  return detail::validate_common(o, "options.");
}

CONFMAN_DECL cluster_id identify_cluster(const options& o) {
  return o.cluster.empty() ? detail::cluster_of_members(o.members) : detail::cluster_of_name(o.cluster);
}

}  // namespace confman
