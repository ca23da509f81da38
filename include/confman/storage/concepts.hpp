// What a node asks of its storage. What these functions must do, on which threads, and what a storage of your
// own has to keep to is in docs/develop/custom-policies.md; conformance/storage.hpp checks it.
#pragma once

#include <concepts>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "confman/api/core/hard_state.hpp"
#include "confman/error.hpp"
#include "confman/storage/log_options.hpp"

namespace confman {

// An ordered write stream: append() takes a batch into it, sync() makes all that was appended survive a
// crash, and read(from, last, bytes) gives entries back.
template <class S>
concept storage = requires(S& s, const write_batch& batch, log_index index, std::size_t bytes) {
  { s.append(batch) } -> std::same_as<failure>;
  { s.sync() } -> std::same_as<failure>;
  { s.read(index, index, bytes) } -> std::same_as<result<std::vector<entry>>>;
};

// A storage that a map can open without a specialisation of storage_traits.
template <class S>
concept openable_storage = storage<S> &&
    requires(const std::string& directory, const log_options& options, recovered_log& found) {
  { S::open(directory, options, found) } -> std::same_as<result<std::unique_ptr<S>>>;
};

}  // namespace confman
