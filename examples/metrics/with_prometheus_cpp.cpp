// A member's metrics beside those of a host that uses prometheus-cpp. It prints them, and serves them until
// its input ends:
//   ./with_prometheus_cpp      and meanwhile      curl 127.0.0.1:7412/metrics
#include <prometheus/exposer.h>
#include <prometheus/text_serializer.h>

#include <iostream>
#include <memory>

#include "confman/confman.hpp"
#include "confman_collectable.hpp"
#include "one_member.hpp"

int main() {
  confman::config_map map(one_member("with_prometheus_cpp"));
  if (confman::failure failed = map.start()) return std::cerr << failed.what << "\n", 1;
  map.put("/billing/rate", "5");

  prometheus::Exposer exposer("127.0.0.1:7412");
  const auto collectable = std::make_shared<confman_collectable>(map);  // the exposer doesn't own it
  exposer.RegisterCollectable(collectable);

  std::cout << prometheus::TextSerializer().Serialize(collectable->Collect()) << std::flush;
  while (std::cin.get() != EOF) {
  }
}
