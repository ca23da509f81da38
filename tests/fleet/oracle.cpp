#include "fleet/oracle.hpp"

#include <algorithm>
#include <iterator>
#include <vector>

#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/map/timeline_label.hpp"

namespace fleet_sim {
namespace {

constexpr const char* invariant_names[] = {
    "progress",       "one holder",    "believed lease", "lease kept",    "nothing left",  "watch copy",
    "reader state",   "write order",   "bulk delay",     "waiting",       "renewal",       "node service",
    "directory kept", "change stands", "deployment",     "listed voters", "clusters apart"};

// A member puts the name of a client's certificate before the `who` of a lock that it holds for that client.
std::string_view owner_of(const record& ephemeral) {
  return ephemeral.value().substr(ephemeral.value().rfind(' ') + 1);
}

// A process that knows no timeline may belong to any history.
bool may_label(timeline_id label, const history& of) {
  return !label || label == no_timeline || label == of.timeline;
}

std::string describe(const copy& keys) {
  std::string text;
  for (const auto& [key, value] : keys) text += fmt::format(" {}={}@{}", key, value.second, value.first);
  return "{" + text + " }";
}

}  // namespace

copy copy_of(const map_view& view, std::string_view prefix) {
  copy keys;
  view.for_each_prefix(prefix, [&](const record& r) {
    keys.emplace_hint(keys.end(), r.key(), std::pair(r.modify_revision(), std::string(tag_of(r.value()))));
    return true;
  });
  return keys;
}

bool history::shows(std::uint64_t revision, std::string_view prefix, const copy& keys) const {
  const auto then = versions.find(revision);
  return then != versions.end() && copy_of(then->second, prefix) == keys;
}

void oracle::fail(invariant which, const std::string& what) {
  if (std::exchange(net_.halted, true)) return;
  const auto number = static_cast<int>(which);
  failure_ = fmt::format("invariant {} ({}) at {:.6f} s: {}", number, invariant_names[number],
                         static_cast<double>(net_.now()) / second, what);
}

// --- the committed states

history& oracle::found(std::string name, const history* replaces) {
  history& fresh = histories.emplace_back();
  fresh.name = std::move(name);
  fresh.replaces = replaces;
  fresh.versions.emplace(0, fresh.state.snapshot());
  return fresh;
}

void oracle::restored(history& in, loaded_map&& backup) {
  if (in.state.revision() != 0) return;
  in.state.adopt(std::move(backup));
  in.versions.emplace(in.state.revision(), in.state.snapshot());
}

void oracle::named(history& in, timeline_id timeline) {
  if (!timeline || in.timeline == timeline) return;
  for (const history& other : histories)
    if (&other == &in ? bool(other.timeline) : other.timeline == timeline)
      fail(invariant::watch_copy, "timelines and histories do not correspond one to one");
  in.timeline = timeline;
}

void oracle::applied(history& in, const entry& e) {
  const std::uint64_t revision = e.index.value(), before = in.state.revision();
  if (revision <= before) return;
  if (revision != before + 1) return fail(invariant::progress, "the oracle has missed an entry");
  (void)in.state.apply(e);
  in.state.publish();
  in.last_hash = e.hash;
  net_.mix(in.versions.emplace(revision, in.state.snapshot()).first->second.replica_hash());
  std::vector<change> changes;
  (void)in.state.watches().recall("/", before, revision, changes);
  for (const change& c : changes) {
    const std::string_view tag = tag_of(c.entry.value());
    if (net_.tracing)
      fmt::print("{:10.6f} {:<14} {} {} {} = {}\n", static_cast<double>(net_.now()) / second, in.name,
                 revision, c.kind == change_kind::put ? "put" : "erase", c.key(), tag);
    if (c.kind != change_kind::put || c.entry.owner() != 0) continue;
    if (&in == stranger && !tag.starts_with("host"))
      fail(invariant::reader_state, fmt::format("{} was written to a foreign cluster", tag));
    if (!in.written.emplace(tag, revision).second)
      fail(invariant::write_order, fmt::format("{} was applied again, at revision {}", tag, revision));
    if (refused_.contains(tag))
      fail(invariant::write_order, fmt::format("{} was applied after its writer was told otherwise", tag));
  }
  check_holders();
}

// --- locks

void oracle::granted(const std::shared_ptr<holder>& who) {
  net_.trace(*who->on, "{} gets {} with fence {}", who->who, who->place, who->fence);
  if (!who->believes()) return count("locks that were lost before their grant");
  // A restored history also has the places of its backup, so the oldest match is the origin.
  for (history& each : histories)
    if (const auto then = each.versions.find(who->revision); !who->in && then != each.versions.end())
      if (const record* const place = then->second.find(who->place); place && owner_of(*place) == who->who)
        who->in = &each;
  if (!who->in) return fail(invariant::believed_lease, who->who + " holds a place that was never committed");
  if (who->in == stranger) return fail(invariant::reader_state, who->who + " holds a foreign cluster's lock");
  if (std::exchange(who->in->fences[who->lock], who->fence) >= who->fence)
    fail(invariant::one_holder, fmt::format("{} gets the fence {}, which is not new", who->who, who->fence));
  who->since = net_.now();
  holders_.push_back(who);
  check_holders();
}

void oracle::check_holders() {
  std::map<std::pair<const history*, std::string_view>, const holder*> believers;
  holders_.remove_if([](const std::weak_ptr<holder>& each) { return each.expired(); });
  for (const std::weak_ptr<holder>& each : holders_) {
    holder& who = *each.lock();
    check_holder(who);
    if (who.lost) continue;
    if (const auto [first, alone] = believers.emplace(std::pair(who.in, std::string_view(who.lock)), &who);
        !alone)
      fail(invariant::one_holder, fmt::format("{} and {} hold {}", first->second->who, who.who, who.lock));
  }
}

void oracle::check_holder(holder& who) {
  const micros longest = who.time_to_live * 10 / 9 + 10 * ms;  // A slow clock measures it so.
  const map_snapshot& now = who.in->versions.rbegin()->second;
  if (net_.now() < who.promised_until && !now.get(who.place))
    fail(invariant::believed_lease, who.who + " has lost " + who.place + " within the promised margin");
  if (!who.believes()) {
    if (std::exchange(who.lost, true)) return;
    net_.trace(*who.on, "{} has lost {}", who.who, who.lock);
    count("locks lost");
    const micros excused = std::max(excused_[nullptr], excused_[who.on]);
    if (who.owns_lease && (excused == 0 || net_.now() > excused + longest + 100 * ms))
      fail(invariant::lease_kept, who.who + " has lost " + who.lock + ", although it could reach a leader");
    return;
  }
  if (who.lost) return fail(invariant::believed_lease, who.who + " believes in a lock that it had lost");
  const std::optional<map_entry> first = lock_queue(who.lock).first(now);
  if (!now.get(who.place) || !first)
    fail(invariant::believed_lease, who.who + " believes in " + who.place + ", which is gone");
  else if (first->key() != who.place)
    fail(invariant::one_holder, fmt::format("{} holds {} before {}", who.who, who.lock, first->value()));
  else if (who.in->ended && net_.now() > *who.in->ended + longest)
    fail(invariant::believed_lease, who.who + " still renews a lock of a timeline that has ended");
  else if (who.revoked && net_.now() > *who.revoked + longest)
    fail(invariant::nothing_left, who.who + " still renews a lock that was revoked");
}

std::shared_ptr<holder> oracle::holder_of(std::string_view lock) const {
  for (const std::weak_ptr<holder>& each : holders_)
    if (std::shared_ptr<holder> who = each.lock(); who && !who->lost && !who->in->ended && who->lock == lock)
      return who;
  return nullptr;
}

bool oracle::has_held_since(const machine& on, micros time) const {
  return std::any_of(holders_.begin(), holders_.end(), [&](const std::weak_ptr<holder>& each) {
    const std::shared_ptr<holder> who = each.lock();
    return who && who->on == &on && who->owns_lease && !who->lost && who->since <= time;
  });
}

void oracle::excuse(micros until, const machine* only) {
  excused_[only] = std::max(excused_[only], until);
}

std::string oracle::leftover(const history& in, const tags& wanted) {
  std::string found;
  in.versions.rbegin()->second.for_each_prefix("/", [&](const record& r) {
    if (r.owner() != 0 && !wanted.contains(owner_of(r)))
      found = fmt::format("nobody wants {} = {}", r.key(), r.value());
    return found.empty();
  });
  return found;
}

// --- copies

void oracle::check_watch(const machine& on, timeline_id timeline, std::uint64_t through,
                         std::string_view prefix, const copy& keys) {
  for (const history& each : histories)
    if (&each != stranger && may_label(timeline, each) && each.shows(through, prefix, keys)) return;
  fail(invariant::watch_copy, fmt::format("the watch at {} has {} at revision {} of timeline {}", on.address,
                                          describe(keys), through, timeline.value()));
}

void oracle::check_resumable_watch(const watch_batch& batch) {
  // A reader whose cluster is lost ends its watches on purpose.
  if (histories.front().ended && batch.error.what.starts_with("this reader gets no more changes")) return;
  if (batch.error.code == errc::compacted || batch.error.code == errc::watch_lagged)
    fail(invariant::watch_copy, "a watch that could resume has ended: " + batch.error.what);
}

void oracle::check_holder_watch(const machine& on, const watch_batch& batch, std::string_view lock,
                                std::uint64_t place) {
  for (const history& each : histories) {
    const auto then = each.versions.find(batch.through);
    if (then == each.versions.end() || !may_label(batch.timeline, each)) continue;
    const std::optional<map_entry> first = first_place(then->second, lock);
    if (place == (first ? first->create_revision() : 0)) return;
  }
  fail(invariant::watch_copy,
       fmt::format("at revision {}, {} takes the place of revision {} for the holder of {}", batch.through,
                   on.address, place, lock));
}

void oracle::check_reader(const machine& on, std::vector<const history*>& possible, const map_view& view,
                          std::string_view prefix) {
  const copy keys = copy_of(view, prefix);
  // Each founded cluster begins with this state, also one that has not committed it yet.
  if (view.revision() == 1 && keys.empty()) return;
  const std::vector<const history*> before = std::exchange(possible, {});
  for (const history& each : histories) {
    const auto precedes = [&each](const history* earlier) { return each.succeeds(*earlier); };
    if (&each != stranger && (before.empty() || std::any_of(before.begin(), before.end(), precedes)) &&
        each.shows(view.revision(), prefix, keys))
      possible.push_back(&each);
  }
  if (possible.empty())
    fail(invariant::reader_state,
         fmt::format("the reader at {} shows {} at revision {}, which is no state of its cluster", on.address,
                     describe(keys), view.revision()));
}

// --- writes

void oracle::write_ended(const std::string& writer, std::uint64_t call, const std::string& tag,
                         std::error_code code, std::uint64_t revision) {
  if (!code)
    acknowledged(writer, call, tag, revision);
  else if (code == errc::outcome_unknown)
    count("writes of unknown outcome");
  else if (code == std::errc::operation_canceled)
    count("cancelled writes");
  else
    refused(tag);
}

void oracle::acknowledged(const std::string& writer, std::uint64_t call, const std::string& tag,
                          std::uint64_t revision) {
  for (const history& in : histories) {
    if (const auto at = in.written.find(tag); at == in.written.end() || at->second != revision) continue;
    std::map<std::uint64_t, std::uint64_t>& calls = acknowledged_[{&in, writer}];
    const auto own = calls.emplace(call, revision).first;
    if ((own != calls.begin() && std::prev(own)->second > revision) ||
        (std::next(own) != calls.end() && std::next(own)->second < revision))
      fail(invariant::write_order, fmt::format("{} at revision {} is not in call order", tag, revision));
    return;
  }
  fail(invariant::write_order, fmt::format("{} was acknowledged, but is not at revision {}", tag, revision));
}

// A client also continues with a cluster that was founded again under the same name.
void oracle::check_client(const history*& last, const std::string& tag) {
  for (const history& in : histories) {
    if (!in.written.contains(tag)) continue;
    if (last && in.name != last->name && !in.succeeds(*last))
      fail(invariant::reader_state,
           fmt::format("{} went to {}, but its client uses {}", tag, in.name, last->name));
    last = &in;
    return;
  }
}

void oracle::refused(const std::string& tag) {
  refused_.insert(tag);
  for (const history& in : histories)
    if (in.written.contains(tag))
      fail(invariant::write_order, tag + " was applied, but its writer was told otherwise");
}

}  // namespace fleet_sim
