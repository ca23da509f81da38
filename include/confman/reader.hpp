// The map, or a part of it, in the memory of a process that is no member. There may be thousands of these.
//
//   confman::reader map({.addresses = {"10.0.0.1:7401", "10.0.0.2:7401"}, .prefix = "/billing/"});
//   if (const auto failed = map.start()) return complain(failed.what);
//   if (const auto failed = map.wait_until_ready(10s)) return complain(failed.what);
//   if (const auto rate = map.get("/billing/rate")) use(rate->value());
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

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

class client;  // confman/client.hpp, which a file that calls reader::client() includes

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

// Gives a reader access to the private parts of its base, any_config_map.
class reader_access {
 public:
  [[nodiscard]] static const std::shared_ptr<any_node>& node_that_calls(const any_config_map& map) {
    return map.node_that_calls();
  }
  [[nodiscard]] static bool may_block(const any_config_map& map) { return map.may_block(); }
};

}  // namespace detail

// Says which option is wrong, what it is and what it may be. Changes nothing, touches nothing. Errors:
// bad_option, bad_address, bad_certificate (a member's).
[[nodiscard]] CONFMAN_DECL failure validate(const reader_options& o);

// A copy of the map that a member or another reader feeds. It has no vote, and no write waits for it. It
// shows only states that the cluster had, and never an older one than before. When its source fails it goes
// on at another, from where it stood: watches and settings notice nothing. docs/develop/readers.md explains
// it.
//
// The functions that have the names of any_config_map's are the same code, and config_map.hpp describes them:
// what is said here differs. Completion, cancellation and fork() are as there.
//
// Thread safety: every member function may be called from any thread, at the same time, except the
// constructor, the destructor and start(). Lifetime: the executor's context must outlive the reader; entries,
// snapshots and watches may outlive it, guards may not.
//
// The reader has a thread of its own; one for callbacks if you give it no executor; one that saves the state
// if it has a directory; and its client's, from the first write on.
class reader : private any_config_map {
 public:
  using executor_type = any_config_map::executor_type;

  // Callbacks run on the host's executor, whose context must outlive the reader. Starts nothing and opens
  // nothing yet; if validate() refuses the options, the start fails with what it says.
  CONFMAN_DECL reader(executor_type executor, reader_options o);
  template <std::derived_from<asio::execution_context> ExecutionContext>
  reader(ExecutionContext& context, reader_options o) : reader(context.get_executor(), std::move(o)) {}
  // For hosts without an event loop: callbacks run on another thread of the reader's own.
  CONFMAN_DECL explicit reader(reader_options o);
  // Completes every operation, and ends the watches. When it returns, address and directory are free, and no
  // event comes any more. May be called within any callback. Waits for the state to be saved; after a write
  // up to a second for its session to end; a relay up to 100 ms to tell the others.
  ~reader() = default;

  using any_config_map::get_executor;

  // --- life ---

  // The start needs no source: the reader looks for one until it is stopped, and status() says why it finds
  // none. Errors of the start: those of validate(); address_in_use, directory_in_use, storage_failed. A saved
  // state that can't be used is only an event.
  using any_config_map::async_run;
  using any_config_map::last_failure;
  using any_config_map::start;
  using any_config_map::stop;
  using any_config_map::wait;

  // A reader is ready when it has every write that had ended before its start. After
  // reader_options.start_timeout an older state will do, such as the saved one, so that a server can start
  // while the cluster is down: age() and status().from_disk tell.
  using any_config_map::async_ready;
  using any_config_map::ready;
  // Blocks the calling thread until ready(), for up to `limit`. Errors: stopped, or why the reader ended;
  // process_forked; would_deadlock; timed_out, whose text says why no source feeds it.
  [[nodiscard]] CONFMAN_DECL failure wait_until_ready(std::chrono::milliseconds limit);

  // Source, depth, age and what is wrong. Never waits for the network or the disk.
  [[nodiscard]] CONFMAN_DECL reader_status status() const;

