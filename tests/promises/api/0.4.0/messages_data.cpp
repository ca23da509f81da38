// Format 4 has the messages of format 3. ../messages_data.cpp pins their fields, and its `--write` has
// printed
// ../messages_data.0.4.0.txt. This program also passes the format, as a transport does that negotiates it.
#include <confman/wire/message_codec.hpp>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include "../job.hpp"

int main() {
  static_assert(confman::newest_format >= 4);
  std::ifstream file(std::filesystem::path(THIS_FILE).parent_path() / "../messages_data.0.4.0.txt");
  int count = 0;
  for (std::string hex; file >> hex; ++count) {
    std::string bytes;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    const std::string what = "type 0x" + hex.substr(0, 2) + " of 0.4.0";
    const auto decoded = confman::decode_message(std::string_view(bytes), 4);
    job::expect(decoded && confman::decode_message(std::string_view(bytes)), what + " is not decoded");
    confman::gather_buffer by_default, in_format_4;
    confman::encode_message(*decoded, by_default);
    confman::encode_message(*decoded, in_format_4, 4);
    job::expect(by_default.str() == bytes && in_format_4.str() == bytes, what + " has another encoding now");
  }
  job::expect(count == 33, "a message of 0.4.0 is missing");
}
