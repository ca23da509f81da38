// confman, the command line: docs/reference/command-line.md.
#include <fmt/format.h>

#include <new>
#include <set>
#include <system_error>

#include "changes/catalogs.hpp"
#include "cluster/cluster.hpp"
#include "cluster/connection.hpp"
#include "commands.hpp"
#include "completion.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/base/secret_text.hpp"
#include "exit_code.hpp"
#include "system/child.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"
#include "text/wording.hpp"

namespace confman::cli {
namespace {

#if defined(CONFMAN_CLI_TLS)
constexpr std::string_view tls_support = "with TLS";
#else
constexpr std::string_view tls_support = "without TLS";
#endif

invocation parse(const std::vector<std::string>& words) {
  // Messages repeat arguments. Only the value of a key may be a secret, such as that of another cluster.
  const bool puts = std::ranges::count(words, "put") != 0;
  for (std::size_t i = 0; i < words.size(); ++i)
    if (detail::contains_secret(words[i]) && !(puts && i > 0 && words[i - 1].starts_with('/')))
      wrong_usage(
          "an argument contains a secret: put that into CONFMAN_SECRET, or into the file that "
          "CONFMAN_SECRET_FILE names");
  invocation asked = parse_arguments(words, environment_variable);
  if (asked.command && !asked.has("help") && !asked.is("secret") && !asked.is("completion"))
    use_environment(asked);
  return asked;
}

void run_completion(const invocation& asked) {
  const std::string_view script = completion_script(asked.arguments[0]);
  if (script.empty())
    wrong_usage("completion is available for bash, zsh and fish, not for " + excerpt(asked.arguments[0]));
  print(script);
}

// What the shells' scripts call.
void offer_completions(const std::vector<std::string>& words) {
  // Whatever hangs, be it a name server, the person at the prompt waits less than a second.
  exit_after(std::chrono::milliseconds(900));
  const auto asking = [](std::vector<std::string> flags) {
    flags.insert(flags.end(), {"ls", "--stale"});
    invocation quick = parse(flags);
    quick.waits_for_cluster = false;
    quick.chosen_members.clear();
    return quick;
  };
  completion_sources sources;
  sources.keys = [&](const std::vector<std::string>& flags, const std::string& begun) {
    std::set<std::string> keys;
    cluster in(asking(flags));
    const list_request level{.prefix = begun, .one_level = true, .limit = 2000};
    for (item& one : in.list(level).items) keys.insert(std::move(one.key));
    if (in.on_partitions()) return std::vector(keys.begin(), keys.end());
    // A setting has no key until somebody changes it.
    for (const setting_row& row : setting_rows(read_catalogs(in), begun, {})) {
      const std::size_t slash = row.declared.key.find('/', begun.size());
      keys.insert(row.declared.key.substr(0, slash == std::string::npos ? slash : slash + 1));
    }
    return std::vector(keys.begin(), keys.end());
  };
  sources.rollout_ids = [&](const std::vector<std::string>& flags) {
    std::vector<std::string> ids;
    for (const auto& one : value_of(cluster(asking(flags)).ask(control::list_rollouts{})).rollouts)
      ids.push_back(std::to_string(one.id));
    return ids;
  };
  sources.programs = [&](const std::vector<std::string>& flags) {
    std::set<std::string> names;
    cluster in(asking(flags));
    for (const control::catalog_summary& one : catalog_summaries(in)) names.insert(one.program);
    return std::vector(names.begin(), names.end());
  };
  sources.member_ids = [&](const std::vector<std::string>& flags) {
    std::vector<std::string> ids;
    for (const node_id id : cluster(asking(flags)).overview().members.ids())
      ids.push_back(std::to_string(id.value()));
    return ids;
  };
  const completions all = complete(words, sources);
  std::string lines = all.files ? "files\n" : "words\n";
  for (const std::string& w : all.words) lines += w + '\n';
  print(lines);
}

int run(const invocation& asked) {
  constexpr std::pair<std::string_view, void (*)(const invocation&)> commands[] = {
      {"get", run_get},           {"put", run_put},
      {"erase", run_erase},       {"ls", run_ls},
      {"tree", run_tree},         {"watch", run_watch},
      {"history", run_history},   {"diff", run_diff},
      {"rollback", run_rollback}, {"import", run_import},
      {"export", run_export},     {"txn", run_txn},
      {"status", run_status},     {"members", run_members},
      {"leader", run_leader},     {"backup", run_backup},
      {"check", run_check},       {"completion", run_completion},
      {"leases", run_leases},     {"unlock", run_unlock},
      {"settings", run_settings}, {"fleet", run_fleet},
      {"rollout", run_rollout},   {"upgrade", run_upgrade},
      {"hosts", run_hosts},       {"sync", run_sync},
      {"restore", run_restore},   {"recover", run_recover},
      {"secret", run_secret},     {"certificate", run_certificate},
      {"metrics", run_metrics},   {"ui", run_ui}};
  if (asked.has("version"))
    return print(fmt::format("confman {}, {}\n", CONFMAN_VERSION_STRING, tls_support)), 0;
  if (asked.has("help")) return print(help_text(asked.command)), 0;
  if (!asked.command) return tell(help_text(nullptr)), static_cast<int>(exit_code::usage);
  if (asked.command->name == "lock") return run_lock(asked);
  if (asked.command->name == "announce") return run_announce(asked);
  for (const auto& [name, function] : commands)
    if (name == split(asked.command->name, ' ').front()) function(asked);
  return 0;
}

// What a user of the command line can do about an error of the library.
std::string advice(std::error_code cause, const invocation& asked) {
  if (cause == errc::unreachable && !asked.unused_members.empty())
    return fmt::format(
        "{} is the default address. The server's options list other members, but a script may mean another "
        "cluster than those. To use them, set CONFMAN_ADDRESS={}",
        default_address, shell_word(asked.unused_members));
  if (cause == errc::unreachable && !asked.has("address"))
    return fmt::format(
        "{} is the default address, used because none was given: specify your members' addresses with "
        "--address or CONFMAN_ADDRESS",
        default_address);
  if (cause == errc::bad_frame)
    return "Is that an HTTP port? confman needs the port on which the members talk to each other, such as "
           "7401";
  if (cause == errc::tls_mismatch && has_secret(asked))
    return asked.dials_plain
               ? "The cluster has left the first stage of its move to TLS: unset CONFMAN_TLS_STAGE"
               : "For a cluster that uses plain text, unset CONFMAN_SECRET and CONFMAN_SECRET_FILE";
  if (cause == errc::tls_mismatch)
    return asked.has("cert")
               ? "For a cluster that uses plain text, leave out --ca, --cert and --key, and "
                 "unset their environment variables"
               : "Give --ca, --cert and --key, or set CONFMAN_CA, CONFMAN_CERT and CONFMAN_KEY. If the "
                 "cluster has a secret, set CONFMAN_SECRET or CONFMAN_SECRET_FILE instead";
  if (cause == errc::no_leader || cause == errc::timed_out) {
    const bool may_be_stale = asked.command && asked.command->flags.find("stale") != std::string_view::npos;
    return fmt::format("run `confman status` to find the cause{}",
                       may_be_stale ? ", or add --stale to read without a leader" : "");
  }
  return {};
}

int report(const command_error& error, const invocation& asked) {
  tell(fmt::format("confman: {}", error.what()));
  if (const std::string more = advice(error.cause(), asked); !more.empty()) tell(more);
  return static_cast<int>(error.code());
}

}  // namespace
}  // namespace confman::cli

int main(int argc, char** argv) {
  using namespace confman::cli;
  confman::detail::set_program_vocabulary(program_words);
  const std::vector<std::string> words = prepare_process(argc, argv);
  invocation asked;
  try {
    if (!words.empty() && words[0] == "__complete")
      return offer_completions({words.begin() + 1, words.end()}), 0;
    asked = parse(words);
    return run(asked);
  } catch (const interrupted& by) {
    return 128 + by.signal;
  } catch (const command_error& error) {
    return report(error, asked);
  } catch (const confman::failure_exception& error) {
    return report(command_error(confman::failure(error.code(), error.what())), asked);
  } catch (const std::bad_alloc&) {
    return report(
        command_error(
            exit_code::unknown,
            "out of memory: allow this command more memory, or give it a smaller file or directory"),
        asked);
  } catch (const std::system_error& error) {
    // A thread may fail to start at any point of the command, so the outcome is unknown.
    const bool lacks_threads = error.code() == std::errc::resource_unavailable_try_again;
    const std::string what = lacks_threads ? confman::detail::no_more_threads().what : error.what();
    return report(command_error(exit_code::unknown, what), asked);
  } catch (const std::exception& error) {
    return report(command_error(exit_code::unknown, error.what()), asked);
  }
}
