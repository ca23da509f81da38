// What TLS costs a cluster: three processes on loopback with it, and three without, which take the same loads
// in turn. See benchmarks/README.md.

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "certificates.hpp"
#include "confman/tls.hpp"
#include "goal.hpp"
#include "measured.hpp"
#include "member.hpp"
#include "samples.hpp"

namespace {

constexpr const char* usage_text =
    "usage: confman_tls_bench DIRECTORY [SECONDS_PER_LOAD [ROUNDS [file|memory]]]   (2, 5 and file unless "
    "said)";
// Before the name of a member's storage: it speaks TLS.
constexpr std::string_view with_tls = "tls_";

std::string certificates_in(const std::filesystem::path& directory) {
  return (directory / "certificates").string();
}

// The arguments are those that bench::cluster gives.
int be_member(const std::vector<std::string>& words) {
  confman::options o = bench::member_options("bench", words, std::stoull(words[4]));
  if (!words[5].starts_with(with_tls)) return bench::run_member(o, words[5]);
  const std::string files = certificates_in(std::filesystem::path(words[3]).parent_path().parent_path());
  const std::string own = files + "/member-" + words[1];
  o.tls = *confman::load_tls({own + ".crt", own + ".key", files + "/ca.crt"});
  return bench::run_member(o, words[5].substr(with_tls.size()));
}

struct load {
  std::string name;
  bench::job what;
  double least;  // of the rate in plain text
};

void compare(const load& l, int rounds, bench::cluster& plain, bench::cluster& secure) {
  bench::outcomes without, with;
  for (int turn = 0; turn < 2 * rounds; ++turn) {
    const bool tls = (turn + 1) / 2 % 2 == 1;  // each goes first in every other round
    bench::cluster& members = tls ? secure : plain;
    (tls ? with : without).push_back(members.run(l.what));
    members.rest();
  }
  bench::print_medians(l.name + ", plain text", without);
  bench::print_medians(l.name + ", TLS", with);
  const auto tls_over_plain = [&](double bench::outcome::*which) {
    return bench::ratios(bench::column(with, which), bench::column(without, which));
  };
  bench::print_spread(l.name + ", CPU of TLS / plain", tls_over_plain(&bench::outcome::processor), "");
  bench::goal("tls " + l.name, tls_over_plain(&bench::outcome::per_second), bench::at_least(l.least));
}

}  // namespace

int main(int count, char** arguments) try {
  const std::vector<std::string> words(arguments, arguments + count);
  if (count == 6 && words[0] == "member") return be_member(words);
  const double seconds = count > 2 ? std::strtod(arguments[2], nullptr) : 2;
  const long rounds = count > 3 ? std::strtol(arguments[3], nullptr, 10) : 5;
  const std::string storage = count > 4 ? words[4] : "file";
  if (count < 2 || count > 5 || words[1].starts_with('-') || !(seconds >= 0.01 && seconds <= 3600) ||
      rounds < 1 || rounds > 1000 || (storage != "file" && storage != "memory"))
    throw std::invalid_argument(usage_text);
  bench::make_certificates(certificates_in(words[1]));
  bench::cluster plain(words[1], storage), secure(words[1], std::string(with_tls) + storage);
  plain.warm_up();
  secure.warm_up();
  for (const load& l :
       {load{"one writer", {"write", 1, seconds}, 0.8}, load{"64 writers", {"write", 64, seconds}, 0.8},
        load{"1024 in flight", {"pipeline", 1024, seconds}, 0.8},
        load{"64 KiB values", {"pipeline", 32, seconds, 64 << 10, 256}, 0.5},
        load{"linearizable reads", {"read_linearizable", 16, seconds}, 0.7}})
    compare(l, static_cast<int>(rounds), plain, secure);
  return bench::ratio("failed operations", bench::failed_operations(), 0, true) ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "confman_tls_bench: " << error.what() << '\n';
  return 2;
}
