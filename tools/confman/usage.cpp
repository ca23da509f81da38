#include "usage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "text.hpp"

namespace confman::cli {
namespace {

constexpr std::string_view common_flags = "address cluster timeout ca cert key json help";

// clang-format off
constexpr flag_usage flags[] = {
    {"address", 'a', "HOST:PORT,...", "CONFMAN_ADDRESS", "members to ask; default 127.0.0.1:7401"},
    {"cluster", 0, "NAME", "CONFMAN_CLUSTER", "talk only to the cluster of this name"},
    {"timeout", 0, "TIME", "CONFMAN_TIMEOUT", "for each request, such as 500ms or 1m; default 10s"},
    {"ca", 0, "FILE", "CONFMAN_CA", "TLS: the certificate of the cluster's authority"},
    {"cert", 0, "FILE", "CONFMAN_CERT", "TLS: your certificate"},
    {"key", 0, "FILE", "CONFMAN_KEY", "TLS: its private key"},
    {"json", 0, "", "", "print JSON, for scripts"},
    {"help", 'h', "", "", "explain, with examples"},
    {"version", 0, "", "", "print the version"},
    {"comment", 'm', "TEXT", "", "why; history shows it"},
    {"actor", 0, "NAME", "CONFMAN_ACTOR", "who; default user@host"},
    {"no-note", 0, "", "", "write without who and why, and so without a transaction"},
    {"yes", 'y', "", "", "don't ask"},
    {"dry-run", 'n', "", "", "show what would change, and change nothing"},
    {"revision", 0, "REVISION", "", "as it was at that revision"},
    {"if-revision", 0, "REVISION", "", "only if the key was last written at that revision; 0: if it is new"},
    {"stale", 0, "", "", "as the member knows it, even without a leader; may be out of date"},
    {"file", 'f', "FILE", "", "take the value from this file"},
    {"exact", 0, "", "", "it is one key, although it ends with a /"},
    {"long", 'l', "", "", "with size, revision, time and actor"},
    {"recursive", 'r', "", "", "all keys below, not one level"},
    {"keys-only", 0, "", "", "without values"},
    {"after", 0, "REVISION", "", "begin behind that revision, not now"},
    {"count", 0, "NUMBER", "", "end after so many changes"},
    {"limit", 0, "NUMBER", "", "only so many of the newest"},
    {"format", 0, "FORMAT", "", "dump, json, yaml, toml, env, properties, ini or directory"},
    {"encoding", 0, "NAME", "", "of a file that isn't UTF-8, such as windows-1252"},
    {"prune", 0, "", "", "also erase the directory's keys that the file lacks"},
    {"output", 'o', "FILE", "", "write this file, in the format that its name tells"},
    {"wait", 0, "TIME", "", "wait so long at most; 0: not at all"},
    {"ttl", 0, "TIME", "", "others get the lock after so long a silence of this process; default 10s"},
    {"learner", 0, "", "", "without a vote"},
    {"priority", 0, "NUMBER", "", "0 to 255; the voter with the highest should lead; default 1"},
    {"force", 0, "", "", "even if members don't answer afterwards"},
    {"skip", 0, "CHECK,...", "", "leave these checks out"},
};

const std::vector<command_usage> commands = {
    {"get", "KEY", "revision stale", "print a key's value",
     "Writes the exact bytes. On a terminal it escapes control characters and ends the line.",
     "get /billing/timeout\nget /billing/logo > logo.png\nget /billing/timeout --revision 1200 --json"},
    {"put", "KEY [VALUE]", "file if-revision comment actor no-note", "write a key",
     "Without a VALUE, or with -, it reads standard input. A value that begins with - goes after --.",
     "put /billing/timeout 400ms -m 'ticket 4711'\nput /billing/logo --file logo.png\n"
     "put /billing/timeout 1s --if-revision 1200"},
    {"erase", "KEY", "if-revision exact yes dry-run comment actor no-note", "erase a key, or a directory/",
     "With a final / it erases all keys below, after saying how many they are and asking.",
     "erase /billing/old\nerase /staging/ --dry-run\nerase /staging/ --yes"},
    {"ls", "[DIRECTORY]", "long recursive revision stale", "list a directory", "",
     "ls\nls /billing/ --long\nls /billing/ --recursive --json"},
    {"tree", "[DIRECTORY]", "keys-only revision stale", "show keys and values as a tree", "",
     "tree /billing/"},
    {"watch", "KEY...", "after count keys-only", "print changes as they come",
     "With a final / it watches all keys below. It goes on through another member if one fails.",
     "watch /billing/\nwatch /billing/timeout --count 1\nwatch / --after 1200 --json"},
    {"history", "KEY", "limit", "show who changed a key, when and why",
     "Oldest first, as far back as the member remembers. For a directory, see diff.",
     "history /billing/timeout\nhistory /billing/timeout --limit 5 --json"},
    {"diff", "KEY [FROM] [TO]", "", "show what differs between two revisions",
     "Of a key, or with a final / of a directory. FROM is by default the oldest revision that the member\n"
     "remembers, and TO is now.",
     "diff /billing/ 1200\ndiff / 1200 1300 --json"},
    {"rollback", "KEY REVISION", "yes dry-run comment actor", "give a key or a directory/ its earlier values",
     "Shows what would change, and asks. Keys that weren't there at that revision are erased.",
     "rollback /billing/timeout 1200 --dry-run\nrollback /billing/ 1200 -m 'undo ticket 4711' --yes"},
    {"import", "FILE [DIRECTORY]", "format encoding prune yes dry-run comment actor", "write a file's keys",
     "Shows what would change, and asks. FILE may be a folder, or - for standard input. The keys go below\n"
     "DIRECTORY; without one a dump's go where they came from, and others below /.",
     "import app.yaml /prod/ --dry-run\nimport app.yaml /prod/ --prune --yes\n"
     "export /prod/ | confman import - /staging/ --yes"},
    {"export", "[DIRECTORY]", "output format revision stale", "write a directory's keys to a file",
     "A dump, the default, holds every key and value. The other formats refuse what they can't hold.",
     "export /prod/ > prod.dump\nexport /prod/ --output app.yaml\nexport /prod/ --format toml"},
    {"txn", "[FILE]", "dry-run comment actor", "change several keys together, or none",
     "Reads these lines from FILE or standard input:\n"
     "  expect KEY revision NUMBER     put KEY VALUE\n"
     "  expect KEY value VALUE         erase KEY\n"
     "  expect KEY present             erase-below DIRECTORY/\n"
     "  expect KEY absent              otherwise\n"
     "Words with spaces stand in quotes. Double quotes know \\n, \\r, \\t, \\\", \\\\ and \\xNN.\n"
     "What follows `otherwise` is tried if an expectation before it doesn't hold. # begins a comment.",
     "txn change.txn -m 'new rates'\ntxn --dry-run < change.txn"},
    {"lock", "KEY [COMMAND...]", "wait ttl actor", "run a command while nobody else has the lock",
     "The command follows --. It finds the fence in CONFMAN_FENCE, gets the signals that confman gets, and\n"
     "gives confman its exit status. It is ended before the lock can be lost.\n"
     "Without --wait it waits for ever. Without a command confman says who has the lock.",
     "lock /locks/migrate -- ./migrate.sh --all\nlock /locks/nightly --wait 0 -- make report\n"
     "lock /locks/migrate"},
    {"status", "", "", "show all members, and say what is wrong", "",
     "status\nstatus -a 10.0.0.1:7401 --json"},
    {"members", "", "", "list or change the members", "", "members\nmembers add 4 10.0.0.4:7401"},
    {"members add", "ID ADDRESS", "learner priority force", "add a member",
     "Start it first. It votes when it has caught up, and is a learner until then.",
     "members add 4 10.0.0.4:7401\nmembers add 5 10.0.1.5:7401 --learner"},
    {"members remove", "ID", "yes force", "remove a member, running or not", "Asks first.",
     "members remove 2\nmembers remove 2 --yes"},
    {"members promote", "ID", "force", "give a learner a vote", "", "members promote 5"},
    {"members demote", "ID", "force", "make a voter a learner", "", "members demote 5"},
    {"members address", "ID ADDRESS", "force", "say where a member is now", "",
     "members address 2 10.0.0.12:7401"},
    {"members priority", "ID NUMBER", "", "set a member's priority",
     "0 to 255. Of the voters that have caught up, one with the highest should lead.",
     "members priority 1 10"},
    {"leader", "[ID]", "", "show the leader, or hand over",
     "With an ID that member takes over; with `any`, the best of the others.",
     "leader\nleader 2\nleader any"},
    {"backup", "FILE", "stale", "write the whole state to a new file on this machine",
     "The file is verified, and only you can read it. A new cluster can be restored from it.\n"
     "It has all that the leader had when the command began.",
     "backup billing-$(date +%F).backup"},
    {"check", "[FILE]", "skip wait", "check the cluster, or a backup; exit code 1 if something is wrong",
     "The checks: leader, answers, spare, members, lag, states, disk, bounds, certificates, versions.\n"
     "With --wait it asks again until nothing is wrong.",
     "check\ncheck --wait 2m\ncheck --skip spare,versions --json\ncheck billing.backup"},
    {"completion", "SHELL", "", "print the completion for bash, zsh or fish", "",
     "completion bash > ~/.local/share/bash-completion/completions/confman\n"
     "completion zsh > \"${fpath[1]}/_confman\"\ncompletion fish > ~/.config/fish/completions/confman.fish"},
};

// What other tools call the commands.
constexpr std::pair<std::string_view, std::string_view> other_names[] = {
    {"set", "put"}, {"write", "put"}, {"del", "erase"}, {"delete", "erase"}, {"rm", "erase"},
    {"remove", "erase"}, {"list", "ls"}, {"keys", "ls"}, {"cat", "get"}, {"read", "get"}, {"log", "history"},
    {"revert", "rollback"}, {"undo", "rollback"}, {"snapshot", "backup"}, {"health", "check"},
    {"dump", "export"}, {"load", "import"}, {"transaction", "txn"}, {"info", "status"}, {"rm", "remove"},
    {"delete", "remove"}, {"del", "remove"}, {"update", "address"}};
// clang-format on

std::vector<const flag_usage*> flags_named(std::string_view names) {
  std::vector<const flag_usage*> found;
  for (const std::string_view name : split(names, ' ')) found.push_back(find_flag("--" + std::string(name)));
  return found;
}

std::string flags_help(std::string_view names) {
  table rows;
  for (const flag_usage* f : flags_named(names))
    rows.push_back(
        {fmt::format("{}--{} {}", f->letter ? fmt::format("-{}, ", f->letter) : "    ", f->name, f->value),
         std::string(f->help) + (f->variable.empty() ? "" : fmt::format(" [{}]", f->variable))});
  return aligned(rows, "  ");
}

std::string commands_help(std::string_view parent) {
  table rows;
  for (const std::string_view name : commands_below(parent)) {
    const command_usage& c =
        *find_command(parent.empty() ? std::string(name) : fmt::format("{} {}", parent, name));
    rows.push_back({fmt::format("{} {}", c.name, c.arguments), std::string(c.summary)});
  }
  return aligned(rows, "  ");
}

}  // namespace

std::size_t command_usage::least_arguments() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(split(arguments, ' '), [](std::string_view a) { return a[0] != '['; }));
}

