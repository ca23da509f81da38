// These rules make a cluster's members follow CONFMAN_MEMBERS (ADR 65).
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/startup/placement.hpp"

namespace confman::detail::startup {

// Release 0.3.0 stores this system key and ignores it, because the index of the catalogs does not name it.
inline constexpr std::string_view list_record_key = "Cmembers";

// A member that no list has ever had is an operator's, and has no mark.
enum class list_mark : std::uint8_t {
  listed,   // If it is no member now, an operator has removed it.
  leaving,  // No list has it any more, and its removal may be under way.
  gone,     // That removal is committed. The machine may join again.
};

// docs/format/membership.md specifies the encoding.
struct list_record {
  std::map<std::uint64_t, std::vector<std::string>> lists;  // Each member reports its sorted list.
  std::map<std::string, list_mark> marks;                   // The key is a member's address.

  friend bool operator==(const list_record&, const list_record&) = default;
};

[[nodiscard]] std::string encode(const list_record& record);
// Returns nothing for the record of a later version. An empty text is an empty record.
[[nodiscard]] std::optional<list_record> decode_list_record(std::string_view bytes);

struct stored_list {
  std::uint64_t revision = 0;  // It is 0 if the key does not exist.
  std::string bytes{};
};

// The class does no I/O. One thread may use it at a time. `now` never goes back.
class list_keeper {
 public:
  using instant = std::chrono::microseconds;

  // A deployment may pause between two machines, and the leader acts only on lists that have stood this long.
  static constexpr std::chrono::seconds settling_time{10};
  // Each step of a deployment delays a removal too, so only a cause that lasts this long is reported.
  static constexpr std::chrono::seconds reporting_time{30};

  // The outcomes show in the arguments of later steps.
  class owner {
   public:
    // Replaces the record, if its revision is still `expected.revision`.
    virtual void store_list(const stored_list& expected) = 0;
    virtual void remove_member(const member& who) = 0;
    // Logs why a member stays although the leader's list lacks it. Each cause is reported once.
    virtual void on_delayed_removal(const std::string& why) = 0;
    // Returns the other members that answer the leader and have caught up.
    [[nodiscard]] virtual std::set<node_id> healthy_peers() = 0;

   protected:
    ~owner() = default;
  };

  // `acts` must outlive this object.
  list_keeper(const member_list& entries, owner& acts) : entries_(sorted_addresses(entries)), acts_(acts) {}

  // Call this repeatedly while the member is up to date. Read `own` after `stored`. `has_added_itself` means
  // that no operator has added this member.
  void step(const stored_list& stored, const node_status& own, bool has_added_itself, instant now);
  void pause() noexcept {
    agreed_.reset();
    delay_.clear();
  }
  // Returns the addresses whose removal is no operator's decision.
  [[nodiscard]] std::vector<std::string> dropped() const;

 private:
  struct agreement {
    term_t term;
    std::set<std::string> unlisted;
    instant since{0};
  };

  struct finding {
    std::set<std::string> unlisted{};
    std::string obstacle{};  // It says why other members must stay.
  };

  [[nodiscard]] bool lists(const std::string& address) const;
  void report(list_record& next, const node_status& own, bool has_added_itself) const;
  void tidy(list_record& next, const configuration& members) const;
  [[nodiscard]] std::optional<member> choose_removal(list_record& next, const node_status& own, instant now);
  [[nodiscard]] finding find_unlisted(const node_status& own, const std::set<node_id>& healthy) const;
  void note_delay(std::string why, instant now);

  const std::vector<std::string> entries_;
  owner& acts_;
  std::uint64_t revision_ = 0;
  std::optional<list_record> record_ = list_record();
  std::optional<agreement> agreed_;
  std::string delay_;
  std::optional<instant> report_delay_at_;
  instant next_write_ = instant::min(), next_removal_ = instant::min();
};

}  // namespace confman::detail::startup
