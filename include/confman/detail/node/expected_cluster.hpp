// These functions determine which cluster a node and its data directory belong to.
//
// Data directories, snapshots and messages carry the cluster id. It is derived at bootstrap from the
// cluster's name, or from its first members if it has none, and never changes. The options may change:
// members move, and a cluster can be named later. So the stored id is authoritative, and the options only
// have to fit it.
#pragma once

#include <algorithm>
#include <atomic>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/chain.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/detail/core/machine_claim.hpp"
#include "confman/detail/storage/log_directory.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/storage/replace_file.hpp"
#include "confman/detail/transport/cluster_kind.hpp"
#include "confman/detail/transport/optional_transport.hpp"
#include "confman/error.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

// This struct describes the cluster that the options ask for.
struct expected_cluster {
  std::string name;                              // It may be empty.
  std::map<std::uint64_t, std::string> members;  // It maps member ids to addresses.
  bool joins = false;                            // The node joins a running cluster.
  bool began_unnamed = false;                    // The id was not derived from a name.
};

// `kind` is 1 if `text` lists the members, and 2 if it is the cluster's name.
[[nodiscard]] inline cluster_id cluster_made_of(std::uint64_t kind, std::string_view text) {
  const chain_hash hash = extend_chain(chain_hash(0), term_t(kind), 0, text);
  return cluster_id(hash.value() == 0 ? 1 : hash.value());
}

[[nodiscard]] inline cluster_id cluster_of_name(std::string_view name) {
  return cluster_made_of(2, name);
}
[[nodiscard]] inline cluster_id cluster_of_members(const std::map<std::uint64_t, std::string>& members) {
  std::string text;
  for (const auto& [id, address] : members) text += std::to_string(id) + "@" + address + ";";
  return cluster_made_of(1, text);
}

// Returns true if `id` belongs to an unnamed cluster that was bootstrapped with some or all of these members.
[[nodiscard]] inline bool made_of_members(cluster_id id,
                                          const std::map<std::uint64_t, std::string>& members) {
  constexpr std::size_t most_for_subsets = 10;
  if (cluster_of_members(members) == id) return true;
  if (members.size() > most_for_subsets) return false;
  for (std::size_t chosen = 1; chosen < std::size_t{1} << members.size(); ++chosen) {
    std::map<std::uint64_t, std::string> some;
    std::size_t bit = 1;
    for (const auto& member : members) {
      if (chosen & bit) some.insert(member);
      bit <<= 1;
    }
    if (cluster_of_members(some) == id) return true;
  }
  return false;
}

// A data directory stores this record in the file "cluster". If the file is lost, the cluster may no longer
// be given a name, and error messages are less precise.
struct cluster_record {
  static constexpr const char* file_name = "cluster";

  cluster_id id;
  bool began_unnamed = false;
  std::string address;  // This node's address at its last start.
  std::string name;

  friend bool operator==(const cluster_record&, const cluster_record&) = default;

  [[nodiscard]] std::string text() const {
    return "confman cluster 1\nid " + std::to_string(id.value()) +
           (began_unnamed ? "\nbegan unnamed\naddress " : "\nbegan named\naddress ") + address + "\nname " +
           name;
  }
  [[nodiscard]] static std::optional<cluster_record> parse(std::string_view text) {
    const auto take = [&text](std::string_view expected) {
      if (text.substr(0, expected.size()) != expected) return false;
      text.remove_prefix(expected.size());
      return true;
    };
    cluster_record record;
    if (!take("confman cluster 1\nid ")) return std::nullopt;
    std::uint64_t id = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id);
    if (error != std::errc{}) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    record.id = cluster_id(id);
    record.began_unnamed = take("\nbegan unnamed\naddress ");
    if (!record.began_unnamed && !take("\nbegan named\naddress ")) return std::nullopt;
    record.address = text.substr(0, text.find('\n'));
    text.remove_prefix(record.address.size());
    if (!take("\nname ")) return std::nullopt;
    record.name = text;
    return record;
  }
};

template <file_system FileSystem>
std::optional<std::string> read_small_file(FileSystem& fs, const std::string& path) {
  constexpr std::size_t limit = 64 * 1024;
  auto file = fs.open_file(path, open_mode::existing);
  if (!file) return std::nullopt;
  std::string bytes(limit, '\0');
  const result<std::size_t> got = fs.read(*file, 0, {bytes.data(), bytes.size()});
  if (!got) return std::nullopt;
  bytes.resize(*got);
  return bytes;
}

// The built-in log writes this file, and a custom storage does not.
template <file_system FileSystem>
bool has_identity_file(FileSystem& fs, const std::string& directory) {
  return detail::read_small_file(fs, directory + '/' + log_format::identity_name).has_value();
}

template <file_system FileSystem>
std::optional<cluster_record> read_cluster_record(FileSystem& fs, const std::string& directory) {
  const auto text = detail::read_small_file(fs, directory + '/' + cluster_record::file_name);
  return text ? cluster_record::parse(*text) : std::nullopt;
}

