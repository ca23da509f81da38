// This server has Abseil flags.
#include <absl/flags/flag.h>
#include <absl/flags/parse.h>
#include <absl/time/time.h>
#include <unistd.h>

#include <confman/node.hpp>
#include <confman/settings/absl_flags.hpp>
#include <cstdio>

ABSL_FLAG(int, workers, 4, "Worker threads");
ABSL_FLAG(absl::Duration, patience, absl::Seconds(5), "The timeout");
ABSL_FLAG(unsigned short, port, 80, "The port");

int main(int argc, char** argv) {
  absl::ParseCommandLine(argc, argv);
  const confman::live_absl_flags flags("/billing/");
  const confman::node node("billing", confman::strict);
  for (std::string last;; ::usleep(10'000)) {
    const std::string now = std::to_string(absl::GetFlag(FLAGS_workers)) + ' ' +
                            absl::FormatDuration(absl::GetFlag(FLAGS_patience)) + ' ' +
                            std::to_string(absl::GetFlag(FLAGS_port));
    if (now != last) std::fprintf(stderr, "server: %s\n", (last = now).c_str());
  }
}
