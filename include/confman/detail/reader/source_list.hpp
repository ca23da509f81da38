// source_list tracks the sources that a reader knows, and picks the one to ask next.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/reader/feed_messages.hpp"

namespace confman::detail::readers {

// The list keeps all configured addresses, and a limited number of the newest others. It is not thread-safe.
class source_list {
 public:
  static constexpr std::size_t max_relays = 24;

  struct criteria {
    bool for_relay = false;             // Relays prefer the top of the tree, where others make room.
    bool members_first = false;         // Members and configured addresses take turns, before all others.
    bool needs_room = false;            // Skips sources that are known to be full.
    urgency need = urgency::if_room;    // Skips sources that are known to refuse this urgency.
    std::uint32_t deepest = max_depth;  // the maximum depth of a relay
    std::vector<std::string_view> but;  // the excluded addresses, which are already in use
  };

  CONFMAN_DECL source_list(const std::vector<std::string>& addresses, std::uint64_t seed);

  // Adds or updates a source. Depth 0 denotes a member.
  CONFMAN_DECL void learn(const gossip::source& heard);
  // Removes the learned members that are not among `current`.
  CONFMAN_DECL void keep_members(const std::vector<std::string_view>& current);
  // Removes all that was learned, also about the configured addresses.
  CONFMAN_DECL void reset();
  // Returns the best available source, and breaks ties at random.
  [[nodiscard]] CONFMAN_DECL std::optional<std::string> pick(const criteria& wanted, instant now);

  // answered() and was_full() record the outcome of a request.
  CONFMAN_DECL void answered(std::string_view address, std::uint32_t depth);
  CONFMAN_DECL void was_full(std::string_view address, urgency asked, bool leads, instant now);
  // Marks a source as full without having asked it.
  CONFMAN_DECL void is_full(std::string_view address, instant now);
  // Keeps pick() from returning the source before `until`.
  CONFMAN_DECL void back_off(std::string_view address, instant until);
  // Backs off from a source that is unreachable or unsuitable, and makes it the first to be evicted.
  CONFMAN_DECL void failed(std::string_view address, instant until);

  // Returns the members, most recently heard of first, so that truncating the list drops replaced ones. It
  // omits configured addresses that are not yet known to be members.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> members() const;
  [[nodiscard]] CONFMAN_DECL std::size_t relays() const noexcept;
  // Returns whether each configured address has answered or failed.
  [[nodiscard]] CONFMAN_DECL bool tried_all_given() const noexcept;
  // Returns whether `address` is configured, and the reader's cluster has answered there or has named it.
  [[nodiscard]] CONFMAN_DECL bool is_given_and_confirmed(std::string_view address) const noexcept;

 private:
  struct entry {
    std::string address;
    std::uint32_t depth = 0;
    bool has_room = true;
    bool given = false;  // The address comes from the options.
    bool failed = false;
    std::uint64_t heard = 0;   // a sequence number that is larger for more recent news
    std::uint64_t picked = 0;  // a sequence number that is larger for a more recent pick()
    instant backoff_until = instant::min();
    urgency takes = urgency::if_room;  // the lowest urgency that the source accepts
    instant takes_until = instant::min();
  };

  [[nodiscard]] CONFMAN_DECL entry* find(std::string_view address) noexcept;
  [[nodiscard]] CONFMAN_DECL static std::optional<std::uint64_t> rank(const entry& e, const criteria& wanted,
                                                                      instant now);

  std::vector<entry> entries_;
  std::uint64_t heard_ = 0;
  std::uint64_t picked_ = 0;
  random_source random_;
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/source_list.ipp"
#endif
