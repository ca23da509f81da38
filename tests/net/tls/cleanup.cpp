// exit() runs OPENSSL_cleanup() under confman's threads if the application has used OpenSSL first. A fork()
// interrupts those threads too.
#include "certificates.hpp"

#if !defined(_WIN32) && OPENSSL_VERSION_MAJOR < 4

#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <thread>

namespace confman::testing {
namespace {

bool tells_of_cleanup(const failure& error) {
  return error.what.find("OpenSSL has shut down") != std::string::npos;
}

// Returns the number of the first step that went wrong, or 0.
int use_tls_after_cleanup(const tls_options& files) {
  const std::shared_ptr<security> tls = *load_tls(files);
  const auto dials = tls->make_channel(security::side::dials);
  const auto accepts = tls->make_channel(security::side::accepts);
  const auto begun = tls->make_channel(security::side::accepts);
  std::string sent, hello;
  for (int flight = 0; flight < 4; ++flight) {
    const std::string arrived = std::exchange(sent, {});
    std::string_view rest = arrived;
    const result<bool> done = (flight % 2 == 0 ? dials : accepts)->handshake(rest, sent);
    if (!done || *done != (flight >= 2)) return 1;
    if (flight == 0) hello = sent;
  }

  OPENSSL_cleanup();
  std::string_view rest = hello;
  std::string plain(16, '\0');
  sent.clear();
  if (!tells_of_cleanup(begun->handshake(rest, sent).error())) return 2;
  if (!tells_of_cleanup(tls->make_channel(security::side::accepts)->handshake(rest, sent).error())) return 3;
  if (!tells_of_cleanup(dials->write("late", sent))) return 4;
  if (!accepts->pending() || !tells_of_cleanup(accepts->read(rest, plain, sent).error())) return 5;
  dials->end(sent);
  if (!sent.empty() || dials->certificate_replaced()) return 6;
  return tells_of_cleanup(tls->reload()) && tells_of_cleanup(load_tls(files).error()) ? 0 : 7;
}

}  // namespace

TEST_CASE("after OpenSSL's cleanup, connections and reloads fail without calling it") {
  const authority ca("1");
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) ::_exit([&]() noexcept { return use_tls_after_cleanup(ca.files("member-1")); }());
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
}

TEST_CASE("a child that is forked during a reload can reload") {
  const authority ca("1");
  const std::shared_ptr<security> tls = *load_tls(ca.files("member-1"));
  std::atomic<bool> ends{false};
  std::thread reloads([&] {
    while (!ends) (void)tls->reload();
  });
  int status = 0;
  for (int i = 0; i < 20 && status == 0; ++i) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(20);
      ::_exit(tls->reload() ? 1 : 0);
    }
    if (child < 0 || ::waitpid(child, &status, 0) != child) status = -1;
  }
  ends = true;
  reloads.join();
  CHECK(status == 0);
}

}  // namespace confman::testing

#endif
