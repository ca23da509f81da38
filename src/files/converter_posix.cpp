#include <fmt/format.h>
#include <iconv.h>

#include <array>
#include <cerrno>
#include <memory>
#include <type_traits>

#include "converter.hpp"

namespace confman::files::detail {

std::optional<converted> to_utf8(std::string_view bytes, const std::string& encoding) {
  iconv_t handle = iconv_open("UTF-8", encoding.c_str());
  if (handle == reinterpret_cast<iconv_t>(-1))  // NOLINT(performance-no-int-to-ptr): what iconv says
    return std::nullopt;
  const std::unique_ptr<std::remove_pointer_t<iconv_t>, int (*)(iconv_t)> owner(handle, &iconv_close);
  converted all;
  std::array<char, 4096> part;
  char* in = const_cast<char*>(bytes.data());  // iconv doesn't change it
  std::size_t left = bytes.size();
  for (bool more = true; more;) {
    char* out = part.data();
    std::size_t room = part.size();
    more = iconv(handle, &in, &left, &out, &room) == static_cast<std::size_t>(-1) && errno == E2BIG;
    all.text.append(part.data(), part.size() - room);
  }
  // Some encodings write an accent behind its letter, so that iconv holds the last letter back.
  char* out = part.data();
  std::size_t room = part.size();
  iconv(handle, nullptr, nullptr, &out, &room);
  all.text.append(part.data(), part.size() - room);
  all.read = bytes.size() - left;
  return all;
}

std::string unknown_encoding(const std::string& encoding) {
  return fmt::format(
      "the C library doesn't support the encoding \"{}\": `iconv --list` shows the supported encodings",
      encoding);
}

}  // namespace confman::files::detail
