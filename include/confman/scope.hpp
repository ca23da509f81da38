// A map_scope is a view of the keys below a prefix, for code that should not know where its keys are
// stored. confman.hpp does not include this header.
//
//   const confman::map_scope billing = map.scope("/prod/billing");
//   billing.put("/rate", "3");                                            // writes /prod/billing/rate
//   for (const auto& each : billing.list("/")) std::cout << each.key();   // prints /rate
#pragma once

// This header must be included before Asio.
#include "confman/detail/transport/boost_clash.hpp"

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/group/consistency.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/key_prefix.hpp"
#include "confman/api/map/record.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/node/client_session.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/api/watch/watch_reader.hpp"
#include "confman/config_map.hpp"
#include "confman/detail/config_map/scope_keys.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman {

class settings;

// A scoped_entry is a map_entry whose key is relative to a scope. Its other functions are map_entry's.
// Threads and lifetime: The rules of map_entry apply.
class scoped_entry : private map_entry {
 public:
  scoped_entry() noexcept = default;
  // Wraps `whole`, and hides the first `hidden` bytes of its key.
  scoped_entry(map_entry whole, std::size_t hidden) noexcept : map_entry(std::move(whole)), hidden_(hidden) {}

  using map_entry::operator bool;
  // Returns the key relative to the scope.
  [[nodiscard]] std::string_view key() const noexcept { return map_entry::key().substr(hidden_); }
  using map_entry::actor;
  using map_entry::at;
  using map_entry::author;
  using map_entry::comment;
  using map_entry::create_revision;
  using map_entry::key_version;
  using map_entry::modify_revision;
  using map_entry::timestamp;
  using map_entry::value;

 private:
  std::size_t hidden_ = 0;
};

// A scoped_change is a `change` whose key is relative to a scope. Threads and lifetime: The rules of
// map_entry apply.
struct scoped_change : private change {
  scoped_change() = default;
  // Wraps `whole`, and hides the first `hidden` bytes of its key.
  scoped_change(const change& whole, std::size_t hidden) : change(whole), entry(whole.entry, hidden) {}

  using change::at;
  using change::kind;
  scoped_entry entry;

  // Returns the key relative to the scope.
  [[nodiscard]] std::string_view key() const noexcept { return entry.key(); }
  using change::actor;
  using change::comment;
  using change::revision;
  using change::timestamp;
};

// A scoped_batch has the fields of watch_batch and change_batch, but its keys are relative to a scope.
struct scoped_batch {
  std::vector<scoped_change> changes;
  std::vector<scoped_entry> before;  // A watch started with watch_options gets the previous entries here.
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t through = 0;
  bool more = false;
  bool from_snapshot = false;
  bool anew = false;
  failure error;
  std::uint64_t restart_at = 0;
  timeline_id timeline{};  // Only a watch started with watch_options gets it.
};

namespace detail {

// This functor removes the scope's prefix from a commit's failed_key. The key of a lock may be outside the
// scope.
struct commit_in_scope {
  std::string prefix;

  [[nodiscard]] commit_result operator()(commit_result done) const {
    if (done.failed_key.starts_with(prefix)) done.failed_key.erase(0, prefix.size() - 1);
    return done;
  }
};

// This functor converts entries and batches of the map to their scoped forms.
struct seen_in_scope {
  std::size_t hidden;

