#include "confman/detail/startup/rebuilt_directory.hpp"

#include <algorithm>
#include <random>
#include <thread>

#include "confman/config_map.hpp"
#include "confman/detail/base/throw_if_failed.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "machine_directory.hpp"
#include "this_user.hpp"

namespace confman::detail::startup {

stored_member inspect_stored_member(const std::string& directory) {
  const directory_facts facts = *machine_directory(directory, true, "/", 0, std::nullopt).inspect();
  native_file_system files;
  log_format::identity who;
  std::uint32_t version = 0;
  const std::string bytes = read_small_file(files, directory + '/' + log_format::identity_name).value_or("");
  const bool is_known = log_format::decode(bytes, who, version) == log_format::decoded::good;
  return {facts.has_data, is_known && who.group == all_groups, facts.cluster, facts.address};
}

std::string unused_cluster_name() {
  std::random_device device;
  return "restored-" + std::to_string(device()) + '-' + std::to_string(device());
}

rebuilt_directory::rebuilt_directory(const std::string& path)
    : path_(without_slashes(from_here(path))),
      own_(path_ + '/' + log_format::membership_name),
      is_unused_(!name_is_taken(path_)),
      machine_(std::make_unique<machine_directory>(path_, true, "/", 0, std::nullopt)) {
  failure refused = machine_->lock();
  if (refused.code == errc::directory_in_use)
    refused.what =
        "a server is using " + detail::quoted(path_, 1024) + ", so nothing was changed: stop it first";
  throw_if_failed(refused);
  remove_tree(draft());  // An interrupted run may have left it.
}

rebuilt_directory::~rebuilt_directory() {
  remove_tree(is_unused_ ? path_ : draft());
}

// A later repair replaces the place of set_aside(), so the files get one of their own.
std::string rebuilt_directory::set_aside() {
  native_file_system files;
  const auto unused_path = [this](const std::string& stem) {
    for (int number = 1;; ++number)
      if (std::string path = own_ + stem + std::to_string(number); !name_is_taken(path)) return path;
  };
  const std::string damaged = machine_->damaged_path();
  if (name_is_taken(damaged)) throw_if_failed(files.rename(damaged, unused_path("/damaged-")));
  throw_if_failed(machine_->set_aside(rejoin::no, true));
  const std::string kept = name_is_taken(damaged) ? unused_path("/before-restore-") : "";
  if (!kept.empty()) throw_if_failed(files.rename(damaged, kept));
  throw_if_failed(machine_->forget_cluster(kept));
  return kept;
}

result<std::uint64_t> rebuilt_directory::listen_for_readers(options member) const {
  const std::vector<std::string> listed = sorted_addresses(member.members);
  const auto claim = std::make_shared<machine_claim>(1, digest_of(listed), listed);
  claim->may_bootstrap = false;
  claim->restored_cluster = member.cluster;
  member.claim = claim;
  member.auto_join = true;
  member.directory = draft();
  member.on_log = [](const event&) {};
  std::uint64_t highest = 0;
  {
    config_map empty(std::move(member));
    if (failure refused = empty.start()) return remove_tree(draft()), refused;
    for (int turn = 0; turn < 400; ++turn) {  // A reader tries each address at least every 3 s.
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
      highest = std::max(highest, claim->take_other_history().value_or(held_state()).revision);
    }
  }
  remove_tree(draft());
  return highest;
}

// A cluster that began without a name keeps its id under any name.
std::string rebuilt_directory::install(const options& made, const std::string& cluster) {
  native_file_system files;
  const cluster_record record{cluster_of_name(made.cluster), true, made.members.at(made.self), cluster};
  throw_if_failed(replace_file(files, draft() + '/' + cluster_record::file_name, record.text()));
  std::vector<std::string> names = *files.list_directory(draft());
  std::erase(names, log_format::lock_name);
  // A member refuses the other files without this one, so an interrupted move cannot start half a cluster.
  std::partition(names.begin(), names.end(),
                 [](const std::string& name) { return name != log_format::identity_name; });
  std::string kept = set_aside();
  is_unused_ = false;
  for (const std::string& name : names) {
    give_to_owner_of(path_, draft() + '/' + name);
    throw_if_failed(files.rename(draft() + '/' + name, path_ + '/' + name));
    throw_if_failed(files.sync_directory(path_));
  }
  return kept;
}

}  // namespace confman::detail::startup
