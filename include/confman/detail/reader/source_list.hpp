// The sources that a reader knows of, and which of them to ask next.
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

// Has a bound: the addresses that it was made with stay, and of the others the newest. Not thread-safe.
class source_list {
 public:
  static constexpr std::size_t max_relays = 24, max_members = 16;

  struct criteria {
    bool for_relay = false;             // relays want the top of the tree, and count on others making room
    bool members_first = false;         // otherwise they come after the relays
    bool needs_room = false;            // only sources that are not known to be full
    urgency need = urgency::if_room;    // only sources that aren't known to refuse this
    std::uint32_t deepest = max_depth;  // relays up to this depth
    std::vector<std::string_view> but;  // the source, and those that are being asked
  };

  CONFMAN_DECL source_list(const std::vector<std::string>& addresses, std::uint64_t seed);

  // Depth 0 is a member.
  CONFMAN_DECL void learn(const gossip::source& heard);
  // The best one now; of equals, any.
  [[nodiscard]] CONFMAN_DECL std::optional<std::string> pick(const criteria& wanted, instant now);

  // The outcomes of asking a source.
  CONFMAN_DECL void answered(std::string_view address, std::uint32_t depth);
  CONFMAN_DECL void was_full(std::string_view address, urgency asked, bool leads, instant now);
  // The same, guessed without asking.
  CONFMAN_DECL void is_full(std::string_view address, instant now);
  // It isn't asked again until then.
  CONFMAN_DECL void back_off(std::string_view address, instant until);
  // It can't be reached, or won't ever do: it rests, and is the first to be dropped.
  CONFMAN_DECL void failed(std::string_view address, instant until);

  // Those heard of last come first, so that replaced members are the ones to be cut off a list. Without given
  // addresses of which nobody has said what they are.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> members() const;
  [[nodiscard]] CONFMAN_DECL std::size_t relays() const noexcept;

 private:
  struct entry {
    std::string address;
    std::uint32_t depth = 0;
    bool has_room = true;
    bool given = false;  // by the options
    bool failed = false;
    std::uint64_t heard = 0;  // larger for newer ones
    instant backoff_until = instant::min();
    urgency takes = urgency::if_room;  // the least that it accepts
    instant takes_until = instant::min();
  };

  [[nodiscard]] CONFMAN_DECL entry* find(std::string_view address) noexcept;
  [[nodiscard]] CONFMAN_DECL static std::optional<unsigned> rank(const entry& e, const criteria& wanted,
                                                                 instant now);

  std::vector<entry> entries_;
  std::uint64_t heard_ = 0;
  random_source random_;
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/source_list.ipp"
#endif
