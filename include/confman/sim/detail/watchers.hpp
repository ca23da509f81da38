// Simulates clients that watch. Each must receive the committed changes in order, or a final error.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/map/watch.hpp"
#include "confman/sim/detail/history.hpp"
#include "confman/sim/detail/node.hpp"

namespace confman::sim::detail {

// What one watcher was given so far, next to the committed changes of its prefix (invariant 17). It outlives
// a watch: a watcher that goes on at another node continues the same account.
class watch_account {
 public:
  watch_account(const history& committed, const trace& log) : committed_(committed), trace_(log) {}

  // From here on everything under `prefix` after this revision is expected.
  void begin(std::string_view prefix, std::uint64_t after) {
    prefix_ = prefix;
    skip_to(after);
  }
  // It was told that changes are missing, and has read the prefix at this revision instead.
  void skip_to(std::uint64_t revision);
  // All of what was there has been taken: so many changes, of a buffer (and, at first, a history) for `most`.
  void on_taken(node_id at, std::size_t changes, std::size_t most) const;
  // What a watch gave. Throws violation.
  void on_batch(node_id at, const change_batch& batch);

  [[nodiscard]] const std::string& prefix() const noexcept { return prefix_; }
  // Where another watch may go on.
  [[nodiscard]] std::uint64_t through() const noexcept { return through_; }

 private:
  // The next change of the prefix that hasn't been given; null at the end.
  const history::key_change* next();
  [[noreturn]] void fail(node_id at, const std::string& what) const;

  const history& committed_;
  const trace& trace_;
  std::string prefix_;
  std::uint64_t through_ = 0;
  std::size_t next_ = 0;  // in the committed changes
};

// What a watch that goes on across snapshots has told, applied to what was there when it began: that must be
// the map, whatever snapshots came between (invariant 17).
class followed_copy {
 public:
  explicit followed_copy(const trace& log) : trace_(log) {}

  // Begins anew with what the map holds under `prefix`.
  void begin(std::string_view prefix, const map_view& now);
  // What a watch gave. Throws violation.
  void on_batch(node_id at, const change_batch& batch);
  // All of what was there has been taken. Throws violation.
  void compare(node_id at, const map_view& now) const;

  // It has a part of a difference: the state of no revision.
  [[nodiscard]] bool between() const noexcept { return bridge_ != 0; }

 private:
  struct held {
    std::uint64_t revision = 0;
    std::string value;
  };

  void apply(node_id at, const change& c);
  [[noreturn]] void fail(node_id at, const std::string& what) const;

  const trace& trace_;
  std::string prefix_;
  std::uint64_t through_ = 0;
  std::uint64_t bridge_ = 0;  // the snapshot whose difference is being told; 0: none
  std::string last_;          // the last key of it
  std::map<std::string, held, std::less<>> keys_;
};

// All watchers of a world. They come and go, take early or late, and go on at other nodes.
class watchers {
 public:
  // `world` and `nodes` must outlive it, and the nodes' processes must end before it does.
  watchers(environment& world, const std::vector<std::unique_ptr<node>>& nodes);
  watchers(const watchers&) = delete;
  watchers& operator=(const watchers&) = delete;

  void start();
  // event_kind::watcher: it ends its watch, or begins one.
  void turn(std::uint32_t who);
  // event_kind::watched: it takes what it was told of, some time ago.
  void look(std::uint32_t who);
  // The end of the world: everything was given, and nobody waits for a notification that never comes.
  void finish();

 private:
  struct watcher {
    dice own{0};
    node* at = nullptr;     // null: no watch
    std::uint32_t run = 0;  // of the process there
    watch_id id;
    std::uint64_t number = 0;  // counts its watches
    bool begun = false;
    bool notified = false;  // and hasn't looked yet
    std::unique_ptr<watch_account> account;
    std::unique_ptr<followed_copy> copy;  // of who goes on across snapshots
    bool interrupted = false;             // while it took a difference, since it had everything
  };

  [[nodiscard]] static bool attached(const watcher& w) noexcept {
    return w.at && w.at->up() && w.at->run() == w.run;
  }
  [[nodiscard]] node* pick(watcher& w) const;
  void connect(std::uint32_t who, node& at);
  void refused(watcher& w, node& at, const failure& why);
  void on_notified(std::uint32_t who, std::uint64_t number);
  // `history`: so many changes of it may be there beside those of the buffer.
  void take(std::uint32_t who, std::size_t history = 0);
  // Whether it goes on with a difference later.
  [[nodiscard]] bool interrupt(std::uint32_t who, const change_batch& batch);
  void told(watcher& w, const change_batch& batch) const;
  void ended(watcher& w, const change_batch& batch);
  // It was told that changes are missing, and reads what it watches.
  static void read_again(watcher& w, const node& at);
  static std::string draw_prefix(dice& own, unsigned keys);

  environment& world_;
  const std::vector<std::unique_ptr<node>>& nodes_;
  std::vector<watcher> all_;
  bool troubled_ = true;  // until everything is to be taken
};

}  // namespace confman::sim::detail
