// Measures what a new, empty member costs its host, on loopback and on the real disk.
#include <string>
#include <thread>
#include <vector>

#include "goal.hpp"
#include "measured.hpp"
#include "plan.hpp"
#include "samples.hpp"

namespace bench {
namespace {

// Each vector has one figure for each round.
struct footprint {
  std::vector<double> start_of_one, start_of_three;  // milliseconds
  std::vector<double> disk, memory, threads;         // of the leader

  void measure(const std::string& directory, const std::string& program) {
    for (const int size : {1, 3}) {
      const auto begin = static_cast<double>(shared_microseconds());
      cluster c(directory, "file", size, program);
      const double took = (std::stod(c.leader().ask("first_write")) - begin) / 1000;
      (size == 1 ? start_of_one : start_of_three).push_back(took);
      if (size == 3) inspect_idle(c);
    }
  }

  void inspect_idle(cluster& c) {
    std::this_thread::sleep_for(std::chrono::seconds(2));  // A member prepares log files in the background.
    const std::string process = std::to_string(c.leader().pid());
    disk.push_back(mebibytes_on_disk(c.directory(0)));
    memory.push_back(resident_mebibytes(process));
    threads.push_back(status_field(process, "Threads:"));
  }

  void print(const std::string& name) const {
    print_spread("one member until its first write, " + name, start_of_one, "ms");
    print_spread("three members until the first write, " + name, start_of_three, "ms");
    print_spread("an empty member on disk, " + name, disk, "MiB");
    print_spread("its resident memory, " + name, memory, "MiB");
    print_spread("its threads, " + name, threads, "");
  }
};

}  // namespace

// The goals apply to the small member, because this program's own code and threads would distort them.
void measure_footprint(const plan& p) {
  std::vector<contender> systems = p.systems;
  if (!p.small_member.empty()) systems[0].program = p.small_member;
  std::vector<footprint> all(systems.size());
  for (int round = 0; round < p.rounds; ++round)
    for (const std::size_t s : turns(systems.size(), round)) all[s].measure(p.directory, systems[s].program);
  for (std::size_t s = 0; s < all.size(); ++s) all[s].print(systems[s].name);
  goal("footprint one member first write ms", all[0].start_of_one, at_most(50));
  goal("footprint three members first write ms", all[0].start_of_three, at_most(300));
  goal("footprint disk MiB", all[0].disk, at_most(8));
  goal("footprint resident MiB", all[0].memory, at_most(6.4));
  goal("footprint threads", all[0].threads, at_most(6));
}

}  // namespace bench
