// This server has gflags flags. It applies new values while the file of its argument exists.
#include <gflags/gflags.h>
#include <unistd.h>

#include <confman/node.hpp>
#include <confman/settings/gflags.hpp>
#include <cstdio>

DEFINE_int32(workers, 4, "Worker threads");
DEFINE_validator(workers, [](const char*, gflags::int32 n) { return n % 2 == 0; });
DEFINE_string(banner, "hello", "The greeting");
DEFINE_double(ratio, 0.1, "The sampled share");
DEFINE_uint64(port, 80, "The port");
DEFINE_string(logmailer, "/bin/mail", "glog runs this program");
DEFINE_string(password, "default-password", "The password");

int main(int argc, char** argv) {
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  const confman::live_gflags flags("/billing", {.secret = {"password"}});
  const confman::node node("billing", argc, argv, confman::strict);
  for (std::string last;; ::usleep(10'000)) {
    const std::string now = std::to_string(FLAGS_workers) + ' ' + FLAGS_banner + ' ' +
                            std::to_string(flags.get(FLAGS_ratio)) + ' ' +
                            std::to_string(flags.get(FLAGS_port));
    if (now != last) std::fprintf(stderr, "server: %s\n", (last = now).c_str());
    if (FLAGS_banner == "fatal") return 1;
    if (::access(argv[1], F_OK) == 0) flags.apply();
  }
}
