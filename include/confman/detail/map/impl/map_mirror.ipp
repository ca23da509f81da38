// A map that takes another map's records. It has no live sessions, so a key's owner is only a number here.
#pragma once

#include <utility>

#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

CONFMAN_DECL void map_state::take(change made) {
  if (is_system_key(made.key())) {
    changed_ = true;
    return system_.take(made);
  }
  CONFMAN_ASSERT(made.revision() > published_revision_, "a mirror never goes back");
  reach(made.at);
  const record* const existing = core_->tree.seek(made.key());
  const std::uint64_t previous = existing ? existing->modify_revision() : 0;
  map_entry replaced;
  if (made.kind == change_kind::put) {
    const record* const added = &*made.entry;
    if (existing && watches_.wants_replaced()) replaced = map_entry(*existing);
    core_->tree.put(added);
    added->acquire();  // the tree's reference
    ++records_created_;
    index_.replace(added->key(), existing, added);
    history_.stage(made.at, existing, *added);
    ++next_.count;
    next_.hash += added->content_hash();
    next_.record_bytes += added->heap_bytes();
  } else {
    if (!existing) return;
    made.entry = map_entry(*existing);
    core_->tree.erase();
    index_.replace(existing->key(), existing, nullptr);
    history_.stage(made.at, existing, *made.erasure);
  }
  if (existing) {
    --next_.count;
    next_.hash -= existing->content_hash();
    next_.record_bytes -= existing->heap_bytes();
    core_->garbage.retire(detail::trie_ref(existing));
  }
  watches_.stage(std::move(made), std::move(replaced), previous);
}

CONFMAN_DECL void map_state::share(const record& twin) {
  const record* const existing = core_->tree.seek(twin.key());
  if (!existing || existing == &twin || existing->content_hash() != twin.content_hash()) return;
  core_->tree.put(&twin);
  twin.acquire();
  ++records_created_;
  index_.replace(twin.key(), existing, &twin);
  next_.record_bytes += twin.heap_bytes();
  next_.record_bytes -= existing->heap_bytes();
  core_->garbage.retire(detail::trie_ref(existing));
  changed_ = true;
}

CONFMAN_DECL void map_state::purge(std::string what, std::uint64_t through) {
  history_.purge(next_.at);
  watches_.purge(std::move(what), through);
  changed_ = true;
}

CONFMAN_DECL void map_state::reach(version to) {
  CONFMAN_ASSERT(to.index >= next_.at.index, "a mirror never goes back");
  if (to.index != next_.at.index) advance(to);
}

}  // namespace confman::detail
