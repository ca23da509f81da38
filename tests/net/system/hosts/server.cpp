// This server reads a text on two threads. Its argument may name a module, which it loads after the start.
#include <dlfcn.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <confman/node.hpp>
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>

namespace {

const confman::setting<std::string> banner{"/billing/banner", "hello"};

int unguarded = 0;

void use_signals(const std::string& text) {
  if (text == "race") ++unguarded;
  if (text == "raise") (void)std::raise(SIGHUP);
  if (text != "spawn") return;
  pid_t child = 0;
  std::string sleep = "/bin/sleep", seconds = "1";
  char* const words[] = {sleep.data(), seconds.data(), nullptr};
  int status = 0;
  if (::posix_spawn(&child, words[0], nullptr, nullptr, words, environ) != 0) return;
  (void)::kill(child, SIGTERM);
  (void)::waitpid(child, &status, 0);
  std::fprintf(stderr, "the child %s\n", WIFSIGNALED(status) ? "has ended" : "was deaf");
}

}  // namespace

int main(int argc, char** argv) {
  (void)std::signal(SIGHUP, [](int) { (void)!::write(2, "reloading\n", 10); });
  const confman::node node("billing", argc, argv, confman::strict);
  if (argc > 1 && argv[1][0] == '-') return std::puts(node.ready() ? "usage: server [MODULE]" : "") < 0;
  const auto subscription = banner.follow(use_signals);
  void* const module = argc > 1 ? ::dlopen(argv[1], RTLD_NOW) : nullptr;
  const auto motto =
      module ? reinterpret_cast<void (*)(std::string*)>(::dlsym(module, "module_motto")) : nullptr;
  const std::jthread other([] {
    for (auto kept = banner.share(); *kept != "stop"; kept = banner.share()) ::usleep(1000);
  });
  for (std::string last, now; *banner != "stop"; ::usleep(1000)) {
    if (last == "race") ++unguarded;
    motto ? motto(&now) : void(now = *banner);
    if (now != last) std::fprintf(stderr, "server: %s\n", (last = now).c_str());
  }
  if (module) (void)::dlclose(module);
}
