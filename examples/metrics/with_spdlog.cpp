// A member's events in spdlog, each at its level.
#include <spdlog/spdlog.h>

#include <string>

#include "confman/confman.hpp"
#include "one_member.hpp"

// spdlog knows the severities by their names.
void to_spdlog(const confman::event& e) {
  spdlog::log(spdlog::level::from_str(std::string(to_string(e.severity))), "{}: {}", to_string(e.kind),
              e.what);
}

int main() {
  confman::options options = one_member("with_spdlog");
  options.on_log = to_spdlog;

  confman::config_map map(options);
  if (map.start()) return 1;  // the log has the reason
  map.put("/billing/rate", "5");
  map.stop();
  return map.wait() ? 1 : 0;
}
