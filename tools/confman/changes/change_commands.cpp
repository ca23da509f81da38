// history, diff and rollback.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "changes/catalogs.hpp"
#include "commands.hpp"
#include "exit_code.hpp"
#include "files/layout_records.hpp"
#include "hosts/space_hints.hpp"
#include "keys/writer.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

void purge_history(cluster& in, const invocation& asked, const std::string& key) {
  if (asked.has("limit")) wrong_usage("--limit can't be combined with --purge, which erases all versions");
  require_upgrade(in, "--purge");
  confirm(asked,
          fmt::format("This will permanently erase the earlier values of {}{}, so that no rollback and no "
                      "restarted process can return to them. Backups keep them. Continue?",
                      key.ends_with('/') ? "all keys below " : "", word(key)));
  const std::uint64_t revision = value_of(in.ask(control::purge_history{key})).revision;
  print(asked.has("json") ? json_line().bytes("key", key).number("revision", revision).finish()
                          : fmt::format("purged the history of {}: revision {}\n", word(key), revision));
}

void keep_newest(std::vector<key_change>& changes, std::optional<std::uint64_t> limit) {
  if (limit && *limit < changes.size())
    changes.erase(changes.begin(), changes.end() - static_cast<std::ptrdiff_t>(*limit));
}

// Hides the secrets in `changes`, which are sorted by revision. The history also omits the current value of a
// key that is no longer a secret, so that value is read from the map.
std::vector<key_change> history_to_show(cluster& in, const std::string& prefix,
                                        std::vector<key_change> changes) {
  changes = read_secrets(in, prefix).marked(std::move(changes));
  std::set<std::string_view> seen;
  for (auto c = changes.rbegin(); c != changes.rend(); ++c) {
    if (!seen.insert(c->key).second || !c->value_lost || c->secret) continue;
    const std::optional<item> now = in.get(c->key);
    if (!now || now->written.revision != c->made.revision) continue;
    c->after = now->value;
    c->value_lost = false;
  }
  return changes;
}

// An import stores a struct as one key for each field, so the history of that setting is a directory's.
void show_directory_history(cluster& in, const invocation& asked, const std::string& directory) {
  constexpr std::size_t most_keys = 1000;  // Each costs a request.
  std::vector<item> keys = in.list({directory}).items;
  std::erase_if(keys, [](const item& one) { return one.owned; });
  const result<control::key_names> erased =
      in.ask(control::list_erased{directory});  // Release 0.3.0 refuses it.
  if (erased)
    for (const std::string& key : erased->keys) keys.push_back({key});
  if (keys.empty())
    throw command_error(exit_code::no, fmt::format("there are no keys below {}{}", word(directory),
                                                   erased ? "" : ". For an erased key, name that key"));
  if (keys.size() > most_keys)
    wrong_usage(fmt::format("{} has more than {}: name a key, or a smaller directory", word(directory),
                            counted(most_keys, "key")));
  std::vector<key_change> changes;
  for (const item& one : keys) {
    result<std::vector<key_change>> past = unless(errc::compacted, [&] { return in.history(one.key); });
    if (past && !past->empty())
      std::ranges::move(*past, std::back_inserter(changes));
    else if (const std::optional<item> now = in.get(one.key))
      changes.push_back({one.key, std::nullopt, now->value, 0, now->written});
  }
  std::ranges::stable_sort(changes, {}, [](const key_change& c) { return c.made.revision; });
  keep_newest(changes, asked.number("limit"));
  print(history_view(history_to_show(in, directory, std::move(changes)), in.oldest_revision(),
                     asked.has("json"), true));
  if (!erased && !asked.has("json"))
    tell(fmt::format("these are the keys that exist below {}. For an erased key, name that key",
                     word(directory)));
}

