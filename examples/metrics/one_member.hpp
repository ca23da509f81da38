// The options that the examples of this folder share: one member by itself.
#pragma once

#include <string>

#include "confman/options.hpp"

inline confman::options one_member(const std::string& name) {
  confman::options options;
  options.cluster = "example";
  options.members = {{options.self = 1, "127.0.0.1:7411"}};
  options.directory = "data/" + name;
  return options;
}
