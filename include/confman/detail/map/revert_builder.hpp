// Builds the transaction of revert() from the keys that differ.
#pragma once

#include <cstddef>
#include <cstdint>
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
  [[nodiscard]] static failure no_such_key(std::string_view what) {
    return {errc::bad_option, "revert(" + detail::quoted(what) +
                                  "): there is no such key, neither now nor at the requested "
                                  "revision; to revert a subtree, pass a prefix that ends in '/'"};
  }
  [[nodiscard]] static failure no_such_directory(std::string_view what) {
    return {
        errc::bad_option,
        "revert(" + detail::quoted(what) +
            "): there is no such directory, neither now nor at the requested revision: check its spelling"};
  }

  // Adds a key by its earlier and its current record. Either is null if the key is absent.
  void add(const record* was, const record* is) {
    if (was && is ? was->value() == is->value() : was == is) return;
    // A revert neither restores nor changes the keys of live sessions: locks and announcements.
    if ((was && was->owner() != 0) || (is && is->owner() != 0)) return;
    ++keys_;
    if (too_much_) return;
    const std::string_view key = (was ? was : is)->key();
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
    return failure(errc::bad_option, "revert(" + detail::quoted(what) + "): " + std::to_string(keys_) +
                                         " keys differ from revision " + std::to_string(to) +
                                         ", but one transaction can revert at most " +
                                         std::to_string(max_transaction_items / 2) + " keys and " +
                                         std::to_string(max_transaction_bytes >> 20) +
                                         " MiB of data; revert smaller subtrees one at a time, or build "
                                         "several transactions from the result of diff()");
  }

 private:
  transaction all_;
  failure too_much_;
  std::size_t keys_ = 0;
};

}  // namespace confman::detail