// Returns the plan that gives one key the state which `history` lists for `revision`, if it lists that.
std::optional<plan> plan_listed_rollback(cluster& in, const std::string& key, std::uint64_t revision) {
  const std::optional<item> now = in.get(key);
  if (now && now->written.revision == revision) return plan();
  const result<std::vector<key_change>> past = unless(errc::compacted, [&] { return in.history(key); });
  if (!past) return std::nullopt;
  const auto then = std::ranges::find(*past, revision, [](const key_change& c) { return c.made.revision; });
  if (then == past->end()) return std::nullopt;
  if (then->value_lost)
    throw command_error(
        failure(errc::compacted,
                fmt::format("the value of {} at revision {} was not kept, because it is a secret or too "
                            "large: write it again with `confman put`, or take it from a backup",
                            word(key), revision)));
  if (!now) return plan_rollback({{key, then->after}});
  return plan_rollback({{key, then->after, now->value, 0, now->written, now->owned}});
}

// The durable history reaches further back than diff() does.
plan plan_rollback_to(cluster& in, const std::string& key, std::uint64_t revision) {
  auto since = unless(errc::compacted, [&] { return in.diff(key, revision, in.revision(key)); });
  if (since) return plan_rollback(*std::move(since));
  std::vector<item> current;
  if (key.ends_with('/'))
    current = in.list({.prefix = key, .values = true}).items;
  else if (std::optional<plan> listed = plan_listed_rollback(in, key, revision))
    return *std::move(listed);
  else if (std::optional<item> now = in.get(key))
    current.push_back(*std::move(now));
  if (!in.is_upgraded()) throw command_error(since.error());
  plan changes;
  for (const transaction& page : in.revert(key, revision))
    std::ranges::move(plan_revert(page, current), std::back_inserter(changes));
  std::erase_if(changes, [&](const key_change& c) { return is_hidden(c.key, key); });
  return changes;
}

// These keys were written or erased after the revision of a rollback, or may have been, and stay as they are.
struct skipped_keys {
  bool only_secrets = false;  // Any other key whose earlier value is lost is an error.
  std::vector<std::string> secrets{};
  std::vector<std::string> lost{};
};

// The history has no earlier secrets or large values, and only the latest versions of a busy key. One such
// key would keep a whole directory from being restored.
plan plan_partial_rollback(cluster& in, const std::string& what, std::uint64_t revision,
                           skipped_keys& skipped) {
  const secret_keys secrets = read_secrets(in, what);
  result<plan> whole = unless(errc::compacted, [&] { return plan_rollback_to(in, what, revision); });
  if (whole) {
    std::erase_if(*whole, [&](const key_change& c) {
      return secrets.covers(c.key) && (skipped.secrets.push_back(c.key), true);
    });
    return *std::move(whole);
  }
  if (!what.ends_with('/')) throw command_error(whole.error());
  std::vector<item> keys = in.list({what}).items;
  std::erase_if(keys, [&](const item& one) {
    return one.owned || one.written.revision <= revision || is_hidden(one.key, what);
  });
  result<control::key_names> erased = in.ask(control::list_erased{what});
  if (!erased && skipped.only_secrets) throw command_error(whole.error());
  if (!erased)
    throw command_error(
        failure(erased.error().code, "--partial can't get the list of erased keys: " + erased.error().what +
                                         ". If a member runs release 0.3.0, upgrade it and retry"));
  for (std::string& key : erased->keys)
    if (!is_hidden(key, what)) keys.push_back({std::move(key)});
  const auto is_secret = [&](const item& one) { return secrets.covers(one.key); };
  if (skipped.only_secrets && std::ranges::none_of(keys, is_secret)) throw command_error(whole.error());
  plan changes;
  for (const item& one : keys) {
    if (is_secret(one)) {
      skipped.secrets.push_back(one.key);
      continue;
    }
    result<plan> own = attempt([&] { return plan_rollback_to(in, one.key, revision); });
    if (own)
      std::ranges::move(*own, std::back_inserter(changes));
    else if (own.error().code == errc::compacted && !skipped.only_secrets)
      skipped.lost.push_back(one.key);
    else if (own.error().code != errc::bad_option)  // That key existed neither then nor now.
      throw command_error(own.error());
  }
  if (changes.empty() && (skipped.secrets.empty() || !skipped.lost.empty()))
    throw command_error(whole.error());
  if (!skipped.only_secrets)
    tell("confman: keys that were erased and have left the history are not restored");
  std::ranges::sort(changes, {}, &key_change::key);
  return changes;
}