// Fails with wrong_cluster unless a data directory of cluster `id` fits the expectation. `record` is the
// directory's record, if it has one. This function sets began_unnamed.
[[nodiscard]] inline failure check_expected_cluster(expected_cluster& expectation, cluster_id id,
                                                    const std::string& directory,
                                                    const std::optional<cluster_record>& record) {
  const bool remembered = record && record->id == id;
  expectation.began_unnamed = remembered ? record->began_unnamed : made_of_members(id, expectation.members);
  // Several members know each other by the cluster's id. A single member is known by the cluster's name or by
  // its own address.
  if (expectation.name.empty() && expectation.members.size() == 1 && remembered &&
      record->address != expectation.members.begin()->second)
    return {errc::wrong_cluster,
            directory + " belongs to a cluster whose only member was at " + record->address +
                worded(", but [[options.members]] now gives the address ") +
                expectation.members.begin()->second +
                worded(". Nothing was changed. An unnamed cluster with one member is identified by that "
                       "member's address. If the member has moved, set [[options.cluster]] to a name of your "
                       "choice. If you meant a different cluster, choose another directory")};
  if (expectation.name.empty() || id == cluster_of_name(expectation.name)) return {};
  if (id == of_other_kind(cluster_of_name(expectation.name)))
    return {errc::wrong_cluster, directory +
                                     " belongs to a partitioned_map, and a config_map can't open it. "
                                     "Nothing was changed. Choose another directory"};
  const std::string known = remembered ? record->name : std::string();
  if (expectation.began_unnamed && (known.empty() || known == expectation.name)) return {};
  return {errc::wrong_cluster,
          directory + " belongs to " + (known.empty() ? "another cluster" : "cluster '" + known + "'") +
              ", but this member is configured for cluster '" + expectation.name +
              worded("'. Nothing was changed. Correct [[options.cluster]]. Choose another directory only for "
                     "a different cluster. If you leave [[options.cluster]] empty, the member uses the "
                     "directory's cluster, regardless of [[options.members]]")};
}

// Fails with wrong_cluster if a partition host's data directory belongs to another cluster. The log would
// also refuse it, but could show only ids instead of names. `Options` is node_options.
template <file_system FileSystem, class Options>
[[nodiscard]] failure check_expected_host_cluster(FileSystem& fs, const Options& options) {
  const auto identity = read_small_file(fs, options.directory + '/' + log_format::identity_name);
  log_format::identity found;
  std::uint32_t version = 0;
  if (!identity || log_format::decode(*identity, found, version) != log_format::decoded::good) return {};
  if (found.group != all_groups || found.cluster == options.log.cluster) return {};
  const auto record = detail::read_cluster_record(fs, options.directory);
  return {errc::wrong_cluster,
          options.directory + " belongs to " +
              (record && record->id == found.cluster ? "cluster '" + record->name + "'" : "another cluster") +
              ", but this host is configured for cluster '" + options.cluster.name +
              worded("'. Nothing was changed. Correct [[options.cluster]]. Choose another directory only for "
                     "a different cluster")};
}

// Determines the cluster id and sets it in `options` (node_options). It runs just before the data directory
// is opened, on that thread, and changes nothing on disk. An existing directory supplies the id. For a new
// one the id comes from the options or, if the node joins, from the members; asking them may take 10 s, and
// ends when `cancelled` is set. It fails with wrong_cluster, timed_out, stopped or bad_option.
template <class StorageTraits, class Options, class Transport>
[[nodiscard]] failure settle_cluster(Options& options, const Transport& transport,
                                     const std::atomic<bool>& cancelled, const StorageTraits& traits = {}) {
  expected_cluster& expectation = options.cluster;
  const auto& fs = traits.make_file_system();
  cluster_id id = options.log.cluster;
  log_format::identity found;
  std::uint32_t version = 0;
  const auto identity = detail::read_small_file(*fs, options.directory + '/' + log_format::identity_name);
  if (identity) {
    // Opening the log reports a damaged identity file.
    if (log_format::decode(*identity, found, version) != log_format::decoded::good) return {};
    if (found.node != options.log.node) return {};
    const auto record = detail::read_cluster_record(*fs, options.directory);
    id = found.cluster;
    if (failure f = check_expected_cluster(expectation, id, options.directory, record)) return f;
  } else if (const auto& claim = options.group.join.claim; claim && claim->joins) {
    id = claim->joins;
    expectation.began_unnamed = true;
  } else if (expectation.joins) {
    const auto said = detail::ask_cluster(transport, options.log.fresh_incarnation, cancelled);
    if (said && !*said) return said->error();
    if (said) {
      id = **said;
    } else if (expectation.name.empty()) {
      return {errc::bad_option,
              worded("[[options.join]] is set, but [[options.cluster]] is empty: set [[options.cluster]] to "
                     "the name of the cluster to join, because this transport can't discover the name")};
    }
    expectation.began_unnamed = expectation.name.empty() || id != cluster_of_name(expectation.name);
  } else {
    expectation.began_unnamed = expectation.name.empty();
  }
  options.log.cluster = options.snapshots.cluster = options.group.raft.cluster = id;
  return {};
}

// Stores what settle_cluster() has found, and ignores failures. The data directory must be open and locked.
template <class StorageTraits, class Options>
void remember_cluster(const Options& options, const StorageTraits& traits = {}) {
  const auto& fs = traits.make_file_system();
  const std::string path = options.directory + '/' + cluster_record::file_name;
  if (!detail::has_identity_file(*fs, options.directory)) return;
  const auto before = detail::read_cluster_record(*fs, options.directory);
  const auto self = options.cluster.members.find(options.log.node.value());
  cluster_record now{options.log.cluster, options.cluster.began_unnamed,
                     self == options.cluster.members.end() ? std::string() : self->second,
                     options.cluster.name};
  if (before && before->id == now.id && now.name.empty()) now.name = before->name;
  // If it is unknown whether the cluster began with a name, a later start can still record either.
  if ((before && *before == now) || (now.name.empty() && !now.began_unnamed)) return;
  (void)detail::replace_file(*fs, path, now.text());
}

}  // namespace confman::detail
