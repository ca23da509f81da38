#pragma once

#include <memory>
#include <utility>

#include "confman/detail/node/initiate.hpp"
#include "confman/detail/node/large_write.hpp"

namespace confman::detail {

CONFMAN_DECL std::error_code send_write(const std::shared_ptr<any_node>& node, write_operation& operation,
                                        node_request& request, prepared_write&& write) {
  std::error_code refused;
  if (!write.value.empty()) {
    // The node's thread sees only pieces, so a transaction is checked here.
    if (write.last.kind == command_kind::transaction)
      if (failure wrong = node->check_transaction(write.value.view())) {
        operation.why = std::move(wrong.what);
        node->count_refused_write(wrong.code);
        return wrong.code;
      }
    auto pieces =
        std::make_unique<large_write<any_node>>(node, operation, std::move(write), node->next_upload());
    request.measure_by(&node->requests());  // The metrics count all pieces as one write.
    refused = node->send(*pieces);
    if (!refused) (void)pieces.release();
  } else {
    operation.command = std::move(write.command);
    operation.repeatable = write.repeatable;
    operation.client = write.client;
    operation.after = write.after;
    refused = node->send(request);
  }
  if (!refused) return {};
  request.measure_by(nullptr);
  node->count_refused_write(refused);
  return refused;
}

}  // namespace confman::detail