  [[nodiscard]] std::optional<scoped_entry> operator()(std::optional<map_entry> found) const {
    if (!found) return std::nullopt;
    return scoped_entry(*std::move(found), hidden);
  }
  [[nodiscard]] std::vector<scoped_entry> operator()(std::vector<map_entry> found) const {
    std::vector<scoped_entry> all;
    all.reserve(found.size());
    for (map_entry& each : found) all.emplace_back(std::move(each), hidden);
    return all;
  }
  [[nodiscard]] scoped_batch operator()(const change_batch& whole) const {
    scoped_batch batch;
    batch.changes.reserve(whole.changes.size());
    for (const change& c : whole.changes) batch.changes.emplace_back(c, hidden);
    batch.first = whole.first;
    batch.last = whole.last;
    batch.through = whole.through;
    batch.more = whole.more;
    batch.from_snapshot = whole.from_snapshot;
    batch.anew = whole.anew;
    batch.error = whole.error;
    batch.restart_at = whole.restart_at;
    return batch;
  }
  [[nodiscard]] scoped_batch operator()(const watch_batch& whole) const {
    scoped_batch batch = (*this)(static_cast<const change_batch&>(whole));
    batch.timeline = whole.timeline;
    batch.before.reserve(whole.before.size());
    for (const map_entry& entry : whole.before) batch.before.emplace_back(entry, hidden);
    return batch;
  }
};

}  // namespace detail

// A scoped_reader is a watch_reader whose keys are relative to a scope. Threads and lifetime: The rules of
// watch_reader apply.
class scoped_reader {
 public:
  using executor_type = watch_reader::executor_type;

  // Wraps `whole`, and hides the first `hidden` bytes of each key.
  scoped_reader(watch_reader whole, std::size_t hidden) noexcept : whole_(std::move(whole)), seen_{hidden} {}

  // Returns the map's executor, which runs handlers that have no associated executor.
  [[nodiscard]] executor_type get_executor() const noexcept { return whole_.get_executor(); }

  // Waits for the next batch of changes.
  // Signature: void(std::error_code, scoped_batch). Errors: Those of watch_reader::next().
  // Cancellation: Every type is supported, and the changes remain available to the next call.
  template <class CompletionToken>
  auto next(CompletionToken&& token) {
    return whole_.next(detail::change_answer(std::forward<CompletionToken>(token), seen_));
  }

 private:
  watch_reader whole_;
  detail::seen_in_scope seen_;
};

// A map_scope is a view of the keys below a prefix of a map. Each function forwards to the any_config_map
// function of the same name, and has its arguments and errors. The keys that you pass and receive are
// relative: they begin with the '/' after the prefix. Only error messages show full keys, as the logs of
// other processes do. If the prefix and a key together are too long, the call fails with key_too_long.
//
// The prefix may end in '/' or not. The scope "/billing" does not contain "/billing2/x", and the scope "/"
// contains the whole map. If the prefix is empty or does not begin with '/', every key fails with
// key_not_a_path, reads find nothing, and scope() reports the mistake to on_event.
//
// Use the map itself for its life cycle, membership, opening sessions, read(), snapshot(), at(), diff(),
// history(), revert(), and writes of a `setting`. whole_key() returns the full key for those calls.
//
// Cancellation: Reads support every type. Writes support `terminal` and `partial`, and may still be applied.
// The operation completes with operation_aborted. Threads: Any thread may call any function. Lifetime: The
// map must outlive the scope. A scope is cheap to copy, and its operations and watches may outlive it.
class map_scope {
 public:
  // Creates the scope of `map` below `prefix`. Unlike map.scope(), it does not report an invalid prefix.
  map_scope(any_config_map& map, std::string_view prefix) : map_(&map), keys_(prefix) {}

  // Returns a nested scope, whose `prefix` is relative to this one.
  [[nodiscard]] map_scope scope(std::string_view prefix) const { return map_->scope(whole_key(prefix)); }
  // Returns the full key in the map for a relative `key`.
  [[nodiscard]] std::string whole_key(std::string_view key) const { return keys_.whole(key); }

  // --- writes ---

  // `rest` stands for the remaining arguments of any overload of the map's function.
  // Signature of the asynchronous forms: void(std::error_code, write_result).
  // Errors: Those of the any_config_map function of the same name.

