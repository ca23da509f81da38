// What the tests of a newcomer's mistakes share. Each of them asserts the words that name cause and remedy.
#pragma once

#include <initializer_list>
#include <string>

#include "certificates.hpp"

namespace confman::testing {

using words = std::initializer_list<const char*>;

inline void says(const std::string& text, words parts) {
  if (std::getenv("CONFMAN_SHOW_MISTAKES")) MESSAGE(text);  // to read them as a user would
  for (const char* const part : parts) {
    CAPTURE(std::string(part));
    CHECK_HAS(text, part);
  }
}

inline void says(const failure& why, std::error_code code, words parts) {
  CHECK_MESSAGE(why.code == code, why.what);
  says(why.what, parts);
}

// A cluster of one that remembers its past, and its log.
struct lone_member {
  static constexpr std::chrono::milliseconds shortest_life{1000};  // of locks

  explicit lone_member(const std::function<void(options&)>& change = {})
      : cluster(1,
                [&](options& o) {
                  o.heartbeat_interval = 10ms;
                  o.election_timeout = shortest_life / 10;
                  o.history_bytes = 1 << 20;
                  o.on_log = log.sink();
                  if (change) change(o);
                }),
        map(started(cluster)) {}

  // An event comes that has all of these words.
  void tells(words parts) const {
    REQUIRE_MESSAGE(log.comes(*parts.begin()), std::string(*parts.begin()));
    says(log.with(*parts.begin()).front().what, parts);
  }

  event_log log;
  tcp_cluster cluster;  // is not started again: what changes its options is gone by then
  config_map& map;

 private:
  static config_map& started(tcp_cluster& one) {
    const failure wrong = one.start_ready(1, 60s);
    REQUIRE_MESSAGE(!wrong, wrong.what);
    return one[1];
  }
};

}  // namespace confman::testing
