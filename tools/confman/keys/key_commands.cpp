// get, put, erase, ls, tree and txn.
#include <fmt/format.h>

#include "changes/catalogs.hpp"
#include "commands.hpp"
#include "confman/api/map/limits.hpp"
#include "exit_code.hpp"
#include "hosts/space_hints.hpp"
#include "hosts/spaces.hpp"
#include "keys/txn_text.hpp"
#include "keys/writer.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

// `command`: what to type for the directory of that name, if there is one.
[[noreturn]] void no_such_key(cluster& in, const invocation& asked, const std::string& key,
                              std::string_view command) {
  const std::string directory = key.ends_with('/') ? key : key + '/';
  std::string text = "there is no key " + word(key);
  if (in.has_keys_below(directory))
    text += fmt::format("{}, but there are keys below it: try `confman {} {}{}`", in_which_space(in), command,
                        word(directory), space_flag(asked));
  else
    text += where_missing(in, key);
  throw command_error(exit_code::no, text);
}

void write_and_print(cluster& to, const invocation& asked, const std::string& key,
                     const std::optional<std::string>& value) {
  const std::optional<std::uint64_t> expected = asked.number("if-revision");
  writer out(to, asked);
  transaction t;
  if (expected) t.expect(key, *expected);
  value ? t.put(key, *value) : t.erase(key);
  out.checks().check(t);
  if (out.checks().rolls_out()) {
    if (!value && !to.get(key)) no_such_key(to, asked, key, "erase");
    out.add_note(t);
    return out.checks().roll_out(t);
  }
  const written done = out.write(key, value, expected);
  if (done.error.code == errc::compare_failed) {
    const std::optional<item> now = to.get(key);
    throw command_error(
        exit_code::no,
        fmt::format("{} {}{}, so the condition --if-revision {} failed. Nothing was changed", word(key),
                    now ? fmt::format("is at revision {}", now->written.revision) : "doesn't exist",
                    in_which_space(to), *expected));
  }
  if (exit_code_of(done.error.code) == exit_code::unknown)
    throw command_error(exit_code::unknown,
                        fmt::format("{}. `confman get {} --json{}` shows who last wrote the key",
                                    done.error.what, word(key), space_flag(asked)));
  throw_if_refused(done.error);
  require_success(done.error);
  if (!value && !done.existed) no_such_key(to, asked, key, "erase");
  const std::optional<std::uint32_t> partition = to.partition_of(key);
  out.checks().report(done.revision, revision_text(done.revision, partition) + '\n', [&](json_line& json) {
    json.bytes("key", key).number("revision", done.revision);
    if (partition) json.number("partition", *partition);
  });
  mention_config_space(to, asked, key);
}

// `revision` is 0 if there is no such key.
void require_expected_revision(const invocation& asked, const std::string& key, std::uint64_t revision) {
  if (asked.number("if-revision").value_or(revision) == revision) return;
  throw command_error(
      exit_code::no,
      fmt::format("{} {}, so the condition --if-revision would fail", word(key),
                  revision != 0 ? fmt::format("is at revision {}", revision) : "doesn't exist"));
}

void propose_put(cluster& to, const invocation& asked, const std::string& key, const std::string& value) {
  writer out(to, asked);
  key_change change{key, std::nullopt, value};
  // A role may be allowed to write a key but not to read it.
  if (const auto now = unless(errc::not_allowed, [&] { return to.get(key); })) {
    if (const std::optional<item>& there = *now) {
      change.before = there->value;
      change.before_revision = there->written.revision;
    }
    require_expected_revision(asked, key, change.before_revision);
  }
  out.propose({std::move(change)}, nullptr);
}

// Checking the syntax needs no cluster, so a script may do that where none can be reached.
void show_txn(const invocation& asked, const transaction& t) {
  invocation impatient = asked;
  impatient.waits_for_cluster = asked.has("stages") || asked.has("wait");
  cluster in(impatient);
  secret_keys secrets;
  if (const result<bool> reached = attempt([&] { return in.is_upgraded(); });
      reached || impatient.waits_for_cluster) {
    require_success(reached.error());
    gate(in, asked).check(t);
    secrets = read_secrets(in, "/");
  } else {
    tell("confman: only the syntax was checked, and not the values: " + reached.error().what);
  }
  const std::string lines = secrets.masked(t).describe();
  print(asked.has("json") ? json_line().text("transaction", lines).finish() : lines);
}

