// A server's gflags flags become settings, and change only when the server applies them.
#include <gflags/gflags.h>

#include <confman/confman.hpp>
#include <confman/node.hpp>
#include <confman/settings/gflags.hpp>
#include <cstdint>
#include <string>
#include <system_error>

#include "../job.hpp"

DEFINE_int32(workers, 4, "Number of workers");
DEFINE_validator(workers, [](const char*, std::int32_t count) { return count % 2 == 0; });
DEFINE_string(password, "a default password", "Password of the database");
DEFINE_bool(verbose_log, false, "Log each request");
DEFINE_int32(port, 80, "Port to listen at");

int main() try {
  job::within(240);
  std::string program = "billing", given = "--port=8080";
  char* words[] = {program.data(), given.data(), nullptr};
  char** arguments = words;
  int count = 2;
  gflags::ParseCommandLineFlags(&count, &arguments, true);
  const confman::live_gflags flags("/billing/",
                                   {.only = {"workers", "password", "port"}, .secret = {"password"}});

  const std::string catalog = confman::settings::of_process().catalog({.program = "billing"});
  const auto has = [&](const char* part) { return catalog.find(part) != std::string::npos; };
  job::expect(has("/billing/workers") && has("Number of workers"), "a flag is declared with its help text");
  job::expect(has("/billing/password") && !has("a default password"), "a secret flag hides its default");
  job::expect(!has("/billing/port") && !has("/billing/verbose_log"),
              "a given or unselected flag is no setting");

  const confman::node node(
      *confman::read_node_config({.process = {.program = "billing", .strict = true},
                                  .environment = {{{"CONFMAN_DEV", "1"},
                                                   {"CONFMAN_LISTEN", "127.0.0.1:0"},
                                                   {"CONFMAN_READY_TIMEOUT", "60s"},
                                                   {"CONFMAN_REQUEST_TIMEOUT_MS", "40000"}}}}));
  std::error_code refused;
  node.map().put("/billing/workers", "7", refused);
  job::expect(refused == confman::errc::bad_value, "the flag's validator checks a write");
  // A validator needs a trial, which refuses the write if a slow machine does not answer in time.
  job::wait_for("a valid write", [&] { return node.map().put("/billing/workers", "8", refused), !refused; });
  job::wait_for("get() has the new value", [&] { return flags.get(FLAGS_workers) == 8; });
  job::expect(FLAGS_workers == 4 && flags.get(FLAGS_port) == 8080, "only apply() writes a flag");
  job::wait_for("apply() writes the flag", [&] { return flags.apply(), FLAGS_workers == 8; });
} catch (const std::exception& error) {
  job::fail(error.what());
}
