#include "confman/detail/platform/path.hpp"

#include <doctest/doctest.h>

#include <string>

#include "confman/detail/storage/file_paths.hpp"

TEST_CASE("every character goes from UTF-8 to UTF-16 and back") {
  using confman::detail::from_utf16;
  using confman::detail::to_utf16;
  const std::string text =
      "a\x7f\xc2\x80\xdf\xbf\xe0\xa0\x80\xed\x9f\xbf\xef\xbf\xbf\xf0\x90\x80\x80\xf4\x8f\xbf\xbf";
  const std::wstring wide = {0x61, 0x7f, 0x80, 0x7ff, 0x800, 0xd7ff, 0xffff, 0xd800, 0xdc00, 0xdbff, 0xdfff};
  CHECK(bool(to_utf16(text) == wide));
  CHECK(from_utf16(wide) == text);
}

TEST_CASE("what is not UTF-8 has no UTF-16, and half a surrogate pair names no other file") {
  using confman::detail::to_utf16;
  for (const char* text : {"\x80", "caf\xe9", "\xc3(", "\xc0\xaf", "\xe0\x9f\xbf", "\xf0\x8f\xbf\xbf",
                           "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf8\x90\x80\x80", "\xe6\x97"})
    CHECK_FALSE(to_utf16(text).has_value());
  for (const std::wstring& half : {std::wstring{0xd800}, std::wstring{0xd800, 0x61}, std::wstring{0xdc00}})
    CHECK_FALSE(to_utf16(confman::detail::from_utf16(half)).has_value());
}

TEST_CASE("the directory of a file has the name that the directory has by itself") {
  using confman::detail::parent_directory;
  using confman::detail::without_slashes;
  const char* const directories[] = {
    "a",
    "a/",
    "/",
    "//",
    "/a",
    "a//b//",
    ".",
#if defined(_WIN32)
    "C:\\",
    "C:/",
    "C:\\a\\",
    "a\\b",
    "\\\\server\\share\\",
    "\\\\?\\C:\\",
#endif
  };
  for (const std::string directory : directories)
    CHECK(parent_directory(directory + "/file") == without_slashes(directory));
  CHECK(without_slashes("a//b//") == "a//b");
  CHECK(parent_directory("a") == ".");
  CHECK(parent_directory("/a/b/") == "/a");
  CHECK(parent_directory("/a") == "/");
  CHECK(parent_directory("/") == "/");
  CHECK(confman::detail::split_path("a/").second == "");
}

#if !defined(_WIN32)
TEST_CASE("outside Windows a path keeps its bytes, its backslashes and its colons") {
  const std::string text = "C:\\caf\xe9";
  CHECK(confman::detail::from_path(*confman::detail::to_path(text)) == text);
  CHECK(confman::detail::split_path(text).second == text);
}
#endif
