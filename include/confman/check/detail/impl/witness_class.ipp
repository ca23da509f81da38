// Collects what the operations claim about each revision, and checks that one order explains all claims.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/check/witness.hpp"
#include "confman/check/writes.hpp"

namespace confman::check {
namespace detail {

// The kind of change that an operation claims for a revision.
enum class claimed : std::uint8_t { put, erase, nothing };  // `nothing` is an entry that changed no key.

struct claim {
  std::uint64_t revision = 0;
  const std::string* key = nullptr;
  claimed kind = claimed::put;
  const std::string* value = nullptr;  // null if the value was not reported
  std::size_t by = 0;                  // the operation
  bool wrote = false;                  // whether the claim comes from the write itself
};

// A change to a key, merged from all claims about its revision.
struct effect {
  std::uint64_t revision = 0;
  bool erased = false;
  const std::string* value = nullptr;
  std::size_t by = 0;
  bool wrote = false;            // whether `by` wrote the change, rather than observed it
  bool explained = false;        // whether a transaction of unknown outcome may have written it
  bool doubtful = false;         // whether the key may have been erased earlier, unobserved
  std::uint64_t seen_until = 0;  // the last place at which the key was seen with it
  std::size_t seen_by = 0;
  std::uint64_t gone_by = 0;  // the first place at which the key was seen missing after it, 0: never
  std::size_t gone_seen_by = 0;
};

// A write of unknown outcome.
struct candidate {
  std::size_t operation = 0;
  std::uint64_t floor = 0;  // It can only take effect after this log index.
  bool used = false;
};

// The net changes that one branch of a transaction makes.
class edited_keys {
 public:
  explicit edited_keys(const transaction_branch& branch);

  enum class change : std::uint8_t { none, put, erase };
  struct result {
    change what = change::none;
    const std::string* value = nullptr;  // put
  };
  [[nodiscard]] result of(std::string_view key) const;
  struct named_key {
    const std::string* key = nullptr;
    const std::string* value = nullptr;  // null: erased
  };
  // The branch changes the keys in named(), and erases all other keys under the prefixes in below().
  [[nodiscard]] const std::map<std::string_view, named_key>& named() const noexcept { return named_; }
  [[nodiscard]] const std::vector<std::string_view>& below() const noexcept { return below_; }

 private:
  std::map<std::string_view, named_key> named_;
  std::vector<std::string_view> below_;
};

// A transaction that has taken effect, or may have.
struct applied_transaction {
  std::uint64_t revision = 0;  // 0: nobody has seen it
  std::size_t operation = 0;
  edited_keys keys;
  std::uint64_t floor = 0;  // If its outcome is unknown, it can only take effect after this log index.
};

using by_value = std::multimap<std::string_view, std::size_t>;

struct key_log {
  std::vector<effect> effects;  // by revision
  std::vector<candidate> unknown;
};

class witness {
 public:
  witness(const history& all, const history& final_state, const witness_options& options)
      : options_(options), all_(all), first_final_(all.size()) {
    all_.insert(all_.end(), final_state.begin(), final_state.end());
  }

  [[nodiscard]] report run();

 private:
  struct moment {
    std::int64_t at = 0;
    bool end = false;
    std::size_t operation = 0;
    std::size_t write = 0;  // index + 1
    friend bool operator<(const moment& a, const moment& b) {
      return std::tie(a.at, a.end) < std::tie(b.at, b.end);
    }
  };

  void find(const char* rule, std::string text, std::vector<std::size_t> operations) {
    if (report_.findings.size() < options_.max_findings)
      report_.findings.push_back({rule, std::move(text), std::move(operations)});
  }
  [[nodiscard]] bool is_final(std::size_t at) const noexcept { return at >= first_final_; }
  // A read shows the state after this log index. For a write, it is the index of the write.
  [[nodiscard]] static std::uint64_t position(const operation& op) noexcept;

  void check_log();
  void check_times();
  void check_call(const moment& m, std::uint64_t floor, std::size_t by);
  void check_clients();
  void gather();
  static void claims_of(const operation& op, std::size_t at, std::vector<claim>& claims);
  void merge(claim* first, claim* last);
  void merge_one(const claim* first, const claim* last);
  // The functions for transactions are defined in witness_transactions.ipp.
  static void claims_of_transaction(const operation& op, std::size_t at, std::vector<claim>& claims);
  void merge_keys(claim* first, claim* last);
  void explain_by_transactions();
  [[nodiscard]] bool may_have_done(const applied_transaction& one, std::uint64_t revision,
                                   const std::vector<std::string_view>& keys);
  [[nodiscard]] bool may_be_plain(std::string_view key, std::uint64_t revision);
  void put_all(const applied_transaction& one);
  void add_candidates();
  void erase_all();
  void erase_one(const std::string& key, key_log& log, const applied_transaction& one);
  void replay_transaction(std::size_t at);
  void expect_held(const expectation& e, std::uint64_t place, std::size_t by);
  void expect_unmet(const expectation& e, std::uint64_t place, std::size_t by);
  [[nodiscard]] bool may_fail(const expectation& e, std::uint64_t place);
  void replay();
  void replay_write(std::size_t at);
  void replay_list(std::size_t at);
  void replay_watch(std::size_t at);
  void expect_state(key_log& log, const std::string& key, std::uint64_t place, std::uint64_t revision,
                    std::size_t by);
  [[nodiscard]] bool misses_acknowledged(const key_log& log, const std::string& key, std::uint64_t place,
                                         std::size_t by);
  void attribute(const std::string& key, key_log& log);
  void attribute_put(const std::string& key, key_log& log, std::size_t at, const by_value& values);
  [[nodiscard]] bool may_succeed(const key_log& log, std::size_t at, const operation& cas) const;
  void attribute_erases(const std::string& key, key_log& log);
  void blame(const std::string& key, const key_log& log, const effect& seen);
  [[nodiscard]] const char* state_rule(std::size_t by) const { return is_final(by) ? "lost_write" : "state"; }

  witness_options options_;
  history all_;
  std::size_t first_final_;
  report report_;
  std::vector<logical_write> writes_;
  std::vector<std::uint64_t> floors_;  // of each write of writes_
  std::map<std::string, key_log, std::less<>> keys_;
  std::vector<std::size_t> watches_;                       // the watches that were not compacted
  std::vector<applied_transaction> transactions_;          // of known outcome, and those that were recognised
  std::vector<std::vector<applied_transaction>> unknown_;  // the branches of each other one
  std::map<std::uint64_t, std::vector<std::string_view>>
      seen_;  // the keys that an unidentified writer changed at each revision
};

// Returns whether a write of unknown outcome may have erased its key. A transaction is a candidate for every
// key that it may have changed.
inline bool may_erase(const operation& op) {
  return op.kind == operation_kind::erase || op.kind == operation_kind::transaction;
}

// Returns the last change to a key up to this log index, or null if there is none.
inline effect* last_until(key_log& log, std::uint64_t place) {
  const auto behind = std::upper_bound(log.effects.begin(), log.effects.end(), place,
                                       [](std::uint64_t at, const effect& e) { return at < e.revision; });
  return behind == log.effects.begin() ? nullptr : &*(behind - 1);
}

inline std::vector<std::size_t> both(const effect* e, std::size_t by) {
  if (!e || e->by == by) return {by};
  return {e->by, by};
}

}  // namespace detail
}  // namespace confman::check
