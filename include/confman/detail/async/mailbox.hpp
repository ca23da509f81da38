// The way from any thread to the group's queue: a stack taken whole, so that a submission costs one
// compare-exchange and only a thread that finds it empty has to wake the consumer.
#pragma once

#include <atomic>
#include <cstddef>
#include <utility>

namespace confman::detail {

// Item must have a member `Item* next_item`. Any thread pushes, one thread at a time takes. Items are not
// owned. Pushing and taking are sequentially consistent, so that an owner may pair them with flags of its
// own.
template <class Item>
class mailbox {
 public:
  explicit mailbox(std::size_t capacity) noexcept : capacity_(capacity) {}
  mailbox(const mailbox&) = delete;
  mailbox& operator=(const mailbox&) = delete;

  enum class pushed { full, first, behind_others };

  // `first`: the mailbox was empty, the caller must see to it that take() is called. `full`: nothing
  // happened.
  [[nodiscard]] pushed push(Item& item) noexcept {
    if (waiting_.fetch_add(1) >= capacity_) {
      waiting_.fetch_sub(1, std::memory_order_relaxed);
      return pushed::full;
    }
    return link(item);
  }
  // For what must not be refused (acknowledgements, cancellation): room is always kept for it.
  [[nodiscard]] pushed push_always(Item& item) noexcept {
    waiting_.fetch_add(1, std::memory_order_relaxed);
    return link(item);
  }

  // Items that wait, with those that are just being pushed.
  [[nodiscard]] std::size_t size() const noexcept { return waiting_.load(); }

  // Calls visit(item) for everything pushed so far, oldest first. The item may be destroyed by it. If it
  // throws, the rest is back in the mailbox; the caller must see to it that it is taken.
  template <class Visitor>
  std::size_t take(Visitor&& visit) {
    Item* newest = head_.exchange(nullptr);
    Item* oldest = nullptr;
    while (newest) {
      Item* const below = newest->next_item;
      newest->next_item = std::exchange(oldest, newest);
      newest = below;
    }
    std::size_t count = 0;
    try {
      while (oldest) {
        Item& item = *std::exchange(oldest, oldest->next_item);
        ++count;
        visit(item);
      }
    } catch (...) {
      while (oldest) (void)link(*std::exchange(oldest, oldest->next_item));
      waiting_.fetch_sub(count, std::memory_order_relaxed);
      throw;
    }
    waiting_.fetch_sub(count, std::memory_order_relaxed);
    return count;
  }

 private:
  pushed link(Item& item) noexcept {
    Item* below = head_.load(std::memory_order_relaxed);
    do item.next_item = below;
    while (!head_.compare_exchange_weak(below, &item));
    return below ? pushed::behind_others : pushed::first;
  }

  const std::size_t capacity_;
  std::atomic<Item*> head_{nullptr};
  std::atomic<std::size_t> waiting_{0};
};

}  // namespace confman::detail
