#pragma once

#include <algorithm>
#include <asio/post.hpp>
#include <exception>
#include <new>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/detail/transport/socket_calls.hpp"

namespace confman::detail {

// A reader's client, a restarted member and a forked worker may first need a name while no name server
// answers. They then use the addresses that this process has found earlier.
class known_names {
 public:
  // The object is never destroyed, because a process may fork while it exits.
  [[nodiscard]] static known_names& get() {
    static auto* const all = new known_names;
    constexpr auto unlock = [] { all->mutex_.unlock(); };
    [[maybe_unused]] static const bool registered =
        (call_around_forks([] { all->mutex_.lock(); }, unlock, unlock), true);
    return *all;
  }

  [[nodiscard]] host_addresses find(const std::string& host) {
    const std::lock_guard lock(mutex_);
    const auto found = addresses_.find(host);
    return found == addresses_.end() ? host_addresses() : found->second;
  }

  // An empty list withdraws the name.
  void store(const std::string& host, const host_addresses& found) {
    const std::lock_guard lock(mutex_);
    addresses_.erase(host);
    if (!found.empty() && addresses_.size() < max_names) addresses_.emplace(host, found);
  }

 private:
  static constexpr std::size_t max_names = 4096;

  std::mutex mutex_;
  std::map<std::string, host_addresses> addresses_;
};

CONFMAN_DECL name_lookup::name_lookup(asio::any_io_executor executor, host_lookup look_up)
    : asks_system_(!look_up),
      look_up_(look_up ? std::move(look_up) : host_lookup(look_up_host)),
      box_(std::make_shared<box>()) {
  box_->executor = std::move(executor);
}

CONFMAN_DECL name_lookup::name& name_lookup::entry_of(const std::string& host) {
  const auto [entry, is_new] = names_.try_emplace(host);
  if (is_new && asks_system_) entry->second.good = known_names::get().find(host);
  return entry->second;
}

CONFMAN_DECL void name_lookup::ask(const std::string& host, std::weak_ptr<const void> owner, listener then) {
  name& asked = entry_of(host);
  // A look-up that hangs outlives many tries to connect, each of which has asked.
  std::erase_if(asked.waiting, [](const waiter& one) { return one.owner.expired(); });
  asked.waiting.push_back({std::move(owner), std::move(then)});
  if (!std::exchange(asked.under_way, true)) begin(host);
}

CONFMAN_DECL std::optional<name_lookup::answer> name_lookup::ask_briefly(const std::string& host,
                                                                         std::chrono::milliseconds timeout) {
  if (!std::exchange(entry_of(host).under_way, true)) begin(host);
  std::unique_lock lock(box_->mutex);
  const auto arrived = [&] { return box_->answers.count(host) != 0; };
  if (!box_->filled.wait_for(lock, timeout, arrived)) return std::nullopt;
  return box_->answers.at(host);
}

CONFMAN_DECL host_addresses name_lookup::last_good(const std::string& host) const {
  const auto found = names_.find(host);
  return found == names_.end() ? host_addresses{} : found->second.good;
}

CONFMAN_DECL host_addresses name_lookup::still_good(const std::string& host) const {
  const auto found = names_.find(host);
  return found == names_.end() || found->second.withdrawn ? host_addresses{} : found->second.good;
}

CONFMAN_DECL bool name_lookup::leads_nowhere(const std::string& host) const {
  const auto found = names_.find(host);
  const host_addresses known = still_good(host);
  return found != names_.end() && found->second.has_ended &&
         std::all_of(known.begin(), known.end(),
                     [](const asio::ip::address& ip) { return ip.is_loopback(); });
}

CONFMAN_DECL void name_lookup::stop() {
  {
    const std::lock_guard lock(box_->mutex);
    box_->executor = {};
    box_->answers.clear();
  }
  names_.clear();
}

// Calls `look_up`, which the application may supply, and always returns either addresses or an error.
inline result<host_addresses> look_up_by(const host_lookup& look_up, const std::string& host) {
  const std::string failed = "the host name '" + host + "' can't be looked up: ";
  try {
    result<host_addresses> found = look_up(host);
    if (found ? !found->empty() : static_cast<bool>(found.error())) return found;
    return failure(errc::bad_address, failed + "the lookup returned no address");
  } catch (const std::exception& e) {
    return failure(errc::bad_address, failed + e.what());
  } catch (...) {
    return failure(errc::bad_address,
                   failed + "tcp_options.look_up threw an object that is not a std::exception");
  }
}

CONFMAN_DECL void name_lookup::begin(const std::string& host) {
  const std::weak_ptr<name_lookup> self = weak_from_this();
  try {
    detach_thread(start_quiet_thread([into = box_, self, look_up = look_up_, host] {
      for (;;) {
        try {
          return put(into, self, host, look_up_by(look_up, host));
        } catch (const std::bad_alloc&) {  // nobody else would ever answer for this name
          std::this_thread::sleep_for(pause_without_memory);
        }
        if (self.expired()) return;
      }
    }));
  } catch (const std::system_error& e) {
    put(box_, self, host,
        failure(e.code(),
                "'" + host + "' can't be looked up, because no thread could be started: " + e.what()));
  }
}

// On any thread. After stop() it touches nothing but the box.
CONFMAN_DECL void name_lookup::put(const std::shared_ptr<box>& into, const std::weak_ptr<name_lookup>& owner,
                                   const std::string& host, answer found) {
  const std::lock_guard lock(into->mutex);
  if (!into->executor) return;
  into->answers.insert_or_assign(host, std::move(found));
  into->filled.notify_all();
  asio::post(into->executor, [owner] {
    if (const auto self = owner.lock()) self->deliver();
  });
}

CONFMAN_DECL void name_lookup::deliver() {
  std::map<std::string, answer> answers;
  {
    const std::lock_guard lock(box_->mutex);
    answers.swap(box_->answers);
  }
  for (auto& [host, found] : answers) {
    name& asked = names_[host];
    asked.under_way = false;
    asked.has_ended = true;
    if (found) asked.good = *found;
    // Other errors, such as a lack of descriptors, say nothing about the name.
    if (asks_system_ && (found || found.error().code == errc::bad_address))
      known_names::get().store(host, found ? *found : host_addresses());
    // This code means that no name server has answered. Users get one code for both kinds of failure.
    if (found.error().code == std::errc::resource_unavailable_try_again)
      found = failure(errc::bad_address, found.error().what);
    else if (found || found.error().code == errc::bad_address)
      asked.withdrawn = !found;
    for (const waiter& one : std::exchange(asked.waiting, {}))
      if (const auto alive = one.owner.lock()) one.then(found);
  }
}

// getaddrinfo() reads 10.0.0.010 as 10.0.0.8 (inet_aton(3)). Whoever pads numbers means another machine.
inline bool has_octal_number(std::string_view host) {
  if (host.find_first_not_of("0123456789.") != std::string_view::npos) return false;
  for (std::size_t begin = 0; begin < host.size();) {
    const std::string_view part = host.substr(begin, host.find('.', begin) - begin);
    const std::string_view digits = part.substr(std::min(part.find_first_not_of('0'), part.size()));
    if (digits.size() < part.size() && (digits.size() > 1 || digits > "7")) return true;
    begin += part.size() + 1;
  }
  return false;
}

CONFMAN_DECL result<host_addresses> look_up_host(const std::string& host) {
  if (has_octal_number(host))
    return failure(errc::bad_address, "the address '" + host +
                                          "' has a number with a leading 0, which the system would read as "
                                          "octal: write the address without leading zeros");
  const result<host_addresses> all = ask_system_for(host);
  if (!all)
    return failure(all.error().code, "the host name '" + host + "' can't be looked up (" + all.error().what +
                                         "): check its spelling and that a name server answers. See " +
                                         remedy.hosts_file + " and " + remedy.name_servers);
  host_addresses found;
  for (const asio::ip::address& one : *all)
    if (std::find(found.begin(), found.end(), one) == found.end()) found.push_back(one);
  return found;
}

}  // namespace confman::detail
