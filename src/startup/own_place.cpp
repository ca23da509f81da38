#include "own_place.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/transport/own_addresses.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail::startup {

namespace {

// The order is that of the evidence for this machine. Debian maps a machine's own name to 127.0.1.1.
enum class locality : std::uint8_t { unknown, elsewhere, loopback, here };
using localities = std::map<std::string, locality>;

localities look_up(const std::vector<std::string>& addresses, const host_identity& host,
                   std::chrono::milliseconds limit) {
  std::map<std::string, std::string> name_of;
  std::set<std::string> names;
  for (const std::string& address : addresses)
    if (const result<host_port> parsed = parse_address(address); parsed && !numeric_address(parsed->host))
      names.insert(name_of[address] = parsed->host);
  std::map<std::string, host_addresses> answers = look_up_hosts(names, limit);
  localities found;
  for (const auto& [address, name] : name_of)
    for (const auto& ip : answers[name])
      found[address] = std::max(found[address], has_address(host, ip.to_string()) ? locality::here
                                                : ip.is_loopback()                ? locality::loopback
                                                                                  : locality::elsewhere);
  return found;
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

own_place look_up_place(const open_choices& open, std::chrono::milliseconds limit) {
  own_place place = open.place;
  std::vector<std::string> addresses;
  if (open.needs_alias) {
    for (const auto& [position, address] : open.list.entries) addresses.push_back(address);
    addresses.push_back(open.stored);
  } else if (place.listen.empty() && !open.has_listen && !place.address.starts_with("localhost:")) {
    addresses.push_back(place.address);
  }
  localities found = look_up(addresses, open.host, limit);

  if (open.needs_alias) {
    for (const std::string& address : addresses)
      if (const result<host_port> parsed = parse_address(address);
          parsed && has_address(open.host, parsed->host))
        found[address] = locality::here;
    const std::string entry = choose_entry(open, found);
    const bool stays = !place.address.empty() &&
                       (place.is_listed ? found[place.address] != locality::elsewhere : entry.empty());
    if (stays && place.is_listed) return place;
    if (!stays) {
      place.is_listed = !entry.empty();
      place.address = place.is_listed                        ? entry
                      : found[open.stored] == locality::here ? open.stored
                                                             : std::string();
    }
  }
  if (open.has_listen || place.address.empty()) return place;
  if (place.address != open.place.address) place.listen = default_listen(place.address, open.host);
  // The other machines cannot reach a loopback address, and this one cannot bind a translated address.
  const locality own = found[place.address];
  const bool has_network = !open.host.addresses.empty() || open.host.hides_addresses;
  if (place.listen.empty() && has_network && (own == locality::loopback || own == locality::elsewhere))
    place.listen = wildcard_for(place.address, open.host);
  return place;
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
      open_.host = identify_this_host();
      const own_place found =
          look_up_place(open_, std::chrono::seconds(6));  // The resolver retries after 5 s.
      lock.lock();
      open_.place = found;
      lock.unlock();
      pause = then_(found);
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the next lookup may have memory again
    }
  }
}

}  // namespace confman::detail::startup