// Returns what differs between two revisions, from the rollbacks to each of them.
std::vector<key_change> diff_by_durable_history(cluster& in, const std::string& what, std::uint64_t from,
                                                std::optional<std::uint64_t> to) {
  skipped_keys skipped{.only_secrets = true}, later{.only_secrets = true};
  std::map<std::string, key_change> found;
  for (key_change& c : plan_partial_rollback(in, what, from, skipped))
    found[c.key] = {c.key, std::move(c.after), std::move(c.before), 0, {c.before_revision}};
  for (key_change& c : to ? plan_partial_rollback(in, what, *to, later) : plan()) {
    key_change& both = found.try_emplace(c.key, key_change{c.key, c.before}).first->second;
    both.after = std::move(c.after);
    both.made = {};
  }
  std::vector<key_change> changes;
  for (auto& [key, c] : found) {
    if (c.before == c.after) continue;
    if (c.made.revision != 0)
      if (const std::optional<item> now = in.get(key); now && now->written.revision == c.made.revision)
        c.made = now->written;
    changes.push_back(std::move(c));
  }
  for (const std::string& key : skipped.secrets)
    tell(fmt::format("the secret {} has changed after revision {}", word(key), from));
  return changes;
}

}  // namespace

void run_history(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  const std::optional<std::uint64_t> limit = asked.number("limit");
  cluster in(asked);
  require_config_history(in, asked, key);
  if (asked.has("purge")) return purge_history(in, asked, key);
  const bool durable = in.is_upgraded();
  const std::string directory = key.ends_with('/') ? key : key + '/';
  const auto has_erased_keys = [&] {
    const result<control::key_names> erased = in.ask(control::list_erased{directory});
    return erased && !erased->keys.empty();
  };
  if (durable && key == directory && (in.has_keys_below(directory) || has_erased_keys()))
    return show_directory_history(in, asked, key);
  std::vector<key_change> changes;
  try {
    changes = in.history(key);
  } catch (const command_error& error) {
    if (error.code() == exit_code::no)
      throw command_error(
          exit_code::no,
          fmt::format(
              "{}. `confman get {} --json` shows who last wrote the key{}", error.what(), word(key),
              durable ? "" : ", and `confman upgrade` enables a durable history without that option"));
    // The library refuses a directory in the words of its functions; below it is told in those of commands.
    if (error.code() != exit_code::usage || !key.ends_with('/')) throw;
  }
  const std::uint64_t oldest = in.oldest_revision();
  // The key itself remembers its last write, however long ago that was.
  const std::optional<item> now = changes.empty() ? in.get(key) : std::nullopt;
  if (now) changes.push_back({key, std::nullopt, now->value, 0, now->written});
  if (changes.empty()) {
    if (durable && (key == directory || in.has_keys_below(directory)))
      return show_directory_history(in, asked, directory);
    throw command_error(
        exit_code::no,
        in.has_keys_below(directory)
            ? fmt::format("`confman history` takes one key; for a directory, use `confman diff {}`",
                          word(directory))
            : fmt::format("the key {} has not existed at any time since revision {}", word(key), oldest));
  }
  if (!changes.back().after && !asked.has("json")) mention_directory(in, key);
  keep_newest(changes, limit);
  print(history_view(history_to_show(in, key, std::move(changes)), oldest, asked.has("json")));
  if (oldest > 1 && !durable && !asked.has("json"))
    tell(fmt::format("the member's history holds only the changes after revision {}", oldest));
}

