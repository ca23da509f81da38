// The log begins with a file of options.first_segment_bytes, and a restart finds all that it has grown to.
#include <confman/confman.hpp>

#include <filesystem>
#include <string>

#include "../0.2.0/alone.hpp"

int main() {
  job::within(240);
  job::expect(confman::options().first_segment_bytes == 0, "the default leaves the choice to the library");
  const confman::options positional{1,  {}, "", "", "", false, false,   {},     false,
                                    {}, {}, {}, 0,  0,  0,     1 << 20, 2 << 20};
  job::expect(positional.snapshot_log_bytes == 2 << 20, "the options of 0.2.0 keep their positions");
  alone member([](confman::options& o) { o.first_segment_bytes = 1 << 16; });
  job::expect(std::filesystem::file_size(member.options.directory + "/log-0000000000000001") == 1 << 16,
              "the first file has the chosen size");
  for (int i = 0; i < 50; ++i) member.map().put("/k/" + std::to_string(i), std::string(20'000, 'v'));
  member.options.first_segment_bytes = 0;
  member.restart();
  job::expect(member.map().list("/k/").size() == 50, "the log opens with another first size");
}
