// These options identify a process to its cluster. docs/develop/safe-changes.md is the guide.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

// A member or reader that names its `program` publishes its attached settings as a catalog, reports which
// values it uses, and takes part in rollouts. Threads and lifetime: it is a value, and a map copies it.
struct process_options {
  // This name, such as "billing", has at most 64 bytes. If it is empty, the other options must be empty too.
  std::string program{};
  std::string version{};  // Messages show this version of the program, such as "2.4.1". At most 64 bytes.
  std::string name{};  // Reports show the process by this name, by default the host name. At most 64 bytes.
  // A rollout's stage can select processes by these labels. There may be 8, each with 64 bytes in all.
  std::map<std::string, std::string> labels{};
  // Members refuse a client's new key in these directories unless a program declares it. Each ends with '/',
  // and includes the directory of attach(). A reader's directories must be within its prefix.
  std::vector<std::string> closed{};
  // This function returns why the process is unhealthy, or "" if it is healthy. Once the map is ready, a
  // thread of the library calls it once a second, never concurrently, until stop() or a failure stops the
  // map. The map's destructor waits for a call that is under way. A call that throws or lasts longer than 2 s
  // counts as unhealthy.
  std::function<std::string()> health{};
  // This switch turns on the guards that would change the behaviour of programs written for release 0.3.0.
  // docs/reference/options.md lists them. Its meaning never changes after the release that introduces it.
  bool strict = false;
};

namespace detail {

// The message of a failure begins with `owner` and the option's path, such as "process.program".
// `prefix` is that of a reader. Errors: bad_option.
[[nodiscard]] CONFMAN_DECL failure validate_process(const process_options& options,
                                                    std::string_view prefix = "/",
                                                    const std::string& owner = {});

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/process_options.ipp"
#endif
