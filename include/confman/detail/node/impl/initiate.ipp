#pragma once

#include <memory>
#include <utility>

#include "confman/detail/node/initiate.hpp"
#include "confman/detail/node/large_write.hpp"

namespace confman::detail {

// A reader passes its writes to a member, so it needs no pieces.
[[nodiscard]] inline shared_bytes encode_whole(const prepared_write& large) {
  command_view command = large.last;
  if (command.kind != command_kind::transaction) command.key = large.key;
  command.value = large.value.view();
  return encode(command);
}

CONFMAN_DECL std::error_code send_write(const std::shared_ptr<any_node>& node, write_operation& operation,
                                        node_request& request, prepared_write&& write) {
  if (const std::shared_ptr<any_node> member = write.value.empty() ? nullptr : node->call_target())
    return send_write(member, operation, request, std::move(write));
  std::error_code refused;
  upload_queue* const uploads = write.value.empty() ? nullptr : node->uploads();
  if (uploads) {
    // The node's thread sees only pieces, so a transaction is checked here.
    if (write.last.kind == command_kind::transaction)
      if (failure wrong = node->check_transaction(write.value.view())) {
        operation.why = std::move(wrong.what);
        node->count_refused_write(wrong.code);
        return wrong.code;
      }
    auto pieces = std::make_unique<large_write>(*uploads, operation, std::move(write), node->next_upload());
    request.measure_by(&node->requests());  // The metrics count all pieces as one write.
    refused = node->send(*pieces);
    if (!refused) (void)pieces.release();
  } else {
    operation.command = write.value.empty() ? std::move(write.command) : encode_whole(write);
    operation.repeatable = write.repeatable;
    operation.client = write.client;
    operation.after = write.after;
    refused = write.value.empty() ? node->send(request) : node->send_whole(request);
  }
  if (!refused) return {};
  request.measure_by(nullptr);
  node->count_refused_write(refused);
  return refused;
}

}  // namespace confman::detail
