// These parts of an application use locks and watches on any kind of process, and report to the oracle.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "confman/api/map/change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/locks/lock_backend.hpp"
#include "fleet/world.hpp"

namespace fleet_sim {

inline constexpr std::array<const char*, 2> shared_locks = {"/locks/a", "/locks/b"};
inline constexpr const char* watched_prefix = "/k/";

// Two workers contend for the shared locks, a third keeps a lock of its own, and the process announces
// itself.
class lock_user {
 public:
  lock_user(world& in, loop& on, lock_backend& locks, bool in_member);

  void add_wanted(tags& all) const;
  [[nodiscard]] shortfall lacks() const;
  // Releases the locks before an orderly exit, except those under which work relies on a promised margin.
  void stop();

 private:
  struct worker {
    bool keeps = false;
    std::string who{};  // It is empty between two requests.
    std::uint64_t number = 0;
    std::shared_ptr<holder> held{};
    std::shared_ptr<lease_state> lease{};
    margin_promise promise{};
  };

  void ask_later(worker& me);
  void ask(worker& me);
  void granted(worker& me, const std::string& key, const lock_grant& got);
  void hold(worker& me, micros until);
  void release(worker& me);
  void announce_later();

  world& w_;
  loop& thread_;
  lock_backend& locks_;
  const bool in_member_;
  const bool asks_for_margins_ = w_.random.chance(400);
  const std::string own_key_;
  std::array<worker, 3> workers_{{{true}, {}, {}}};
  std::string announced_;
  bool stopped_ = false;
};

// A watched_copy keeps the keys of a watch, and stores them with their position so that the watch can resume.
class watched_copy {
 public:
  // Drops what was not stored, and returns the options that continue the copy.
  [[nodiscard]] watch_options resume(world& w);
  // Begins with the keys that the application has read at the revision where its watch begins.
  void start(const map_view& read);
  void apply(world& w, const machine& on, const watch_batch& batch);
  [[nodiscard]] shortfall lacks(const world& w) const;

 private:
  std::string prefix_ = watched_prefix;
  copy keys_, stored_;
  std::uint64_t through_ = 0;
  timeline_id timeline_;
  bool every_change_ = false;
};

}  // namespace fleet_sim
