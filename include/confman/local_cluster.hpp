// This header declares a map and a cluster for development and tests. They need no port and no directory.
//
//   confman::local_map map;          // one member, ready for use
//   confman::local_cluster cluster;  // three members in this process
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config_map.hpp"

namespace confman {

namespace detail {

class local_machine;

}  // namespace detail

// A local_map is a running member that keeps its log in memory, so its data ends with it. It listens on a
// free loopback port, at which clients, readers and the command line can reach it. Callbacks run on a thread
// that the map owns.
//
// It takes all options except those that place a member: `self`, `members` and `directory` are replaced. If
// `cluster` or `process.program` is empty, it is "local". With `listen`, the map uses that address instead of
// a free port.
//
// Threads and lifetime: The rules of any_config_map apply.
class local_map : public any_config_map {
 public:
  // Starts a cluster of one member, and blocks until it is ready.
  // Errors: It throws failure_exception with an error of start() or wait_until_ready().
  CONFMAN_DECL explicit local_map(options o = {});
  // Starts a cluster of one member, to which `attached` is attached below the directory `below`.
  // Errors: It also throws those of attach().
  CONFMAN_DECL explicit local_map(settings& attached, options o = {}, std::string_view below = "/");
  // Stops the member, as the destructor of a config_map does.
  ~local_map() = default;

  // Returns the "host:port" for client_options::addresses and reader_options::addresses.
  [[nodiscard]] CONFMAN_DECL const std::string& address() const noexcept;

 private:
  friend class local_cluster;

  // Creates the member of `machine`, but does not start it.
  CONFMAN_DECL explicit local_map(std::shared_ptr<detail::local_machine> machine);

  std::shared_ptr<detail::local_machine> machine_;
};

// A local_cluster runs several local_maps that replicate over TCP on loopback. Their ids begin at 1. A member
// keeps its data and its address while it is stopped. On Linux the cluster also keeps the port reserved, so
// tests that run in parallel never collide.
//
// Errors: All functions throw failure_exception: not_a_member for an unknown id, and the errors that they
// name. No function waits for more than a minute.
// Thread safety: Do not call start() or stop() concurrently with another function of the cluster.
// Lifetime: A reference to a member is valid until stop() of that member, or until the cluster is destroyed.
class local_cluster {
 public:
  // Starts `size` members with the options `o`, and blocks until all are ready. local_map describes the
  // options. Errors: Those of local_map; bad_option if `size` is not from 1 to 15, or if `o.listen` is set.
  CONFMAN_DECL explicit local_cluster(std::size_t size = 3, const options& o = {});

  // Returns the number of members, including the stopped ones.
  [[nodiscard]] std::size_t size() const noexcept { return machines_.size(); }
  // Returns the member `id`. Errors: stopped.
  [[nodiscard]] CONFMAN_DECL local_map& operator[](std::uint64_t id);
  // Returns the addresses of all members in the order of their ids, for a client or a reader.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> addresses() const;

  // Blocks until a running member leads, and returns its id. Errors: no_leader, at once if too few members
  // are running.
  [[nodiscard]] CONFMAN_DECL std::uint64_t leader() const;
  // Destroys the member `id`, unless it is stopped already. A leader first hands over to another member.
  CONFMAN_DECL void stop(std::uint64_t id);
  // Restarts the member `id` with its data, unless it is running. If a majority then runs, it blocks until
  // all running members are ready. Errors: Those of local_map.
  CONFMAN_DECL void start(std::uint64_t id);

 private:
  [[nodiscard]] CONFMAN_DECL std::size_t index_of(std::uint64_t id) const;
  [[nodiscard]] CONFMAN_DECL bool majority_runs() const noexcept;
  CONFMAN_DECL void launch(std::size_t index);
  CONFMAN_DECL void wait_for_members();

  std::vector<std::shared_ptr<detail::local_machine>> machines_;
  std::vector<std::unique_ptr<local_map>> members_;  // A stopped member is null.
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/config_map/impl/local_cluster.ipp"
#endif