std::size_t command_usage::most_arguments() const {
  const bool repeated = arguments.find("...") != std::string_view::npos;
  return repeated ? std::numeric_limits<std::size_t>::max() : split(arguments, ' ').size();
}

std::string_view command_usage::argument(std::size_t index) const {
  if (index >= most_arguments()) return {};
  const std::vector<std::string_view> all = split(arguments, ' ');
  std::string_view one = all[std::min(index, all.size() - 1)];
  if (one[0] == '[') one.remove_prefix(1);
  return one.substr(0, one.find_first_of(".]"));
}

std::vector<const flag_usage*> command_usage::all_flags() const {
  return flags_named(fmt::format("{} {}", flags, common_flags));
}

const std::vector<command_usage>& all_commands() {
  return commands;
}

const command_usage* find_command(std::string_view name) {
  for (const command_usage& c : commands)
    if (c.name == name) return &c;
  return nullptr;
}

const flag_usage* find_flag(std::string_view spelled) {
  for (const flag_usage& f : flags) {
    if (spelled.starts_with("--") && spelled.substr(2) == f.name) return &f;
    if (spelled.size() == 2 && spelled[0] == '-' && spelled[1] == f.letter) return &f;
  }
  return nullptr;
}

std::vector<std::string_view> commands_below(std::string_view parent) {
  std::vector<std::string_view> names;
  for (const command_usage& c : commands) {
    const std::vector<std::string_view> words = split(c.name, ' ');
    if (words.size() == 1 ? parent.empty() : words[0] == parent) names.push_back(words.back());
  }
  return names;
}

