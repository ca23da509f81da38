// A server's Abseil flags become settings, and follow the cluster without a further call.
#include <absl/flags/flag.h>
#include <absl/flags/parse.h>
#include <absl/time/time.h>

#include <confman/confman.hpp>
#include <confman/node.hpp>
#include <confman/settings/absl_flags.hpp>
#include <string>
#include <system_error>

#include "../job.hpp"

ABSL_FLAG(int, workers, 4, "Number of workers");
ABSL_FLAG(absl::Duration, deadline, absl::Seconds(1), "Deadline of a request");
ABSL_FLAG(int, port, 80, "Port to listen at");

int main() try {
  job::within(240);
  std::string program = "billing", given = "--port=8080";
  char* words[] = {program.data(), given.data(), nullptr};
  absl::ParseCommandLine(2, words);
  const confman::live_absl_flags flags("/billing/");

  const std::string catalog = confman::settings::of_process().catalog({.program = "billing"});
  const auto has = [&](const char* part) { return catalog.find(part) != std::string::npos; };
  job::expect(has("/billing/workers") && has("Number of workers"), "a flag is declared with its help text");
  job::expect(!has("/billing/port") && !has("/billing/flagfile"),
              "a given flag or the parser's own is no setting");

  const confman::node node(
      *confman::read_node_config({.process = {.program = "billing", .strict = true},
                                  .environment = {{{"CONFMAN_DEV", "1"},
                                                   {"CONFMAN_LISTEN", "127.0.0.1:0"},
                                                   {"CONFMAN_READY_TIMEOUT", "60s"},
                                                   {"CONFMAN_REQUEST_TIMEOUT_MS", "40000"}}}}));
  std::error_code refused;
  node.map().put("/billing/deadline", "soon", refused);
  job::expect(refused == confman::errc::bad_value, "the flag's parser checks a write");
  node.map().put("/billing/workers", "8");
  // A parser needs a trial, which refuses the write if a slow machine does not answer in time.
  job::wait_for("a valid write",
                [&] { return node.map().put("/billing/deadline", "1m30s", refused), !refused; });
  job::wait_for("the flags follow", [] {
    return absl::GetFlag(FLAGS_workers) == 8 && absl::GetFlag(FLAGS_deadline) == absl::Seconds(90);
  });
  job::expect(absl::GetFlag(FLAGS_port) == 8080, "a given flag keeps its value");
} catch (const std::exception& error) {
  job::fail(error.what());
}
