#pragma once

#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman {

CONFMAN_DECL auto storage_on_disk::make_file_system() -> const std::shared_ptr<file_system>& {
  static const auto& system = *new std::shared_ptr<file_system>(std::make_shared<file_system>());
  return system;
}

CONFMAN_DECL auto storage_traits<memory_storage>::make_file_system() -> std::shared_ptr<file_system> {
  return std::make_shared<file_system>();
}

CONFMAN_DECL result<std::unique_ptr<memory_storage>> storage_traits<memory_storage>::open(
    const std::string&, const log_options& options, recovered_log& recovered) {
  recovered = {};
  recovered.boot = 1;
  recovered.incarnation = options.fresh_incarnation;
  recovered.cluster = options.cluster;
  return std::make_unique<memory_storage>();
}

}  // namespace confman
