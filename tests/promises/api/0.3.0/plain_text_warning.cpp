// A host that makes its own tcp_transport can turn the warning about a port without TLS off.
#include <confman/transport/tcp_options.hpp>
#include <cstdio>

int main() {
  confman::tcp_options options;
  const bool by_default = options.warn_without_tls;
  options.warn_without_tls = false;
  if (by_default) return 0;
  std::puts("wrong: the warning is off by default");
  return 1;
}
