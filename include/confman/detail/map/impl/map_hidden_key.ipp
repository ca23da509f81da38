// These functions keep the key of map_state::hide_key() outside the map's trie.
#pragma once

#include "confman/detail/map/impl/command.ipp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_loader.hpp"

namespace confman::detail {

CONFMAN_DECL void map_state::write_hidden(const command_view& command, apply_result& answer) {
  const record* const existing = hidden_ ? &*hidden_ : nullptr;
  answer.existed = existing != nullptr;
  answer.previous_revision = existing ? existing->modify_revision() : 0;
  if (command.upload != 0 || !command_codec::carries_value(command.kind))
    answer.code = make_error_code(errc::bad_command);
  else if (command_codec::compares(command.kind) && command.expected_revision != answer.previous_revision)
    answer.code = make_error_code(errc::compare_failed);
  else
    hidden_ = map_entry::adopt(
        core_->records.create(command.key, command.value, origin_of(command, existing, {}), 1));
}

CONFMAN_DECL void map_state::take_hidden(loaded_state& from) {
  const record* const found = has_hidden_key() ? from.tree.seek(hidden_key_) : nullptr;
  hidden_ = {};
  if (!found) return;
  from.tree.erase();
  hidden_ = map_entry::adopt(found);
  --from.count;
  from.hash -= found->content_hash();
  from.record_bytes -= found->heap_bytes();
}

}  // namespace confman::detail
