// This header declares the functions of a map that read, compare and revert to earlier revisions.
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/map/key_prefix.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/map/revert_builder.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman {

// This is a base class of any_config_map that reads earlier revisions. Each member keeps its own history,
// limited by options.history_bytes. After a restart or a snapshot transfer, the history begins at that
// snapshot. Once the cluster writes format 3, history() and revert() also use the durable history, which is
// replicated and needs no option (docs/develop/history.md). These functions are local reads, which never wait
// for another member or a writer. Call async_read_barrier() first if you need a linearizable result.
//
// Threads: Any thread may call them. Lifetime: Their results may outlive the map.
// Errors: compacted (the revision is older than oldest_revision(); the result is never an empty map instead),
// revision_in_future (this member has not reached the revision), process_forked. The functions can throw
// std::bad_alloc.
template <class Map>
class past_reads {
 public:
  // --- history ---

  // Returns the whole map as of `revision`. This takes about a microsecond for each later change. The
  // snapshot keeps the current state and those changes in memory for as long as it exists.
  [[nodiscard]] result<map_snapshot> at(std::uint64_t revision) const {
    if (self().node_->forked()) return failure(errc::process_forked);
    if (const auto member = self().node_->own_member()) return member->at(revision);
    return self().node_->map().at(revision);
  }

  // Returns the keys under `prefix` that were written after revision `from`, up to and including `to`, in key
  // order. Each key appears once, with its old and new value and the author, time and note of its last
  // change. To compare two snapshots that you already hold, use confman::diff(), which cannot tell who erased
  // a key. Further errors: key_* if no valid key can begin with `prefix`.
  [[nodiscard]] result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                                     key_prefix prefix = {}) const {
    if (self().node_->forked()) return failure(errc::process_forked);
    if (const auto member = self().node_->own_member()) return member->diff(from, to, prefix);
    const std::string_view text = prefix;
    if (failure wrong = text.empty() ? failure() : validate_key(text)) return wrong;
    return self().node_->map().diff(from, to, prefix);
  }
  // Returns the keys under `prefix` that were written after revision `from`, up to an optional `to`. If `to`
  // is std::nullopt or empty, the range ends at the current revision of the local state.
  template <class To>
  requires std::same_as<To, std::nullopt_t> || std::same_as<To, std::optional<std::uint64_t>>
  [[nodiscard]] result<std::vector<difference>> diff(std::uint64_t from, To to,
                                                     key_prefix prefix = {}) const {
    return diff(from, std::optional<std::uint64_t>(to).value_or(self().node_->map().revision()), prefix);
  }

  // Returns a transaction that restores one key, or all keys under a prefix that ends in '/', to revision
  // `to`, and erases those that did not exist then. Review it with describe(), add a note(), and commit it.
  // It expects the current local revision of each key that it changes, so a concurrent write makes the commit
  // fail instead of being overwritten. It leaves alone keys whose value is unchanged and keys that are
  // created later. If nothing differs, its size() is 0. A key can be reverted to every revision that
  // history() lists with a value. Before oldest_revision(), the error compacted names the keys whose value at
  // `to` is unknown.
  // Further errors: key_*, value_too_large (one value is too large for a transaction), and bad_option (`to`
  // is 0, no such keys exist at either revision, or the changes exceed one transaction).
  [[nodiscard]] result<transaction> revert(key_prefix what, std::uint64_t to) const {
    if (const auto member = self().node_->own_member()) return member->revert(what, to);
    if (failure wrong = validate_key(what)) return wrong;
    if (to == 0)
      return failure(errc::bad_option,
                     detail::worded("[[revert]](") + detail::quoted(what) +
                         "): reverting to revision 0 would erase every selected key. Pass a real revision (1 "
                         "or more), or use erase_below() to erase the keys. If the 0 came from the result of "
                         "a write, that write failed or changed nothing");
    const result<map_snapshot> then = at(to);
    if (!then && then.error().code == errc::compacted)
      return detail::revert_beyond_memory(self().node_->map(), what, to, then.error());
    if (!then) return then.error();
    const map_snapshot now = self().node_->map().snapshot();
    if (const std::string_view prefix = what;
        prefix.size() > 1 && prefix.ends_with('/') && !has_keys(*then, prefix) && !has_keys(now, prefix))
      return detail::revert_builder::no_such_directory(what);
    return detail::make_revert(*then, now, what);
  }

  // Returns the changes of `key`, oldest first. If the key existed at oldest_revision(), the first change is
  // the put that gave it its value. The list is empty if the key has not existed since that revision.
  // The durable history adds older changes. It may have gaps, which show in key_version(), and it leaves out
  // the values of secrets and those above 64 KiB: see change::erasure.
  // Errors: key_*, compacted (options.history_bytes is 0, and there is no durable history), bad_option (`key`
  // ends in '/' and has no history), process_forked.
  [[nodiscard]] result<std::vector<change>> history(std::string_view key) const {
    if (self().node_->forked()) return failure(errc::process_forked);
    if (const auto member = self().node_->own_member()) return member->history(key);
    if (failure wrong = validate_key(key)) return wrong;
    if (self().options_.history_bytes == 0 &&
        detail::written_format(self().node_->map().read()) < detail::system_keys_format)
      return detail::no_history("the history of " + detail::quoted(key));
    std::vector<change> all = detail::whole_history(self().node_->map(), key);
    if (all.empty() && key.ends_with('/'))
      return failure(errc::bad_option,
                     "history(" + detail::quoted(key) +
                         detail::worded("): that is a directory, but history() takes a single key: pass a "
                                        "key in it, or use [[diff()]] to see the changes in the directory"));
    return all;
  }

  // Returns the oldest revision that at() can read on this member. It advances as the map is written.
  [[nodiscard]] std::uint64_t oldest_revision() const {
    const auto member = self().node_->own_member();
    return member ? member->oldest_revision() : self().node_->map().oldest_revision();
  }

 protected:
  past_reads() = default;
  ~past_reads() = default;

 private:
  [[nodiscard]] const Map& self() const noexcept { return static_cast<const Map&>(*this); }
  [[nodiscard]] static bool has_keys(const map_view& view, std::string_view prefix) {
    bool found = false;
    view.for_each_prefix(prefix, {}, [&found](const record&) {
      found = true;
      return false;
    });
    return found;
  }
};

}  // namespace confman
