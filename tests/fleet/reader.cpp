#include "fleet/reader.hpp"

namespace fleet_sim {

std::unique_ptr<process> reader_site::launch() {
  return std::make_unique<reader_process>(*this);
}

std::unique_ptr<site> make_reader(world& w, machine& on, bool relay, std::vector<std::string> sources) {
  return std::make_unique<reader_site>(w, on, relay, std::move(sources));
}

}  // namespace fleet_sim