  // --- age ---

  // The map has every write that ended longer ago than this, whatever the clocks of other machines say.
  // Usually some 200 ms for each level of the tree, though changes arrive within milliseconds; it grows while
  // the reader, a relay above it or its member is cut off. Nothing: not known, as of a saved state. It holds
  // for what you read afterwards. Never blocks.
  [[nodiscard]] CONFMAN_DECL std::optional<std::chrono::milliseconds> age() const noexcept;
  // Completes when the reader is ready and age() is at most `max_age`; there is no deadline. Signature:
  // void(std::error_code). Errors: stopped, busy, process_forked; operation_aborted. Cancellation: any type.
  template <class CompletionToken>
  auto async_fresh(std::chrono::milliseconds max_age, CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code)>(
        detail::initiate_fresh(detail::reader_access::node_that_calls(*this)), token, max_age);
  }
  // The same, blocking the calling thread for up to `limit`. Further errors: would_deadlock; timed_out, whose
  // text says how old the state is, and why.
  [[nodiscard]] CONFMAN_DECL failure wait_until_fresh(std::chrono::milliseconds max_age,
                                                      std::chrono::milliseconds limit);

  // --- reads ---

  // A key outside of reader_options.prefix doesn't exist here. A `linearizable` read waits until the age
  // shows that the map has all that came before the call: that takes about as long as age() says, and costs
  // the cluster nothing. client() is faster.
  using any_config_map::async_get;
  using any_config_map::async_list;
  using any_config_map::async_read_barrier;
  using any_config_map::get;
  using any_config_map::list;
  using any_config_map::read;
  using any_config_map::read_barrier;
  using any_config_map::snapshot;

  // The past, within reader_options.history_bytes.
  using any_config_map::at;
  using any_config_map::diff;
  using any_config_map::history;
  using any_config_map::oldest_revision;
  using any_config_map::revert;

  // --- watches, settings, scopes ---

  // A reader that has missed more than its new source remembers gets the difference, as a member that is sent
  // a snapshot does; so does the first state come. Begin a watch of the plain form when the reader is ready.
  using any_config_map::scope;
  using any_config_map::watch;
  // Has `which` follow the keys below the directory `below`, as any_config_map::attach() does. Errors: as
  // there; bad_option also if the reader's prefix has no key of that directory.
  [[nodiscard]] CONFMAN_DECL failure attach(settings& which, std::string_view below = "/");

  // --- writes ---

  // They go to a member through client(), so each has one effect, and those that are under way at the same
  // time may be applied in any order. A write completes when this reader's map has it. Errors: those of
  // confman::client; outcome_unknown also if the write doesn't come back in reader_options.request_timeout;
  // bad_option: it compares or updates a key outside of the prefix; not_a_member: it has a `once`;
  // wrong_cluster, history_lost: status() has that problem, and nothing was sent.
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

  // --- other faces ---

  // For locks, other keys and the cluster. It has the reader's addresses, certificate and executor, connects
  // with its first call, and lives as long as the reader. In a callback that runs during the reader's
  // destructor, its calls fail with errc::stopped.
  [[nodiscard]] CONFMAN_DECL confman::client& client() noexcept;
  // For functions that take an any_config_map&. What only a member can do (sessions, locks, announcements,
  // changes of the cluster, snapshots) ends with not_a_member there.
  [[nodiscard]] any_config_map& as_map() noexcept { return *this; }
  [[nodiscard]] const any_config_map& as_map() const noexcept { return *this; }

 private:
  CONFMAN_DECL void make_node(executor_type executor, reader_options&& o, bool own_callbacks);

  detail::reader_node* own_node_ = nullptr;  // the base owns it
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/reader/impl/reader.ipp"
#include "confman/detail/node/reader/impl/reader_links.ipp"
#include "confman/detail/node/reader/impl/reader_node.ipp"
#include "confman/detail/node/reader/impl/reader_requests.ipp"
#include "confman/detail/node/reader/impl/relay_port.ipp"
#endif
