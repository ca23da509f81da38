#include "usage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "confman/detail/base/text.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

constexpr std::string_view common_flags =
    "address config cluster space timeout secret-file ca cert key json help";

// clang-format off
constexpr flag_usage flags[] = {
    {"address", 'a', "HOST:PORT,...", "CONFMAN_ADDRESS",
     "members to connect to; default 127.0.0.1:7401"},
    {"config", 0, "FILE", "", "take the members and credentials from the server's TOML file"},
    {"cluster", 0, "NAME", "CONFMAN_CLUSTER", "connect only to a cluster with this name"},
    {"space", 0, "NAME", "CONFMAN_SPACE",
     "keys of a partitioned cluster: partitioned (the default) or config"},
    {"timeout", 0, "TIME", "CONFMAN_TIMEOUT",
     "time limit for each request, such as 500ms or 1m; default 10s"},
    {"secret-file", 0, "FILE", "CONFMAN_SECRET_FILE",
     "TLS: the cluster's secret, which CONFMAN_SECRET can hold instead"},
    {"ca", 0, "FILE", "CONFMAN_CA", "TLS: the certificate of the cluster's CA"},
    {"cert", 0, "FILE", "CONFMAN_CERT", "TLS: your certificate"},
    {"key", 0, "FILE", "CONFMAN_KEY", "TLS: your certificate's private key"},
    {"json", 0, "", "", "print JSON, for scripts"},
    {"help", 'h', "", "", "show help and examples"},
    {"version", 0, "", "", "print the version"},
    {"comment", 'm', "TEXT", "", "reason for the change; `history` shows it"},
    {"actor", 0, "NAME", "CONFMAN_ACTOR", "name to record as the author or lock holder; default user@host"},
    {"no-note", 0, "", "", "record no actor or comment, and use no transaction"},
    {"yes", 'y', "", "", "don't ask for confirmation"},
    {"dry-run", 'n', "", "", "show what would change, and change nothing"},
    {"partial", 0, "", "", "skip secrets, and keys whose earlier values the history lacks"},
    {"revision", 0, "REVISION", "", "read the data as of this revision"},
    {"if-revision", 0, "REVISION", "",
     "only if the key was last written at REVISION; 0 means that the key must not exist"},
    {"stale", 0, "", "", "use the member's local data, even without a leader; it may be stale"},
    {"state", 0, "PATH", "", "read a reader's saved values in this data directory, instead of a cluster"},
    {"file", 'f', "FILE", "", "take the value from this file"},
    {"exact", 0, "", "", "treat KEY as one key even if it ends with a /"},
    {"long", 'l', "", "", "show size, revision, time and actor"},
    {"recursive", 'r', "", "", "list keys at every depth, not just one level"},
    {"keys-only", 0, "", "", "omit values"},
    {"after", 0, "POSITION", "",
     "start after this revision, or a position that watch has printed, instead of now"},
    {"count", 0, "NUMBER", "", "exit after this many changes"},
    {"limit", 0, "NUMBER", "", "show only the newest NUMBER changes"},
    {"format", 0, "FORMAT", "",
     "dump, json, yaml, toml, env, properties, ini, gflags or directory; for import also etcd or consul"},
    {"dialect", 0, "NAME", "", "variant of the format; if a file needs one, the error lists the choices"},
    {"document", 0, "NUMBER", "", "which document of a YAML file to import, counted from 1"},
    {"root", 0, "NAME", "", "name of the key for a file that is only a list or a single value"},
    {"allow-empty", 0, "", "",
     "let import --prune erase all keys if the file has no values; let sync write a file without keys"},
    {"no-layout", 0, "", "", "don't store the file's types and names below /.confman-layout/"},
    {"typed", 0, "", "", "restore the types, names, nulls and empty maps of the imported files"},
    {"encoding", 0, "NAME", "", "encoding of a file that isn't UTF-8, such as windows-1252"},
    {"prune", 0, "", "", "also erase keys below DIRECTORY that are not in the file"},
    {"output", 'o', "FILE", "", "write to this file; its extension selects the format"},
    {"once", 0, "", "", "update the file once, run COMMAND if that is due, and exit"},
    {"check", 0, "COMMAND", "",
     "replace the file only if this command accepts the new one, whose path it gets as a further argument"},
    {"settle", 0, "TIME", "",
     "wait until no key has changed for this long, but at most five times as long; default 200ms"},
    {"command-timeout", 0, "TIME", "", "terminate a command that runs for longer; default 1m"},
    {"wait", 0, "TIME", "", "maximum time to wait; 0: don't wait"},
    {"ttl", 0, "TIME", "",
     "the lease expires if this process fails to renew it for this long; default 10s"},
    {"fence", 0, "NUMBER", "", "the fencing token of the holder, as `leases` shows it"},
    {"learner", 0, "", "", "add it as a learner, which does not vote"},
    {"priority", 0, "NUMBER", "",
     "0 to 255; the voter with the highest priority is the preferred leader; default 1"},
    {"force", 0, "", "", "make the change even if it leaves too few members reachable, or too few replicas"},
    {"detach", 0, "", "", "exit once the change has begun; the replicas continue to move"},
    {"problems", 0, "", "", "show only partitions that have a problem or are moving"},
    {"skip", 0, "CHECK,...", "", "skip these checks"},
    {"rotation", 0, "", "", "also check that members and lease holders use the CA of --cert"},
    {"purge", 0, "", "", "erase the key's durable history"},
    {"schema", 0, "", "", "print a JSON Schema of the keys below PREFIX, for editors"},
    {"catalog", 0, "FILE", "", "read this catalog file instead of the cluster"},
    {"program", 0, "NAME", "", "use only the catalogs of this program"},
    {"all", 0, "", "", "list each process"},
    {"watch", 0, "", "", "follow the rollout until it ends or pauses; exit code 1 if it fails"},
    {"valid", 0, "TIME", "", "how long the certificate is valid, at most 366d; default 30d"},
    {"relay", 0, "", "", "let the certificate also serve other readers"},
    {"members", 0, "LIST", "", "the members of the new cluster; default CONFMAN_MEMBERS"},
    {"directory", 0, "PATH", "", "this machine's data directory; default CONFMAN_DIRECTORY"},
    {"id", 0, "NUMBER", "", "this machine's id, or its position in a list without ids"},
    {"copy", 0, "", "", "make a separate cluster, which the old one's readers do not follow"},
    {"new-cluster", 0, "NAME", "", "give the cluster a new name, as a partitioned one needs"},
    {"revisions-above", 0, "REVISION", "", "begin above this revision too, such as that of a later restore"},
    {"partitions", 0, "NUMBER", "", "partitions of the new cluster; default: as before"},
    {"replicas", 0, "NUMBER", "", "replicas of each partition; default: as before"},
    {"http", 0, "HOST:PORT", "", "serve HTTP at this address"},
};

