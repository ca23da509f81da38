#include "machine_directory.hpp"

#include <algorithm>
#include <filesystem>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/detail/node/metadata_file.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/storage/real_disks.hpp"
#include "confman/storage/storage_traits.hpp"
#include "this_user.hpp"

namespace confman::detail::startup {

namespace {

// The marks are empty files, so that they fit on a full disk.
constexpr const char* voter_mark = "/rejoin";
constexpr const char* learner_mark = "/rejoin-as-learner";
constexpr const char* moving_name = "/damaged.new";
constexpr const char* members_name = "/members";
constexpr const char* move_mark = "/moved";
constexpr const char* starts_name = "/starts";

std::string copy_mark(incarnation_id directory) {
  return "/copy-" + std::to_string(directory.value());
}

// A path that cannot be examined counts as present, so that its use reports the cause.
bool is_present(const std::string& path) {
  const result<std::filesystem::path> native = to_path(path);
  std::error_code error;
  return !native || std::filesystem::exists(*native, error) || error;
}

std::string in(const std::string& directory, std::string_view name) {
  return directory + '/' + std::string(name);
}

// A missing file counts as the oldest.
std::filesystem::file_time_type saved_at(const std::string& directory) {
  const result<std::filesystem::path> native = to_path(in(directory, readers::state_file_name));
  std::error_code missing;
  return native ? std::filesystem::last_write_time(*native, missing) : std::filesystem::file_time_type::min();
}

// Other files may be the application's, so a repair leaves them alone.
bool belongs_to_member(const std::string& name) {
  if (name.starts_with(readers::state_file_name)) return false;
  const std::string stem = name.ends_with(".new") ? name.substr(0, name.size() - 4) : name;
  return holds_values(name) || stem == log_format::identity_name || stem == metadata_file_name ||
         stem == cluster_record::file_name || stem == "replaces";
}

}  // namespace

machine_directory::machine_directory(const std::string& path, bool is_listed, std::string prefix,
                                     std::size_t max_bytes, std::optional<readers::saved_state> inherited)
    : files_(storage_on_disk::make_file_system()),
      path_(without_slashes(path)),
      own_(in(path_, log_format::membership_name)),
      is_listed_(is_listed),
      prefix_(std::move(prefix)),
      max_bytes_(max_bytes),
      inherited_(std::move(inherited)) {}

// --- the saved state

result<std::optional<readers::saved_state>> machine_directory::load() {
  if (const std::lock_guard lock(mutex_); inherited_ || path_.empty())
    return std::exchange(inherited_, std::nullopt);
  const std::string& place = saved_at(own_) > saved_at(path_) ? own_ : path_;
  if (!is_present(in(place, readers::state_file_name))) return std::optional<readers::saved_state>();
  result<std::optional<readers::saved_state>> saved =
      readers::load_state(*files_, place, prefix_, max_bytes_);
  if (!saved || !*saved || members_.empty()) return saved;
  // The disk of a staging machine may be a copy of one in production, whose members the state would name.
  const auto has_listed = [this](const std::vector<std::string>& addresses) {
    return std::find_first_of(addresses.begin(), addresses.end(), members_.begin(), members_.end()) !=
           addresses.end();
  };
  const readers::saved_contacts& contacts = (*saved)->contacts;
  const bool is_foreign = !contacts.addresses_option.empty() && !has_listed(contacts.addresses_option) &&
                          !has_listed(contacts.members);
  if (is_foreign)
    saved->reset();
  else if (const std::lock_guard lock(mutex_); (*saved)->cluster.timeline && (*saved)->state.size() != 0)
    loaded_ = {(*saved)->cluster.timeline, in(place, readers::state_file_name)};
  return saved;
}

std::optional<machine_directory::loaded_file> machine_directory::take_loaded() {
  const std::lock_guard lock(mutex_);
  return std::exchange(loaded_, std::nullopt);
}

bool machine_directory::holds_lock() {
  if (lock_ && files_->check_place(*lock_, log_format::lock_name)) lock_.reset();
  return lock_.has_value();
}

failure machine_directory::save(const readers::state_to_save& what) {
  if (is_listed_) {
    if (const std::lock_guard lock(mutex_); !holds_lock()) return failure(errc::directory_in_use);
    keep_other_history(what.cluster.timeline);
    return readers::save_state(*files_, own_, what);
  }
  if (failure refused = files_->make_directory(path_)) return refused;
  const result<native_file_system::file> taken = files_->lock(in(path_, log_format::lock_name));
  if (!taken) return taken.error();
  keep_other_history(what.cluster.timeline);
  return readers::save_state(*files_, path_, what);
}

// The file may be the last copy of a cluster whose members were wiped. A new member tolerates no further file
// beside its own, so the copy goes into the subdirectory.
void machine_directory::keep_other_history(timeline_id next) {
  const std::optional<loaded_file> loaded = take_loaded();
  if (!loaded || !next || loaded->first == next || files_->make_directory(own_)) return;
  (void)files_->rename(loaded->second, in(own_, readers::state_file_name) + ".previous");
}

// --- the member's data

result<directory_facts> machine_directory::inspect() const {
  directory_facts facts;
  if (!is_present(path_)) return facts;
  const result<std::vector<std::string>> names = files_->list_directory(path_);
  if (!names) return names.error();
  facts.has_data = std::any_of(names->begin(), names->end(), [](const std::string& name) {
    return name == log_format::identity_name || name.starts_with("log-");
  });
  facts.has_lock = is_present(in(own_, log_format::lock_name));
  facts.mark = is_present(own_ + learner_mark) ? rejoin::as_learner
               : is_present(own_ + voter_mark) ? rejoin::as_voter
                                               : rejoin::no;
  log_format::identity who;
  std::uint32_t version = 0;
  const std::optional<std::string> bytes = read_small_file(*files_, in(path_, log_format::identity_name));
  if (bytes && log_format::decode(*bytes, who, version) == log_format::decoded::good) {
    facts.incarnation = who.incarnation;
    facts.node = who.node;
    facts.is_copy = is_present(own_ + copy_mark(who.incarnation));
    facts.original = read_small_file(*files_, own_ + copy_mark(who.incarnation)).value_or("");
    facts.is_moving = is_present(own_ + move_mark);
    if (auto record = read_cluster_record(*files_, path_); record && record->id == who.cluster) {
      facts.cluster = std::move(record->name);
      facts.address = std::move(record->address);
    }
    std::istringstream lines(read_small_file(*files_, own_ + members_name).value_or(""));
    std::uint64_t id = 0;
    for (std::string address; lines >> id >> address;) facts.members[id] = address;
  }
  const cluster_metadata known = load_metadata(*files_, path_, facts.incarnation);
  facts.timeline = known.timeline;
  facts.has_joined = facts.has_data && !known.joining;
  return facts;
}

failure machine_directory::lock_machine() {
  result<native_file_system::file> taken = files_->lock(in(own_, log_format::lock_name));
  if (!taken) return taken.error();
  lock_ = *std::move(taken);
  shows_ready_ = false;
  (void)files_->resize(*lock_, 0);  // The previous holder may have crashed.
  return {};
}

start_record machine_directory::read_starts() const {
  start_record found;
  std::istringstream(read_small_file(*files_, own_ + starts_name).value_or("")) >> found.short_runs >>
      found.revision >> found.digest;
  return found;
}

void machine_directory::uncount_start() {
  if (const start_record found = read_starts(); found.short_runs != 0)
    store({found.short_runs - 1, found.revision, found.digest});
}

start_record machine_directory::count_start() {
  const start_record found = read_starts();
  if (const std::lock_guard lock(mutex_); !is_present(own_) || lock_machine()) return found;
  store({found.short_runs + 1, found.revision, found.digest});
  return found;
}

// The file needs no sync, because it is about crashes of the process. Its loss only delays a pause.
bool machine_directory::store(const start_record& starts) {
  const std::lock_guard lock(mutex_);
  if (!holds_lock()) return false;
  std::string text = std::to_string(starts.short_runs) + ' ' + std::to_string(starts.revision) + ' ' +
                     std::to_string(starts.digest);
  text.resize(63, ' ');
  const std::string_view pieces[] = {text, "\n"};
  if (auto file = files_->open_file(own_ + starts_name, open_mode::create))
    (void)files_->write(*file, 0, pieces);
  return true;
}

// The member's own lock is taken briefly too. A reader or an older release may hold it, and while this
// process does, root gives what it creates to the directory's owner.
failure machine_directory::lock() {
  const std::lock_guard lock(mutex_);
  if (!holds_lock() && is_present(own_))
    if (failure refused = lock_machine()) return refused;
  if (failure refused = files_->make_directory(path_)) return refused;
  const result<native_file_system::file> of_member = files_->lock(in(path_, log_format::lock_name));
  if (!of_member) return of_member.error();
  if (!lock_) {
    if (failure refused = files_->make_directory(own_)) return refused;
    if (failure refused = lock_machine()) return refused;
  }

  // A member refuses a new directory that holds a reader's files.
  const std::string state = in(path_, readers::state_file_name);
  if (is_present(state + ".new")) (void)files_->remove(state + ".new");
  if (is_present(state)) {
    const std::string moved = in(own_, readers::state_file_name);
    if (failure refused = files_->rename(state, moved)) return refused;
    if (loaded_) loaded_->second = moved;
  }
  if (is_present(own_ + moving_name)) return move_aside(true);
  // A process may have ended before the last sync of move_aside(). A power loss would then resume that move
  // with the files of the new directory.
  const bool begins_anew = (is_present(own_ + voter_mark) || is_present(own_ + learner_mark)) &&
                           !is_present(in(path_, log_format::identity_name));
  return begins_anew ? files_->sync_directory(own_) : failure();
}

failure machine_directory::set_aside(rejoin how, bool keeps) {
  const std::lock_guard lock(mutex_);
  const result<native_file_system::file> of_member = files_->lock(in(path_, log_format::lock_name));
  if (!of_member) return of_member.error();
  const char* const wanted = how == rejoin::as_learner ? learner_mark : voter_mark;
  if (how != rejoin::no)
    if (const auto mark = files_->open_file(own_ + wanted, open_mode::create); !mark) return mark.error();
  // A crash can preserve the mark of an earlier repair.
  for (const char* const other : {voter_mark, learner_mark})
    if ((how == rejoin::no || other != wanted) && is_present(own_ + other))
      if (failure refused = files_->remove(own_ + other)) return refused;
  if (failure refused = files_->sync_directory(own_)) return refused;
  const result<std::vector<std::string>> names = files_->list_directory(path_);
  if (!names) return names.error();
  if (std::none_of(names->begin(), names->end(), belongs_to_member)) return {};  // The earlier copy stays.
  if (failure refused = files_->make_directory(own_ + moving_name)) return refused;
  return move_aside(keeps);
}

// The directory itself may be a mount point, so its files move one by one.
failure machine_directory::move_aside(bool keeps) {
  const std::string moving = own_ + moving_name;
  const result<std::vector<std::string>> names = files_->list_directory(path_);
  if (!names) return names.error();
  for (const std::string& name : *names)
    if (belongs_to_member(name))
      if (failure refused = files_->rename(in(path_, name), in(moving, name))) return refused;
  for (const std::string& changed : {moving, path_})
    if (failure refused = files_->sync_directory(changed)) return refused;
  // A directory that no cluster has accepted must not displace the copy of a damaged one.
  if (!keeps && is_present(damaged_path())) {
    remove_tree(moving);
    return files_->sync_directory(own_);
  }
  remove_tree(damaged_path());
  if (failure refused = files_->rename(moving, damaged_path())) return refused;
  return files_->sync_directory(own_);
}

// A mark that survives a crash has no effect on a directory that has joined.
void machine_directory::on_joined() {
  // The saved state may be the last copy of a cluster that this new one has replaced.
  if (const std::optional<loaded_file> loaded = take_loaded()) {
    const std::string state = in(own_, readers::state_file_name);
    if (const result<directory_facts> own = inspect(); !own || own->timeline != loaded->first)
      (void)files_->rename(state, state + ".previous");
  }
  for (const std::string& path : {own_ + voter_mark, own_ + learner_mark, in(own_, readers::state_file_name)})
    if (is_present(path)) (void)files_->remove(path);
}

// A full disk may have no room for the address.
void machine_directory::mark_copy(incarnation_id directory, const std::string& original) {
  const std::string mark = own_ + copy_mark(directory);
  if (replace_file(*files_, mark, original) && files_->open_file(mark, open_mode::create))
    (void)files_->sync_directory(own_);
}

failure machine_directory::mark_moving(bool is_moving) {
  if (!is_moving) return is_present(own_ + move_mark) ? files_->remove(own_ + move_mark) : failure();
  const auto mark = files_->open_file(own_ + move_mark, open_mode::create);
  return mark ? files_->sync_directory(own_) : mark.error();
}

// Without the file, the next start only has to guess the ids of its peers.
void machine_directory::store_members(const member_list& members) {
  std::string text;
  for (const auto& [id, address] : members) text += std::to_string(id) + ' ' + address + '\n';
  if (read_small_file(*files_, own_ + members_name) != text)
    (void)replace_file(*files_, own_ + members_name, text);
}

// The length of the open lock file needs no space, no permission and no sync.
void machine_directory::show_readiness(bool is_ready) {
  const std::lock_guard lock(mutex_);
  if (lock_ && is_ready != shows_ready_ && !files_->resize(*lock_, is_ready ? 1 : 0)) shows_ready_ = is_ready;
}

// The length stays as it is when the file system turns read-only.
bool machine_directory::holder_is_ready() {
  const std::lock_guard lock(mutex_);
  if (holds_lock() || !is_present(own_)) return true;
  const result<std::filesystem::path> native = to_path(in(own_, log_format::lock_name));
  std::error_code unknown;
  return native && std::filesystem::file_size(*native, unknown) == 1 && !check_access();
}

failure machine_directory::forget_cluster(const std::string& kept) {
  const std::string state = in(own_, readers::state_file_name);
  if (is_present(state))
    if (failure refused =
            files_->rename(state, kept.empty() ? state + ".previous" : in(kept, readers::state_file_name)))
      return refused;
  for (const char* const name : {members_name, move_mark, starts_name})
    if (is_present(own_ + name))
      if (failure refused = files_->remove(own_ + name)) return refused;
  return files_->sync_directory(own_);
}

void machine_directory::unlock() {
  const std::lock_guard lock(mutex_);
  lock_.reset();
}

bool machine_directory::has_failed_sync() const {
  return file_system_access::has_failed_sync(*files_, path_);
}

failure machine_directory::classify(failure why) const {
  if (why && (has_failed_sync() || file_system_access::has_failed_sync(*files_, own_)))
    why.code = errc::sync_failed;
  return why;
}

failure machine_directory::check_access() const {
  const std::string who = user_without_access(path_);
  if (who.empty()) return {};
  return {errc::storage_failed,
          who + " has no permission to write to the data directory " + detail::quoted(path_, 1024) +
              ", so the member will stop when it needs a new file. Give that directory and its files to this "
              "user on a writable volume, or change the user before you start the node"};
}

}  // namespace confman::detail::startup
