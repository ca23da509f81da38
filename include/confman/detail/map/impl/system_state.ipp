#pragma once

#include <algorithm>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "confman/api/map/difference.hpp"
#include "confman/detail/map/kept_record.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/revert_builder.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/system_state.hpp"

namespace confman::detail {

// --- writing

struct system_items {
  static transaction& add(transaction& t, const transaction_item& item, bool is_purge = false) {
    if (is_valid_system_item(item) && (is_purge || !is_version_tag(tag_of(item.key)))) return t.append(item);
    t.refuse({errc::bad_option, "the internal key " + detail::quoted(item.key) +
                                    " can't be written: its name is too long or has a control character"});
    return t;
  }
  static void refuse(transaction& t, failure why) { t.refuse(std::move(why)); }
};

CONFMAN_DECL transaction& expect_system(transaction& t, std::string_view key, std::uint64_t revision) {
  return system_items::add(t, {item_kind::expect_revision, key, {}, revision});
}

CONFMAN_DECL transaction& put_system(transaction& t, std::string_view key, std::string_view value) {
  return system_items::add(t, {item_kind::put, key, value, 0});
}

CONFMAN_DECL transaction& erase_system(transaction& t, std::string_view key) {
  return system_items::add(t, {item_kind::erase, key, {}, 0});
}

CONFMAN_DECL transaction& purge_history(transaction& t, std::string_view what) {
  if (failure wrong = validate_key(what)) return system_items::refuse(t, std::move(wrong)), t;
  return system_items::add(t, {item_kind::erase, system_key(key_tag::history, what), {}, 0}, true);
}

CONFMAN_DECL transaction format_raise(format_number format) {
  transaction t;
  if (format == pause_format) return expect_system(t, pause_format_key, 0);
  system_items::add(t, {item_kind::expect_revision, system_key(key_tag::history, "/"), {}, 0}, true);
  return t;
}

// --- kept versions

namespace past {

[[nodiscard]] inline map_entry make_entry(std::string_view key, std::string_view value, record::origin from,
                                          std::string_view actor, std::string_view comment) {
  const map_entry note = map_entry::adopt(actor.empty() ? nullptr : record::create(actor, comment, {}, 1));
  from.note = note ? &*note : nullptr;
  return map_entry::adopt(record::create(key, value, from, 1));
}

[[nodiscard]] inline map_entry with_value(const record& r, std::string_view value) {
  return make_entry(
      r.key(), value,
      {r.create_revision(), r.at(), r.key_version(), r.timestamp(), r.author(), nullptr, r.owner()},
      r.actor(), r.comment());
}

// Removes the value, and sets the mark that value_is_kept() reads.
inline void mark_not_kept(change& c) {
  constexpr std::string_view mark = "not kept";
  c.entry = with_value(*c.entry, {});
  c.erasure =
      c.erasure ? with_value(*c.erasure, mark) : make_entry("", mark, {c.revision(), c.at, 1, 0, {}}, {}, {});
}

// A reader's map may hold a malformed record from its source, which is skipped.
inline void collect(const map_view& view, std::string_view prefix, std::vector<kept_version>& into) {
  scan_system(view, prefix, [&into](const record& r) {
    const std::optional<kept_record> kept = decode_kept(r);
    if (!kept) return true;
    kept_version& made = into.emplace_back();
    made.entry = make_entry(plain_key(r.key()), kept->value, kept->origin, kept->actor, kept->comment);
    made.has_value = kept->has_value;
    made.replaced = kept->replaced;
    if (kept->erased)
      made.erasure = make_entry(
          "", {}, {kept->replaced.index.value(), kept->replaced, 1, kept->erased_at, kept->erased_by},
          kept->erase_actor, kept->erase_comment);
    return true;
  });
}

[[nodiscard]] inline std::vector<kept_version> newest_first(const map_view& view, std::string_view prefix) {
  std::vector<kept_version> all;
  collect(view, prefix, all);
  std::stable_sort(all.begin(), all.end(), [](const kept_version& a, const kept_version& b) {
    return a.replaced.index > b.replaced.index;
  });
  return all;
}

}  // namespace past

CONFMAN_DECL std::vector<kept_version> kept_versions(const map_view& view, std::string_view key) {
  std::vector<kept_version> all;
  if (!is_valid_key(key)) return all;
  for (const key_tag tag : {key_tag::history, key_tag::last_good})
    past::collect(view, versions_prefix(tag, key), all);
  std::sort(all.begin(), all.end(),
            [](const kept_version& a, const kept_version& b) { return a.replaced.index < b.replaced.index; });
  return all;
}

CONFMAN_DECL std::vector<kept_version> last_good(const map_view& view, std::string_view key) {
  if (!is_valid_key(key)) return {};
  return past::newest_first(view, versions_prefix(key_tag::last_good, key));
}

CONFMAN_DECL std::vector<kept_version> last_good_below(const map_view& view, std::string_view prefix) {
  if (!is_valid_key(prefix)) return {};
  return past::newest_first(view, system_key(key_tag::last_good, prefix));
}

CONFMAN_DECL bool is_declared_secret(const map_view& view, std::string_view key) noexcept {
  return is_valid_key(key) && find_declaration(system_root(view), key).secret;
}

// --- both histories together

namespace past {

enum class knowledge : std::uint8_t {
  value,     // The key had `entry`.
  erased,    // The revision erased the key.
  absent,    // The key did not exist, unless a lease owned it.
  not_kept,  // The version is known, but its value is not.
  unknown,
};

struct key_state {
  knowledge what = knowledge::unknown;
  map_entry entry{};
};

// Finds the states of keys at a revision that is older than the in-memory history.
class lookup {
 public:
  lookup(const map_reader& map, std::uint64_t revision)
      : revision_(revision), oldest_(oldest_of(map)), now_(map.snapshot()), in_memory_(map.keeps_history()) {}