void run_diff(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  const auto given = [&](std::size_t index, std::string_view name) {
    return index < asked.arguments.size() ? std::optional(checked_number(asked.arguments[index], name))
                                          : std::nullopt;
  };
  const std::optional<std::uint64_t> given_from = given(1, "FROM"), given_to = given(2, "TO");
  cluster in(asked);
  require_config_history(in, asked, key);
  std::uint64_t from = 0, to = 0;
  std::vector<key_change> changes;
  // Writes evict the oldest revisions meanwhile, so each retry leaves out a further quarter of the history.
  for (std::uint64_t quarters = 0;; ++quarters) {
    to = given_to ? *given_to : in.revision(key);
    from = given_from ? *given_from : std::min(in.oldest_revision(), to);
    from += (to - from) / 4 * quarters;
    auto found = unless(errc::compacted, [&] { return in.diff(key, from, to); });
    if (!found && given_from && in.is_upgraded()) found = diff_by_durable_history(in, key, from, given_to);
    if (!found && (given_from || quarters == 3)) throw command_error(found.error());
    if (!found) continue;
    changes = *std::move(found);
    break;
  }
  changes = read_secrets(in, key).marked(std::move(changes));
  print(diff_view(changes, from, to, asked.has("json")));
  if (changes.empty()) mention_directory(in, key);
  if (!given_from && from == to)
    tell(
        fmt::format("nothing was compared, because the member's in-memory history has no revision before {}. "
                    "Specify FROM; `confman history {}` lists the revisions",
                    to, word(key)));
  else if (!asked.has("json") && (changes.empty() || !given_from))
    tell(fmt::format("{} between revisions {} and {}",
                     changes.empty() ? "nothing differs" : "these keys differ", from, to));
}

void run_rollback(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  const std::uint64_t revision = checked_number(asked.arguments[1], "REVISION");
  cluster in(asked);
  require_config_history(in, asked, key);
  invocation explained = asked;
  explained.flags.emplace("comment", fmt::format("rollback to revision {}", revision));
  writer out(in, explained);
  out.checks().guard_against_rollouts(
      [&](const std::string& other) { return key.ends_with('/') ? other.starts_with(key) : other == key; });
  skipped_keys skipped;
  result<plan> whole = asked.has("partial")
                           ? plan_partial_rollback(in, key, revision, skipped)
                           : unless(errc::compacted, [&] { return plan_rollback_to(in, key, revision); });
  if (!whole) {
    const bool has_remedy = key.ends_with('/') && in.ask(control::list_erased{key});
    throw command_error(
        failure(whole.error().code,
                whole.error().what +
                    (has_remedy ? ". --partial restores those keys that the history still has" : "")));
  }
  for (const std::string& secret : skipped.secrets)
    tell(fmt::format("confman: the secret {} keeps its present value", word(secret)));
  for (const std::string& lost : skipped.lost)
    tell(fmt::format("confman: {} stays as it is, because the history lacks its earlier value", word(lost)));
  plan changes = *std::move(whole);
  if (changes.empty() && !key.ends_with('/') && !in.get(key))
    throw command_error(
        exit_code::no,
        fmt::format("there is no key {}, either now or at the requested revision; for a directory, write {}",
                    word(key), word(key + '/')));
  // The durable history cannot list the layouts of a revision, so the current ones then remain.
  const std::string directory = key.substr(0, key.rfind('/') + 1);
  auto kept = unless(errc::compacted, [&] { return layouts_at(in, directory, revision); });
  layout_source past = kept ? *std::move(kept) : layout_source{directory};
  if (!key.ends_with('/')) past.only_key = key;
  layout_update update(in, std::move(past));
  const bool unchanged = changes.empty();
  out.propose(std::move(changes), &update);
  if (!unchanged || !asked.has("wait")) return;
  std::vector<std::string> keys{key};
  if (key.ends_with('/'))
    for (item& one : in.list({key}).items) keys.push_back(std::move(one.key));
  out.checks().report_unchanged(keys);
}

}  // namespace confman::cli
