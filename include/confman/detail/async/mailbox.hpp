// A mailbox passes items from any thread to one consumer. It is a lock-free stack that the consumer takes
// whole, so a push costs one compare-exchange, and only the first push must wake the consumer.
#pragma once

#include <atomic>
#include <cstddef>
#include <utility>

namespace confman::detail {

// `Item` must have a field `Item* next_item`. The mailbox does not own its items. Any thread may push, and
// one at a time may take. Both are sequentially consistent, so an owner may pair them with its own flags.
template <class Item>
class mailbox {
 public:
  explicit mailbox(std::size_t capacity) noexcept : capacity_(capacity) {}
  mailbox(const mailbox&) = delete;
  mailbox& operator=(const mailbox&) = delete;

  enum class pushed { full, first, behind_others };

  // After `first`, the caller must arrange a call of take(). After `full`, the item is not in the mailbox.
  [[nodiscard]] pushed push(Item& item) noexcept {
    if (waiting_.fetch_add(1) >= capacity_) {
      waiting_.fetch_sub(1, std::memory_order_relaxed);
      return pushed::full;
    }
    return link(item);
  }
  // Pushes an item even beyond the capacity. Acknowledgements and cancellations must not be refused.
  [[nodiscard]] pushed push_always(Item& item) noexcept {
    waiting_.fetch_add(1, std::memory_order_relaxed);
    return link(item);
  }

  // Returns the number of items, including those whose push is in progress.
  [[nodiscard]] std::size_t size() const noexcept { return waiting_.load(); }

  // Calls visit(item) for each item, oldest first, and returns their number. `visit` may destroy the item. If
  // it throws, the remaining items return to the mailbox, and the caller must arrange another take().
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