  [[nodiscard]] const map_snapshot& now() const noexcept { return now_; }
  [[nodiscard]] bool durable() const noexcept { return written_format(now_) >= system_keys_format; }
  // Returns whether every key at or below `what` that has been erased since the revision is known.
  [[nodiscard]] bool knows_erases(std::string_view what) const noexcept {
    const auto& system = state_of(now_).system;
    return durable() && system && system->forgotten.newest(what) <= revision_;
  }

  // Returns whether a restore may have skipped the revision. The old cluster may have used it after the
  // backup, for values that are lost. A change of one of `keys` between the revision and the skip disproves
  // it.
  [[nodiscard]] bool may_be_skipped(const std::set<std::string>& keys) const {
    const auto disproves = [this](std::uint64_t later) {
      return later >= revision_ && !restore_may_lie_between(revision_, later);
    };
    if (now_.revision() < least_restore_skip || disproves(now_.revision())) return false;
    for (const std::string& key : keys) {
      for (const map_snapshot* const view : {&now_, &oldest_})
        if (const record* const r = view->find(key); r && disproves(r->modify_revision())) return false;
      for (const kept_version& v : kept_versions(now_, key))
        if (disproves(v.entry.modify_revision()) || disproves(v.replaced.index.value())) return false;
    }
    return true;
  }

  [[nodiscard]] key_state of(std::string_view key) const {
    bool existed = false;
    for (const map_snapshot* const view : {&now_, &oldest_}) {
      const record* const r = view->find(key);
      if (r == nullptr) continue;
      // Without durable history, only a revision that history() lists is answered.
      if (durable() ? r->modify_revision() <= revision_ : in_memory_ && r->modify_revision() == revision_)
        return {knowledge::value, map_entry(*r)};
      existed = existed || r->create_revision() <= revision_;
    }
    if (!durable()) return {};
    for (const kept_version& v : kept_versions(now_, key)) {
      if (v.erasure && v.replaced.index.value() == revision_) return {knowledge::erased};
      if (v.replaced.index.value() <= revision_) continue;
      if (v.entry.modify_revision() <= revision_)
        return {v.has_value ? knowledge::value : knowledge::not_kept, v.entry};
      existed = existed || v.entry.create_revision() <= revision_;
    }
    return {!existed && knows_erases(key) ? knowledge::absent : knowledge::unknown};
  }

  // Returns the keys below `directory` that exist or are known to have existed.
  [[nodiscard]] std::set<std::string> keys_below(std::string_view directory) const {
    std::set<std::string> keys;
    const auto add = [&keys](const record& r) {
      if (r.owner() == 0) keys.insert(is_system_key(r.key()) ? plain_key(r.key()) : std::string(r.key()));
      return true;
    };
    now_.for_each_prefix(directory, add);
    oldest_.for_each_prefix(directory, add);
    for (const key_tag tag : {key_tag::history, key_tag::last_good})
      scan_system(now_, system_key(tag, directory), add);
    return keys;
  }

 private:
  // The in-memory history may advance between the two calls. The current state is then the safe choice.
  [[nodiscard]] static map_snapshot oldest_of(const map_reader& map) {
    result<map_snapshot> oldest = map.at(map.oldest_revision());
    return oldest ? *std::move(oldest) : map.snapshot();
  }

