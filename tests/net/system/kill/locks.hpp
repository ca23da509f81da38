// What a member process of these tests does with locks and announcements.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "confman/lock.hpp"

// What a lock protects: a file that has room for one visitor, and keeps the highest fence that it has seen.
class visit {
 public:
  visit(const std::string& file, std::uint64_t fence);
  visit(const visit&) = delete;
  visit& operator=(const visit&) = delete;
  ~visit();

  // Of the visitors before.
  [[nodiscard]] std::uint64_t highest() const noexcept { return highest_; }
  // Empty: it was let in, and is there until this object is destroyed.
  [[nodiscard]] const std::string& refusal() const noexcept { return refusal_; }

 private:
  int file_;
  std::uint64_t highest_ = 0;
  std::string refusal_;
};

// Times are in milliseconds:
//   lock KEY TIME_TO_LIVE            ok FENCE | error ...
//   held KEY                         ok LEFT                (0: it isn't)
//   visit KEY FILE                   ok | refused WHY       (without a look at the lock)
//   release KEY                      ok
//   announce KEY TIME_TO_LIVE VALUE  ok | error ...
//   contend KEY TIME_TO_LIVE FILE N  ok                     (so many threads take the lock again and again)
//   cease                            ok TURNS_OF_EACH... [: MISTAKE]
class lock_commands {
 public:
  using answer = std::function<void(const std::string&)>;

  explicit lock_commands(confman::config_map& map) : map_(map) {}
  lock_commands(const lock_commands&) = delete;
  lock_commands& operator=(const lock_commands&) = delete;
  ~lock_commands() { (void)cease(); }

  // False: it is none of these. `say` may be called later, by another thread.
  bool execute(const std::string& command, const std::string& key, std::istringstream& words,
               const answer& say);

 private:
  void contend(const std::string& key, const confman::lock_options& how, const std::string& file,
               std::size_t number);
  std::string cease();
  void mistake(const std::string& what);

  confman::config_map& map_;
  std::mutex mutex_;
  std::map<std::string, confman::held_lock> held_;
  std::atomic<bool> ceases_{false};
  std::vector<std::uint64_t> turns_;
  std::string mistake_;  // the first
  std::vector<std::thread> contenders_;
};
