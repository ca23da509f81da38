// How many kinds there are of what the targets make, as the code reads them: a new one is reached by itself.
#pragma once

#include <cstddef>
#include <string>

#include "confman/api/core/format.hpp"
#include "confman/api/map/command.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace fuzz {

// Of commands: they are numbered from 1 on.
[[nodiscard]] inline std::size_t command_kinds() {
  static const std::size_t all = [] {
    confman::detail::command_view next;
    std::size_t known = 1;
    for (;; ++known) {
      next.kind = static_cast<confman::detail::command_kind>(known + 1);
      if (format_of(next) > confman::newest_format) return known;
    }
  }();
  return all;
}

// Of the items of a transaction, likewise.
[[nodiscard]] inline std::size_t item_kinds() {
  static const std::size_t all = [] {
    for (std::size_t known = 1;; ++known) {
      std::string bytes;
      confman::detail::transaction_item item{static_cast<confman::detail::item_kind>(known + 1), "/", {}, 0};
      confman::detail::append_item(bytes, item);
      if (!confman::detail::transaction_reader(bytes).next(item)) return known;
    }
  }();
  return all;
}

}  // namespace fuzz
