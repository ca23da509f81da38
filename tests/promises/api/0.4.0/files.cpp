// A program learns of a name that a file has twice.
#include <confman/files/file_document.hpp>
#include <string>
#include <vector>

#include "../job.hpp"

int main() {
  using namespace confman::files;
  std::vector<std::string> notes;
  const auto document =
      parse_document("workers: 4\nworkers: 8\n", file_format::yaml,
                     {.on_duplicate = [&](const std::string& note) { notes.push_back(note); }});
  job::expect(document && document->tree.entries == std::vector<file_entry>{{"/workers", "8"}},
              "the last definition counts");
  job::expect(notes.size() == 1 && notes[0].find("workers") != std::string::npos,
              "on_duplicate gets the name");
}
