// Files, names and encodings on Windows.
#if defined(_WIN32)

#include <string>

#include "confman/detail/platform/windows_files.hpp"
#include "files/scratch.hpp"
#include "files/shown.hpp"

// After <windows.h>, which it needs.
#include <aclapi.h>

using namespace files_test;

namespace {

namespace windows_files = confman::detail::windows_files;

std::string rights_of(const std::filesystem::path& path) {
  PSECURITY_DESCRIPTOR found = nullptr;
  REQUIRE(::GetNamedSecurityInfoW(path.c_str(), SE_FILE_OBJECT, DACL_SECURITY_INFORMATION, nullptr, nullptr,
                                  nullptr, nullptr, &found) == 0);
  const windows_files::local_memory frees(found);
  wchar_t* text = nullptr;
  REQUIRE(::ConvertSecurityDescriptorToStringSecurityDescriptorW(found, SDDL_REVISION_1,
                                                                 DACL_SECURITY_INFORMATION, &text, nullptr));
  const windows_files::local_memory frees_text(text);
  return confman::detail::from_utf16(text);
}

// Takes the rights of everybody but the owner.
void make_private(const std::filesystem::path& path, const scratch& dir) {
  const std::filesystem::path model = dir.at("model");
  REQUIRE(windows_files::make_private_directory(model.native()) == 0);
  PSECURITY_DESCRIPTOR found = nullptr;
  REQUIRE(::GetNamedSecurityInfoW(model.c_str(), SE_FILE_OBJECT, DACL_SECURITY_INFORMATION, nullptr, nullptr,
                                  nullptr, nullptr, &found) == 0);
  const windows_files::local_memory frees(found);
  REQUIRE(::SetFileSecurityW(path.c_str(), DACL_SECURITY_INFORMATION, found));
  std::filesystem::remove(model);
}

}  // namespace

TEST_CASE("windows: a key that is no name of a file there is refused, and nothing is written") {
  const scratch dir;
  for (const char* key :
       {"/a\\..\\..\\out", "/a\\b", "/C:", "/C:/out", "/a:stream", "/CON", "/a/nul", "/Aux.txt", "/com1 .x/a",
        "/LPT²", "/conout$", "/a.", "/a /b", "/a?", "/a*", "/a|b", "/<", "/\"", "/a\tb"}) {
    CAPTURE(std::string(key));
    const confman::failure refused = write_file(dir / "new/", {{{"/fine", "x"}, {key, "x"}}});
    CHECK(refused.code == std::errc::not_supported);
    says(refused.what, "Windows");
    CHECK(dir.count() == 0);
  }
  CHECK(write_file(dir / "new/", {{{"/..\\out", "x"}}}).code == std::errc::not_supported);
  const file_tree similar{
      {{"/a b", "x"}, {"/com", "x"}, {"/com10", "x"}, {"/console", "x"}, {"/x.con", "x"}}};
  REQUIRE_FALSE(write_file(dir / "new/", similar));
  CHECK(*read_file(dir / "new") == similar);
}

TEST_CASE("windows: devices and streams are neither read nor written") {
  const scratch dir;
  CHECK(replace_file("NUL", "x").code == std::errc::invalid_argument);
  CHECK(read_file("NUL", {.format = file_format::env}).error().code == std::errc::invalid_argument);
  CHECK(replace_file(dir / "a.env:stream", "x").code == confman::errc::bad_option);
  CHECK(read_file(dir / "" + "gr\xfcn.env").error().code == confman::errc::bad_option);
  CHECK(dir.count() == 0);
}

TEST_CASE("windows: keys make paths of more than 260 characters") {
  const scratch dir;
  const std::string name(150, 'n');
  const file_tree tree{{{'/' + name + '/' + name + '/' + name, "x"}}};
  const confman::failure failed = write_file(dir / "new/", tree);
  REQUIRE_MESSAGE(!failed, failed.what);
  const auto again = read_file(dir / "new");
  REQUIRE_MESSAGE(again, shown(again));
  CHECK(*again == tree);
}

TEST_CASE("windows: what is replaced keeps its access control list") {
  const scratch dir;
  dir.put("a.env", "A=old\n");
  std::filesystem::create_directory(dir.at("d"));
  for (const char* name : {"a.env", "d"}) {
    const std::string usual = rights_of(dir.at(name));
    make_private(dir.at(name), dir);
    const std::string before = rights_of(dir.at(name));
    REQUIRE(before != usual);
    REQUIRE_FALSE(write_file(dir / name, {{{"/A", "new"}}}));
    CHECK(rights_of(dir.at(name)) == before);
  }
  CHECK(dir.get("a.env") == "A=new\n");
  CHECK(dir.count() == 2);
}

TEST_CASE("windows: a file that is read-only stays as it is") {
  const scratch dir;
  dir.put("a.env", "A=old\n");
  REQUIRE(::SetFileAttributesW(dir.at("a.env").c_str(), FILE_ATTRIBUTE_READONLY));
  CHECK(write_file(dir / "a.env", {{{"/A", "new"}}}).what.find("attrib -r") != std::string::npos);
  CHECK(shown(read_file(dir / "a.env")) == "A=old");
  ::SetFileAttributesW(dir.at("a.env").c_str(), FILE_ATTRIBUTE_NORMAL);
}

TEST_CASE("windows: the files that Explorer hides in a directory are no keys") {
  const scratch dir;
  for (const char* name : {"d/desktop.ini", "d/hidden"}) dir.put(name, "1");
  REQUIRE(
      ::SetFileAttributesW(dir.at("d/desktop.ini").c_str(), FILE_ATTRIBUTE_HIDDEN | FILE_ATTRIBUTE_SYSTEM));
  REQUIRE(::SetFileAttributesW(dir.at("d/hidden").c_str(), FILE_ATTRIBUTE_HIDDEN));
  CHECK(shown(read_file(dir / "d")) == "hidden=1");
}

#endif
