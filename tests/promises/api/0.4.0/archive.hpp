// The programs that write and open an archive share these functions.
#pragma once

#include <confman/error.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>

#include "../job.hpp"

namespace archive {

inline void need(const confman::failure& bad) {
  if (bad) job::fail(bad.what);
}

template <class T>
T need(confman::result<T> outcome) {
  if (!outcome) job::fail(outcome.error().what);
  return *std::move(outcome);
}

inline void run(const std::string& command) {
  job::expect(std::system(command.c_str()) == 0, "this has failed: " + command);
}

inline std::string text_of(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Returns a free port on this loopback host.
inline std::string address_on(const std::string& host) {
  const std::string address = job::addresses(1)[0];
  return host + address.substr(address.find(':'));
}

// A later run may dial a stored address, so that address must not be on 127.0.0.1, where other tests listen.
inline std::string stored_host(int number) {
  return "127.0.40." + std::to_string(number);
}

inline void pack(const job::scratch& files, const std::string& names, const std::string& path) {
  run("tar -C '" + files / "" + "' --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -cJf '" + path +
      "' " + names);
}

// Unpacks the archive that lies beside this source file.
inline void unpack(std::filesystem::path source, const job::scratch& files) {
  run("tar -C '" + files / "" + "' -xJf '" + source.replace_extension(".tar.xz").string() + "'");
}

}  // namespace archive
