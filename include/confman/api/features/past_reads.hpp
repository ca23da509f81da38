// The functions of a map that look back: as it was, what differs, what happened to a key, and how to go back.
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
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman {

// Part of any_config_map. Each member remembers for itself, as far back as options.history_bytes allow;
// after a start, or when it was sent a snapshot, its history begins at that snapshot. Nothing here waits for
// other members or for a writer, and a majority isn't asked: async_read_barrier() before the call does that.
//
// Threads: any. Lifetime: what they return may outlive the map. Errors of all: compacted (older than
// oldest_revision(): never an empty map), revision_in_future (this member isn't there yet), process_forked.
// They throw std::bad_alloc.
template <class Map>
class past_reads {
 public:
  // --- the past ---

  // The whole map as it was when the write with this revision had just been applied. Takes about a
  // microsecond for each change since. While you keep it, it holds on to the current state and to the changes
  // since.
  [[nodiscard]] result<map_snapshot> at(std::uint64_t revision) const {
    if (self().node_->forked()) return failure(errc::process_forked);
    return self().node_->map().at(revision);
  }

  // The keys under `prefix` that were written after revision `from`, up to `to`, each once, in the order of
  // the keys, with what it was and what it became, and who made the last change, when and why.
  // confman::diff() compares two snapshots that you have already; it can't tell who erased a key. Further
  // errors: key_* (no key can begin like this).
  [[nodiscard]] result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                                     key_prefix prefix = {}) const {
    if (self().node_->forked()) return failure(errc::process_forked);
    const std::string_view text = prefix;
    if (failure wrong = text.empty() ? failure() : validate_key(text)) return wrong;
    return self().node_->map().diff(from, to, prefix);
  }
  // Returns the keys that were written after revision `from`, as the form above does. If `to` is
  // std::nullopt or an empty optional, the range ends at the current revision of the local state.
  template <class To>
  requires std::same_as<To, std::nullopt_t> || std::same_as<To, std::optional<std::uint64_t>>
  [[nodiscard]] result<std::vector<difference>> diff(std::uint64_t from, To to,
                                                     key_prefix prefix = {}) const {
    return diff(from, std::optional<std::uint64_t>(to).value_or(self().node_->map().revision()), prefix);
  }

  // A transaction that gives the keys below a directory, which ends in '/', or one key, the values that they
  // had at revision `to`, and erases those that weren't there. Look at it (describe()), add a note(), and
  // commit it: it expects each of these keys as this member has it now, so that a newer write makes it fail
  // instead of being undone. It doesn't touch keys whose value is the same, nor new ones that come later;
  // where all are the same, its size() is 0. Further errors: key_*; bad_option (no such key or directory,
  // then or now; revision 0; too much for one transaction), value_too_large (the same by a single value): the
  // text says what to do.
  [[nodiscard]] result<transaction> revert(key_prefix what, std::uint64_t to) const {
    if (failure wrong = validate_key(what)) return wrong;
    if (to == 0)
      return failure(errc::bad_option,
                     "revert(" + detail::quoted(what) +
                         "): reverting to revision 0 would erase every selected key. Pass a real revision (1 "
                         "or more), or use erase_below() to erase the keys. If the 0 came from the result of "
                         "a write, that write failed or changed nothing");
    const result<map_snapshot> then = at(to);
    if (!then) return then.error();
    const map_snapshot now = self().node_->map().snapshot();
    if (const std::string_view prefix = what;
        prefix.size() > 1 && prefix.ends_with('/') && !has_keys(*then, prefix) && !has_keys(now, prefix))
      return failure(
          errc::bad_option,
          "revert(" + detail::quoted(what) +
              "): there is no such directory, neither now nor at the requested revision: check its spelling");
    return detail::make_revert(*then, now, what);
  }

  // What happened to one key, oldest first. The first change is the put whose value the key had at
  // oldest_revision(), if it was there. Empty: there has been no such key since then. Errors: process_forked;
  // key_* (there can't be such a key); compacted (options.history_bytes is 0); bad_option (no key but a
  // directory).
  [[nodiscard]] result<std::vector<change>> history(std::string_view key) const {
    if (self().node_->forked()) return failure(errc::process_forked);
    if (failure wrong = validate_key(key)) return wrong;
    if (self().options_.history_bytes == 0)
      return detail::no_history("the history of " + detail::quoted(key));
    std::vector<change> all = self().node_->map().history(key);
    if (all.empty() && key.ends_with('/'))
      return failure(errc::bad_option, "history(" + detail::quoted(key) +
                                           "): that is a directory, but history() takes a single key: pass a "
                                           "key in it, or use diff() to see the changes in the directory");
    return all;
  }

  // The smallest revision that at() gives on this member. It grows while the map is written.
  [[nodiscard]] std::uint64_t oldest_revision() const { return self().node_->map().oldest_revision(); }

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
