// Which cluster a node and its data directory belong to.
//
// Directories, snapshots and messages carry a number that stands for the cluster. It was made once, of the
// name the cluster had when it began, or of its first members if it had none, and stays for ever. What the
// options say may change: members move, and a cluster gets a name later. So a directory's own number counts;
// the options only have to fit it.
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
#include "confman/detail/storage/log_directory.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/transport/cluster_kind.hpp"
#include "confman/detail/transport/optional_transport.hpp"
#include "confman/error.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

// Which cluster the options mean, and what confman has found out about it.
struct expected_cluster {
  std::string name;                              // may be empty
  std::map<std::uint64_t, std::string> members;  // and their addresses
  bool joins = false;                            // a cluster that runs
  bool began_unnamed = false;                    // found out: the id isn't made of a name
};

// `kind`: 1 for a cluster of members, 2 for one with a name.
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

// Whether the id is that of a cluster without a name that began with all or some of these members.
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

// What a directory remembers beside its number, in the file "cluster". Without it nothing is lost but the
// right to a name, and a good text in errors.
struct cluster_record {
  static constexpr const char* file_name = "cluster";

  cluster_id id;
  bool began_unnamed = false;
  std::string address;  // this node's, at the last start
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

template <file_system FileSystem>
std::optional<cluster_record> read_cluster_record(FileSystem& fs, const std::string& directory) {
  const auto text = detail::read_small_file(fs, directory + '/' + cluster_record::file_name);
  return text ? cluster_record::parse(*text) : std::nullopt;
}

// Whether an existing directory of cluster `id` can be meant by the claim. `record`: what it remembers, if it
// does. Fills in began_unnamed. Errors: wrong_cluster.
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
                ", but options.members now gives the address " + expectation.members.begin()->second +
                ". Nothing was changed. An unnamed cluster with one member is identified by that member's "
                "address. If the member has moved, set options.cluster to a name of your choice. If you "
                "meant a different cluster, choose another directory"};
  if (expectation.name.empty() || id == cluster_of_name(expectation.name)) return {};
  if (id == of_other_kind(cluster_of_name(expectation.name)))
    return {errc::wrong_cluster, directory +
                                     " belongs to a partitioned_map, and a config_map can't open it. "
                                     "Nothing was changed. Choose another directory"};
  const std::string known = remembered ? record->name : std::string();
  if (expectation.began_unnamed && (known.empty() || known == expectation.name)) return {};
  return {
      errc::wrong_cluster,
      directory + " belongs to " + (known.empty() ? "another cluster" : "cluster '" + known + "'") +
          ", but this member is configured for cluster '" + expectation.name +
          "'. Nothing was changed. Correct options.cluster, or choose another directory. If you leave "
          "options.cluster empty, the member uses the directory's cluster, regardless of options.members"};
}

// For a host of a partitioned_map, whose cluster's id is always made of its name: the log would refuse the
// directory of another cluster by numbers. `options`: node_options. Errors: wrong_cluster.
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
              "'. Nothing was changed. Correct options.cluster, or choose another directory"};
}

// Before the data directory is opened, on the thread that opens it: finds the id of the cluster and sets it
// in `options` (node_options). An existing directory says it; a new one gets what the options make of it, or,
// where the node joins a running cluster, what the members say: that may take 10 s, and ends when `cancelled`
// is set. Changes nothing on disk. Errors: wrong_cluster, timed_out, stopped, bad_option.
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
    // What is wrong with a damaged one is said when the log is opened.
    if (log_format::decode(*identity, found, version) != log_format::decoded::good) return {};
    if (found.node != options.log.node) return {};
    const auto record = detail::read_cluster_record(*fs, options.directory);
    id = found.cluster;
    if (failure f = check_expected_cluster(expectation, id, options.directory, record)) return f;
  } else if (expectation.joins) {
    const auto said = detail::ask_cluster(transport, options.log.fresh_incarnation, cancelled);
    if (said && !*said) return said->error();
    if (said) {
      id = **said;
    } else if (expectation.name.empty()) {
      return {errc::bad_option,
              "options.join is set, but options.cluster is empty: set options.cluster to the name of the "
              "cluster to join, because this transport can't discover the name"};
    }
    expectation.began_unnamed = expectation.name.empty() || id != cluster_of_name(expectation.name);
  } else {
    expectation.began_unnamed = expectation.name.empty();
  }
  options.log.cluster = options.snapshots.cluster = options.group.raft.cluster = id;
  return {};
}

// After the directory was opened, which also locked it: lets it remember what settle_cluster() found out. A
// failure is of no consequence.
template <class StorageTraits, class Options>
void remember_cluster(const Options& options, const StorageTraits& traits = {}) {
  const auto& fs = traits.make_file_system();
  const std::string path = options.directory + '/' + cluster_record::file_name;
  if (!detail::read_small_file(*fs, options.directory + '/' + log_format::identity_name)) return;
  const auto before = detail::read_cluster_record(*fs, options.directory);
  const auto self = options.cluster.members.find(options.log.node.value());
  cluster_record now{options.log.cluster, options.cluster.began_unnamed,
                     self == options.cluster.members.end() ? std::string() : self->second,
                     options.cluster.name};
  if (before && before->id == now.id && now.name.empty()) now.name = before->name;
  // A directory that may be of either kind can still be remembered as either.
  if ((before && *before == now) || (now.name.empty() && !now.began_unnamed)) return;
  {
    auto file = fs->open_file(path + ".new", open_mode::create);
    const std::string bytes = now.text();
    const std::string_view piece = bytes;
    if (!file || fs->resize(*file, 0) || fs->write(*file, 0, {&piece, 1}) || fs->sync(*file)) return;
  }
  (void)fs->rename(path + ".new", path);
}

}  // namespace confman::detail
