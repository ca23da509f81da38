// A map below a prefix, for code that names its keys without knowing where they live. Include it by name.
//
//   const confman::map_scope billing = map.scope("/prod/billing");
//   billing.put("/rate", "3");                                            // writes /prod/billing/rate
//   for (const auto& each : billing.list("/")) std::cout << each.key();   // /rate
#pragma once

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
#include "confman/detail/features/scope_keys.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman {

class settings;

// What a scope tells has the names of map_entry, change and watch_batch, which say what it means. Only the
// keys differ: they begin where the scope does, behind the first `hidden` bytes of those in the map. Threads
// and lifetime: as map_entry.
class scoped_entry : private map_entry {
 public:
  scoped_entry() noexcept = default;
  // Hides the first `hidden` bytes of the key.
  scoped_entry(map_entry whole, std::size_t hidden) noexcept : map_entry(std::move(whole)), hidden_(hidden) {}

  using map_entry::operator bool;
  // The key as the scope has it.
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

// A `change` with the key as its scope has it. Threads and lifetime: as map_entry.
struct scoped_change : private change {
  scoped_change() = default;
  // Hides the first `hidden` bytes of the key.
  scoped_change(const change& whole, std::size_t hidden) : change(whole), entry(whole.entry, hidden) {}

  using change::at;
  using change::kind;
  scoped_entry entry;

  // The key as the scope has it.
  [[nodiscard]] std::string_view key() const noexcept { return entry.key(); }
  using change::actor;
  using change::comment;
  using change::revision;
  using change::timestamp;
};

// A watch_batch with the keys as its scope has them.
struct scoped_batch {
  std::vector<scoped_change> changes;
  std::vector<scoped_entry> before;  // of watch_options
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t through = 0;
  bool more = false;
  bool from_snapshot = false;
  bool anew = false;
  failure error;
  std::uint64_t restart_at = 0;
};

namespace detail {

// What a scope makes of the answer to a commit. The key of a lock may lie outside it.
struct commit_in_scope {
  std::string prefix;

  [[nodiscard]] commit_result operator()(commit_result done) const {
    if (done.failed_key.starts_with(prefix)) done.failed_key.erase(0, prefix.size() - 1);
    return done;
  }
};

// What a scope makes of the map's other answers.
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
    batch.before.reserve(whole.before.size());
    for (const map_entry& entry : whole.before) batch.before.emplace_back(entry, hidden);
    return batch;
  }
};

}  // namespace detail

// A watch_reader that tells the keys as its scope does. Threads and lifetime: as watch_reader.
class scoped_reader {
 public:
  using executor_type = watch_reader::executor_type;

  // Hides the first `hidden` bytes of each key.
  scoped_reader(watch_reader whole, std::size_t hidden) noexcept : whole_(std::move(whole)), seen_{hidden} {}

  // As watch_reader::get_executor().
  [[nodiscard]] executor_type get_executor() const noexcept { return whole_.get_executor(); }

  // Waits for the next changes. Signature: void(std::error_code, scoped_batch). Errors: those of
  // watch_reader::next(). Cancellation: any type; the changes are there for the next call.
  template <class CompletionToken>
  auto next(CompletionToken&& token) {
    return whole_.next(detail::change_answer(std::forward<CompletionToken>(token), seen_));
  }

 private:
  watch_reader whole_;
  detail::seen_in_scope seen_;
};

// What is below a prefix of a map. Each function does what the map's function of this name does, with the
// same arguments, errors and threads; but keys begin with the '/' behind the prefix, where they are given and
// where they come out. Only texts of errors name a key whole, as logs of other processes do. A key that is
// too long together with the prefix has the error key_too_long.
//
// The prefix is a key, with or without a '/' at its end: "/billing" doesn't have "/billing2/x", and "/" has
// all of the map. If it is empty or doesn't begin with '/', every key has the error key_not_a_path, reads
// find nothing, and scope() tells on_event.
//
// Through the map itself: its life and its members, opening sessions, read(), snapshot(), the past (at, diff,
// history, revert), and put and update of a `setting`. whole_key() gives the key that these need.
//
// Cancellation ends the wait with operation_aborted: reads for any type, writes for `terminal` and `partial`;
// a write may still happen. Threads: any. Lifetime: the map must outlive the scope. Copies are cheap, and
// what a scope has begun goes on without it.
class map_scope {
 public:
  // map.scope(prefix) does this.
  map_scope(any_config_map& map, std::string_view prefix) : map_(&map), keys_(prefix) {}

  // The scope below a prefix of this one.
  [[nodiscard]] map_scope scope(std::string_view prefix) const { return map_->scope(whole_key(prefix)); }
  // The key as the map has it.
  [[nodiscard]] std::string whole_key(std::string_view key) const { return keys_.whole(key); }

  // --- writes ---

  // Signature of the asynchronous ones: void(std::error_code, write_result). Errors: those of the function of
  // this name of any_config_map.

