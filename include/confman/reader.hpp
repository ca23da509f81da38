// A reader caches the map, or one prefix of it, in a process that is not a member. There may be thousands.
//
//   confman::reader map({.addresses = {"10.0.0.1:7401", "10.0.0.2:7401"}, .prefix = "/billing/"});
//   if (const auto failed = map.start()) return complain(failed.what);
//   if (const auto failed = map.wait_until_ready(10s)) return complain(failed.what);
//   if (const auto rate = map.get("/billing/rate")) use(rate->value());
#pragma once

// This header must be included before Asio; config_map.hpp explains why.
#include "confman/config.hpp"
#include "confman/detail/transport/boost_clash.hpp"

#include <asio/async_result.hpp>
#include <asio/execution_context.hpp>
#include <chrono>
#include <concepts>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/api/reader/options.hpp"
#include "confman/api/reader/status.hpp"
#include "confman/config_map.hpp"

namespace confman {

class client;  // Callers of reader::client() must include confman/client.hpp.

namespace detail {

class reader_node;

// Completes `who` when the age of a reader's node is at most `max_age`.
CONFMAN_DECL void when_fresh(any_node& node, read_operation& who, std::chrono::milliseconds max_age);

class initiate_fresh : public initiation<any_node> {
 public:
  using initiation<any_node>::initiation;

  template <class Handler>
  void operator()(Handler&& handler, std::chrono::milliseconds max_age) const {
    when_fresh(*node_, *make_read<cancel_wait>(std::forward<Handler>(handler), finish_plain{}), max_age);
  }
};

// This class gives a reader access to the private parts of its base, any_config_map.
class reader_access {
 public:
  [[nodiscard]] static const std::shared_ptr<any_node>& node_that_calls(const any_config_map& map) {
    return map.node_that_calls();
  }
  [[nodiscard]] static const std::shared_ptr<any_node>& node_of(const any_config_map& map) {
    return map.node_;
  }
  [[nodiscard]] static bool may_block(const any_config_map& map) { return map.may_block(); }
  [[nodiscard]] static settings_of_map& settings_of(const any_config_map& map) { return *map.settings_; }
  [[nodiscard]] static std::shared_ptr<lock_manager> locks_of(any_config_map& map) { return map.locks(); }
  // Returns the map's own callback thread, or null.
  [[nodiscard]] static std::shared_ptr<void> context_of(const any_config_map& map) {
    return map.owned_ ? map.owned_->keep_alive() : nullptr;
  }
};

}  // namespace detail

// Checks the options, without side effects. A failure names the wrong option, its value and the valid values.
// Errors: bad_option, bad_address, bad_certificate (`tls` holds a member's certificate).
[[nodiscard]] CONFMAN_DECL failure validate(const reader_options& o);

// A reader is a replica of the map that is fed by a source: a member, or another reader that acts as a relay.
// It has no vote, and no write waits for it. It shows only states that the cluster had, and never goes back
// to an older one. If its source fails, it resumes at another without interrupting watches or settings. It
// follows a restored cluster that replaces its own in the same way, and keys may then return to older values.
// docs/develop/readers.md is the guide.
//
// A reader shares many operations with any_config_map. config_map.hpp documents their signatures, completion,
// cancellation and behaviour after fork(); the comments here add what is specific to a reader.
//
// Thread safety: all member functions except the constructors, the destructor and start() may be called
// concurrently from any thread. Lifetime: the executor's context must outlive the reader. Entries, snapshots
// and watches may outlive the reader, but guards must not.
//
// A reader runs one thread of its own. It adds one for callbacks if it has no executor, one that saves the
// state if it has a directory, and one for its client from the first write, lock or announcement on.
class reader : private any_config_map {
 public:
  using executor_type = any_config_map::executor_type;

