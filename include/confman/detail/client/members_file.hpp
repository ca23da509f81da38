// These functions read and write client_options::members_file.
#pragma once

#include <optional>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/client/cluster_memory.hpp"
#include "confman/error.hpp"

namespace confman::detail {

struct loaded_members {
  std::optional<cluster_memory> memory{};  // It is empty if there is no file, or a problem.
  failure problem{};                       // The message calls the file "it".
  bool replaceable = true;                 // It is false if the path may name somebody else's data.
};

[[nodiscard]] CONFMAN_DECL loaded_members load_members(const std::string& path);
// Replaces the file atomically, and blocks until the disk has it. Errors: storage_failed.
[[nodiscard]] CONFMAN_DECL failure save_members(const std::string& path, const cluster_memory& memory);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/members_file.ipp"
#endif
