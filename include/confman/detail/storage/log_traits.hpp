// The traits with which the library's own nodes open their log directly, without file_storage.
#pragma once

#include <memory>
#include <string>

#include "confman/storage/file_storage.hpp"
#include "confman/storage/log.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman {

template <>
struct storage_traits<log<native_file_system>> : storage_on_disk {
  static result<std::unique_ptr<log<native_file_system>>> open(const std::string& directory,
                                                               const log_options& options,
                                                               recovered_log& recovered) {
    return detail::open_log(directory, options, recovered);
  }
};

}  // namespace confman