constexpr flag_usage write_flags[] = {
    {"force", 0, "", "", "skip all validation; the change's comment records that"},
    {"now", 0, "", "", "change a staged setting at once, without a rollout"},
    {"wait", 0, "[TIME]", "",
     "wait until all processes have handled the change, at most for TIME or else for --timeout"},
    {"stages", 0, "[PLAN]", "",
     "roll the change out to growing cohorts, each a count, LABEL=VALUE or a percentage; "
     "default 1,1%,10%,100%"},
    {"bake", 0, "TIME", "", "how long each stage must stay healthy; default 5m"},
    {"tolerate", 0, "PERCENT", "", "share of a cohort that may be lost or unhealthy; default 1%"},
    {"detach", 0, "", "", "start the rollout, and exit without watching it"},
};

const std::vector<command_usage> commands = {
    {"get", "KEY", "revision stale", "print a key's value",
     "Writes the exact bytes. On a terminal it escapes control characters and\nadds a newline.",
     "get /billing/timeout\nget /billing/logo > logo.png\nget /billing/timeout --revision 1200 --json"},
    {"put", "KEY [VALUE]", "file if-revision dry-run comment actor no-note", "write a key",
     "Without a VALUE, or with -, it reads standard input. A value that begins with -\ngoes after --.",
     "put /billing/timeout 400ms -m 'ticket 4711'\nput /billing/logo --file logo.png\n"
     "put /billing/timeout 1s --if-revision 1200\nput /billing/timeout 5s --wait\n"
     "put /billing/timeout 5s --stages 1,zone=eu,10%,100% --bake 5m", true},
    {"erase", "KEY", "if-revision exact yes dry-run comment actor no-note", "erase a key, or a directory/",
     "If KEY ends with /, all keys below it are erased. The command first shows their\n"
     "number and asks for confirmation.",
     "erase /billing/old\nerase /staging/ --dry-run\nerase /staging/ --yes", true},
    {"ls", "[DIRECTORY]", "long recursive revision stale", "list a directory", "",
     "ls\nls /billing/ --long\nls /billing/ --recursive --json"},
    {"tree", "[DIRECTORY]", "keys-only revision stale", "show keys and values as a tree", "",
     "tree /billing/"},
    {"watch", "KEY...", "after count keys-only", "print changes as they happen",
     "If KEY ends with /, all keys below it are watched. If the connected member\n"
     "fails, the watch resumes on another member. It reports on standard error when\n"
     "no member serves it, and when it has resumed. On partitioned keys, a `resync`\n"
     "line means that all existing keys of that partition follow.",
     "watch /billing/\nwatch /billing/timeout --count 1\nwatch / --after 1200 --json"},
    {"history", "KEY", "limit purge yes", "show who changed a key, when and why",
     "Lists changes oldest first, as far back as the history reaches. After `upgrade`\n"
     "the history survives restarts. The values of secret settings are hidden.\n"
     "After `upgrade`, KEY may end with / to list the changes of a directory's keys.",
     "history /billing/timeout\nhistory /billing/timeout --limit 5 --json\n"
     "history /billing/old-password --purge"},
    {"diff", "KEY [FROM] [TO]", "", "show what differs between two revisions",
     "Compares a key, or a directory if KEY ends with /. FROM defaults to the oldest\n"
     "revision in the member's history, and TO to the current revision.",
     "diff /billing/ 1200\ndiff / 1200 1300 --json"},
    {"rollback", "KEY REVISION", "yes dry-run partial comment actor",
     "restore a key or a directory/ to a revision",
     "Shows what would change, and asks for confirmation. Keys that didn't exist\n"
     "at that revision are erased. Without --stages it implies --now.",
     "rollback /billing/timeout 1200 --dry-run\nrollback /billing/ 1200 -m 'undo ticket 4711' --yes", true},
    {"import", "FILE [DIRECTORY]",
     "format dialect document root encoding prune allow-empty no-layout yes dry-run comment actor",
     "import keys from a file",
     "Shows what would change, and asks for confirmation. FILE may be a folder, or -\n"
     "for standard input. The keys go below DIRECTORY. Without DIRECTORY, keys from\n"
     "a dump or from an export of etcd or Consul keep their paths, and all others go\n"
     "below /. A null in the file erases that key. The file's types and names are\n"
     "stored for `export --typed`.",
     "import app.yaml /prod/ --dry-run\nimport app.yaml /prod/ --prune --yes\n"
     "export /prod/ --typed | confman import - /staging/ --yes\nimport profiles.yaml /prod/ --document 2\n"
     "import app.yaml /prod/ --stages --bake 2m", true},
    {"export", "[DIRECTORY]", "output format typed revision stale state",
     "write a directory's keys to a file",
     "The default format, dump, can represent any key and value. With another format,\n"
     "the export fails if that format can't represent a key or value. Without --typed,\n"
     "numbers and booleans are quoted, and nulls and empty maps are left out.",
     "export /prod/ --typed --output app.yaml\nexport /prod/ --typed --format toml\n"
     "export /prod/ --typed > prod.dump"},
    {"sync", "DIRECTORY FILE [COMMAND...]", "format typed once check settle command-timeout allow-empty",
     "keep a file up to date with a directory",
     "Replaces FILE atomically whenever an export of DIRECTORY would differ from it,\n"
     "and then runs COMMAND without a shell. Put COMMAND after --. A command that\n"
     "fails is retried. FILE stays as it is while the cluster is unavailable, while\n"
     "DIRECTORY has no keys, and if the format can't represent a key or value.",
     "sync /billing/ billing.env -- systemctl try-restart billing\n"
     "sync /prod/ app.json --typed --check 'jq empty' -- ./reload.sh\n"
     "sync /prod/ app.yaml --typed --once"},
    {"txn", "[FILE]", "dry-run comment actor", "change several keys atomically",
     "Reads these lines from FILE or standard input:\n"
     "  expect KEY revision NUMBER     put KEY VALUE\n"
     "  expect KEY value VALUE         erase KEY\n"
     "  expect KEY present             erase-below DIRECTORY/\n"
     "  expect KEY absent              otherwise\n"
     "Quote words that contain spaces. Double quotes allow these escapes:\n"
     "\\n, \\r, \\t, \\\", \\\\ and \\xNN.\n"
     "The lines after `otherwise` are tried if an `expect` before it fails.\n# begins a comment.",
     "txn change.txn -m 'new rates'\ntxn --dry-run < change.txn\ntxn change.txn --stages --detach", true},
    {"settings", "[PREFIX]", "schema catalog program", "list the settings that programs declare",
     "Shows each setting's type, default, limits, stored value, programs and\n"
     "description. The values of secret settings are hidden.",
     "settings /billing/\nsettings /billing/ --schema > billing.schema.json\n"
     "settings --catalog new-build.json --schema"},
    {"settings catalogs", "", "", "list the stored catalogs", "", "settings catalogs"},
    {"settings check", "CATALOG [FILE] [DIRECTORY]", "format dialect document root encoding",
     "check values against a catalog",
     "Without FILE, checks whether the build that printed CATALOG would refuse a value\n"
     "that the cluster stores. With FILE, checks the keys that `import FILE DIRECTORY`\n"
     "would write, and needs no cluster. The exit code is 1 if a value is refused.",
     "settings check new-build.json\nsettings check new-build.json app.yaml /billing/"},
    {"settings add", "FILE", "", "store a catalog before its program runs",
     "Members validate writes against the catalog from now on. It stays until\n`settings forget` erases it.",
     "settings add new-build.json"},
    {"settings forget", "PROGRAM [VERSION]", "", "erase a program's catalogs; VERSION may be a hash",
     "It fails while a process of that program or version is running. The keys remain.",
     "settings forget billing 2.4.0\nsettings forget billing"},
    {"fleet", "[PREFIX]", "all", "show which processes use which values",
     "Groups the processes of each setting by the value that they use. PREFIX may be\n"
     "the key of one setting. Only processes that name their program report.",
     "fleet\nfleet /billing/timeout\nfleet /billing/timeout --all --json"},
    {"rollout", "[ID]", "watch", "show running and recent rollouts",
     "With an ID, shows the details of that rollout. To start one, add --stages to\n"
     "put, erase, import, rollback or txn.",
     "rollout\nrollout 12\nrollout 12 --watch"},
    {"rollout abort", "ID", "actor", "end a rollout, and keep the old values", "", "rollout abort 12"},
    {"rollout continue", "ID", "detach", "end a rollout's pause",
     "It then watches the rollout until its end or its next pause. A canary that was\n"
     "restarted during the pause must first survive its bake.",
     "rollout continue 12"},
    {"rollout promote", "ID", "actor", "write a rollout's values now",
     "All processes get the new values at once, without the remaining stages.", "rollout promote 12"},
    {"lock", "KEY [COMMAND...]", "wait ttl actor", "run a command while holding a lock",
     "Put COMMAND after --. It receives the fencing token in CONFMAN_FENCE. confman\n"
     "forwards signals to the command and exits with its exit status. If the lock\n"
     "can't be renewed, confman terminates the command before the lock expires.\n"
     "Without --wait, confman waits for the lock indefinitely.\n"
     "Without a command, confman shows who holds the lock. To revoke it, see unlock.",
     "lock /locks/migrate -- ./migrate.sh --all\nlock /locks/nightly --wait 0 -- make report\n"
     "lock /locks/migrate"},
    {"unlock", "KEY", "fence wait", "revoke a lock from its holder",
     "Revokes the holder's lease, but only if the holder has the token --fence. The\n"
     "lock becomes free when that lease has expired, and --wait waits for that.\n"
     "Without --fence, confman shows the holder, and asks if there is a terminal.",
     "unlock /locks/migrate\nunlock /locks/migrate --fence 1798378236000012 --wait 1m"},
    {"announce", "KEY VALUE [COMMAND...]", "wait ttl", "keep an ephemeral key while confman runs",
     "The key exists until confman receives a signal, or until COMMAND ends. Put\n"
     "COMMAND after --. confman forwards signals to the command and exits with its\n"
     "exit status. If the key exists already, confman waits until it is free, or\n"
     "until --wait expires.",
     "announce /services/billing/7 10.0.0.7:8080\n"
     "announce /services/billing/7 10.0.0.7:8080 --ttl 30s -- ./billing"},
    {"leases", "[PREFIX]", "", "list lock holders, waiters and ephemeral keys",
     "Lists each lock's holder first, and then its waiters in the order of the queue.",
     "leases\nleases /locks/ --json"},
    {"status", "", "", "show all members or hosts, and any problems", "",
     "status\nstatus -a 10.0.0.1:7401 --json"},
    {"members", "", "", "list or change the members", "", "members\nmembers add 4 10.0.0.4:7401"},
    {"members add", "ID ADDRESS", "learner priority force", "add a member",
     "Start the new member first. It is a learner until it has caught up, and then\nbecomes a voter.",
     "members add 4 10.0.0.4:7401\nmembers add 5 10.0.1.5:7401 --learner"},
    {"members remove", "ID", "yes force", "remove a member, running or not", "Asks for confirmation.",
     "members remove 2\nmembers remove 2 --yes"},
    {"members promote", "ID", "force", "make a learner a voter", "", "members promote 5"},
    {"members demote", "ID", "force", "make a voter a learner", "", "members demote 5"},
    {"members address", "ID ADDRESS", "force", "change a member's address", "",
     "members address 2 10.0.0.12:7401"},
    {"members priority", "ID NUMBER", "", "set a member's priority",
     "NUMBER is 0 to 255. Among the voters that have caught up, the one with the\n"
     "highest priority is the preferred leader.",
     "members priority 1 10"},
    {"leader", "[ID]", "", "show the leader, or transfer leadership",
     "With an ID, that member becomes the leader. With `any`, the cluster chooses\nanother voter.",
     "leader\nleader 2\nleader any"},
    {"hosts", "", "", "list or change the hosts of a partitioned cluster",
     "A change waits until the replicas have moved, and reports its progress. It\n"
     "continues if the command ends. To add a host, start it with `join`.",
     "hosts\nhosts drain 4\nhosts can-stop 2 --wait 5m"},
    {"hosts partitions", "[ID]", "problems", "list the partitions and their replicas",
     "With an ID, lists only the partitions that have a replica on that host.",
     "hosts partitions\nhosts partitions 2\nhosts partitions --problems --json"},
    {"hosts locate", "KEY", "", "show the partition of a key", "", "hosts locate /carts/alice"},
    {"hosts can-stop", "ID", "wait dry-run", "check that a host may be stopped",
     "The exit code is 0 if every partition and the directory group keep a majority\n"
     "without the host, and 1 otherwise. --wait repeats the check until it passes.\n"
     "A check that passes reserves the stop: no other host passes until this one has\n"
     "restarted, or for one minute. --dry-run reserves nothing.",
     "hosts can-stop 2\nhosts can-stop 2 --wait 5m\nhosts can-stop 2 --dry-run"},
    {"hosts drain", "ID", "force yes detach wait", "move all replicas off a host",
     "The host stays in the cluster, and gets no replicas until it is resumed.\n"
     "With --force the command asks for confirmation.",
     "hosts drain 4\nhosts drain 4 --detach"},
    {"hosts resume", "ID", "detach wait", "give a drained host replicas again", "", "hosts resume 4"},
    {"hosts remove", "ID", "force yes detach wait", "remove a host, running or not",
     "Asks for confirmation. Other hosts first take over its replicas.",
     "hosts remove 4\nhosts remove 4 --yes --detach"},
    {"hosts cancel", "ID", "detach wait", "cancel a host's drain or removal", "", "hosts cancel 4"},
    {"hosts rebalance", "", "detach wait", "spread replicas and leaders evenly", "", "hosts rebalance"},
    {"hosts move", "PARTITION FROM TO", "detach wait", "move one replica to another host",
     "FROM and TO are the ids of hosts.", "hosts move 17 1 4"},
    {"hosts prefer", "PARTITION ID", "", "set a partition's preferred leader",
     "The host must have a replica of the partition, and leads it whenever possible.", "hosts prefer 17 4"},
    {"hosts wait", "", "wait", "wait until no replica is moving",
     "Without --wait there is no time limit.", "hosts wait\nhosts wait --wait 10m"},
    {"hosts recover", "ID...", "yes dry-run detach wait", "recover from permanently lost hosts",
     "Name all hosts that are lost. Partitions without a majority then continue from\n"
     "their surviving replicas, and can lose acknowledged writes. The command prints\n"
     "what may be lost, and asks for confirmation.",
     "hosts recover 4 5 --dry-run\nhosts recover 4 5"},
    {"backup", "FILE", "stale", "back up the whole state to a new local file",
     "The file is verified, and only you can read it. A new cluster can be restored\n"
     "from it. Without --stale it contains every write committed before the command\nstarted.",
     "backup billing-$(date +%F).backup"},
    {"restore", "FILE",
     "members directory id copy new-cluster partitions replicas revisions-above yes dry-run",
     "rebuild a cluster from a backup",
     "Stop the servers of all listed machines, and run this with their variables on\n"
     "the machine whose address sorts first. It shows its plan, and asks. Then start\n"
     "the servers: the other machines join, and the readers follow. On those machines\n"
     "the command only sets old data aside. With --new-cluster, every listed machine\n"
     "restores the file into an empty directory.",
     "restore billing.backup\nrestore billing.backup --copy --members staging-0 --directory data\n"
     "restore carts.backup --cluster carts --new-cluster carts-2"},
    {"recover", "[PATH...]",
     "members directory id copy new-cluster partitions replicas revisions-above yes dry-run",
     "rebuild a cluster from a surviving member",
     "Use it when most members have lost their data for good. Stop all listed servers,\n"
     "and run it with their variables on one survivor. It shows what may be lost, and\n"
     "asks. PATH is the survivor's data directory, by default this machine's, and its\n"
     "files are kept. A partitioned cluster takes the directories of all survivors.",
     "recover --dry-run\nrecover\nrecover old-1 old-4 --new-cluster carts-2 --directory data"},
    {"check", "[FILE]", "skip wait rotation", "check the cluster or a backup; exit code 1 on a problem",
     "The checks: leader, answers, spare, members, lag, states, disk, bounds,\n"
     "certificates, ports, versions, leases, values, splits, strays, rollouts, limits,\nprocesses. "
     "A partitioned cluster also has: hosts, partitions, replicas, moves.\n"
     "With --wait it repeats the checks until they all pass. Run that between the\n"
     "restarts of a rolling restart. Add --rotation before you remove an old CA.",
     "check\ncheck --wait 2m\ncheck --skip spare,versions --json\ncheck billing.backup"},
    {"upgrade", "", "yes", "enable catalogs, rollouts and durable history",
     "Raises the format of the cluster's data, after confirmation. All members must\n"
     "run confman 0.3 or later, and cannot be downgraded to 0.2.0 afterwards.",
     "upgrade\nupgrade --yes"},
    {"metrics", "", "http", "print the members' metrics, or serve them",
     "The format is that of Prometheus. With --http it answers GET /metrics until it\n"
     "gets a signal. That port authenticates nobody, and shows no key or value.",
     "metrics\nmetrics --http 127.0.0.1:9401"},
    {"ui", "", "http", "serve the web page on this machine",
     "Prints a URL with a token, and serves it until it gets a signal. The page has\n"
     "your permissions. The address must be a loopback one; default: a free port.",
     "ui\nui --http 127.0.0.1:8400"},
    {"secret", "", "", "generate a secret that secures a cluster",
     "Give it to all servers and operators in CONFMAN_SECRET, or in the file that\n"
     "CONFMAN_SECRET_FILE names. Whoever has it has every permission.",
     "secret > billing.secret"},
    {"certificate", "ROLE FILE", "valid relay", "issue a certificate with a role from the secret",
     "ROLE may be ROLE/NAME. FILE gets the certificate, its key and the CAs, so name\n"
     "it in both CONFMAN_CERT and CONFMAN_CA. The members must define the role.",
     "certificate billing/web-7 web-7.pem --valid 90d"},
    {"completion", "SHELL", "", "print a completion script for bash, zsh or fish", "",
     "completion bash > ~/.local/share/bash-completion/completions/confman\n"
     "completion zsh > \"${fpath[1]}/_confman\"\ncompletion fish > ~/.config/fish/completions/confman.fish"},
};

