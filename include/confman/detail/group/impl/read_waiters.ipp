#pragma once

#include "confman/detail/group/read_waiters.hpp"

namespace confman::detail {

CONFMAN_DECL read_id read_waiters::ask(read_operation& operation) {
  ++last_;
  asked_.emplace_hint(asked_.end(), last_, &operation);
  return last_;
}

CONFMAN_DECL read_operation* read_waiters::answered(read_id id) {
  const auto it = asked_.find(id);
  if (it == asked_.end()) return nullptr;
  read_operation* operation = it->second;
  asked_.erase(it);
  return operation;
}

CONFMAN_DECL std::vector<read_operation*> read_waiters::applied(log_index index) {
  std::vector<read_operation*> done;
  while (!until_applied_.empty() && until_applied_.begin()->first <= index) {
    done.push_back(until_applied_.begin()->second);
    until_applied_.erase(until_applied_.begin());
  }
  return done;
}

}  // namespace confman::detail
