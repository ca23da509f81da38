// The router accepts reads, writes and transactions for any key, and sends them to the key's partition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/partition/routing/router_options.hpp"

namespace confman::detail {

class host;
class host_listener;
class route_host;
class read_floors;

// Free of I/O, threads and clocks, like the host below it. The owner gives messages and the disk's answers to
// the host, and operations to the router. It calls tick(), quiet_ticks(), pump() and stop() of the router in
// the place of the host's, which these call:
//
//   router.tick(passed);  host.receive(...);  host.persisted(...);  router.submit(...);
//   while (router.pump()) {}
//   sleep for router.quiet_ticks(), or until there is input
//
// Each write has a number in a session of its partition, so the router sends it again until it has an answer:
// a move or a change of leader delays it, and no more. A write completes when this host's replica, if it has
// one, shows it. Writes that are under way together may be applied in any order.
//
// Operations complete inside submit(), cancel(), tick(), pump() or stop(). An idle router does nothing.
class router {
 public:
  // `clock` stamps the writes, and is told the stamps of all answers. The router listens to `below`. Both
  // must outlive it.
  CONFMAN_DECL router(const router_options& options, host& below, hybrid_clock& clock);
  // Over anything that acts like a host.
  CONFMAN_DECL router(const router_options& options, route_host& below, hybrid_clock& clock);
  router(const router&) = delete;
  router& operator=(const router&) = delete;
  // Abandons what waits.
  CONFMAN_DECL ~router();

  // Hears all that the host tells the router, but for the router's own messages. Null: nobody does.
  CONFMAN_DECL void set_listener(host_listener* listener) noexcept;
  // Makes the router obey and raise the floors of a replica_table instead of its own. Call it before the
  // first operation. `floors` must outlive the router.
  CONFMAN_DECL void share_floors(read_floors& floors) noexcept;

  // Checks the request, too. Before the host knows the shard map, operations wait for it.
  CONFMAN_DECL void submit(route_operation& operation);
  // Completes the operation of that id with `code` if it still waits; its write may still happen.
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);

  // The host's.
  [[nodiscard]] CONFMAN_DECL tick_count now() const noexcept;
  // These four do for router and host what those of a group do.
  CONFMAN_DECL void tick(tick_count passed = 1);
  [[nodiscard]] CONFMAN_DECL tick_count quiet_ticks() const;
  CONFMAN_DECL bool pump();
  CONFMAN_DECL void stop();

  // Operations that wait: writes and commits; the others.
  [[nodiscard]] CONFMAN_DECL std::size_t waiting_writes() const noexcept;
  [[nodiscard]] CONFMAN_DECL std::size_t waiting_reads() const noexcept;
  [[nodiscard]] CONFMAN_DECL const router_counters& counters() const noexcept;

 private:
  class parts;
  CONFMAN_DECL router(const router_options& options, std::unique_ptr<route_host> below, hybrid_clock& clock);

  std::unique_ptr<parts> parts_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/router.ipp"
#include "confman/detail/partition/routing/impl/router_over_host.ipp"
#endif