  // Creates a reader whose callbacks run on the given executor or context. No constructor starts or opens
  // anything. If validate() rejects the options, the start fails with that error.
  CONFMAN_DECL reader(executor_type executor, reader_options o);
  template <std::derived_from<asio::execution_context> ExecutionContext>
  reader(ExecutionContext& context, reader_options o) : reader(context.get_executor(), std::move(o)) {}
  // Creates a reader that runs callbacks on a thread of its own, for programs without an event loop.
  CONFMAN_DECL explicit reader(reader_options o);
  // Completes all operations and ends the watches. Afterwards the address and the directory are free, and no
  // event is delivered. It may be called from any callback. It waits until the state is saved, up to 1 s for
  // the session to end if the reader has written, and up to 100 ms for a relay to tell its peers. A reader
  // that names its program, and a relay of such readers, also waits up to 1 s for a source to confirm its
  // goodbye.
  ~reader() = default;

  using any_config_map::get_executor;

  // --- life cycle ---

  // Starting needs no source: the reader searches until it is stopped, and status() reports why it finds
  // none. An unusable saved state only causes an event. Errors of the start: bad_option, bad_address,
  // bad_certificate, address_in_use, directory_in_use, storage_failed.
  using any_config_map::async_run;
  using any_config_map::last_failure;
  using any_config_map::start;
  using any_config_map::stop;
  using any_config_map::wait;

  // A reader is ready when it has every write that completed before it started. After
  // reader_options.start_timeout it also accepts an older state, such as the saved one, so that a server can
  // start while the cluster is down. Use age() and status().from_disk to detect that case.
  using any_config_map::async_ready;
  using any_config_map::ready;
  // Blocks the calling thread until the reader is ready, for at most `limit`. Errors: stopped, or the failure
  // that stopped the reader; process_forked; would_deadlock; timed_out, whose message gives the cause.
  [[nodiscard]] CONFMAN_DECL failure wait_until_ready(std::chrono::milliseconds limit);

  // Returns the reader's source, depth, age and current problem. It never waits for the network or the disk.
  [[nodiscard]] CONFMAN_DECL reader_status status() const;

  // --- age ---

  // Returns an upper bound on staleness: later reads see every write that completed longer ago than this,
  // regardless of other machines' clocks. It is typically 200 ms per hop from a member, although changes
  // arrive within milliseconds. It grows while the reader, an upstream relay or their member is disconnected.
  // The result is empty if the age is unknown, as for a saved state. The call never blocks.
  [[nodiscard]] CONFMAN_DECL std::optional<std::chrono::milliseconds> age() const noexcept;
  // Waits, without a deadline, until the reader is ready and age() is at most `max_age`. Signature:
  // void(std::error_code). Errors: stopped, busy, process_forked; operation_aborted. Cancellation: every type
  // is supported.
  template <class CompletionToken>
  auto async_fresh(std::chrono::milliseconds max_age, CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code)>(
        detail::initiate_fresh(detail::reader_access::node_that_calls(*this)), token, max_age);
  }
  // Blocks the calling thread until the reader is ready and age() is at most `max_age`, or `limit` passes.
  // Errors: stopped, busy, process_forked, would_deadlock; timed_out, whose message gives age and cause.
  [[nodiscard]] CONFMAN_DECL failure wait_until_fresh(std::chrono::milliseconds max_age,
                                                      std::chrono::milliseconds limit);

  // --- reads ---

  // Reads use the local replica, in which keys outside reader_options.prefix do not exist. A `linearizable`
  // read waits until the replica has every write that completed before the call. That takes a round trip for
  // each hop to a member, plus one linearizable read on that member, which concurrent reads share. If a
  // member or relay on the path runs release 0.2.0, the read takes about as long as age().
  using any_config_map::async_get;
  using any_config_map::async_list;
  using any_config_map::async_read_barrier;
  using any_config_map::get;
  using any_config_map::list;
  using any_config_map::read;
  using any_config_map::read_barrier;
  using any_config_map::snapshot;

