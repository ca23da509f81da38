#include "locks.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <utility>

using std::chrono::milliseconds;

visit::visit(const std::string& file, std::uint64_t fence)
    : file_(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666)) {
  if (file_ < 0 || ::flock(file_, LOCK_EX | LOCK_NB) != 0) {
    refusal_ = "somebody is there";
    return;
  }
  if (::pread(file_, &highest_, sizeof highest_, 0) != sizeof highest_) highest_ = 0;
  if (fence < highest_)
    refusal_ = "fence " + std::to_string(fence) + " is older than " + std::to_string(highest_);
  else if (::pwrite(file_, &fence, sizeof fence, 0) != sizeof fence)
    refusal_ = "the file can't be written";
}

visit::~visit() {
  if (file_ >= 0) ::close(file_);
}

bool lock_commands::execute(const std::string& command, const std::string& key, std::istringstream& words,
                            const answer& say) {
  std::string word;
  std::int64_t time_to_live = 0;
  confman::lock_options how;
  if (command == "lock" || command == "announce" || command == "contend") {
    words >> time_to_live >> word;
    how.time_to_live = milliseconds(time_to_live);
  }
  if (command == "lock") {
    map_.async_lock(key, how, [this, key, say](std::error_code error, confman::held_lock got) {
      if (error) return say("error " + std::to_string(error.value()) + " " + error.message());
      const std::uint64_t fence = got.fence();
      {
        const std::lock_guard lock(mutex_);
        held_[key] = std::move(got);
      }
      say("ok " + std::to_string(fence));
    });
  } else if (command == "held") {
    const std::lock_guard lock(mutex_);
    const confman::held_lock& asked = held_[key];
    int left = 0;
    if (asked.still_held())
      while (asked.still_held(milliseconds(left + 1))) ++left;
    say("ok " + std::to_string(left));
  } else if (command == "visit") {
    words >> word;
    const std::lock_guard lock(mutex_);
    const visit there(word, held_[key].fence());
    say(there.refusal().empty() ? "ok" : "refused " + there.refusal());
  } else if (command == "release") {
    const std::lock_guard lock(mutex_);
    held_[key].release();
    say("ok");
  } else if (command == "announce") {
    const confman::failure wrong = map_.announce(key, word, how.time_to_live);
    say(wrong ? "error " + std::to_string(wrong.code.value()) + " " + wrong.what : "ok");
  } else if (command == "contend") {
    std::size_t number = 0;
    words >> number;
    turns_.assign(number, 0);
    for (std::size_t i = 0; i < number; ++i)
      contenders_.emplace_back([this, key, how, word, i] { contend(key, how, word, i); });
    say("ok");
  } else if (command == "cease") {
    say(cease());
  } else {
    return false;
  }
  return true;
}

void lock_commands::contend(const std::string& key, const confman::lock_options& how, const std::string& file,
                            std::size_t number) {
  while (!ceases_) {
    std::error_code error;
    const confman::held_lock lock = map_.lock(key, how, error);
    if (error) return mistake("lock(): " + error.message());
    const visit there(file, lock.fence());
    if (!there.refusal().empty()) return mistake(there.refusal());
    if (there.highest() == lock.fence()) return mistake("two holders have one fence");
    std::this_thread::sleep_for(milliseconds(1));
    if (!lock.still_held()) return mistake("a lock was lost");
    ++turns_[number];
  }
}

void lock_commands::mistake(const std::string& what) {
  const std::lock_guard lock(mutex_);
  if (mistake_.empty()) mistake_ = what;
}

std::string lock_commands::cease() {
  ceases_ = true;
  for (std::thread& t : std::exchange(contenders_, {})) t.join();
  std::string all = "ok";
  for (const std::uint64_t turns : turns_) all += " " + std::to_string(turns);
  return mistake_.empty() ? all : all + " : " + mistake_;
}
