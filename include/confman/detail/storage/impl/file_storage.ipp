#pragma once

#include <utility>

#include "confman/storage/file_storage.hpp"
#include "confman/storage/log.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL result<std::unique_ptr<log<native_file_system>>> open_log(const std::string& directory,
                                                                       const log_options& options,
                                                                       recovered_log& recovered) {
  auto opened =
      log<native_file_system>::open(*storage_on_disk::make_file_system(), directory, options, recovered);
  if (!opened) return opened.error();
  return std::make_unique<log<native_file_system>>(*std::move(opened));
}

}  // namespace detail

CONFMAN_DECL result<std::unique_ptr<file_storage>> file_storage::open(const std::string& directory,
                                                                      const log_options& options,
                                                                      recovered_log& recovered) {
  auto opened = detail::open_log(directory, options, recovered);
  if (!opened) return opened.error();
  return std::make_unique<file_storage>(*std::move(opened));
}

CONFMAN_DECL file_storage::file_storage(std::unique_ptr<log<native_file_system>> own) noexcept
    : own_(std::move(own)) {}

CONFMAN_DECL file_storage::~file_storage() = default;

CONFMAN_DECL failure file_storage::append(const write_batch& batch) {
  return own_->append(batch);
}

CONFMAN_DECL failure file_storage::sync() {
  return own_->sync();
}

CONFMAN_DECL result<std::vector<entry>> file_storage::read(log_index from, log_index last,
                                                           std::size_t max_bytes) {
  return own_->read(from, last, max_bytes);
}

CONFMAN_DECL result<bool> file_storage::maintain() {
  return own_->maintain();
}

CONFMAN_DECL std::uint64_t file_storage::stored_bytes() const noexcept {
  return own_->stored_bytes();
}

}  // namespace confman