std::string_view meant_command(std::string_view parent, std::string_view typed) {
  const std::vector<std::string_view> names = commands_below(parent);
  std::string lower(typed);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  for (const auto& [theirs, ours] : other_names)
    if (lower == theirs && std::find(names.begin(), names.end(), ours) != names.end()) return ours;
  return nearest(lower, names);
}

std::string help_text(const command_usage* command) {
  if (!command)
    return fmt::format(
        "confman reads, writes and operates the cluster of any program that embeds the confman library.\n\n"
        "Usage: confman COMMAND [ARGUMENTS] [FLAGS]\n\nCommands:\n{}\n"
        "Flags of all commands; a flag wins over its [variable]:\n{}\n"
        "Exit codes: 0 done; 1 the answer is no; 2 wrong usage; 3 certainly not done, retry;\n"
        "            4 outcome unknown; 5 not allowed\n\n"
        "Examples:\n  export CONFMAN_ADDRESS=10.0.0.1:7401,10.0.0.2:7401\n  confman status\n"
        "  confman put /billing/timeout 400ms -m 'ticket 4711'\n  confman history --help\n",
        commands_help(""), flags_help(std::string(common_flags) + " version"));
  std::string text =
      fmt::format("confman {}: {}\n\nUsage: confman {} {}{}[FLAGS]\n", command->name, command->summary,
                  command->name, command->arguments, command->arguments.empty() ? "" : " ");
  if (!command->details.empty()) text += fmt::format("\n{}\n", command->details);
  if (!commands_below(command->name).empty()) text += "\nCommands:\n" + commands_help(command->name);
  if (!command->flags.empty()) text += "\nFlags:\n" + flags_help(command->flags);
  text += "\nFlags of all commands:\n" + flags_help(common_flags) + "\nExamples:\n";
  for (const std::string_view example : split(command->examples, '\n'))
    text += fmt::format("  confman {}\n", example);
  return text;
}

}  // namespace confman::cli
