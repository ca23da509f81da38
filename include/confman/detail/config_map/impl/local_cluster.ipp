#pragma once

#include <algorithm>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <chrono>
#include <filesystem>
#include <random>
#include <thread>
#include <utility>

#include "confman/detail/base/throw_if_failed.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/detail/storage/memory_directory.hpp"
#include "confman/detail/transport/free_port.hpp"
#include "confman/detail/transport/socket_calls.hpp"
#include "confman/local_cluster.hpp"

namespace confman {

namespace detail {

inline constexpr std::chrono::minutes local_timeout{1};
inline constexpr std::size_t max_local_members = 15;

// A local_machine holds what a member keeps across restarts: its options, its port and its data.
class local_machine {
 public:
  local_machine(options o, std::uint64_t id) : member(std::move(o)) {
    member.self = id;
    address = choose_address();
    member.members = {{id, address}};
    member.directory = unused_path();
    if (member.cluster.empty()) member.cluster = "local";
    // Catalogs, rollouts and durable history need a program.
    if (member.process.program.empty()) member.process.program = "local";
    data = std::make_shared<memory_directory>(member.directory);
  }
  local_machine(const local_machine&) = delete;
  local_machine& operator=(const local_machine&) = delete;
  // The directory exists only if a client has taken a backup.
  ~local_machine() { remove_tree(member.directory); }

  options member;
  std::string address;
  std::shared_ptr<memory_directory> data;

 private:
  [[nodiscard]] static std::string unused_path() {
    std::error_code ignored;  // The path is then relative to the working directory.
    std::random_device random;
    const std::string name = "confman-in-memory-" + std::to_string(std::uint64_t{random()} << 32 | random());
    return absolute_path(from_path(std::filesystem::temp_directory_path(ignored) / name));
  }

  [[nodiscard]] std::string choose_address() {
    result<host_port> place = parse_address(member.listen.empty() ? "127.0.0.1:0" : member.listen);
    if (!place) throw_failure({errc::bad_address, worded("[[options.listen]]: ") + place.error().what});
    if (place->port == 0) place->port = reserve_port();
    member.listen = to_string(*place);
    if (const auto ip = numeric_address(place->host); ip && ip->is_unspecified()) place->host = "127.0.0.1";
    return to_string(*place);
  }

  // On Linux, a socket that is bound with SO_REUSEADDR and does not listen keeps the kernel from choosing its
  // port for another socket, and still lets the member listen there (socket(7)). Other systems would refuse
  // the member, so there the port is only known to have been free.
  [[nodiscard]] std::uint16_t reserve_port() {
    const std::uint16_t port = *bind_free_port(reservation_);
#if !defined(__linux__)
    std::error_code ignored;
    reservation_.close(ignored);
#endif
    return port;
  }

