// Ordinary mistakes with options, certificates, roles, clients, metrics and files.
#include "mistakes.hpp"

#include <asio/io_context.hpp>
#include <optional>

#include "confman/client.hpp"
#include "confman/lock.hpp"
#include "confman/prometheus.hpp"

#if defined(MISTAKES_WITH_FILES)
#include "confman/files/import_transaction.hpp"
#include "confman/files/read_file.hpp"
#include "confman/files/write_file.hpp"
#endif

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Made once: that takes longer than all else here.
const authority& mistaken_authority() {
  static const authority ca("1 billing writer");
  return ca;
}

failure start_with(const std::function<void(options&)>& change) {
  return tcp_cluster(1, change).start(1);
}

client_options client_of(const lone_member& one, std::shared_ptr<security> tls = {}) {
  return {.addresses = {one.cluster.address(1)},
          .tls = std::move(tls),
          .request_timeout = 40s,
          .connect_timeout = 20s,
          .silence_timeout = 20s};
}

struct member_with_roles : lone_member {
  member_with_roles()
      : lone_member([](options& o) {
          o.tls = mistaken_authority().member(1);
          o.clients.roles["billing"] = {.read = {"/billing"}, .write = {"/billing"}};
          o.clients.roles["writer"] = {.write = {"/"}};
        }) {}
  [[nodiscard]] client_options as(const std::string& stem) const {
    return client_of(*this, mistaken_authority().of(stem));
  }
};

}  // namespace

// --- options

// With -Wextra, g++ refuses this if a field has no initialiser of its own.
TEST_CASE("mistake: designated initialisers name some options only") {
  says(validate(options{.self = 1}), errc::bad_option, {"options.members is empty", "list every member"});
  CHECK(event{.severity = severity::error}.what.empty());
}

