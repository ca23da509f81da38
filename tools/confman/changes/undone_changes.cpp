#include "changes/undone_changes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {

undone_changes::undone_changes(const std::vector<item>& current, std::string directory, std::string actor)
    : directory_(std::move(directory)), actor_(std::move(actor)) {
  for (const item& one : current)
    if (is_foreign(one.written)) foreign_revisions_.insert(one.written.revision);
}

bool undone_changes::is_foreign(const origin& made) const {
  return !made.actor.empty() && made.actor != actor_;
}

// Each candidate costs a request, so only the newest writes and a few erased keys are examined.
std::vector<const key_change*> undone_changes::candidates(cluster& in, const plan& changes) const {
  constexpr std::size_t most = 20;
  std::vector<const key_change*> found;
  for (const key_change& c : changes)
    if (foreign_revisions_.contains(c.before_revision)) found.push_back(&c);
  std::ranges::stable_sort(found, std::greater(), &key_change::before_revision);
  found.resize(std::min(found.size(), most));
  if (std::ranges::all_of(changes, [](const key_change& c) { return c.before.has_value(); })) return found;
  const result<control::key_names> erased = in.ask(control::list_erased{directory_});
  if (!erased) return found;  // Release 0.3.0 refuses the request.
  for (const std::string& key : erased->keys) {
    const auto added = std::ranges::lower_bound(changes, key, {}, &key_change::key);
    if (added != changes.end() && added->key == key && found.size() < 2 * most) found.push_back(&*added);
  }
  return found;
}

// Returns whether the key has had the wanted state before one of the foreign changes that end its history.
bool undone_changes::returns_to_earlier(const key_change& wanted, const std::vector<key_change>& past) const {
  for (auto change = past.rbegin(); change != past.rend() && is_foreign(change->made); ++change) {
    const auto previous = std::next(change);
    // The oldest version has probably created the key, and a secret's earlier value may be the wanted one.
    if (previous == past.rend()) return !wanted.after;
    if (previous->value_lost ? wanted.after.has_value() : previous->after == wanted.after) return true;
  }
  return false;
}

void undone_changes::mention(cluster& in, const plan& changes) const {
  if (in.on_partitions() || !in.is_upgraded()) return;
  for (const key_change* const c : candidates(in, changes)) {
    const result<std::vector<key_change>> past = attempt([&] { return in.history(c->key); });
    if (!past || !returns_to_earlier(*c, *past)) continue;
    const origin& last = past->back().made;
    tell(fmt::format(
        "confman: warning: this overrides the change of {} by {} (revision {}, {}). If the file is "
        "an outdated export, export it again",
        word(c->key), printable(last.actor), last.revision, utc_time(last.time)));
  }
}

}  // namespace confman::cli
