// settings and the commands below it, fleet and upgrade.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "changes/catalogs.hpp"
#include "changes/fleet_views.hpp"
#include "commands.hpp"
#include "confman/detail/catalog/json_schema.hpp"
#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

catalog::entry read_catalog_file(const std::string& path) {
  if (path.empty()) wrong_usage("the name of the catalog file is empty");
  // A file that somebody has formatted is longer than the limit of a catalog, which the parser reports.
  const std::string text = read_input(path, 4 * detail::max_catalog_bytes);
  result<catalog::entry> parsed = catalog::parse_entry(without_mark(text));
  if (!parsed) wrong_usage(fmt::format("{}: {}", input_name(path), parsed.error().what));
  return *std::move(parsed);
}

std::string prefix_argument(const invocation& asked) {
  return asked.arguments.empty() ? "/" : checked_key(asked.arguments[0]);
}

[[noreturn]] void no_such_setting(const std::string& prefix) {
  throw command_error(exit_code::no,
                      fmt::format("no program declares a setting that begins with {}: `confman "
                                  "settings` lists all",
                                  word(prefix)));
}

void list_settings(const invocation& asked) {
  const std::string prefix = asked.has("schema") ? asked.directory(0) : prefix_argument(asked);
  const std::string program = asked.text("program");
  // An unset shell variable must not select all programs.
  if (asked.has("program") && program.empty())
    wrong_usage("--program is empty: name one, or leave the flag out");
  std::optional<cluster> in;
  std::vector<catalog::entry> catalogs;
  if (asked.has("catalog")) {
    catalogs.push_back(read_catalog_file(asked.text("catalog")));
    if (!program.empty() && catalogs[0].content->program != program) catalogs.clear();
  } else {
    require_upgrade(in.emplace(asked), "`confman settings`");
    catalogs = read_catalogs(*in, program);
  }
  if (catalogs.empty() && !program.empty())
    throw command_error(exit_code::no, "there is no catalog of the program " + word(program));
  const std::vector<setting_row> rows =
      setting_rows(catalogs, prefix, in ? read_secrets(*in, prefix) : secret_keys());
  if (rows.empty() && prefix != "/") no_such_setting(prefix);
  if (asked.has("schema"))
    print(catalog::json_schema(catalog::catalog_set(catalogs), prefix) + '\n');
  else
    print(settings_view(rows, in ? read_stored(*in, rows) : catalog::value_map(), asked.has("json")));
  if (catalogs.empty())
    tell("no program has published a catalog: set `process.program` in the options of your program");
}

catalog::verdict check_file_against(const invocation& asked, catalog::entry build) {
  invocation import = asked;
  import.arguments.erase(import.arguments.begin());
  const files::file_tree tree = keys_of_import(import, build.content->strict);
  std::vector<catalog::change> changes;
  changes.reserve(tree.entries.size());
  for (const files::file_entry& entry : tree.entries) changes.push_back({entry.key, entry.value});
  catalog::verdict found =
      catalog::check_changes(catalog::catalog_set({std::move(build)}), changes, catalog::value_map(),
                             {.allow_staged = true, .warnings = true});
  // A check that has looked at nothing must not pass for a success.
  if (found.declared.empty() && found.refusals.empty() && !changes.empty())
    found.refusals.push_back(
        {catalog::finding_kind::unknown_key, tree.entries[0].key,
         fmt::format(
             "the catalog declares none of the file's keys, such as {}: give the DIRECTORY into which "
             "the file is imported",
             word(tree.entries[0].key))});
  return found;
}

catalog::verdict check_cluster_against(const invocation& asked, catalog::entry build) {
  for (const std::string_view flag : split(asked.command->flags, ' '))
    if (asked.has(flag)) wrong_usage(fmt::format("--{} applies only to a FILE: leave it out", flag));
  cluster in(asked);
  // A refusal must not show a value that only the running programs declare as secret.
  const secret_keys secrets = read_secrets(in, "/");
  detail::program_catalog content = *build.content;
  for (detail::setting_declaration& d : content.settings) d.secret = d.secret || secrets.covers(d.key);
  build.content = std::make_shared<const detail::program_catalog>(std::move(content));
  std::vector<catalog::entry> others = read_catalogs(in);
  std::erase_if(others,
                [&](const catalog::entry& one) { return one.content->program == build.content->program; });
  if (const std::vector<std::string> unread = unread_keys(in, {build}, std::move(others)); !unread.empty())
    tell("confman: warning: in this build " + unread_text(unread));
  return check_stored_values(in, {std::move(build)});
}

void check_settings(const invocation& asked) {
  const bool of_file = asked.arguments.size() > 1;
  if (of_file && asked.arguments[0] == "-" && asked.arguments[1] == "-")
    wrong_usage("only one of CATALOG and FILE can be standard input");
  const catalog::entry build = read_catalog_file(asked.arguments[0]);
  const catalog::verdict found =
      of_file ? check_file_against(asked, build) : check_cluster_against(asked, build);
  const std::string title = build.content->title();
  print(verdict_view(found, asked.has("json")));
  if (!found.refusals.empty())
    throw command_error(exit_code::no,
                        fmt::format("{} does not accept {}", title,
                                    of_file ? input_name(asked.arguments[1]) : "the stored values"));
  if (!asked.has("json"))
    print(fmt::format("{} accepts the values of {}\n", title, counted(found.declared.size(), "setting")));
  if (found.needs_trial)
    tell("confman: only the running program can check some values fully, as with a `check` function");
}

