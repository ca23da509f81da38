#include "own_place.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/transport/own_addresses.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail::startup {

namespace {

// The order is that of the evidence for this machine. Debian maps a machine's own name to 127.0.1.1.
enum class locality : std::uint8_t { unknown, elsewhere, loopback, here };
using localities = std::map<std::string, locality>;
using answers_by_address = std::map<std::string, host_addresses>;

answers_by_address look_up(const std::vector<std::string>& addresses, std::chrono::milliseconds limit) {
  std::map<std::string, std::string> name_of;
  std::set<std::string> names;
  for (const std::string& address : addresses)
    if (const result<host_port> parsed = parse_address(address); parsed && !numeric_address(parsed->host))
      names.insert(name_of[address] = parsed->host);
  std::map<std::string, host_addresses> answers = look_up_hosts(names, limit);
  answers_by_address found;
  for (const auto& [address, name] : name_of) found[address] = answers[name];
  return found;
}

localities locate(const answers_by_address& answers, const host_identity& host) {
  localities found;
  for (const auto& [address, ips] : answers)
    for (const auto& ip : ips)
      found[address] = std::max(found[address], has_address(host, ip.to_string()) ? locality::here
                                                : ip.is_loopback()                ? locality::loopback
                                                                                  : locality::elsewhere);
  return found;
}

// Returns whether the name has an address of this machine, and another machine's address of the same family.
// The other family proves nothing, because this machine may not have configured its address there.
bool leads_to_several_machines(const host_addresses& ips, const host_identity& host) {
  const auto is_own = [&host](const auto& ip) { return has_address(host, ip.to_string()); };
  return std::any_of(ips.begin(), ips.end(), [&](const auto& own) {
    return is_own(own) && std::any_of(ips.begin(), ips.end(), [&](const auto& other) {
             return other.is_v6() == own.is_v6() && !other.is_loopback() && !is_own(other);
           });
  });
}

// Returns the only entry that leads here, or "". Among several, the directory's address decides.
std::string choose_entry(const open_choices& open, localities& found) {
  for (const locality evidence : {locality::here, locality::loopback}) {
    std::vector<std::string> candidates;
    for (const auto& [position, address] : open.list.entries)
      if (found[address] == evidence) candidates.push_back(address);
    if (std::find(candidates.begin(), candidates.end(), open.stored) != candidates.end()) return open.stored;
    if (!candidates.empty()) return candidates.size() == 1 ? candidates.front() : std::string();
  }
  return {};
}

}  // namespace

void look_up_place(open_choices& open, std::chrono::milliseconds limit) {
  own_place& place = open.place;
  const std::string before = place.address;
  std::vector<std::string> addresses;
  if (open.needs_alias) {
    for (const auto& [position, address] : open.list.entries) addresses.push_back(address);
    addresses.push_back(open.stored);
  } else if (place.listen.empty() && !open.has_listen && !place.address.starts_with("localhost:")) {
    addresses.push_back(place.address);
  }
  answers_by_address answers = look_up(addresses, limit);
  localities found = locate(answers, open.host);

  if (open.needs_alias) {
    for (const std::string& address : addresses)
      if (const result<host_port> parsed = parse_address(address);
          parsed && has_address(open.host, parsed->host))
        found[address] = locality::here;
    std::string entry = choose_entry(open, found);
    // If several machines took the list's only entry, each would bootstrap a cluster of its own.
    open.is_shared = !place.is_listed && open.list.entries.size() == 1 && entry != open.stored &&
                     leads_to_several_machines(answers[entry], open.host);
    if (open.is_shared) entry.clear();
    const bool stays = !place.address.empty() &&
                       (place.is_listed ? found[place.address] != locality::elsewhere : entry.empty());
    if (stays && place.is_listed) return;
    if (!stays) {
      place.is_listed = !entry.empty();
      place.address = place.is_listed                        ? entry
                      : found[open.stored] == locality::here ? open.stored
                                                             : std::string();
    }
  }
  if (open.has_listen || place.address.empty()) return;
  if (place.address != before) place.listen = default_listen(place.address, open.host);
  // The other machines cannot reach a loopback address, and this one cannot bind a translated address.
  const locality own = found[place.address];
  const bool has_network = !open.host.addresses.empty() || open.host.hides_addresses;
  if (place.listen.empty() && has_network && (own == locality::loopback || own == locality::elsewhere))
    place.listen = wildcard_for(place.address, open.host);
}

bool is_served_by_another(const own_place& place, const std::string& directory) {
  std::error_code unknown;
  if (std::filesystem::exists(*to_path(directory) / log_format::membership_name, unknown)) return false;
  return try_to_listen(place.listen.empty() ? place.address : place.listen) == errc::address_in_use;
}

void become_member(node_config& config, const open_choices& open) {
  config.kind = node_kind::member;
  config.background_member = true;
  for (const auto& [id, address] : config.member.members)
    if (address == open.place.address) config.member.self = id;
  config.member.on_log = config.reader.on_log;
  config.member.process = config.reader.process;
  config.open = std::make_shared<const open_choices>(open);
}

node_config with_own_place(node_config config) {
  if (!config.open) return config;
  open_choices open = *config.open;
  const options& member = config.member;
  const bool is_member = config.kind == node_kind::member;
  const member_plan plan{node_id(member.self), member.members, member.cluster, member.listen};
  if (config.kind != open.kind || (is_member && (plan != open.plan || !config.background_member))) {
    config.open.reset();
    return config;
  }
  if (!is_member) {
    // The program's name is only the default for a new cluster. Other programs may read that cluster too.
    if (!open.list.has_cluster && config.reader.cluster == open.list.cluster) config.reader.cluster.clear();
    open.needs_alias = open.needs_alias && config.reader.directory == member.directory;
  }
  if (is_member || open.needs_alias) look_up_place(open, std::chrono::seconds(1));
  if (!is_member && open.place.is_listed && is_served_by_another(open.place, member.directory)) {
    open.place = {};
    open.needs_alias = false;
  }
  config.open = std::make_shared<const open_choices>(open);
  if (!is_member && open.place.is_listed) become_member(config, open);
  return config;
}

place_watch::place_watch(open_choices open, listener then) : then_(std::move(then)), open_(std::move(open)) {
  if (!open_.needs_alias) return;
  try {
    thread_ = start_quiet_thread([this] { run(); });
  } catch (const std::system_error&) {
    throw failure_exception(no_more_threads());
  }
}

place_watch::~place_watch() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  ended_.notify_all();
  if (thread_.joinable()) thread_.join();
}

own_place place_watch::current() const {
  const std::lock_guard lock(mutex_);
  return open_.place;
}

void place_watch::run() noexcept {
  name_this_thread("confman names");
  for (std::chrono::seconds pause(2);;) {
    std::unique_lock lock(mutex_);
    if (ended_.wait_for(lock, pause, [this] { return ends_; })) return;
    lock.unlock();
    try {
      // A new DHCP lease changes the addresses.
      open_choices found = open_;
      found.host = identify_this_host();
      look_up_place(found, std::chrono::seconds(6));  // The resolver retries after 5 s.
      lock.lock();
      open_.place = found.place;
      lock.unlock();
      pause = then_(found.place);
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the next lookup may have memory again
    }
  }
}

}  // namespace confman::detail::startup