// What other tools call the commands.
constexpr std::pair<std::string_view, std::string_view> other_names[] = {
    {"set", "put"}, {"write", "put"}, {"del", "erase"}, {"delete", "erase"}, {"rm", "erase"},
    {"remove", "erase"}, {"list", "ls"}, {"keys", "ls"}, {"cat", "get"}, {"read", "get"}, {"log", "history"},
    {"revert", "rollback"}, {"undo", "rollback"}, {"snapshot", "backup"}, {"health", "check"},
    {"dump", "export"}, {"load", "import"}, {"transaction", "txn"}, {"info", "status"}, {"rm", "remove"},
    {"delete", "remove"}, {"del", "remove"}, {"update", "address"}, {"revoke", "unlock"},
    {"release", "unlock"}, {"locks", "leases"}, {"register", "announce"},
    {"catalog", "settings"}, {"schema", "settings"}, {"processes", "fleet"}, {"cancel", "abort"},
    {"stop", "abort"}, {"rollback", "abort"}, {"undo", "abort"}, {"validate", "check"}, {"rm", "forget"},
    {"remove", "forget"}, {"erase", "forget"}, {"partitions", "hosts"}, {"shards", "hosts"},
    {"undrain", "resume"}, {"balance", "rebalance"}, {"leader", "prefer"}, {"abort", "cancel"},
    {"template", "sync"}, {"render", "sync"}};
