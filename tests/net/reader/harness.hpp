// Readers for tests.
#pragma once

#include "net/client/harness.hpp"

#include "confman/reader.hpp"

namespace confman::testing {

// Times that hold on a loaded machine.
inline reader_options reading(std::vector<std::string> addresses) {
  reader_options o;
  o.addresses = std::move(addresses);
  o.start_timeout = o.request_timeout = 40s;
  return o;
}

inline reader_options relaying(std::vector<std::string> addresses, std::size_t max_readers = 32) {
  reader_options o = reading(std::move(addresses));
  o.listen = "127.0.0.1:0";
  o.clients.max_readers = max_readers;
  return o;
}

class ready_reader : public reader {
 public:
  explicit ready_reader(reader_options o) : reader(std::move(o)) {
    REQUIRE_GOOD(start_until_ready(*this, 60s));
  }
};

inline bool gets(const reader& map, const std::string& key, const std::string& value) {
  return eventually([&] { return value_of(map.get(key)) == value; }, 60s);
}

// The reader's problem once it has met a source that refuses it.
inline failure refusal_of(reader_options o) {
  reader map(std::move(o));
  REQUIRE_GOOD(map.start());
  (void)eventually([&] { return bool(map.status().problem); }, 60s);
  CHECK_FALSE(map.ready());
  CHECK(map.read().size() == 0);
  return map.status().problem;
}

inline std::uint64_t hash_of(const reader& map) {
  return map.read().state_hash();
}

}  // namespace confman::testing
