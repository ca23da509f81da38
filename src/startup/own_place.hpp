// A node finds its machine's entry by name lookups, which read_node_config() must not make (ADR 65).
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

#include "confman/detail/startup/member_options.hpp"
#include "confman/detail/startup/placement.hpp"
#include "confman/node_config.hpp"

namespace confman::detail::startup {

// The options leave these choices to the node.
struct open_choices {
  // read_node_config() has returned these values. If the program changes one, its choice stands.
  node_kind kind = node_kind::member;
  member_plan plan{};

  list_options list{};
  own_place place{};
  bool needs_alias = false;  // An entry may still lead here, through a name server or a new address.
  bool has_listen = false;   // An option gives the listen address.
  bool is_shared = false;    // The only entry leads to other machines too, and so does not count.
  std::string stored{};      // The directory's member has had this address.
  host_identity host{};
};

// Updates `open.place` by name lookups, and blocks for at most `limit`. A name without an answer changes
// nothing.
void look_up_place(open_choices& open, std::chrono::milliseconds limit);

// Returns whether another process of this machine has the member's port, with a directory of its own.
[[nodiscard]] bool is_served_by_another(const own_place& place, const std::string& directory);
// Gives a reader's configuration the member for which an alias has turned out to stand.
void become_member(node_config& config, const open_choices& open);
// Makes the choices that need a name server, unless the program has made them.
[[nodiscard]] node_config with_own_place(node_config config);

// Repeats look_up_place() on a thread of its own, because an alias may be created or moved at any time.
// Thread safety: any thread may call current().
class place_watch {
 public:
  // That thread calls `then` after each lookup. The result is the time until the next one.
  using listener = std::function<std::chrono::seconds(const own_place&)>;

  // It starts no thread unless open.needs_alias is set. Throws failure_exception if none can start.
  place_watch(open_choices open, listener then);
  place_watch(const place_watch&) = delete;
  place_watch& operator=(const place_watch&) = delete;
  ~place_watch();

  [[nodiscard]] own_place current() const;

 private:
  void run() noexcept;

  const listener then_;
  mutable std::mutex mutex_;  // It guards the next two fields. Only the watch's thread writes open_.
  open_choices open_;
  bool ends_ = false;
  std::condition_variable ended_;
  std::thread thread_;
};

}  // namespace confman::detail::startup