// clang-format on

std::vector<const flag_usage*> flags_named(std::string_view names) {
  std::vector<const flag_usage*> found;
  for (const std::string_view name : split(names, ' ')) found.push_back(find_flag("--" + std::string(name)));
  return found;
}

std::vector<const flag_usage*> flags_for_writes() {
  std::vector<const flag_usage*> found;
  for (const flag_usage& f : write_flags) found.push_back(&f);
  return found;
}

// Returns two columns. The second one wraps, so that every line fits a terminal of 80 columns.
std::string help_columns(const table& rows) {
  constexpr std::size_t line_limit = 80;
  std::size_t indent = 0;
  for (const auto& row : rows) indent = std::max(indent, row[0].size() + 3);
  std::string text;
  for (const auto& row : rows) {
    std::string line = "  " + row[0];
    for (const std::string_view next : split(row[1], ' ')) {
      if (line.size() + 1 + next.size() > line_limit) text += std::exchange(line, {}) + '\n';
      line.resize(std::max(line.size(), indent) + 1, ' ');
      line += next;
    }
    text += line + '\n';
  }
  return text;
}

std::string flags_help(const std::vector<const flag_usage*>& shown) {
  table rows;
  for (const flag_usage* f : shown)
    rows.push_back(
        {fmt::format("{}--{} {}", f->letter ? fmt::format("-{}, ", f->letter) : "    ", f->name, f->value),
         std::string(f->help) + (f->variable.empty() ? "" : fmt::format(" [{}]", f->variable))});
  return help_columns(rows);
}