void print_done(const invocation& asked, const std::string& text, std::uint64_t revision) {
  print(asked.has("json") ? json_line().number("revision", revision).finish()
                          : fmt::format("{}: revision {}\n", text, revision));
}

void add_settings(const invocation& asked) {
  const catalog::entry build = read_catalog_file(asked.arguments[0]);
  cluster in(asked);
  require_upgrade(in, "`confman settings add`");
  print_done(asked,
             fmt::format("stored the catalog of {}, with {}", build.content->title(),
                         counted(build.content->settings.size(), "setting")),
             value_of(in.ask(control::add_catalog{*build.json})).revision);
}

void forget_settings(const invocation& asked) {
  const control::forget_catalogs request{asked.arguments[0],
                                         asked.arguments.size() > 1 ? asked.arguments[1] : ""};
  // An unset shell variable must not select all versions.
  if (std::ranges::any_of(asked.arguments, &std::string::empty)) wrong_usage("PROGRAM or VERSION is empty");
  const std::string title =
      short_word(request.program) + (request.version.empty() ? "" : ' ' + short_word(request.version));
  cluster in(asked);
  require_upgrade(in, "`confman settings forget`");
  const result<control::done> done = in.ask(request);
  if (done.error().code == errc::bad_option) throw command_error(exit_code::no, done.error().what);
  if (value_of(done).revision == 0)
    throw command_error(exit_code::no,
                        fmt::format("there is no catalog of {}: see `confman settings catalogs`", title));
  print_done(asked, "erased the catalogs of " + title, done->revision);
}

// Returns the answer of ask() once it covers all processes, or else with a warning. A person gets an
// incomplete answer at once.
template <class Ask>
auto about_all_processes(const invocation& asked, const Ask& ask, bool may_be_incomplete = true) {
  const bool waits = !may_be_incomplete || !prints_to_terminal() || asked.has("json");
  auto got = value_of(when_complete(waits ? fleet_wait_of(asked) : std::chrono::milliseconds(), ask));
  if (!got.complete) tell(fmt::format("confman: warning: {}", incomplete_fleet));
  return got;
}

key_processes processes_of(cluster& in, const std::string& key) {
  key_processes all{key};
  for (bool more = true; more;) {
    const std::uint64_t last = all.processes.empty() ? 0 : all.processes.back().status.row.id;
    control::process_page page = value_of(in.ask(control::list_processes{key, last}));
    more = page.truncated && !page.processes.empty();
    std::ranges::move(page.processes, std::back_inserter(all.processes));
  }
  return all;
}

}  // namespace

void run_settings(const invocation& asked) {
  if (asked.is("settings")) return list_settings(asked);
  if (asked.is("settings check")) return check_settings(asked);
  if (asked.is("settings add")) return add_settings(asked);
  if (asked.is("settings forget")) return forget_settings(asked);
  cluster in(asked);
  require_upgrade(in, "`confman settings catalogs`");
  const auto list = [&] { return in.ask(control::list_catalogs{}); };
  print(catalogs_view(about_all_processes(asked, list).catalogs, asked.has("json")));
}

void run_fleet(const invocation& asked) {
  const std::string prefix = prefix_argument(asked);
  const bool json = asked.has("json");
  cluster in(asked);
  require_upgrade(in, "`confman fleet`");
  const auto ask = [&] { return summarize(in, {.prefix = prefix}); };
  control::fleet_summary fleet = about_all_processes(asked, ask);
  // The setting's catalog may not be stored yet.
  if (fleet.keys.empty() && prefix != "/" && !fleet.complete && prints_to_terminal())
    fleet = about_all_processes(asked, ask, false);
  if (asked.has("all") && asked.arguments.empty()) return print(processes_view({processes_of(in, "")}, json));
  if (fleet.keys.empty() && prefix != "/") no_such_setting(prefix);
  if (std::ranges::count(fleet.keys, prefix, &control::key_usage::key) != 0)
    std::erase_if(fleet.keys, [&](const control::key_usage& usage) { return usage.key != prefix; });
  if (!asked.has("all")) return print(fleet_view(fleet, json));
  std::vector<key_processes> lists;
  lists.reserve(fleet.keys.size());
  for (const control::key_usage& usage : fleet.keys) lists.push_back(processes_of(in, usage.key));
  print(processes_view(lists, json));
}

void run_upgrade(const invocation& asked) {
  cluster in(asked);
  const survey all = in.ask_members();
  std::optional<std::uint64_t> revision;
  if (const std::vector<std::string> old = members_too_old(all); !old.empty())
    throw command_error(
        exit_code::no,
        fmt::format(
            "{} still {} release 0.2.0, so nothing was changed: restart each with confman 0.3 or later, "
            "and run this command again",
            listed(old), old.size() == 1 ? "runs" : "run"));
  if (!is_upgraded(all)) {
    confirm(asked,
            "This will enable catalogs, rollouts and durable history. It can't be undone: no member can be "
            "downgraded to release 0.2.0 afterwards, and that release can't restore new backups. Continue?");
    revision = value_of(in.ask(control::upgrade{})).revision;
    // This answer waits until the member has heard from all processes. The leader stores their catalogs
    // meanwhile, so the next write is validated.
    if (!in.ask(control::summarize_fleet{.keys = {"/"}, .revision = *revision}))
      tell("confman: warning: some catalogs may not be stored yet: see `confman settings catalogs`");
  }
  if (asked.has("json")) return print(json_line().number("revision", revision).finish());
  if (!revision) return tell("there is nothing to change: the cluster is already upgraded");
  print_done(asked, "upgraded the cluster", *revision);
}

}  // namespace confman::cli