TEST_CASE("mistake: the history is measured in MiB, or in changes") {
  for (const std::size_t meant : {16u, 10'000u})
    says(start_with([=](options& o) { o.history_bytes = meant; }), errc::bad_option,
         {"options.history_bytes", "counts bytes", "16 << 20"});
}

// --- certificates and roles

TEST_CASE("mistake: options.tls gets what load_tls() gives, without a look at its error") {
  says(thrown_by([] {
         options().tls = *load_tls({"no/member.crt", "no/member.key", "no/ca.crt"});
       }),
       errc::bad_certificate,
       {detail::absolute_path("no/member.crt").c_str(), "No such file", "check the path"});
}

TEST_CASE("mistake: load_tls() gets no authority, as where the system's are trusted") {
  const authority& ca = mistaken_authority();
  says(load_tls({ca / "member-1.crt", ca / "member-1.key"}).error(), errc::bad_option,
       {"no authority file is specified", "the CA certificate"});
}

TEST_CASE("mistake: options.cluster isn't the name that the certificates were made for") {
  says(start_with([](options& o) {
         o.tls = mistaken_authority().member(1);
         o.cluster = "Test";
       }),
       errc::bad_certificate, {"options.tls", "cluster 'test'", "cluster 'Test'", "options.cluster"});
}

TEST_CASE("mistake: roles are listed, and options.tls is forgotten") {
  const auto with_roles = [](options& o) { o.clients.roles["billing"] = {.read = {"/billing"}}; };
  says(start_with(with_roles), errc::bad_option,
       {"options.clients.roles", "every client could do everything", "Set options.tls", "clients.plain"});
  CHECK_FALSE(start_with([&](options& o) {
    with_roles(o);
    o.clients.plain = client_role::everything();
  }));
}

TEST_CASE("mistake: a role is named as the script for certificates takes it, with its person") {
  says(start_with([](options& o) { o.clients.roles["admin/ann"] = client_role::everything(); }),
       errc::bad_option, {"'admin/ann'", "no '/'"});
}

TEST_CASE("mistake: TLS is set up, and roles are forgotten") {
  const lone_member one([](options& o) { o.tls = mistaken_authority().member(1); });
  client c(client_of(one, mistaken_authority().of("client-billing")));
  says(thrown_by([&] { c.put("/billing/rate", "1"); }), errc::not_allowed,
       {"no role named 'billing'", "options.clients.roles"});
}

TEST_CASE_FIXTURE(member_with_roles, "mistake: a client gets the files of a member") {
  says(thrown_by([&] { client(as("member-1")).put("/billing/rate", "1"); }), errc::not_allowed,
       {"node 1", "use a client certificate"});
}

TEST_CASE_FIXTURE(member_with_roles, "mistake: a role that only writes calls update()") {
  client c(as("client-writer"));
  says(thrown_by([&] { c.update("/count", [](auto) { return edit::put("1"); }); }), errc::not_allowed,
       {"may not read '/count'", "roles[\"writer\"].read"});
}

TEST_CASE_FIXTURE(member_with_roles, "mistake: a role lists its own path without the last slash") {
  client c(as("client-billing"));
  says(thrown_by([&] { (void)c.list("/billing"); }), errc::not_allowed,
       {"'/billing'", "end the prefix with '/'"});
}

TEST_CASE_FIXTURE(member_with_roles, "mistake: a role takes a lock outside its paths") {
  client c(as("client-billing"));
  says(thrown_by([&] { (void)c.lock("/locks/billing"); }), errc::not_allowed,
       {"write '/locks/billing/", "only '/billing'", "roles[\"billing\"].write"});
}

// --- clients

TEST_CASE("mistake: a client gets a URL") {
  says(thrown_by([] { client({.addresses = {"http://127.0.0.1:1"}}).put("/a", "1"); }), errc::bad_address,
       {"client_options.addresses", "'http://127.0.0.1:1'", "write host:port"});
}

TEST_CASE("mistake: a client's request_timeout of 0 is to mean for ever") {
  says(thrown_by([] { client({.addresses = {"127.0.0.1:1"}, .request_timeout = 0s}).put("/a", "1"); }),
       errc::bad_option, {"client_options.request_timeout is 0 ms", "between 1 ms and one day"});
}

TEST_CASE("mistake: a client is destroyed before its asynchronous call has ended") {
  asio::io_context io;
  std::error_code told;
  const lone_member one;
  const held_lock kept = one.map.lock("/locks/a");
  client(io, client_of(one)).async_lock("/locks/a", [&](std::error_code code, client_lock) { told = code; });
  io.run();
  says({told, told.message()}, errc::stopped, {"the client was destroyed"});
}

#if !defined(_WIN32)  // which has no fork
TEST_CASE("mistake: a client's handler in the child of a fork prints the code alone") {
  says(make_error_code(errc::process_forked).message(), {"client was in use", "create it after the fork"});
}
#endif

TEST_CASE_FIXTURE(lone_member, "mistake: a client's watch function throws") {
  client c(client_of(*this));
  const client_watch watch =
      c.watch("/", [](const change_batch&) { throw std::runtime_error("no such rate"); });
  c.put("/rate", "fast");
  REQUIRE(eventually([&] { return static_cast<bool>(c.last_failure()); }));
  says(c.last_failure(), errc::bad_value, {"a callback that the client invoked threw", "no such rate"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a client's lock lives shorter than the members allow") {
  client c(client_of(*this));
  says(thrown_by([&] { (void)c.lock("/locks/a", {.time_to_live = 500ms}); }), errc::bad_option,
       {"'/locks/a'", "time to live is 500 ms", "choose 1000"});
}

TEST_CASE("mistake: a client asks for the past of a member that keeps none") {
  const lone_member one([](options& o) { o.history_bytes = 0; });
  client c(client_of(one));
  says(thrown_by([&] { (void)c.history("/rate")->size(); }), errc::compacted,
       {"'/rate'", "keeps no history", "options.history_bytes"});
}

// --- metrics

TEST_CASE_FIXTURE(lone_member, "mistake: a client asks for the metrics of a member that there isn't") {
  says(client(client_of(*this)).metrics(7).error(), errc::not_a_member,
       {"node 7 is not a member", "members() lists the members"});
}

TEST_CASE_FIXTURE(lone_member,
                  "mistake: labels of the host have names that Prometheus or confman can't take") {
  const std::string text = to_prometheus(map.metrics(), {{"app.name", "billing"}, {"version", "1.2"}});
  CHECK(text.find(R"({app_name="billing",exported_version="1.2")") != std::string::npos);
}

// --- files

#if defined(MISTAKES_WITH_FILES)

TEST_CASE("mistake: a file is looked for in another working directory") {
  says(files::read_file("conf/none.yaml").error(), make_error_code(std::errc::no_such_file_or_directory),
       {"conf/none.yaml", "working directory", detail::from_path(std::filesystem::current_path()).c_str()});
}

TEST_CASE("mistake: from_text() gets the name of a file") {
  says(files::from_text("app.yaml", files::file_format::yaml).error().what,
       {"line 1, column 1", "names with values", "port: 80 in YAML"});
}

TEST_CASE("mistake: the prefix of a file lacks its first slash") {
  says(files::from_text("rate: 3", files::file_format::yaml, {.prefix = "prod"}).error(), errc::bad_option,
       {"`prefix` is 'prod'", "such as /prod/"});
}

TEST_CASE("mistake: the prefix of a file comes from a variable that isn't set") {
  const temporary_directory directory;
  replace_file(directory / "app.yaml", "rate: 3\n");
  says(files::read_file(directory / "app.yaml", {.prefix = ""}).error(), errc::bad_option,
       {"`prefix` is ''", "/ for the whole map"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a file is imported at each start, also where nothing differs") {
  map.put("/rate", "3");
  const auto changes = files::import_changes(map.snapshot(), {{{"/rate", "3"}}}, files::missing_keys::keep);
  says(thrown_by([&] { map.commit(files::import_transaction(changes)); }), errc::bad_option,
       {"import_transaction()", "nothing differs", "size()"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: an import erases what is missing, where the program holds a lock") {
  map.put("/prod/old", "1");
  const held_lock lock = map.lock("/prod/locks/import");
  const files::file_tree tree{{{"/prod/rate", "3"}}, "/prod/"};
  map.commit(
      files::import_transaction(files::import_changes(map.snapshot(), tree, files::missing_keys::erase)));
  CHECK_FALSE(map.get("/prod/old"));
  CHECK(map.holder("/prod/locks/import"));
}

TEST_CASE("mistake: a tree is written whose keys aren't below its prefix") {
  says(files::to_text({{{"/rate", "3"}}, "/prod/"}, files::file_format::json).error().what,
       {"/rate", "isn't below /prod/", "`prefix`"});
}

#endif
