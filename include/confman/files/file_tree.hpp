// These types represent configuration files as trees of keys. The functions of files/ are in the library
// confman::files (CMake option CONFMAN_FILES), which header-only users must also link.
#pragma once

#include <string>
#include <vector>

namespace confman::files {

// Holds one key and its value as text. A list is a single value, written as JSON without spaces: ["a","b"].
struct file_entry {
  std::string key;    // the whole path, such as "/billing/timeout_ms"
  std::string value;  // the text, in UTF-8

  friend bool operator==(const file_entry&, const file_entry&) = default;
};

// Holds the keys of a file, and the directory of the map that the file corresponds to.
struct file_tree {
  std::vector<file_entry> entries{};  // The keys are unique and sorted bytewise.
  // The directory that contains all keys. Names in the file are relative to it, and an import erases nothing
  // outside it. "/prod" and "/prod/" are equivalent; reading returns the latter.
  std::string prefix = "/";

  friend bool operator==(const file_tree&, const file_tree&) = default;
};

enum class file_format {
  json,        // .json, .jsonc: comments and trailing commas are allowed
  yaml,        // .yaml, .yml
  toml,        // .toml
  env,         // .env, and names such as .env.local
  properties,  // .properties: names such as a.b.c are paths
  ini,         // .ini
  directory,   // a directory: each file is a key, and its content is the value
};

}  // namespace confman::files
