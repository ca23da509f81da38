// compare_wire FILE: checks that today's code writes and reads the messages that a release has recorded in
// FILE. compare_wire --write: prints such a file, with the name and the bytes of one message on each line.
//
// These protocols have no public codec, so the samples use internal headers. Adapt the samples when those
// change, but never a recorded file. Give a sample a new name if it sets a new field.
#include <algorithm>
#include <cstdio>
#include <fstream>
#include <string>
#include <vector>

#include "../api/job.hpp"
#include "carried_samples.hpp"
#include "client_samples.hpp"

namespace wire {

static std::string to_hex(std::string_view bytes) {
  std::string hex;
  for (const char c : bytes)
    for (const int shift : {4, 0}) hex += "0123456789abcdef"[(static_cast<unsigned char>(c) >> shift) & 15];
  return hex;
}

static std::string from_hex(const std::string& hex) {
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  return bytes;
}

static std::vector<sample> all_samples() {
  std::vector<sample> all;
  for (const std::vector<sample>& some :
       {key_requests(), other_requests(), key_answers(), other_answers(), control_requests(),
        control_answers(), feed_messages(), host_messages(), fleet_messages(), route_messages(),
        partition_watch_messages(), member_greetings()})
    all.insert(all.end(), some.begin(), some.end());
  return all;
}

static void compare_sample(const sample& today, const std::string& recorded) {
  const std::string again = today.recode(recorded);
  job::expect(again == today.bytes, today.name + " is not decoded correctly: " +
                                        (again.find('\0') == again.npos ? again : to_hex(again)));
  const bool has_grown = today.bytes.size() > recorded.size();
  job::expect(today.bytes == recorded || (today.may_grow == growth::anywhere && has_grown) ||
                  (today.may_grow == growth::at_the_end && today.bytes.starts_with(recorded)),
              today.name + " is now encoded as " + to_hex(today.bytes));
}

}  // namespace wire

int main(int argc, char** argv) {
  if (argc != 2) return std::fprintf(stderr, "usage: compare_wire FILE | compare_wire --write\n"), 2;
  const std::vector<wire::sample> all = wire::all_samples();
  if (std::string(argv[1]) == "--write") {
    for (const wire::sample& one : all)
      std::printf("%s %s\n", one.name.c_str(), wire::to_hex(one.bytes).c_str());
    return 0;
  }
  std::ifstream file(argv[1]);
  std::size_t count = 0;
  for (std::string name, hex; file >> name >> hex; ++count) {
    const auto found =
        std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.name == name; });
    job::expect(found != all.end(), "there is no sample " + name);
    wire::compare_sample(*found, wire::from_hex(hex));
  }
  job::expect(count != 0, std::string(argv[1]) + " has no messages");
  std::printf("%zu messages\n", count);
}
