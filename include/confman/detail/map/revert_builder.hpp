// Builds the transaction of revert() from the keys that differ.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/api/map/record.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// It leaves out keys whose value is unchanged, and reports too many keys only once it has counted them all.
class revert_builder {
 public:
  // With `start_after`, the result is one page: it has the next keys that fit, and is empty after the last.
  // The keys must then be added in order.
  explicit revert_builder(std::optional<std::string_view> start_after = {}) : start_after_(start_after) {}

  [[nodiscard]] static failure no_such_key(std::string_view what) {
    return {errc::bad_option, worded("[[revert]](") + detail::quoted(what) +
                                  "): there is no such key, neither now nor at the requested "
                                  "revision; to revert a subtree, pass a prefix that ends in '/'"};
  }
  [[nodiscard]] static failure no_such_directory(std::string_view what) {
    return {
        errc::bad_option,
        worded("[[revert]](") + detail::quoted(what) +
            "): there is no such directory, neither now nor at the requested revision: check its spelling"};
  }

  // Adds a key by its earlier and its current record. Either is null if the key is absent.
  void add(const record* was, const record* is) {
    if (was && is ? was->value() == is->value() : was == is) return;
    // A revert neither restores nor changes the keys of live sessions: locks and announcements.
    if ((was && was->owner() != 0) || (is && is->owner() != 0)) return;
    const std::string_view key = (was ? was : is)->key();
    if (start_after_ && (key <= *start_after_ || is_full_page())) return;
    ++keys_;
    if (too_much_) return;
    bytes_ += 2 * key.size() + (was ? was->value().size() : 0);
    all_.expect(key, is ? is->modify_revision() : 0);
    if (was)
      all_.put(key, was->value());
    else
      all_.erase(key);
    too_much_ = all_.problem();
  }

  [[nodiscard]] result<transaction> finish(std::string_view what, std::uint64_t to) {
    if (!too_much_) return std::move(all_);
    if (too_much_.code == errc::value_too_large) return too_much_;
    return failure(errc::bad_option, worded("[[revert]](") + detail::quoted(what) +
                                         "): " + std::to_string(keys_) + " keys differ from revision " +
                                         std::to_string(to) + ", but one transaction can revert at most " +
                                         std::to_string(max_transaction_items / 2) + " keys and " +
                                         std::to_string(max_transaction_bytes >> 20) +
                                         " MiB of data; revert smaller subtrees one at a time, or build "
                                         "several transactions from the differences");
  }

 private:
  // The next value of the durable history still fits into the other half of a transaction.
  [[nodiscard]] bool is_full_page() const noexcept {
    return keys_ == max_transaction_items / 2 || bytes_ >= max_transaction_bytes / 2;
  }

  const std::optional<std::string_view> start_after_;
  std::size_t bytes_ = 0;
  transaction all_;
  failure too_much_;
  std::size_t keys_ = 0;
};

}  // namespace confman::detail