  // Sets `key` to a value, and blocks until the write completes.
  template <class... Rest>
  write_result put(std::string_view key, Rest&&... rest) const {
    return map_->put(whole_key(key), std::forward<Rest>(rest)...);
  }
  // Erases `key` if it exists, and blocks until the write completes.
  template <class... Rest>
  write_result erase(std::string_view key, Rest&&... rest) const {
    return map_->erase(whole_key(key), std::forward<Rest>(rest)...);
  }
  // Sets `key` to a value if its modify revision is `expected_revision`, and blocks until the write
  // completes.
  template <class... Rest>
  write_result compare_exchange(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->compare_exchange(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  // Erases `key` if its modify revision is `expected_revision`, and blocks until the write completes.
  template <class... Rest>
  write_result compare_erase(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->compare_erase(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  // Applies the edit that `change` returns for the key's current value, and blocks until the update
  // completes.
  template <class Change, class... Rest>
  write_result update(std::string_view key, Change change, Rest&&... rest) const {
    return map_->update(whole_key(key), std::move(change), std::forward<Rest>(rest)...);
  }
  // Sets `key` to a value, and creates the key if it does not exist.
  template <class... Rest>
  auto async_put(std::string_view key, Rest&&... rest) const {
    return map_->async_put(whole_key(key), std::forward<Rest>(rest)...);
  }
  // Erases `key` if it exists.
  template <class... Rest>
  auto async_erase(std::string_view key, Rest&&... rest) const {
    return map_->async_erase(whole_key(key), std::forward<Rest>(rest)...);
  }
  // Sets `key` to a value if its modify revision is `expected_revision`.
  template <class... Rest>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->async_compare_exchange(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  // Erases `key` if its modify revision is `expected_revision`.
  template <class... Rest>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->async_compare_erase(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  // Applies the edit that `change` returns for the key's current value, and retries after a conflict.
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token) const {
    return map_->async_update(whole_key(key), std::move(change), std::forward<CompletionToken>(token));
  }

  // --- transactions ---

  // Applies `t` atomically, and blocks until the commit completes. All keys are relative to the scope,
  // including those of erase_below() and otherwise(), and commit_result::failed_key. The exception is
  // expect(lock), whose lock may be anywhere: outside the scope, its failed_key is a full key. A transaction
  // from map.revert() has full keys, so commit it through the map.
  template <class... Rest>
  commit_result commit(const transaction& t, Rest&&... rest) const {
    return committed()(map_->commit(keys_.whole(t), std::forward<Rest>(rest)...));
  }
  // Applies `t` atomically. Its keys are relative to the scope, except those of expect(lock).
  // Signature: void(std::error_code, commit_result). Errors: Those of any_config_map::async_commit().
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) const {
    return async_commit(t, once{}, std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_commit(const transaction& t, const once& token_of_session, CompletionToken&& token) const {
    return map_->async_commit(keys_.whole(t), token_of_session,
                              detail::change_answer(std::forward<CompletionToken>(token), committed()));
  }

  // Validates `t`, whose keys are relative to the scope, like any_config_map::check(). Messages have full
  // keys.
  [[nodiscard]] failure check(const transaction& t) const { return map_->check(keys_.whole(t)); }

  // --- reads, watches and settings ---

  // Returns the entry of `key` in the local state, or std::nullopt. It never blocks.
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key) const {
    return seen()(map_->get(whole_key(key)));
  }
  // Reads `key` with the consistency `freshness`, and blocks until the read completes. It reports an error in
  // `error`, or throws failure_exception if there is no such parameter.
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key, consistency freshness,
                                                std::error_code& error) const {
    return seen()(map_->get(whole_key(key), freshness, error));
  }
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key, consistency freshness,
                                                failure& error) const {
    return seen()(map_->get(whole_key(key), freshness, error));
  }
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key, consistency freshness) const {
    return seen()(map_->get(whole_key(key), freshness));
  }
  // Reads `key` with the consistency `freshness`.
  // Signature: void(std::error_code, std::optional<scoped_entry>). Errors: Those of
  // any_config_map::async_get().
  template <class CompletionToken>
  auto async_get(std::string_view key, consistency freshness, CompletionToken&& token) const {
    return map_->async_get(whole_key(key), freshness,
                           detail::change_answer(std::forward<CompletionToken>(token), seen()));
  }
  // Returns the local entries whose keys begin with `prefix`, in key order. "" and "/" list the whole scope.
  [[nodiscard]] std::vector<scoped_entry> list(key_prefix prefix) const {
    return seen()(map_->list(keys_.whole_prefix(prefix)));
  }
  // Blocks until the local state satisfies `freshness`, and returns the entries under `prefix`. `error` is a
  // std::error_code or a failure. Without it, the function throws failure_exception.
  template <class... Error>
  [[nodiscard]] std::vector<scoped_entry> list(key_prefix prefix, consistency freshness,
                                               Error&... error) const {
    return seen()(map_->list(keys_.whole_prefix(prefix), freshness, error...));
  }
  // Lists the entries under `prefix` from one revision that satisfies `freshness`.
  // Signature: void(std::error_code, std::vector<scoped_entry>). Errors: Those of
  // any_config_map::async_list(). Cancellation: Every type is supported.
  template <class CompletionToken>
  auto async_list(key_prefix prefix, consistency freshness, CompletionToken&& token) const {
    return map_->async_list(keys_.whole_prefix(prefix), freshness,
                            detail::change_answer(std::forward<CompletionToken>(token), seen()));
  }
  // Blocks until the local state satisfies `freshness`.
  void read_barrier(consistency freshness, std::error_code& error) const {
    map_->read_barrier(freshness, error);
  }
  // Waits until the local state satisfies `freshness`.
  // Signature: void(std::error_code). Errors: Those of any_config_map::async_read_barrier().
  template <class CompletionToken>
  auto async_read_barrier(consistency freshness, CompletionToken&& token) const {
    return map_->async_read_barrier(freshness, std::forward<CompletionToken>(token));
  }

  // Watches keys of the scope, and calls on_change(const scoped_batch&) with their changes. Each overload
  // starts, resumes and fails like the map's overload with the same arguments.
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, OnChange on_change) const {
    return map_->watch(keys_.whole_prefix(prefix), changing(std::move(on_change)));
  }
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, std::uint64_t after_revision,
                                   OnChange on_change) const {
    return map_->watch(keys_.whole_prefix(prefix), after_revision, changing(std::move(on_change)));
  }
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, across_snapshots_t, OnChange on_change) const {
    return map_->watch(keys_.whole_prefix(prefix), across_snapshots, changing(std::move(on_change)));
  }
  template <class OnChange, std::same_as<watch_options> What = watch_options>  // {} still means a prefix.
  [[nodiscard]] watch_handle watch(What what, OnChange on_change) const {
    return map_->watch(keys_.whole(std::move(what)), changing(std::move(on_change)));
  }
  // Watches keys of the scope, and returns a reader from which you request each batch.
  [[nodiscard]] scoped_reader watch(watch_options what) const {
    return {map_->watch(keys_.whole(std::move(what))), keys_.hidden()};
  }

  // Binds the settings in `which` to the keys under `below`, a prefix within the scope that ends in '/'.
  [[nodiscard]] failure attach(settings& which, std::string_view below = "/") const {
    return map_->attach(which, whole_key(below));
  }

 private:
  [[nodiscard]] detail::commit_in_scope committed() const { return {keys_.whole_prefix({})}; }
  [[nodiscard]] detail::seen_in_scope seen() const noexcept { return {keys_.hidden()}; }
  template <class OnChange>
  [[nodiscard]] detail::changing_function<OnChange, detail::seen_in_scope> changing(
      OnChange on_change) const {
    return {std::move(on_change), seen()};
  }

  any_config_map* map_;
  detail::scope_keys keys_;
};

inline map_scope any_config_map::scope(std::string_view prefix) {
  if (const failure wrong = validate_key(prefix))
    detail::report_to_application(
        *node_, events_,
        {wrong.code, "scope(" + detail::quoted(prefix) + ") can never contain a key: " + wrong.what});
  return {*this, prefix};
}

}  // namespace confman