  asio::io_context context_;  // It never runs.
  asio::ip::tcp::acceptor reservation_{context_};
};

}  // namespace detail

CONFMAN_DECL local_map::local_map(std::shared_ptr<detail::local_machine> machine)
    : any_config_map(machine->member, true), machine_(std::move(machine)) {
  const auto make_transport = [tcp = options_of_tcp()](asio::any_io_executor queue) {
    return std::make_unique<detail::transport_behind<tcp_transport>>(
        std::make_unique<tcp_transport>(std::move(queue), tcp));
  };
  live_as_member(detail::make_node<detail::any_transport, detail::any_storage>(
      {own_executor(), given_options(), true, make_transport,
       detail::memory_directory::traits(machine_->data)}));
}

CONFMAN_DECL local_map::local_map(options o)
    : local_map(std::make_shared<detail::local_machine>(std::move(o), 1)) {
  detail::throw_if_failed(start());
  detail::throw_if_failed(wait_until_ready(detail::local_timeout));
}

CONFMAN_DECL local_map::local_map(settings& attached, options o, std::string_view below)
    : local_map(std::make_shared<detail::local_machine>(std::move(o), 1)) {
  detail::throw_if_failed(attach(attached, below));
  detail::throw_if_failed(start());
  detail::throw_if_failed(wait_until_ready(detail::local_timeout));
}

CONFMAN_DECL const std::string& local_map::address() const noexcept {
  // A callback may call this while the base is being destroyed, when machine_ is gone.
  return given_options().members.find(given_options().self)->second;
}

CONFMAN_DECL local_cluster::local_cluster(std::size_t size, const options& o) {
  if (size == 0 || size > detail::max_local_members)
    detail::throw_failure({errc::bad_option, "a local_cluster can't have " + std::to_string(size) +
                                                 " members: choose 1 to " +
                                                 std::to_string(detail::max_local_members)});
  if (!o.listen.empty())
    detail::throw_failure(
        {errc::bad_option,
         detail::worded("[[options.listen]] is set, but a local_cluster chooses its ports: leave it empty")});
  std::map<std::uint64_t, std::string> all;
  for (std::uint64_t id = 1; id <= size; ++id)
    all[id] = machines_.emplace_back(std::make_shared<detail::local_machine>(o, id))->address;
  members_.resize(size);
  for (std::size_t index = 0; index < size; ++index) {
    machines_[index]->member.members = all;
    launch(index);
  }
  wait_for_members();
}

CONFMAN_DECL local_map& local_cluster::operator[](std::uint64_t id) {
  const std::unique_ptr<local_map>& found = members_[index_of(id)];
  if (!found)
    detail::throw_failure(
        {errc::stopped, "member " + std::to_string(id) + " of the local_cluster is stopped: call start()"});
  return *found;
}

CONFMAN_DECL std::vector<std::string> local_cluster::addresses() const {
  std::vector<std::string> all;
  all.reserve(size());
  for (const auto& machine : machines_) all.push_back(machine->address);
  return all;
}

CONFMAN_DECL std::uint64_t local_cluster::leader() const {
  const auto deadline = std::chrono::steady_clock::now() + detail::local_timeout;
  while (majority_runs() && std::chrono::steady_clock::now() < deadline) {
    // A deposed leader may not know of the newest term yet.
    node_status newest;
    for (const auto& one : members_)
      if (node_status now = one ? one->status() : node_status();
          now.running && (now.term > newest.term || (now.term == newest.term && now.role == role::leader)))
        newest = std::move(now);
    if (newest.role == role::leader) return newest.id.value();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  detail::throw_failure(
      {errc::no_leader, majority_runs() ? "the local_cluster has elected no leader within a minute: set "
                                          "options.on_log to see why"
                                        : "the local_cluster has no leader, because no majority of its "
                                          "members is running: call start()"});
}

CONFMAN_DECL void local_cluster::stop(std::uint64_t id) {
  members_[index_of(id)].reset();
}

CONFMAN_DECL void local_cluster::start(std::uint64_t id) {
  const std::size_t index = index_of(id);
  if (!members_[index]) launch(index);
  if (majority_runs()) wait_for_members();
}

CONFMAN_DECL std::size_t local_cluster::index_of(std::uint64_t id) const {
  if (id == 0 || id > size())
    detail::throw_failure({errc::not_a_member, "the local_cluster has no member " + std::to_string(id) +
                                                   ": the ids are 1 to " + std::to_string(size())});
  return static_cast<std::size_t>(id - 1);
}

CONFMAN_DECL bool local_cluster::majority_runs() const noexcept {
  return static_cast<std::size_t>(std::count(members_.begin(), members_.end(), nullptr)) * 2 < size();
}

CONFMAN_DECL void local_cluster::launch(std::size_t index) {
  std::unique_ptr<local_map> fresh(new local_map(machines_[index]));
  detail::throw_if_failed(fresh->start());
  members_[index] = std::move(fresh);
}

CONFMAN_DECL void local_cluster::wait_for_members() {
  const auto deadline = std::chrono::steady_clock::now() + detail::local_timeout;
  for (const auto& one : members_)
    if (one)
      detail::throw_if_failed(one->wait_until_ready(
          std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now())));
}

}  // namespace confman
