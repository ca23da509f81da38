// This server has the form of the README's. The first word of /billing/mode says how it ends: abort, throw,
// return, exit or _exit, "start" makes it fail only in its start, and "slow" delays its callback. With the
// variable ROBUST, no mode harms it. JOB_MS makes it a job that ends after that time.
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <thread>

#include "confman/node.hpp"

namespace {

using namespace std::chrono_literals;

// With this function, each write needs a trial.
std::string is_given(const std::string& text) {
  return text.empty() ? "it is empty" : "";
}

const confman::setting<std::string> mode{"/billing/mode", "normal", {.check = is_given}};
std::atomic<bool> is_stopped{false};

bool is_harmed_by(const std::string& word) {
  return std::getenv("ROBUST") == nullptr && mode->starts_with(word + ' ');
}

void say(const std::string& line) {
  (void)::dprintf(STDOUT_FILENO, "%s\n", line.c_str());
}

}  // namespace

int main(int argc, char** argv) try {
  const confman::node node("billing", argc, argv, confman::strict);
  if (is_harmed_by("start")) throw std::runtime_error("this mode prevents the start");
  const confman::subscription modes = mode.follow([](const std::string& now) {
    if (now.starts_with("slow ")) std::this_thread::sleep_for(3s);
    say("uses " + now);
  });
  std::thread([] { is_stopped = confman::wait_for_stop_signal() != 0; }).detach();
  say("started");

  const char* const job = std::getenv("JOB_MS");
  const auto end = std::chrono::steady_clock::now() + (job ? std::chrono::milliseconds(std::stoi(job)) : 1h);
  for (; !is_stopped && std::chrono::steady_clock::now() < end; std::this_thread::sleep_for(50ms)) {
    if (is_harmed_by("abort")) std::abort();
    if (is_harmed_by("throw")) throw std::runtime_error("this mode fails");
    if (is_harmed_by("return")) return 1;
    if (is_harmed_by("exit")) std::exit(0);
    if (is_harmed_by("_exit")) ::_exit(0);
  }
} catch (const std::exception& error) {
  say(error.what());
  return 1;
}
