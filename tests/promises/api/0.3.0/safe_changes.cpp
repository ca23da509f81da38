// A program that names itself publishes its settings. The members then refuse what it could not read.
#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/reader.hpp>
#include <confman/scope.hpp>
#include <confman/setting.hpp>

#include <atomic>
#include <string>

#include "../0.2.0/alone.hpp"
#include "../job.hpp"

using confman::errc;
using namespace std::chrono_literals;

static bool has(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

static confman::failure check_put(const confman::config_map& map, const char* key, const char* value) {
  confman::transaction t;
  return map.check(t.put(key, value));
}

// The role of a reader decides whether its catalog counts.
static void declare_from_a_reader(alone& one, bool may_declare) {
  one.options.clients.plain = confman::client_role{.read = {"/"}, .declare = may_declare};
  one.restart();
  confman::settings all;
  const confman::setting<int> workers{all, "/mail/workers", 4};
  confman::reader reader({.addresses = {one.options.members[1]}, .process = {.program = "mail"}});
  job::expect(!reader.attach(all) && !reader.start() && !reader.wait_until_ready(40s), "the reader starts");
  job::wait_for("the member knows the reader", [&] { return one.map().metrics().live_processes == 2; });
  const auto refuses = [&] { return check_put(one.map(), "/mail/workers", "many").code == errc::bad_value; };
  if (may_declare) return job::wait_for("the reader's catalog counts", refuses);
  std::this_thread::sleep_for(2s);
  job::expect(!refuses(), "a catalog counts without the permission");
}

int main() {
  job::within(240);
  confman::settings all;
  const confman::setting<std::chrono::milliseconds> timeout{
      all, "/billing/timeout", 250ms, {.min = 1ms, .description = "Wait for the bank"}};
  const confman::setting<int> quota{all, "/billing/quota", 10, {.staged = true}};
  std::atomic<bool> failing{false};
  const confman::process_options process{.program = "billing",
                                         .version = "2.4.1",
                                         .name = "host-7",
                                         .labels = {{"zone", "eu"}},
                                         .closed = {"/billing/"},
                                         .health = [&] { return failing ? "over 5% errors" : ""; }};

  const std::string catalog = all.catalog(process);
  for (const char* part : {"\"billing\"", "\"2.4.1\"", "\"/billing/timeout\"", "\"Wait for the bank\""})
    job::expect(has(catalog, part), std::string("the catalog lacks ") + part);
  job::expect(has(all.catalog({.program = "billing"}, "/prod/"), "\"/prod/billing/quota\""),
              "a catalog has the directory of attach()");

  alone one([&](confman::options& o) { o.process = process; },
            [&](confman::config_map& map) { job::expect(!map.attach(all), "the settings are attached"); });
  confman::config_map& map = one.map();
  job::wait_for("the catalog is stored", [&] { return map.metrics().catalogs == 1; });
  job::expect(map.metrics().format >= 3 && map.list("/").empty(), "a catalog is no key");

  job::expect(!check_put(map, "/billing/timeout", "5s") && !check_put(map, "/other", "x"),
              "good values pass");
  const confman::failure unreadable = check_put(map, "/billing/timeout", "5oo");
  job::expect(unreadable.code == errc::bad_value && has(unreadable.what, "billing 2.4.1"), unreadable.what);
  const confman::failure misspelt = check_put(map, "/billing/timeuot", "5s");
  job::expect(misspelt.code == errc::bad_value && has(misspelt.what, "/billing/timeout"), misspelt.what);
  job::expect(check_put(map, "/billing/quota", "9").code == errc::bad_value,
              "a staged setting needs a rollout");
  confman::transaction relative;
  job::expect(map.scope("/billing").check(relative.put("/timeout", "5oo")).code == errc::bad_value,
              "a scope checks its own keys");
  {
    confman::client client({.addresses = {one.options.members[1]}, .request_timeout = 30s});
    std::error_code code;
    client.put("/billing/timeout", "0ms", code);
    job::expect(code == errc::bad_value && !map.get("/billing/timeout"), "a client's write is validated");
    client.put("/billing/timeout", "5s");
  }

  map.put("/billing/timeout", "5oo");  // The host's own writes are not validated.
  job::wait_for("the refusal is counted", [&] { return map.metrics().refusing_processes == 1; });
  job::expect(*timeout == 5s && map.metrics().refused_settings == 1, "the last good value stays");
  job::expect(map.history("/billing/timeout")->size() == 2, "a setting has a history without an option");
  failing = true;
  job::wait_for("the process is unhealthy", [&] { return map.metrics().unhealthy_processes == 1; });

  job::expect(confman::client_role::everything().declare && !confman::client_role{}.declare, "the defaults");
  declare_from_a_reader(one, false);
  declare_from_a_reader(one, true);
}
