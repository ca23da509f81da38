// Reading options with an injected environment and host. Only the tests of files use the disk.
#include <filesystem>
#include <fstream>

#include "confman/detail/startup/member_options.hpp"
#include "harness.hpp"

namespace confman::testing {
namespace {

using member_list = std::map<std::uint64_t, std::string>;

const startup::host_identity pod{"billing-1", {"10.0.0.7"}};
const variables stateful_set{
    {"CONFMAN_MEMBERS", "billing-0.billing,billing-1.billing,billing-2.billing:7500"},
    {"CONFMAN_DIRECTORY", "/nonexistent/data"}};

variables with(variables base, const variables& more) {
  for (const auto& [name, value] : more) base[name] = value;
  return base;
}

struct option_reading : node_log {
  result<node_config> read(const variables& environment, std::vector<std::string> flags = {},
                           const startup::host_identity& host = pod) {
    return startup::read_node_config(sources(environment, std::move(flags)), host);
  }
  std::uint64_t id_on(const startup::host_identity& host, const std::string& members) {
    const node_config config = *read(with(stateful_set, {{"CONFMAN_MEMBERS", members}}), {}, host);
    return config.kind == node_kind::member ? config.member.self : 0;
  }
  std::string refusal(const variables& more, std::vector<std::string> flags = {}) {
    return read(with(stateful_set, more), std::move(flags)).error().what;
  }
};

TEST_CASE_FIXTURE(option_reading,
                  "options: one configuration makes a listed host a member, and another a reader") {
  const node_config member = *read(stateful_set);
  CHECK(member.kind == node_kind::member);
  CHECK(member.member.self == 2);
  CHECK(member.member.members == member_list{{1, "billing-0.billing:7401"},
                                             {2, "billing-1.billing:7401"},
                                             {3, "billing-2.billing:7500"}});
  CHECK(member.member.listen == "0.0.0.0:7401");
  CHECK(member.member.cluster == "billing");
  CHECK(member.member.auto_join);
  CHECK(member.member.process.program == "billing");
  CHECK(text().empty());

  const node_config other =
      *read(with(stateful_set, {{"CONFMAN_LISTEN", "0.0.0.0:7401"}}), {}, {"billing-10", {"10.0.0.9"}});
  CHECK(other.kind == node_kind::reader);
  CHECK(other.reader.addresses.size() == 3);
  CHECK(other.reader.cluster == "billing");
  CHECK(other.reader.listen.empty());
  CHECK(other.reader.directory == "/nonexistent/data");
  check_says(text(), "'billing-10' or an IP address of this machine, so this process is a reader");
}

TEST_CASE_FIXTURE(option_reading, "options: a strict member names a data directory that has no data") {
  CHECK(read(with(stateful_set, {{"CONFMAN_STRICT", "1"}})));
  check_says(text(), "'/nonexistent/data' has no data yet");
}

TEST_CASE_FIXTURE(option_reading, "options: the own entry has the host's name or one of its addresses") {
  CHECK(id_on({"B", {}}, "a b.Example.com. c") == 2);
  CHECK(id_on({"b.billing.default.svc", {}}, "a.billing,\n b.billing,\n") == 2);
  CHECK(id_on({"b.us", {}}, "b.eu,b.us") == 2);
  CHECK(id_on(pod, "4=10.0.0.6,9=10.0.0.7:1") == 9);
  CHECK(id_on({"x", {"fd00::1"}}, "[fd00::2],[FD00:0::1]") == 2);
  CHECK(id_on(pod, "a,localhost") == 2);
  CHECK(id_on({"10", {}}, "10.0.0.1,ten") == 0);
  CHECK(id_on({"", {}}, "a,b") == 0);
  CHECK(read(stateful_set, {"--confman-host-name=billing-2"})->member.self == 3);
  CHECK(read(stateful_set, {"--confman-members=a,[fd00::1]", "--confman-host-name=[fd00::1]"})->member.self ==
        2);
  CHECK(read(stateful_set, {"--confman-id", "1"})->member.self == 1);
  check_says(refusal({{"CONFMAN_MEMBERS", "billing-1.eu,billing-1.us"}}), "choose one with CONFMAN_ID");
  check_says(refusal({{"CONFMAN_MEMBERS", "127.0.0.1:1,127.0.0.1:2"}}), "are this machine");
}

TEST_CASE_FIXTURE(option_reading,
                  "options: the default listen address opens the port to no further network") {
  CHECK(read(stateful_set, {}, {"billing-1", {"10.0.0.7", "192.0.2.7"}})->member.listen.empty());
  CHECK(read(stateful_set, {}, {"billing-1", {"fd00::7"}})->member.listen == "[::]:7401");
  CHECK(read(with(stateful_set, {{"CONFMAN_MEMBERS", "localhost"}}))->member.listen.empty());
  CHECK(read(stateful_set, {"--confman-listen=10.0.0.7:1"})->member.listen == "10.0.0.7:1");
}

TEST_CASE_FIXTURE(option_reading, "options: the user can force the kind") {
  CHECK(read(stateful_set, {"--confman-kind=reader"})->kind == node_kind::reader);
  check_says(refusal({{"CONFMAN_KIND", "member"}, {"CONFMAN_HOST_NAME", "desk"}}), "CONFMAN_ID is missing");
  check_says(refusal({{"CONFMAN_ID", "9"}}), "CONFMAN_ID is 9, which is not in CONFMAN_MEMBERS");
  check_says(refusal({}, {"--confman-id", "9"}), "--confman-id is 9, which is not in CONFMAN_MEMBERS");
  const node_config visitor = *read({{"CONFMAN_ADDRESS", "a, b:1"}, {"CONFMAN_PREFIX", "/billing/"}});
  CHECK(visitor.reader.addresses == std::vector<std::string>{"a:7401", "b:1"});
  CHECK(visitor.reader.cluster.empty());
  CHECK(visitor.reader.prefix == "/billing/");
}

TEST_CASE_FIXTURE(option_reading,
                  "options: flags override variables, which override the program's defaults") {
  option_sources from = sources(with(stateful_set, {{"CONFMAN_ELECTION_MS", "600"},
                                                    {"CONFMAN_CLUSTER", "shop"},
                                                    {"CONFMAN_LABELS", "zone=eu, rack=4"},
                                                    {"CONFMAN_BUSY_TIME_PERCENT", "100"},
                                                    {"CONFMAN_HISTORY_BYTES", ""}}),
                                {"--confman_election_ms", "900", "--confman-auto-join=false"});
  from.defaults = {{"cluster", "mine"}, {"history-bytes", "16MiB"}, {"ready-timeout", "1m"}};
  const node_config config = *startup::read_node_config(from, pod);
  CHECK(config.member.election_timeout == 900ms);
  CHECK(config.member.heartbeat_interval == 150ms);
  CHECK(config.member.cluster == "shop");
  CHECK(config.member.history_bytes == 16 << 20);
  CHECK(config.member.process.labels == variables{{"rack", "4"}, {"zone", "eu"}});
  CHECK(config.member.clients.busy_time_percent == 100);
  CHECK(!config.member.auto_join);
  CHECK(config.ready_timeout == 60s);
  CHECK(!read(stateful_set, {"--confman-first-election-by-majority"})->member.auto_join);
  CHECK(!read(stateful_set, {"--confman-cluster="})->member.auto_join);
}

TEST_CASE("options: take_flags() resolves relative paths, because a daemon changes its directory") {
  std::vector<const char*> words{
      "billing",           "--confman-directory", "my_data", "--confman_config=a_b.toml",
      "--confman-tls-ca=", "--confman-cluster",   "shop",    nullptr};
  int count = static_cast<int>(words.size()) - 1;
  const std::filesystem::path here = std::filesystem::current_path();
  CHECK(take_flags(count, words.data()) ==
        std::vector<std::string>{"--confman-directory", from_path(here / "my_data"),
                                 "--confman_config=" + from_path(here / "a_b.toml"),
                                 "--confman-tls-ca=", "--confman-cluster", "shop"});
}

TEST_CASE("options: take_flags() leaves the server its own arguments") {
  std::vector<const char*> words{"billing",      "-v", "--confman-id",        "2",  "--confman-dev", "file",
                                 "--confman-ca", "-x", "--confman_cluster=a", "--", "--confman-id",  nullptr};
  int count = static_cast<int>(words.size()) - 1;
  CHECK(take_flags(count, words.data()) == std::vector<std::string>{"--confman-id", "2", "--confman-dev",
                                                                    "--confman-ca", "--confman_cluster=a"});
  CHECK(std::vector<std::string>(words.begin(), words.begin() + count) ==
        std::vector<std::string>{"billing", "-v", "file", "-x", "--", "--confman-id"});
  CHECK(words[static_cast<std::size_t>(count)] == nullptr);
}

TEST_CASE_FIXTURE(option_reading, "options: an error names its source, its cause and the remedy") {
  check_says(read({}).error().what, "billing has no cluster: set CONFMAN_MEMBERS=");
  check_says(refusal({{"CONFMAN_DIRECTORY", ""}}), "CONFMAN_DIRECTORY is missing");
  check_says(refusal({{"CONFMAN_ID", "two"}}), "CONFMAN_ID: 'two' is not a number from 1");
  check_says(refusal({{"CONFMAN_SETTINGS_PREFIX", "prod"}}), "CONFMAN_SETTINGS_PREFIX needs a directory");
  check_says(refusal({{"CONFMAN_SECRETFILE", "/etc/a"}}), "did you mean CONFMAN_SECRET_FILE?");
  check_says(refusal({}, {"--confman-id=0"}), "--confman-id: '0' is not a number from 1");
  check_says(refusal({}, {"--confman-memebrs"}), "did you mean --confman-members?");
  check_says(refusal({}, {"--confman-http=a:1"}), "there is no flag '--confman-http'");
  check_says(refusal({}, {"--confman-cluster", "--confman-dev"}), "--confman-cluster needs a value");
  check_says(refusal({{"CONFMAN_MEMBERS", "1=a,b"}}), "give every entry an id");
  check_says(refusal({{"CONFMAN_MEMBERS", "a,2=b"}}), "give every entry an id");
  check_says(refusal({{"CONFMAN_MEMBERS", "a,,c"}}), "one of its entries is empty");
  check_says(refusal({{"CONFMAN_MEMBERS", "1=a,1=b"}}), "list each id once");
  check_says(refusal({{"CONFMAN_MEMBERS", "first=a"}}), "a number as its id");
  check_says(refusal({{"CONFMAN_PRIORITY", "1=2,1=3"}}), "its id is already listed: list each id once");
  check_says(refusal({{"CONFMAN_LEARNER", "1"}}), "CONFMAN_LEARNER requires CONFMAN_JOIN: add CONFMAN_JOIN");
  for (const char* const wildcard : {"0.0.0.0:7401", "a,[::]"})
    check_says(refusal({{"CONFMAN_MEMBERS", wildcard}}), "put the wildcard into CONFMAN_LISTEN");
  check_says(refusal({}, {"--confman-members", "billing-1,"}), "remove the spaces from the list");
  check_says(refusal({{"CONFMAN_MEMBERS", "7401"}}), "is not a host");
  check_says(refusal({{"CONFMAN_MEMBERS", std::string(1000, 'a')}}), "is not a host");
  check_says(refusal({}, {"--confman-members="}), "--confman-members is empty");
  check_says(read_client_options(sources({}, {"--confman-address="})).error().what,
             "--confman-address is empty");
  check_says(refusal({{"CONFMAN_KIND", "reader"}, {"CONFMAN_ADVERTISE", "a:1"}}), "but CONFMAN_RELAY is not");
  check_says(refusal({{"CONFMAN_MEMBERS", "http://a"}}), "a URL is not accepted");
  check_says(refusal({{"CONFMAN_MEMBERS", "fd00::1"}}), "needs brackets");
  check_says(refusal({{"CONFMAN_READY_TIMEOUT", "10"}}), "with its unit");
  check_says(refusal({{"CONFMAN_KIND", "voter"}}), "member, reader or auto");
  check_says(refusal({{"CONFMAN_RESTORE", "backup"}}), "works only in confmand");
  check_says(refusal({{"CONFMAN_KIND", "reader"}, {"CONFMAN_PREFIX", "billing"}}),
             "CONFMAN_PREFIX is 'billing'");
  check_says(read_node_config({.defaults = {{"directroy", "a"}}}).error().what, "did you mean directory?");
}

TEST_CASE("options: a program's default separates roles as a variable does") {
  const startup::given_options given(
      {.defaults = {{"role", "a=read:/a;b=write:/b"}}, .environment = variables()},
      startup::program_kind::host);
  client_access clients;
  startup::read_client_access(given, clients);
  CHECK(clients.roles["a"].read == std::vector<std::string>{"/a"});
  CHECK(clients.roles["b"].write == std::vector<std::string>{"/b"});
}

TEST_CASE_FIXTURE(option_reading, "options: quotes, brackets and line ends never change what a process is") {
  const node_config config =
      *read(with(stateful_set, {{"CONFMAN_DIRECTORY", "/data\r"}, {"CONFMAN_HOST_NAME", " billing-2\n"}}));
  CHECK(config.member.self == 3);
  CHECK(config.member.directory == "/data");
  check_says(refusal({{"CONFMAN_DIRECTORY", "\"/data\""}}), "CONFMAN_DIRECTORY has quotes");
  for (const char* const list : {"[billing-1,a]", "billing-1;a", "1='billing-1'", "$(POD),a"})
    check_says(refusal({{"CONFMAN_MEMBERS", list}}), "is not a host");
  for (const char* const off : {"false", "0", "no", "OFF"}) {
    std::vector<const char*> words{"billing", "--confman-dev", off, nullptr};
    int count = 3;
    check_says(refusal({}, take_flags(count, words.data())), "takes no separate value");
  }
}

TEST_CASE_FIXTURE(option_reading, "options: members that spaces separate do not become a cluster of one") {
  const auto flags_of = [](std::vector<const char*> words) {
    int count = static_cast<int>(words.size());
    words.push_back(nullptr);
    return take_flags(count, words.data());
  };
  check_says(refusal({}, flags_of({"billing", "--confman-members", "billing-1", "billing-2", "billing-3"})),
             "'billing-2' follows --confman-members 'billing-1': separate members with commas");
  CHECK(read(stateful_set, flags_of({"billing", "--confman-members", "billing-1,billing-2", "8080"})));
  CHECK(read(stateful_set, flags_of({"billing", "--confman-members=billing-1", "8080"})));
  CHECK(read(stateful_set, flags_of({"billing", "--confman-members", "billing-1", "-v", "8080"})));
}

TEST_CASE_FIXTURE(option_reading, "options: a path that needs a shell is not taken literally") {
  for (const char* const path : {"~/data", "$HOME/data", "/var/lib/${NAME}", "/data/pod-$(POD)"})
    check_says(refusal({{"CONFMAN_DIRECTORY", path}}), "only a shell expands");
  const temporary_directory place;
  std::filesystem::create_directory(*to_path(place / "~"));
  CHECK(read(with(stateful_set, {{"CONFMAN_DIRECTORY", place / "~/data~"}})));
  const option_sources from{.flags = {"--directory=~/data"}, .environment = variables{}};
  CHECK(startup::given_options(from, startup::program_kind::confmand).warnings().size() == 1);
}

TEST_CASE("options: no variable changes a command with which confmand 0.2.0 started") {
  option_sources from{.flags = {"--members=1=a:1", "--directory=data", "--http=a:2", "--priority=1=2",
                                "--priority=1=3", "--id=1"},
                      .environment = variables{{"CONFMAN_MEMBERS", "1=a:1"},
                                               {"CONFMAN_CLUSTER", "other"},
                                               {"CONFMAN_JOIN", "true"},
                                               {"CONFMAN_TLS_CA", ""}}};
  const startup::given_options complete(from, startup::program_kind::confmand);
  CHECK(complete.find("cluster") == nullptr);
  CHECK(!complete.is_on("join"));
  CHECK(complete.by_id("priority", "").at(1) == "3");
  REQUIRE(complete.warnings().size() == 1);
  check_says(complete.warnings()[0], "CONFMAN_JOIN is ignored");
  from.flags.pop_back();
  from.environment = variables{{"CONFMAN_CLUSTER", "other"}, {"CONFMAN_JOIN", "true"}};
  const startup::given_options partial(from, startup::program_kind::confmand);
  CHECK(partial.find("cluster") == nullptr);
  CHECK(partial.is_on("join"));
  REQUIRE(partial.warnings().size() == 1);
  check_says(partial.warnings()[0], "CONFMAN_CLUSTER is ignored");
}

TEST_CASE_FIXTURE(option_reading, "options: incomplete TLS options never mean plain text") {
  check_says(refusal({{"CONFMAN_TLS_CERTIFICATE", ""}}), "CONFMAN_TLS_CERTIFICATE is empty");
  check_says(refusal({{"CONFMAN_TLS_CA", "ca.crt"}}), "TLS needs all of CONFMAN_TLS_CERTIFICATE");
  check_says(refusal({{"CONFMAN_CA", "ca.crt"}, {"CONFMAN_KIND", "reader"}}),
             "TLS needs all of CONFMAN_CERT");
  check_says(refusal({{"CONFMAN_ROLE", "a=read:/"}}), "CONFMAN_ROLE needs TLS");
  check_says(refusal({{"CONFMAN_CONFIG", "-----BEGIN PRIVATE KEY-----"}}), "contains a private key");
  CHECK(!refusal({{"CONFMAN_CERT", "/nonexistent/a"}, {"CONFMAN_CA", "/nonexistent/b"}}).empty());
}

TEST_CASE_FIXTURE(option_reading,
                  "options: an unknown variable stops nothing, and a misspelt one is reported") {
  variables others;
  for (const char* const name : {"PORT", "SERVICE_HOST", "PORT_7401_TCP", "FENCE", "LOCK_KEY",
                                 "TLS_SERVICE_PORT_PEER", "HTTP", "ACTOR", "SPACE", "CHECK", "CA_PORT", ""})
    others[std::string("CONFMAN_") + name] = "tcp://10.0.0.1:7401";
  CHECK(read(with(stateful_set, others)));
  CHECK(text().empty());
  CHECK(read(with(stateful_set, {{"CONFMAN_ELECTON_MS", "1"}})));
  check_says(text(), "did you mean CONFMAN_ELECTION_MS?");
  for (const auto& [name, value] : variables{{"CONFMAN_DATA_DIRECTORY", "/a"},
                                             {"CONFMAN_PORT", "7500"},
                                             {"CONFMAN_BILLING_API_KEY", "hunter2"},
                                             {"CONFMAN_TLS", "OFF"},
                                             {"CONFMAN_INSECURE", "true"},
                                             {"CONFMAN_NO_TLS", "1"},
                                             {"CONFMAN_AUTH", "none"},
                                             {"CONFMAN_READ_ONLY", "true"},
                                             {"confman_id", "1"}}) {
    CHECK(read(with(stateful_set, {{name, value}})));
    check_says(text(), name);
  }
  check_says(text(), "did you mean CONFMAN_DIRECTORY?");
  CHECK(text().find("hunter2") == std::string::npos);
}

TEST_CASE_FIXTURE(option_reading, "options: a misspelt security option stops every kind of process") {
  variables typed{{"confman_tls_ca", "a"},
                  {"CONFMAN_INSECURE", "false"},
                  {"CONFMAN_ALLOW_PLAIN", "no"},
                  {"CONFMAN_CLIENTS", "off"}};
  for (const char* const name : {"TLS",
                                 "SSL",
                                 "USE_TLS",
                                 "TLS_ENABLED",
                                 "MTLS",
                                 "TLS_CERT",
                                 "TLS_CERT_FILE",
                                 "TLS_CERTIFCATE",
                                 "TSL_KEY",
                                 "_TLS__CA",
                                 "CACERT",
                                 "KEY_FILE",
                                 "PEER_TRUSTED_CA_FILE",
                                 "CLIENT_CERT_AUTH",
                                 "ROLES",
                                 "ROLE_ADMIN",
                                 "ACL",
                                 "AUTH",
                                 "PLAIN_CLIENT",
                                 "PLAINCLIENTS",
                                 "NO_CLIENT",
                                 "DISABLE_CLIENTS",
                                 "READONLY"})
    typed[std::string("CONFMAN_") + name] = "true";
  for (const auto& variable : typed) {
    const variables one{variable};
    check_says(refusal(one), variable.first);
    check_says(refusal(one, {"--confman-kind=reader"}), variable.first);
    check_says(read_client_options(sources(with(stateful_set, one))).error().what, variable.first);
    const option_sources daemon{.flags = {"--id=1", "--members=a", "--directory=d", "--http=a:2"},
                                .environment = one};
    CHECK_THROWS_AS(startup::given_options(daemon, startup::program_kind::confmand), failure_exception);
  }
  check_says(refusal({{"CONFMAN_PLAIN_CLIENTS", ""}}), "write none");
  for (const char* const flag :
       {"-confman-no-clients", "-confman-tls", "--confman.tls.ca=a", "--CONFMAN-ROLE=a=none"}) {
    std::vector<const char*> words{"billing", flag, nullptr};
    int count = 2;
    check_says(refusal({}, take_flags(count, words.data())), "Each flag begins with --confman-");
  }
}

TEST_CASE("options: security variables apply to a confmand whose flags are complete") {
  const startup::given_options given(
      {.flags = {"--id=1", "--members=a", "--directory=d", "--http=a:2", "--plain-clients=none"},
       .environment = variables{{"CONFMAN_TLS_CERTIFICATE", "a.crt"},
                                {"CONFMAN_TLS", "true"},
                                {"CONFMAN_READ_ONLY", "true"},
                                {"CONFMAN_PLAIN_CLIENTS", "write:/"}}},
      startup::program_kind::confmand);
  CHECK(given.text("tls-certificate") == "a.crt");
  CHECK(given.is_on("read-only"));
  CHECK(given.text("plain-clients") == "none");
  const startup::given_options secure(
      {.flags = {"--id=1", "--members=a", "--directory=d", "--http=a:2", "--tls-certificate=a"},
       .environment = variables{{"CONFMAN_TLS_STAGE", "accept"}}},
      startup::program_kind::confmand);
  CHECK(secure.find("tls-stage") == nullptr);
}

TEST_CASE_FIXTURE(option_reading, "options: relays and development members ignore no restriction") {
  const variables of_reader{{"CONFMAN_KIND", "reader"}, {"CONFMAN_ROLE", "a=read:/"}};
  CHECK(refusal(of_reader).empty());
  check_says(refusal(of_reader, {"--confman-relay=127.0.0.1:1"}), "CONFMAN_ROLE needs TLS");
  check_says(read({{"CONFMAN_DEV", "1"}, {"CONFMAN_TLS_CA", "a"}}).error().what, "remove one of them");
  CHECK(read({{"CONFMAN_TLS_CA", "a"}}, {"--confman-dev"}));
  CHECK_FALSE(read({{"CONFMAN_DEV", "1"}, {"CONFMAN_NO_CLIENTS", "1"}})->member.clients.enabled);
}

TEST_CASE_FIXTURE(option_reading, "options: a variable turns strict on, but never off") {
  CHECK(read(with(stateful_set, {{"CONFMAN_STRICT", "1"}}))->member.process.strict);
  option_sources from = sources(with(stateful_set, {{"CONFMAN_STRICT", "0"}}), {});
  CHECK_FALSE(startup::read_node_config(from, pod)->member.process.strict);
  std::string logged;
  from.on_log = [&logged](const event& e) { logged += e.what; };
  from.process.strict = true;
  CHECK(startup::read_node_config(from, pod)->member.process.strict);
  check_says(logged, "CONFMAN_STRICT is ignored");
}

TEST_CASE("options: a role never gets the rights of the next one") {
  const auto roles_with = [](const std::string& separator) {
    const variables typed{
        {"CONFMAN_ROLE", "viewer=read:/a b,read:/c=d" + separator + "admin=read:/,administer\n"}};
    client_access clients;
    startup::read_client_access({{.environment = typed}, startup::program_kind::host}, clients);
    return clients.roles;
  };
  for (const char* const separator : {"\n", "\r\n", "\n\n  ", ";", ";\n", ",", ",\n"}) {
    auto roles = roles_with(separator);
    CHECK(roles["viewer"].read == std::vector<std::string>{"/a b", "/c=d"});
    CHECK_FALSE(roles["viewer"].administer);
    CHECK(roles["admin"].administer);
  }
  for (const char* const separator : {" ", "\t", "\\n", "|", ":", ""})
    CHECK_THROWS_AS(roles_with(separator), failure_exception);
}

TEST_CASE_FIXTURE(option_reading, "options: the higher layer decides between development and a cluster") {
  CHECK(read({{"CONFMAN_ADDRESS", "127.0.0.1:7401"}}, {"--confman-dev"}));
  CHECK(text().empty());
  const node_config dev = *read(with(stateful_set, {{"CONFMAN_LISTEN", "0.0.0.0:1"}}), {"--confman-dev"});
  CHECK(dev.kind == node_kind::development);
  CHECK(dev.member.listen.empty());
  check_says(text(), "ignores CONFMAN_MEMBERS, but `confman` in the same shell still changes that cluster");
  CHECK(read({{"CONFMAN_DEV", "1"}, {"CONFMAN_ADDRESS", "a"}})->kind == node_kind::development);
  CHECK(read({{"CONFMAN_DEV", "1"}}, {"--confman-address=a"})->kind == node_kind::reader);
  check_says(refusal({{"CONFMAN_DEV", "1"}}), "remove one of them");
}

TEST_CASE_FIXTURE(option_reading, "options: a client reads the same variables") {
  const client_options o = *read_client_options(sources(with(stateful_set, {{"CONFMAN_TIMEOUT", "1.5s"}})));
  CHECK(o.addresses.size() == 3);
  CHECK(o.request_timeout == 1500ms);
  CHECK(o.cluster.empty());
  CHECK(read_client_options(sources(with(stateful_set, {{"CONFMAN_ADDRESS", "1=a:1"}})))->addresses ==
        std::vector<std::string>{"a:1"});
  CHECK(read_client_options(sources(stateful_set, {"--confman-dev"}))->addresses ==
        std::vector<std::string>{"127.0.0.1:7401"});
  check_says(read_client_options(sources({})).error().what, "set CONFMAN_ADDRESS");
}

#if defined(NODE_TESTS_WITH_FILES)
TEST_CASE_FIXTURE(option_reading, "options: a program shares a file with confmand") {
  const temporary_directory place;
  const auto saved = [&](const std::string& text) {
    std::ofstream(*to_path(place / "a.toml")) << text;
    return variables{{"CONFMAN_CONFIG", place / "a.toml"}};
  };
  const variables file = saved(
      "members = ['billing-0', 'billing-1']\ndirectory = 'data'\nhttp = '127.0.0.1:1'\ncluster = 'shop'\n"
      "max_state_bytes = 0x10_0000\nsnapshot-on-stop = true\n[labels]\nzone = 'eu'\n");
  const node_config config = *read(with(file, {{"CONFMAN_CLUSTER", "other"}}));
  CHECK(config.member.self == 2);
  CHECK(config.member.directory == place / "data");
  CHECK(config.member.cluster == "other");
  CHECK(config.member.max_state_bytes == 1 << 20);
  CHECK(config.member.snapshot_on_stop);
  CHECK(config.member.process.labels.at("zone") == "eu");
  std::ofstream(*to_path(place / "b.toml")) << "members = ['billing-1']\n";
  CHECK(read({}, {"--confman-config", place / "a.toml", "--confman-config", place / "b.toml"})
            ->member.members == member_list{{1, "billing-1:7401"}});
  check_says(read(saved("id = 1\nmembrs = 'a'\n")).error().what,
             "a.toml, line 2: there is no option 'membrs': did you mean members?");
  check_says(read(saved("members = 'a'\n\nid = 'x'\n")).error().what, "line 3: id: 'x' is not a number");
  check_says(read(saved("id = 1979-05-27\n")).error().what, "write a whole number");
  check_says(read(saved("[confman]\nmembers = 'a'\n")).error().what,
             "did you mean members? Put it above the first [table] heading");
  check_says(read(saved("members = 'billing-1'\n[role]\ndirectory = 'data'\n")).error().what,
             "put it above the first [table] heading");
  check_says(read(saved("[[[")).error().what, "The file must be TOML");
  std::string entries;
  for (int i = 0; i < 1002; ++i) entries += "key" + std::to_string(i) + " = 1\n";
  check_says(read(saved(entries)).error().what, "the file has more entries than there are options");
  check_says(read({{"CONFMAN_CONFIG", place / "none"}}).error().what, "CONFMAN_CONFIG ");
}

TEST_CASE("options: a file that confmand does not use must ask for no protection") {
  const temporary_directory place;
  const auto read_with = [&place](const std::string& text) {
    std::ofstream(*to_path(place / "a.toml")) << text;
    return startup::given_options({.flags = {"--id=1", "--members=a", "--directory=d", "--http=a:2"},
                                   .environment = variables{{"CONFMAN_CONFIG", place / "a.toml"}}},
                                  startup::program_kind::confmand);
  };
  CHECK_THROWS_AS(read_with("tls-certificate = 'a.crt'\n"), failure_exception);
  CHECK_THROWS_AS(read_with("read-only = true\n"), failure_exception);
  CHECK(read_with("read-only = false\ncluster = 'other'\n").find("cluster") == nullptr);
  CHECK_NOTHROW(read_with("This file is not TOML."));
}
#endif

}  // namespace
}  // namespace confman::testing