  // The timeline is that of the replica's state, so it changes when the reader follows a restored cluster.
  // Call timeline() before the read whose revision you store with it.
  using any_config_map::timeline;

  // These operations use past revisions, which the reader keeps up to reader_options.history_bytes.
  using any_config_map::at;
  using any_config_map::diff;
  using any_config_map::history;
  using any_config_map::oldest_revision;
  using any_config_map::revert;

  // --- watches, settings, scopes ---

  // If the reader has missed more than its new source's history holds, it receives the net difference, like a
  // member that installs a snapshot. Its first state also arrives that way, so wait until the reader is ready
  // before you start a watch without watch_options.
  using any_config_map::scope;
  using any_config_map::watch;
  // Makes the settings in `which` follow the keys below the directory `below`: with "/prod/", the setting
  // "/a" reads the key "/prod/a". Errors: bad_option (`below` is not a directory or is disjoint from the
  // reader's prefix, or `which` is already attached); process_forked.
  [[nodiscard]] CONFMAN_DECL failure attach(settings& which, std::string_view below = "/");

  // --- writes ---

  // Writes go to a member through client(). Each takes effect at most once, and those of one key are
  // applied in call order. A write within the prefix completes when the local replica has it. Errors: those
  // of confman::client; outcome_unknown also if the write does not reach the replica within
  // reader_options.request_timeout, or if the reader follows a restore meanwhile; bad_option for a
  // compare_exchange, compare_erase or update outside the prefix; not_a_member for a write with a `once`;
  // wrong_cluster or history_lost while status() reports that problem, in which case nothing was sent.
  using any_config_map::async_commit;
  using any_config_map::async_compare_erase;
  using any_config_map::async_compare_exchange;
  using any_config_map::async_erase;
  using any_config_map::async_put;
  using any_config_map::async_update;
  using any_config_map::commit;
  using any_config_map::compare_erase;
  using any_config_map::compare_exchange;
  using any_config_map::erase;
  using any_config_map::put;
  using any_config_map::update;

  // --- locks and ephemeral keys ---

  // These work through client(), for any key. Include confman/lock.hpp to use them or confman::elected.
  // A lock is granted when the local replica has all that the previous holders wrote. If that takes longer
  // than reader_options.request_timeout, the reader lets the next waiter go first, or fails with timed_out if
  // lock_options.wait has passed. Errors: also those of confman::client; stopped if the reader does not run.
  // Announcements and elections begin when the reader is ready.
  // All of them end when the reader stops, as on a member. The locks of client() itself do not.
  using any_config_map::announce;
  using any_config_map::async_lock;
  using any_config_map::lock;
  using any_config_map::withdraw;

  // --- other interfaces ---

  // Returns a client for keys outside the prefix and cluster operations. It uses the reader's
  // addresses, certificate and executor, connects at its first call, and lives as long as the reader. In a
  // callback that runs during the reader's destructor, its calls fail with errc::stopped.
  [[nodiscard]] CONFMAN_DECL confman::client& client() noexcept;
  // Returns this reader as an any_config_map. Operations that need a member (sessions, open_live(),
  // membership changes, taking snapshots) fail with not_a_member.
  [[nodiscard]] any_config_map& as_map() noexcept { return *this; }
  [[nodiscard]] const any_config_map& as_map() const noexcept { return *this; }

 private:
  CONFMAN_DECL void make_node(executor_type executor, reader_options&& o, bool own_callbacks);

  detail::reader_node* own_node_ = nullptr;  // The base class owns the node.
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/reader/impl/reader.ipp"
#include "confman/detail/node/reader/impl/reader_links.ipp"
#include "confman/detail/node/reader/impl/reader_node.ipp"
#include "confman/detail/node/reader/impl/reader_requests.ipp"
#include "confman/detail/node/reader/impl/reader_runtime.ipp"
#include "confman/detail/node/reader/impl/relay_port.ipp"
#endif
