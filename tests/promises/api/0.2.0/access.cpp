// The rights of a member's clients, and an operator's calls through a client: a snapshot, a backup.
#include <confman/client.hpp>

#include <string>

#include "alone.hpp"

using confman::errc;
using namespace std::chrono_literals;

int main() {
  job::within(240);
  alone member([](confman::options& o) {
    o.clients.plain = confman::client_role{.read = {"/shop", "/shared"}, .write = {"/shop"}};
  });
  member.map().put("/shared/a", "1");
  member.map().put("/shop2", "1");
  const confman::client_options options{.addresses = {member.options.members[1]}, .request_timeout = 30s};
  const job::scratch files;
  {
    confman::client client(options);
    std::error_code code;
    client.put("/shop/rate", "1");
    job::expect(client.get("/shared/a")->value() == "1", "a role reads its paths");
    client.put("/shared/a", "2", code);
    job::expect(code == errc::not_allowed, "reading doesn't include writing");
    job::expect(!client.get("/shop2", code) && code == errc::not_allowed, "a path isn't a prefix of text");
    job::expect(client.backup(files / "backup").code == errc::not_allowed, "a backup needs `administer`");
    job::expect(client.members()->ids().size() == 1, "every role sees the members");
  }
  member.options.clients.plain = confman::client_role::everything();
  member.restart();
  {
    confman::client client(options);
    job::expect(client.take_snapshot() && client.metrics()->keys == 3, "a snapshot, and figures");
    job::expect(!client.backup(files / "backup"), "a backup through the port");
  }
  member.options.cluster = "restored";
  member.options.directory = files / "restored";
  member.options.clients.enabled = false;
  job::expect(!confman::restore(files / "backup", member.options), "the backup is restored");
  member.restart();
  job::expect(member.map().get("/shop/rate")->value() == "1", "and has the keys");
  std::error_code code;
  confman::client({.addresses = options.addresses, .request_timeout = 1s}).put("/a", "1", code);
  job::expect(code && !member.map().get("/a"), "a port can be closed to clients");
  job::expect(member.map().clock().now().micros() > member.map().get("/shop/rate")->timestamp(),
              "the map's clock is past its writes");
}