std::string commands_help(std::string_view parent) {
  table rows;
  for (const std::string_view name : commands_below(parent)) {
    const command_usage& c =
        *find_command(parent.empty() ? std::string(name) : fmt::format("{} {}", parent, name));
    rows.push_back({fmt::format("{} {}", c.name, c.arguments), std::string(c.summary)});
  }
  return help_columns(rows);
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
  std::vector<const flag_usage*> all = flags_named(flags);
  if (writes) std::ranges::copy(flags_for_writes(), std::back_inserter(all));
  std::ranges::copy(flags_named(common_flags), std::back_inserter(all));
  return all;
}

const std::vector<command_usage>& all_commands() {
  return commands;
}

const command_usage* find_command(std::string_view name) {
  for (const command_usage& c : commands)
    if (c.name == name) return &c;
  return nullptr;
}

const flag_usage* find_flag(std::string_view spelled, const command_usage* command) {
  const auto* const for_writes =
      std::ranges::find(write_flags, spelled.starts_with("--") ? spelled.substr(2) : "", &flag_usage::name);
  const flag_usage* const found = for_writes == std::end(write_flags) ? nullptr : for_writes;
  if (found && command && command->writes) return found;
  for (const flag_usage& f : flags) {
    if (spelled.starts_with("--") && spelled.substr(2) == f.name) return &f;
    if (spelled.size() == 2 && spelled[0] == '-' && spelled[1] == f.letter) return &f;
  }
  return found;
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
  const std::string lower = detail::lower_case(typed);
  for (const auto& [theirs, ours] : other_names)
    if (lower == theirs && std::find(names.begin(), names.end(), ours) != names.end()) return ours;
  return nearest(lower, names);
}