  std::uint64_t revision_;
  map_snapshot oldest_, now_;
  bool in_memory_;
};

// Quotes the first few keys.
[[nodiscard]] inline std::string name_keys(const std::vector<std::string>& keys) {
  constexpr std::size_t most = 8;
  std::string text;
  for (std::size_t i = 0; i < keys.size() && i < most; ++i)
    text += (i == 0 ? "" : ", ") + detail::quoted(keys[i]);
  return keys.size() <= most ? text : text + " and " + std::to_string(keys.size() - most) + " more keys";
}

[[nodiscard]] inline failure unavailable(const std::vector<std::string>& unknown,
                                         const std::vector<std::string>& not_kept, std::uint64_t revision) {
  const std::string at = "revision " + std::to_string(revision);
  std::string text;
  if (!unknown.empty())
    text = "the history does not show the state of " + name_keys(unknown) + " at " + at +
           ": choose a revision that the key's history lists";
  if (!not_kept.empty())
    text += (text.empty() ? "" : "; ") + ("the value of " + name_keys(not_kept)) + " at " + at +
            " was not kept, because it is a secret or has more than 64 KiB: write the value again";
  return {errc::compacted, std::move(text)};
}

[[nodiscard]] inline failure skipped(std::string_view what, std::uint64_t revision) {
  return {errc::compacted, "the state of " + detail::quoted(what) + " at revision " +
                               std::to_string(revision) +
                               " is unknown, because the cluster was restored since then, possibly from an "
                               "earlier state: choose a revision that the history lists"};
}

}  // namespace past

CONFMAN_DECL result<past_value> read_at(const map_reader& map, std::string_view key, std::uint64_t revision) {
  const result<map_snapshot> then = map.at(revision);
  if (then) return past_value{then->get(key).value_or(map_entry()), then->at()};
  if (then.error().code != errc::compacted || !is_valid_key(key)) return then.error();
  const past::lookup earlier(map, revision);
  if (earlier.durable() && earlier.may_be_skipped({std::string(key)})) return past::skipped(key, revision);
  past::key_state found = earlier.of(key);
  if (found.what == past::knowledge::value || found.what == past::knowledge::erased)
    return past_value{std::move(found.entry), {term_t{}, log_index(revision)}};
  if (!earlier.durable()) return then.error();
  const std::vector<std::string> one(1, std::string(key));
  return found.what == past::knowledge::not_kept ? past::unavailable({}, one, revision)
                                                 : past::unavailable(one, {}, revision);
}

CONFMAN_DECL std::vector<change> whole_history(const map_reader& map, std::string_view key) {
  std::vector<change> all = map.history(key);
  const map_snapshot now = map.snapshot();
  if (written_format(now) < system_keys_format) return all;
  std::map<std::uint64_t, change> by_revision;
  const auto add = [&by_revision](change c, bool has_value) {
    if (!has_value) past::mark_not_kept(c);
    const std::uint64_t revision = c.revision();
    by_revision.try_emplace(revision, std::move(c));
  };
  const bool shown = !is_declared_secret(now, key);
  for (change& c : all) add(std::move(c), shown);
  if (const record* const r = now.find(key)) add({change_kind::put, r->at(), map_entry(*r)}, shown);
  for (const kept_version& v : kept_versions(now, key)) {
    add({change_kind::put, v.entry.at(), v.entry}, v.has_value);
    if (v.erasure) add({change_kind::erase, v.replaced, v.entry, v.erasure}, v.has_value);
  }
  all.clear();
  for (auto& [revision, c] : by_revision) all.push_back(std::move(c));
  return all;
}

CONFMAN_DECL result<transaction> make_revert(const map_view& then, const map_view& now,
                                             std::string_view what) {
  if (failure wrong = validate_key(what)) return wrong;
  const bool one_key = !is_folder_key(what);
  if (one_key && !then.find(what) && !now.find(what)) return revert_builder::no_such_key(what);
  revert_builder all;
  for_each_difference(then, now, what, [&](const record* was, const record* is) {
    CONFMAN_ASSERT(was || is, "a difference has at least one side");
    if (one_key && (was ? was : is)->key() != what) return false;  // it comes before longer ones
    all.add(was, is);
    return true;
  });
  return all.finish(what, then.revision());
}

CONFMAN_DECL result<transaction> revert_beyond_memory(const map_reader& map, std::string_view what,
                                                      std::uint64_t to, const failure& compacted,
                                                      std::optional<std::string_view> start_after) {
  const bool one_key = !is_folder_key(what);
  const past::lookup earlier(map, to);
  if (!earlier.durable() && !one_key) return compacted;
  const std::set<std::string> keys =
      one_key ? std::set<std::string>{std::string(what)} : earlier.keys_below(what);
  if (earlier.durable() && earlier.may_be_skipped(keys)) return past::skipped(what, to);
  revert_builder all(start_after);
  std::vector<std::string> unknown, not_kept;
  bool any = false;
  for (const std::string& key : keys) {
    const record* const is = earlier.now().find(key);
    const past::key_state was = earlier.of(key);
    any = any || is != nullptr || was.what != past::knowledge::absent;
    if (was.what == past::knowledge::unknown)
      unknown.push_back(key);
    else if (was.what == past::knowledge::not_kept)
      not_kept.push_back(key);
    else
      all.add(was.entry ? &*was.entry : nullptr, is);
  }
  if (!unknown.empty() || !not_kept.empty())
    return earlier.durable() ? past::unavailable(unknown, not_kept, to) : compacted;
  if (!one_key && !earlier.knows_erases(what))
    return failure(
        errc::compacted,
        "the history does not show all keys of " + detail::quoted(what) + " at revision " +
            std::to_string(to) +
            ", because keys may have been erased since then without a kept version: revert the keys "
            "one at a time, or choose a later revision");
  if (!any && one_key) return revert_builder::no_such_key(what);
  if (!any && what != "/") return revert_builder::no_such_directory(what);
  return all.finish(what, to);
}

}  // namespace confman::detail