// The line of a failed expectation may have the value of a secret.
[[noreturn]] void refuse_txn(cluster& in, const invocation& asked, const std::string& path,
                             const txn_text::line& failed, const std::string& key) {
  const result<secret_keys> secrets = attempt([&] { return read_secrets(in, key); });
  const std::string condition =
      secrets && !secrets->covers(key) ? '`' + failed.text + '`' : "on " + word(key);
  mention_config_space(in, asked, key);
  throw command_error(exit_code::no,
                      fmt::format("{}:{}: the condition {} failed{}. Nothing was changed", input_name(path),
                                  failed.number, condition, in_which_space(in)));
}

// `echo` ends its output with a newline. Text of several lines is a document, which usually should end so.
void mention_final_newline(const std::string& key, std::string_view value) {
  if (value.empty() || value.find('\n') != value.size() - 1 || !is_utf8(value)) return;
  tell(
      fmt::format("confman: the value of {0} ends in a newline, which a string setting keeps. To leave it "
                  "out, write `confman put {1} VALUE`, or use `printf %s` instead of `echo`",
                  word(key), shell_word(key)));
}

// A script that erases "/$NAME" names the root if the variable is unset.
void refuse_erase_of_root(cluster& in, const invocation& asked) {
  if (asked.has("force")) return;
  if (const std::optional<std::string> setting = declared_settings(in).find_strict({"/"}))
    throw command_error(exit_code::no,
                        fmt::format("erasing / would reset every setting to its default, such as {}. Nothing "
                                    "was changed: name a directory, or add --force",
                                    word(*setting)));
}

bool erases_root(const transaction& t) {
  const std::string items = t.encoded();
  detail::transaction_reader reader(items);
  for (detail::transaction_item one; reader.next(one);)
    if (one.kind == detail::item_kind::erase_below && one.key == "/") return true;
  return false;
}

// The root is there even if it is empty; other directories are only where keys are.
key_list list_directory(cluster& in, const invocation& asked, bool values, bool one_level) {
  const std::string directory = asked.directory(0);
  key_list all = in.list({directory, values, one_level});
  if (!all.items.empty() || directory == "/") mention_config_space(in, asked, directory);
  if (!all.items.empty() || directory == "/") return all;
  const std::string& named = asked.arguments[0];
  if (std::optional<item> key = named == directory ? std::nullopt : in.get(named)) {
    if (asked.command->name == "ls") return {all.revision, {*std::move(key)}, all.position};
    throw command_error(exit_code::no,
                        fmt::format("{0} is a key, not a directory: read it with `confman get {0}{1}`",
                                    word(named), space_flag(asked)));
  }
  throw command_error(exit_code::no, "there are no keys below " + word(directory) + where_missing(in, named));
}

}  // namespace

void run_get(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  cluster in(asked);
  const std::optional<item> found = in.get(key);
  if (const auto revision = asked.number("revision"); revision && !found)
    throw command_error(exit_code::no,
                        fmt::format("there was no key {} at revision {}", word(key), *revision));
  if (!found) no_such_key(in, asked, key, "ls");
  if (asked.has("json")) return print(item_json(*found));
  print(found->value);
  if (prints_to_terminal() && !found->value.ends_with('\n')) print("\n");
}

void run_put(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  const bool given =
      asked.arguments.size() == 2 && (asked.arguments[1] != "-" || asked.dashes.value_or(2) < 2);
  if (asked.arguments.size() == 2 && asked.has("file")) wrong_usage("give a VALUE or --file, not both");
  if (asked.arguments.size() == 1 && !asked.has("file") && !asked.dashes && key.find('=') != key.npos)
    wrong_usage(fmt::format(
        "separate the key and the value with a space, not with '=': `confman put KEY VALUE`. If the '=' is "
        "part of the key, write `confman put {0} -` to read the value from standard input",
        word(key)));
  cluster to(asked);
  const std::optional<std::string> value =
      given ? asked.arguments[1]
            : read_input(asked.has("file") ? asked.text("file") : "-", max_large_value_bytes);
  // `put KEY $UNSET` in a job without input must not empty the key.
  if (value->empty() && asked.arguments.size() == 1 && !asked.has("file"))
    wrong_usage(fmt::format(
        "VALUE is missing, and standard input is empty. For an empty value write `confman put {} ''`",
        word(key)));
  if (value->empty() && !given && !asked.has("force") && declared_settings(to).find_strict({key}))
    wrong_usage(
        fmt::format("{} is empty: the command that should have written it may have failed. For an empty "
                    "value write `confman put {} ''`",
                    input_name(asked.has("file") ? asked.text("file") : "-"), shell_word(key)));
  asked.has("dry-run") ? propose_put(to, asked, key, *value) : write_and_print(to, asked, key, value);
  if (!given && (!asked.has("file") || asked.text("file") == "-")) mention_final_newline(key, *value);
}

