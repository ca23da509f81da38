// The storage traits tell a map how to open a storage, and whether its calls block.
#pragma once

#include <memory>
#include <string>

#include "confman/config.hpp"
#include "confman/storage/concepts.hpp"
#include "confman/storage/file_system.hpp"

namespace confman {

class memory_file_system;
class memory_storage;

// These traits describe a log on disk, which gets its own thread and keeps snapshots in the data directory.
// Threads and lifetime: It has only static members, which any thread may use.
struct storage_on_disk {
  static constexpr bool blocks = true;
  using file_system = native_file_system;
  // Returns the file system that the log and the snapshots share. It is never destroyed, because a map may
  // outlive every other static object.
  static CONFMAN_DECL const std::shared_ptr<file_system>& make_file_system();
};

// By default, a storage blocks and has a static function open(). Otherwise specialize this template with:
//   static constexpr bool blocks;   If false, append and sync never wait for a device, and need no thread.
//   using file_system = ...;        This file system keeps the snapshots.
//   static std::shared_ptr<file_system> make_file_system();
//   static result<std::unique_ptr<Storage>> open(const std::string& directory, const log_options&,
//                                                recovered_log&);
// Threads and lifetime: It has only static members, which any thread may use.
template <class Storage>
struct storage_traits : storage_on_disk {
  // Opens the storage by calling Storage::open().
  static result<std::unique_ptr<Storage>> open(const std::string& directory, const log_options& options,
                                               recovered_log& recovered) requires openable_storage<Storage> {
    return Storage::open(directory, options, recovered);
  }
};

// memory_storage never blocks. A restarted member has lost its state, so its peers refuse its old id.
template <>
struct storage_traits<memory_storage> {
  static constexpr bool blocks = false;
  using file_system = memory_file_system;
  static CONFMAN_DECL std::shared_ptr<file_system> make_file_system();

  static CONFMAN_DECL result<std::unique_ptr<memory_storage>> open(const std::string& directory,
                                                                   const log_options& options,
                                                                   recovered_log& recovered);
};

}  // namespace confman

#include "confman/storage/file_storage.hpp"  // Its definitions need storage_on_disk.

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/storage_traits.ipp"
#endif
