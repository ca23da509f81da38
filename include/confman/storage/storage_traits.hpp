// How the node opens each kind of storage, and whether calling it blocks.
#pragma once

#include <memory>
#include <string>

#include "confman/config.hpp"
#include "confman/storage/concepts.hpp"
#include "confman/storage/file_system.hpp"

namespace confman {

class memory_file_system;
class memory_storage;

// For a log that is kept on a disk: it gets a thread of its own, and snapshots lie in the data directory.
struct storage_on_disk {
  static constexpr bool blocks = true;
  using file_system = native_file_system;
  // The log and the snapshots use the same file system, since they share a directory. It is never destroyed:
  // a map may outlive every other static object.
  static CONFMAN_DECL const std::shared_ptr<file_system>& make_file_system();
};

// A storage of your own needs no more than a static function Storage::open() with these parameters.
// Specialise this where that doesn't fit:
//   static constexpr bool blocks;   false: append and sync never wait for a device, and need no thread
//   using file_system = ...;        where snapshots are kept
//   static std::shared_ptr<file_system> make_file_system();
//   static result<std::unique_ptr<Storage>> open(const std::string& directory, const log_options&,
//                                                recovered_log&);
template <class Storage>
struct storage_traits : storage_on_disk {
  static result<std::unique_ptr<Storage>> open(const std::string& directory, const log_options& options,
                                               recovered_log& recovered) requires openable_storage<Storage> {
    return Storage::open(directory, options, recovered);
  }
};

// Not durable: a member that restarts has forgotten everything and is refused by the others under its old id.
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

#include "confman/storage/file_storage.hpp"  // whose body needs the above

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/storage_traits.ipp"
#endif
