// What a client's calls take and give where the map's have nothing like it.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/group/consistency.hpp"
#include "confman/api/map/record.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/error.hpp"
#include "confman/metrics.hpp"

namespace confman {

// The last argument of a blocking call: a std::error_code, or a failure for the sentence, too. The call
// clears it if all is well. Without one the call throws failure_exception. Threads and lifetime: as a
// reference to that variable.
class error_out {
 public:
  error_out() noexcept = default;
  // The call sets this variable, and throws no failure_exception.
  // NOLINTNEXTLINE(google-explicit-constructor): an argument
  error_out(std::error_code& code) noexcept : code_(&code) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  error_out(failure& why) noexcept : why_(&why) {}

  void set(failure outcome) const {
    if (code_)
      *code_ = outcome.code;
    else if (why_)
      *why_ = std::move(outcome);
    else if (outcome)
      throw failure_exception(std::move(outcome));
  }

 private:
  std::error_code* code_ = nullptr;
  failure* why_ = nullptr;
};

// A member by its id, or by an address that needn't be among the client's. By default: the one that serves.
// Threads and lifetime: as std::string.
struct which_member {
  which_member() = default;
  // The member with this id.
  template <std::integral Id>
  // NOLINTNEXTLINE(google-explicit-constructor): an argument
  which_member(Id of) : id(static_cast<std::uint64_t>(of)) {}
  // NOLINTNEXTLINE(google-explicit-constructor)
  which_member(node_id of) : id(of) {}
  // The member at "host:port".
  template <std::convertible_to<std::string_view> Text>
  // NOLINTNEXTLINE(google-explicit-constructor)
  which_member(const Text& at) : address(std::string_view(at)) {}

  node_id id{};
  std::string address{};
};

// Which keys client::list() gives, and as of when.
struct list_options {
  std::string prefix{};  // how the keys begin; empty: all
  // Only what comes after this key, or with one_level after this directory; it needn't exist.
  std::string start_after{};
  std::uint64_t limit = 0;  // of entries and directories together; 0: none
  bool keys_only = false;   // the entries have empty values
  bool one_level = false;   // keys with a further '/' behind the prefix are told as their directory
  std::optional<std::uint64_t> revision{};  // as it was then, within options.history_bytes of the member
  consistency freshness = linearizable;
};

// Keys of one revision, or a page of them.
struct listing {
  std::vector<map_entry> entries{};          // in the order of their keys
  std::vector<std::uint64_t> value_bytes{};  // keys_only: the size of each entry's value
  std::vector<std::string> directories{};    // one_level: whole paths that end in '/', in their order
  version at{};                              // of the state that was read: watch after at.index
  bool truncated = false;                    // the limit was reached, and there is more
};

// What one member says of itself.
struct member_status {
  node_status node{};     // incarnations are 0 unless the client may administer
  std::string address{};  // where the client has reached it
  std::string cluster{};  // its options.cluster
  std::string build{};    // its version of confman
  bool ready = false;     // config_map::ready()
  // Equal on all members at one revision; 0 unless the client may administer, or read all keys.
  std::uint64_t state_hash = 0;
  std::uint64_t hash_revision = 0;
  std::uint64_t keys = 0;  // at that revision
  std::uint64_t oldest_revision = 0;
  confman::metrics metrics{};
};

// Bytes that are in the file, and of all. The first number goes back when another member has to begin anew.
using backup_progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

}  // namespace confman