void run_erase(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  const bool directory = key.ends_with('/') && !asked.has("exact");
  if (directory && asked.has("if-revision")) wrong_usage("--if-revision is for one key, not for a directory");
  if (asked.number("if-revision") == 0u)
    wrong_usage("--if-revision 0 requires that the key doesn't exist, so there would be nothing to erase");
  cluster in(asked);
  if (!directory && !asked.has("dry-run")) return write_and_print(in, asked, key, std::nullopt);
  writer out(in, asked);
  if (directory)
    out.checks().guard_against_rollouts([&](const std::string& other) { return other.starts_with(key); });
  std::vector<item> found;
  if (directory)
    found = in.list({key}).items;
  else if (const std::optional<item> one = in.get(key))
    found = {*one};
  else
    no_such_key(in, asked, key, "erase");
  if (directory && key == "/") refuse_erase_of_root(in, asked);
  layout_update update(in, {key, {}, true});
  // A file that has only nulls and empty maps leaves a layout without keys.
  if (found.empty() && !update.plan_after({}).differs)
    throw command_error(exit_code::no, "there are no keys below " + word(key) + where_missing(in, key));
  mention_config_space(in, asked, key);
  if (!directory) require_expected_revision(asked, key, found[0].written.revision);
  plan changes = plan_erase(found);
  if (changes.size() != found.size())
    tell(
        fmt::format("confman: leaving out {}: locks and ephemeral keys are erased only when their lease ends",
                    counted(found.size() - changes.size(), "key")));
  out.propose(std::move(changes), directory ? &update : nullptr);
}

void run_ls(const invocation& asked) {
  cluster in(asked);
  const key_list all = list_directory(in, asked, false, !asked.has("recursive"));
  print(asked.has("json") ? listing_json(all, false) : listing_text(all, asked.has("long")));
}

void run_tree(const invocation& asked) {
  const bool values = !asked.has("keys-only");
  cluster in(asked);
  key_list all = list_directory(in, asked, values, false);
  const bool json = asked.has("json");
  const secret_keys secrets =
      !values ? secret_keys() : (json ? read_strict_secrets : read_secrets)(in, asked.directory(0));
  for (item& one : all.items)
    if ((one.secret = secrets.covers(one.key))) one.value = hidden_value;
  print(json ? listing_json(all, values) : tree_text(all, asked.directory(0), values));
}

void run_txn(const invocation& asked) {
  const std::string path = asked.arguments.empty() ? "-" : asked.arguments[0];
  cluster in(asked);
  writer out(in, asked);
  // An escaped byte takes four.
  txn_text parsed = value_of(parse_txn(read_input(path, 4 * max_transaction_bytes), input_name(path)));
  if (asked.has("dry-run")) return show_txn(asked, parsed.all);
  if (erases_root(parsed.all)) refuse_erase_of_root(in, asked);
  out.add_note(parsed.all);
  out.checks().check(parsed.all);
  if (out.checks().rolls_out()) return out.checks().roll_out(parsed.all);
  failure error;
  const committed done = in.commit(parsed.all, error);
  const txn_text::line* const failed =
      done.failed && *done.failed < parsed.expectations.size() ? &parsed.expectations[*done.failed] : nullptr;
  if (error.code == errc::compare_failed && failed) refuse_txn(in, asked, path, *failed, done.failed_key);
  throw_if_refused(error);
  require_success(error);
  if (failed && !asked.has("json"))
    tell(fmt::format("the condition on line {} failed, so `otherwise` branch {} was applied", failed->number,
                     done.branch));
  const auto add_json = [&](json_line& json) {
    json.number("revision", done.revision != 0 ? std::optional(done.revision) : std::nullopt);
    if (in.on_partitions()) json.number("partition", done.partition);
    json.number("branch", done.branch);
    json.number("failed_line", failed ? std::optional(failed->number) : std::nullopt);
  };
  const std::string text = in.on_partitions() && !done.partition
                               ? "committed in several partitions"
                               : revision_text(done.revision, done.partition);
  out.checks().report(done.revision, text + '\n', add_json, done.branch);
}

}  // namespace confman::cli
