// How member.cpp and test_mixed.py talk: a line of words. Bytes other than letters, digits and a few signs
// stand as %XX, so that no platform's console or text mode changes them. The empty word is a single %.
#pragma once

#include <array>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace platforms {

class request {
 public:
  explicit request(std::string_view line) : rest_(line) {}

  [[nodiscard]] bool done() const { return rest_.empty(); }
  std::string word() {
    if (done()) throw std::invalid_argument("the request has too few words");
    std::string_view text = rest_.substr(0, rest_.find(' '));
    rest_.remove_prefix(text.size() == rest_.size() ? text.size() : text.size() + 1);
    std::string bytes;
    if (text == "%") return bytes;
    for (std::size_t at = text.find('%'); at != std::string_view::npos; at = text.find('%')) {
      bytes += text.substr(0, at);
      bytes += static_cast<char>(std::stoi(std::string(text.substr(at + 1, 2)), nullptr, 16));
      text.remove_prefix(at + 3);
    }
    return bytes += text;
  }
  std::uint64_t number() { return std::stoull(word()); }

 private:
  std::string_view rest_;
};

class answer {
 public:
  answer& operator<<(std::string_view bytes) {
    line_ += bytes.empty() ? " %" : " ";
    for (const char c : bytes) {
      const auto byte = static_cast<unsigned char>(c);
      if (byte > ' ' && byte <= '~' && c != '%') {
        line_ += c;
      } else {
        line_ += {'%', "0123456789ABCDEF"[byte / 16], "0123456789ABCDEF"[byte % 16]};
      }
    }
    return *this;
  }
  answer& operator<<(std::uint64_t number) { return *this << std::to_string(number); }
  answer& operator<<(const answer& more) {
    line_ += more.line_;
    return *this;
  }
  [[nodiscard]] const std::string& line() const { return line_; }

 private:
  std::string line_;  // each word has a space before it
};

// The size of a value and zlib's CRC-32 of it, which owes nothing to the library under test.
inline std::string digest(std::string_view value) {
  static const std::array<std::uint32_t, 256> table = [] {
    std::array<std::uint32_t, 256> rows{};
    for (std::uint32_t i = 0; i < 256; ++i) {
      rows[i] = i;
      for (int bit = 0; bit < 8; ++bit) rows[i] = rows[i] >> 1 ^ (rows[i] % 2 != 0 ? 0xEDB88320 : 0);
    }
    return rows;
  }();
  const std::uint32_t* const rows = table.data();  // a call for each byte takes long in an emulator
  std::uint32_t crc = 0xFFFFFFFF;
  for (const char c : value) crc = rows[(crc ^ static_cast<unsigned char>(c)) & 0xFF] ^ crc >> 8;
  return std::to_string(value.size()) + ":" + std::to_string(~crc);
}

}  // namespace platforms