  // These write a key of the scope. `rest`: what the map's functions take behind the key, in all their forms.
  template <class... Rest>
  write_result put(std::string_view key, Rest&&... rest) const {
    return map_->put(whole_key(key), std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  write_result erase(std::string_view key, Rest&&... rest) const {
    return map_->erase(whole_key(key), std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  write_result compare_exchange(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->compare_exchange(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  write_result compare_erase(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->compare_erase(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  template <class Change, class... Rest>
  write_result update(std::string_view key, Change change, Rest&&... rest) const {
    return map_->update(whole_key(key), std::move(change), std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  auto async_put(std::string_view key, Rest&&... rest) const {
    return map_->async_put(whole_key(key), std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  auto async_erase(std::string_view key, Rest&&... rest) const {
    return map_->async_erase(whole_key(key), std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->async_compare_exchange(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  template <class... Rest>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, Rest&&... rest) const {
    return map_->async_compare_erase(whole_key(key), expected_revision, std::forward<Rest>(rest)...);
  }
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token) const {
    return map_->async_update(whole_key(key), std::move(change), std::forward<CompletionToken>(token));
  }

  // --- transactions ---

  // All keys of the transaction are the scope's, those of erase_below() and otherwise(), too; so is
  // commit_result::failed_key. What map.revert() makes has the map's keys: commit it there.
  // expect(lock) means that lock wherever it lies; outside the scope its failed_key is the map's.
  template <class... Rest>
  commit_result commit(const transaction& t, Rest&&... rest) const {
    return committed()(map_->commit(keys_.whole(t), std::forward<Rest>(rest)...));
  }
  // The same, asynchronously. Signature: void(std::error_code, commit_result). Errors: those of
  // any_config_map::async_commit().
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) const {
    return async_commit(t, once{}, std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_commit(const transaction& t, const once& token_of_session, CompletionToken&& token) const {
    return map_->async_commit(keys_.whole(t), token_of_session,
                              detail::change_answer(std::forward<CompletionToken>(token), committed()));
  }

  // --- reads, watches and settings ---

  // The key's entry in this node's state; never blocks.
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key) const {
    return seen()(map_->get(whole_key(key)));
  }
  // The blocking form of async_get().
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key, consistency freshness,
                                                std::error_code& error) const {
    return seen()(map_->get(whole_key(key), freshness, error));
  }
  // These read a key and block. They report an error in `error`, or without it as failure_exception.
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key, consistency freshness,
                                                failure& error) const {
    return seen()(map_->get(whole_key(key), freshness, error));
  }
  [[nodiscard]] std::optional<scoped_entry> get(std::string_view key, consistency freshness) const {
    return seen()(map_->get(whole_key(key), freshness));
  }
  // The key's entry, as fresh as asked. Signature: void(std::error_code, std::optional<scoped_entry>).
  // Errors: those of any_config_map::async_get().
  template <class CompletionToken>
  auto async_get(std::string_view key, consistency freshness, CompletionToken&& token) const {
    return map_->async_get(whole_key(key), freshness,
                           detail::change_answer(std::forward<CompletionToken>(token), seen()));
  }
  // The entries whose key begins with `prefix`; "" and "/": all that is in the scope.
  [[nodiscard]] std::vector<scoped_entry> list(key_prefix prefix) const {
    return seen()(map_->list(keys_.whole_prefix(prefix)));
  }
  // Lists the entries as fresh as asked, and blocks. `error` is a std::error_code or a failure. Without it,
  // the function throws failure_exception.
  template <class... Error>
  [[nodiscard]] std::vector<scoped_entry> list(key_prefix prefix, consistency freshness,
                                               Error&... error) const {
    return seen()(map_->list(keys_.whole_prefix(prefix), freshness, error...));
  }
  // Lists the entries as fresh as asked. Signature: void(std::error_code, std::vector<scoped_entry>). Errors:
  // those of any_config_map::async_list(). Cancellation: any type.
  template <class CompletionToken>
  auto async_list(key_prefix prefix, consistency freshness, CompletionToken&& token) const {
    return map_->async_list(keys_.whole_prefix(prefix), freshness,
                            detail::change_answer(std::forward<CompletionToken>(token), seen()));
  }
  // The blocking form of async_read_barrier().
  void read_barrier(consistency freshness, std::error_code& error) const {
    map_->read_barrier(freshness, error);
  }
  // Completes when this node's state is that fresh. Signature: void(std::error_code). Errors: those of
  // any_config_map::async_read_barrier().
  template <class CompletionToken>
  auto async_read_barrier(consistency freshness, CompletionToken&& token) const {
    return map_->async_read_barrier(freshness, std::forward<CompletionToken>(token));
  }

  // Calls on_change(const scoped_batch&), or returns a reader. Each form starts and ends as the map's form
  // with the same arguments does.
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
  template <class OnChange, std::same_as<watch_options> What = watch_options>  // so that {} is still a prefix
  [[nodiscard]] watch_handle watch(What what, OnChange on_change) const {
    return map_->watch(keys_.whole(std::move(what)), changing(std::move(on_change)));
  }
  [[nodiscard]] scoped_reader watch(watch_options what) const {
    return {map_->watch(keys_.whole(std::move(what))), keys_.hidden()};
  }

  // Has the settings follow the scope's keys: `below`, which ends with a '/', is in the scope, too.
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
    detail::tell_application(
        *node_, events_,
        {wrong.code, "scope(" + detail::quoted(prefix) + ") can never contain a key: " + wrong.what});
  return {*this, prefix};
}

}  // namespace confman
