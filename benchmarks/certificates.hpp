// This header makes the certificates of the benchmarks that use TLS.
#pragma once

#include <string>

#include "child.hpp"

namespace bench {

// Makes a CA, and the certificates client-holder and member-1 to member-3 of the cluster "bench".
inline void make_certificates(const std::string& directory) {
  child script({"make-certificates.sh", directory, "bench", "holder", "1", "2", "3"}, MAKE_CERTIFICATES);
  while (!script.answer().ends_with("member-3.crt")) {
  }
}

}  // namespace bench
