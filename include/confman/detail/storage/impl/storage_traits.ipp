#pragma once

#include <atomic>

#include "confman/detail/platform/fork_mark.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman {

CONFMAN_DECL auto storage_on_disk::make_file_system() -> const std::shared_ptr<file_system>& {
  // A forked child gets its own, because the parent's has that process's locks and mutexes.
  struct of_process {
    detail::fork_mark made;
    std::shared_ptr<file_system> system = std::make_shared<file_system>();
    const of_process* inherited = nullptr;  // It stays reachable, so leak checkers do not report it.
  };
  static std::atomic<const of_process*> latest{nullptr};
  const of_process* known = latest.load();
  if (known && !known->made.forked_since()) return known->system;
  auto fresh = std::make_unique<of_process>();
  fresh->inherited = known;
  return latest.compare_exchange_strong(known, fresh.get()) ? fresh.release()->system : known->system;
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
