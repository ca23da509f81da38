// The servers of the tests print their probes and their setting whenever these change.
#pragma once

#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>

#include "confman/node.hpp"

// The signal handler of a server may set this.
inline volatile std::sig_atomic_t ending = 0;

// `node` may be null.
inline void print_probes(const std::string& name, const confman::setting<int>& setting,
                         const confman::node* node) {
  for (std::string last; ending == 0; ::usleep(10'000)) {
    std::string now = name + ": " + std::to_string(*setting) + " workers";
    if (node)
      now += std::string(node->has_values() ? ", values" : ", defaults") +
             (node->ready() ? ", ready, " : ", unready, ") + std::string(to_string(node->membership().state));
    if (now == last) continue;
    last = now;
    (void)::dprintf(STDOUT_FILENO, "%s\n", now.c_str());
  }
}
