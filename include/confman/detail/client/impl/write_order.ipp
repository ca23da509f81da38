#pragma once

#include <cstddef>
#include <iterator>
#include <variant>

#include "confman/detail/client/write_order.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman::detail {

template <class Self, class Use>
void write_order::each_key(Self& self, const client_call& write, const Use& use) {
  if (const auto* const one = std::get_if<protocol::write>(&write.request))
    return use(self.changed_, std::string_view(one->key));
  const auto* const commit = std::get_if<protocol::commit>(&write.request);
  if (!commit || write.record.kind != call_kind::write) return;
  transaction_item item;
  for (transaction_reader items(commit->items); items.next(item);) {
    if (item.expects())
      use(self.expected_, item.key);
    else if (item.kind == item_kind::put || item.kind == item_kind::erase)
      use(self.changed_, item.key);
    else if (item.kind == item_kind::erase_below)
      use(self.erased_below_, item.key);
  }
}

CONFMAN_DECL void write_order::add(client_call& write) {
  each_key(*this, write,
           [&](index& all, std::string_view key) { all.emplace(std::pair(key, write.place), &write); });
}

CONFMAN_DECL void write_order::remove(const client_call& write) noexcept {
  each_key(*this, write, [&](index& all, std::string_view key) {
    if (const auto at = all.find({key, write.place}); at != all.end()) all.erase(at);
  });
}

CONFMAN_DECL write_order::predecessors write_order::before(const client_call& write) const {
  predecessors found;
  const auto note = [&found](client_call* call) {
    if (!call || call == found.newest) return;
    if (!found.newest || call->place > found.newest->place) std::swap(call, found.newest);
    if (call && (!found.second || call->place > found.second->place)) found.second = call;
  };
  const auto last = [](const index& all, std::string_view key, std::uint64_t place) -> client_call* {
    const auto next = all.lower_bound({key, place});
    return next != all.begin() && std::prev(next)->first.first == key ? std::prev(next)->second : nullptr;
  };
  each_key(*this, write, [&](const index& own, std::string_view key) {
    if (!erased_below_.empty())
      for (std::size_t end = 0; (end = key.find('/', end)) != std::string_view::npos;)
        note(last(erased_below_, key.substr(0, ++end), write.place));
    if (&own == &erased_below_) {
      for (const index* const all : {&changed_, &expected_, &erased_below_})
        for (auto at = all->lower_bound({key, 0}); at != all->end() && at->first.first.starts_with(key); ++at)
          if (at->first.second < write.place) note(at->second);
      return;
    }
    client_call* const changer = last(changed_, key, write.place);
    note(changer);
    if (&own == &expected_) return;
    // Those that only expect the key are not ordered among themselves. Older ones precede `changer`.
    std::uint64_t place = write.place;
    for (int i = 0; i < 2; ++i) {
      client_call* const expecter = last(expected_, key, place);
      if (!expecter || (changer && expecter->place <= changer->place)) break;
      note(expecter);
      place = expecter->place;
    }
  });
  return found;
}

}  // namespace confman::detail
