#include <algorithm>
#include <string>

#include "confman/detail/node/metadata_file.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "fleet/node.hpp"

namespace fleet_sim {
namespace {

constexpr const char* data_path = "/data";
constexpr const char* marks_path = "/marks";
constexpr const char* voter_mark = "/marks/rejoin";
constexpr const char* learner_mark = "/marks/rejoin-as-learner";
// The simulated disk cannot rename a directory, so this file says that the move is incomplete.
constexpr const char* moving_mark = "/marks/moving";

bool is_present(sim::disk& disk, const char* path) {
  return static_cast<bool>(disk.open_file(path, open_mode::existing));
}

std::vector<std::string> member_files(sim::disk& disk) {
  result<std::vector<std::string>> names = disk.list_directory(data_path);
  if (!names) return {};
  std::erase(*names, log_format::lock_name);
  return *std::move(names);
}

failure set_mark(sim::disk& disk, const char* path, const char* replaced = nullptr) {
  if (const auto mark = disk.open_file(path, open_mode::create); !mark) return mark.error();
  if (replaced && is_present(disk, replaced))
    if (failure refused = disk.remove(replaced)) return refused;
  return disk.sync_directory(marks_path);
}

}  // namespace

startup::directory_facts node_machine::inspect() {
  sim::disk& disk = member.disk;
  startup::directory_facts facts;
  for (const std::string& name : member_files(disk))
    facts.has_data = facts.has_data || name == log_format::identity_name || name.starts_with("log-");
  facts.has_lock = holder != nullptr;
  facts.mark = is_present(disk, learner_mark) ? startup::rejoin::as_learner
               : is_present(disk, voter_mark) ? startup::rejoin::as_voter
                                              : startup::rejoin::no;
  log_format::identity who;
  std::uint32_t version = 0;
  const auto bytes = read_small_file(disk, fmt::format("{}/{}", data_path, log_format::identity_name));
  if (bytes && log_format::decode(*bytes, who, version) == log_format::decoded::good) {
    facts.incarnation = who.incarnation;
    facts.node = who.node;
    facts.address = notes.address;
    facts.members = notes.members;
    facts.is_copy = notes.copy == who.incarnation;
    if (facts.is_copy) facts.original = notes.original;
    facts.is_moving = notes.is_moving;
  }
  const cluster_metadata known = load_metadata(disk, data_path, facts.incarnation);
  facts.timeline = known.timeline;
  facts.has_joined = facts.has_data && !known.joining;
  return facts;
}

// The process or the machine may die before or after any call of the disk.
template <class Steps>
failure node_machine::interrupt(Steps steps) {
  world& w = member.w;
  member.disk.fail_calls(sim::disk::call::sync, 0);  // Only a member's syncs fail.
  const bool after_call = w.random.coin();
  if (crashes_in_repairs && w.random.coin()) member.fuse.arm(w.random.below(14), after_call);
  failure refused = steps();
  const bool dies = member.fuse.blown();
  member.fuse.reset();
  if (!dies) return refused;
  w.judge.count("crashes during a repair");
  for (loop* const thread : holder->running->threads) thread->end();
  w.net.after(0, [this, victim = holder] { member.w.random.coin() ? lose_power() : victim->crash(false); });
  return failure(errc::stopped);
}

failure node_machine::set_aside(startup::rejoin how) {
  return interrupt([&]() -> failure {
    const bool votes = how == startup::rejoin::as_voter;
    if (how == startup::rejoin::no) {
      for (const char* const mark : {voter_mark, learner_mark}) (void)member.disk.remove(mark);
    } else if (failure refused = set_mark(member.disk, votes ? voter_mark : learner_mark,
                                          votes ? learner_mark : voter_mark)) {
      return refused;
    }
    if (member_files(member.disk).empty()) return {};
    if (failure refused = set_mark(member.disk, moving_mark)) return refused;
    return move_files();
  });
}

failure node_machine::resume_set_aside() {
  if (!is_present(member.disk, moving_mark)) {
    const startup::directory_facts found = inspect();
    if (found.mark == startup::rejoin::no || found.has_data) return {};
    member.disk.fail_calls(sim::disk::call::sync, 0);  // Only a member's syncs fail.
    return member.disk.sync_directory(marks_path);
  }
  member.w.judge.count("resumed repairs");
  return interrupt([this] { return move_files(); });
}

failure node_machine::move_files() {
  sim::disk& disk = member.disk;
  for (const std::string& name : member_files(disk))
    if (failure refused = disk.rename(fmt::format("{}/{}", data_path, name), "/damaged/" + name))
      return refused;
  for (const char* const changed : {data_path, "/damaged"})
    if (failure refused = disk.sync_directory(changed)) return refused;
  if (failure refused = disk.remove(moving_mark)) return refused;
  return disk.sync_directory(marks_path);
}

// The removal is not synced, so a power loss may bring a mark back.
void node_machine::remove_marks() {
  for (const char* const mark : {voter_mark, learner_mark}) (void)member.disk.remove(mark);
  *saved_state = {};
}

bool node_machine::is_listed() const {
  return std::any_of(list.begin(), list.end(),
                     [this](const auto& entry) { return entry.second == member.host.address; });
}

void node_machine::take_disk_of(node_machine& other) {
  other.member.disk.copy_durable_to(image);
  member.disk.put_back(image);
  notes = other.notes;
}

void node_machine::lose_directory() {
  member.w.net.trace(member.host, "loses its directory");
  if (runner) member.on_failed(failure(errc::directory_lost));
  member.crash(false);
  member.disk.power_off(sim::survival::all);
  member.disk.wipe();
  notes = {};
  *saved_state = {};
  holder = runner = nullptr;
  sealed = {};
}

void node_machine::lose_power() {
  member.crash(true);
  for (node_site* const each : sites) each->crash(true);
  member.host.powered = false;
  member.disk.power_off(member.w.random.pick(sim::survival::none, sim::survival::some));
}

}  // namespace fleet_sim
