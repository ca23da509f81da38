// These types represent configuration files as trees of keys. The functions of files/ are in the library
// confman::files (CMake option CONFMAN_FILES), which header-only users must also link.
#pragma once

#include <string>
#include <vector>

#include "confman/detail/base/containers_check.hpp"

namespace confman::files {

// A file_entry holds one key and its value as text. A list is one value, in JSON without spaces: ["a","b"].
struct file_entry {
  std::string key;    // The key is a full path, such as "/billing/timeout_ms".
  std::string value;  // The value is text in UTF-8.

  friend bool operator==(const file_entry&, const file_entry&) = default;
};

// A file_tree holds the keys of a file, and the directory of the map that the file corresponds to.
struct file_tree {
  std::vector<file_entry> entries{};  // The keys are unique and sorted bytewise.
  // This directory contains all keys. Names in the file are relative to it, and an import erases nothing
  // outside it. "/prod" and "/prod/" are equivalent; reading returns the latter.
  std::string prefix = "/";

  friend bool operator==(const file_tree&, const file_tree&) = default;
};

enum class file_format {
  json,        // Files end in .json or .jsonc. Comments and trailing commas are allowed.
  yaml,        // Files end in .yaml or .yml.
  toml,        // Files end in .toml.
  env,         // Files end in .env, or have a name such as .env.local.
  properties,  // Files end in .properties. Names such as a.b.c are paths.
  ini,         // Files end in .ini.
  directory,   // Each file in a directory is a key, and its content is the value.
  gflags,      // Files end in .flags or .gflags, and have lines such as --port=80.
  etcd,        // The file is the output of `etcdctl get -w json`. It can only be read.
  consul,      // The file is the output of `consul kv export`. It can only be read.
};

}  // namespace confman::files