std::string help_text(const command_usage* command) {
  if (!command)
    return fmt::format(
        "confman reads, writes and operates the cluster of any program that embeds the\nconfman library.\n\n"
        "Usage: confman COMMAND [ARGUMENTS] [FLAGS]\n\nCommands:\n{}\n"
        "Flags of all commands; a flag overrides its [environment variable]:\n{}\n"
        "Exit codes: 0 success; 1 negative result, such as a missing key; 2 wrong usage;\n"
        "            3 not done, safe to retry; 4 outcome unknown; 5 not allowed\n\n"
        "Examples:\n  export CONFMAN_ADDRESS=10.0.0.1:7401,10.0.0.2:7401\n  confman status\n"
        "  confman put /billing/timeout 400ms -m 'ticket 4711'\n  confman history --help\n",
        commands_help(""), flags_help(flags_named(std::string(common_flags) + " version")));
  std::string text =
      fmt::format("confman {}: {}\n\nUsage: confman {} {}{}[FLAGS]\n", command->name, command->summary,
                  command->name, command->arguments, command->arguments.empty() ? "" : " ");
  if (!command->details.empty()) text += fmt::format("\n{}\n", command->details);
  if (!commands_below(command->name).empty()) text += "\nCommands:\n" + commands_help(command->name);
  if (!command->flags.empty()) text += "\nFlags:\n" + flags_help(flags_named(command->flags));
  if (command->writes) text += "\nFlags for declared settings:\n" + flags_help(flags_for_writes());
  text += "\nFlags of all commands:\n" + flags_help(flags_named(common_flags)) + "\nExamples:\n";
  for (const std::string_view example : split(command->examples, '\n'))
    text += fmt::format("  confman {}\n", example);
  return text;
}

}  // namespace confman::cli
