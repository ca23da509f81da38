// A fuse cuts a member's power at an exact effect: the k-th write, sync, rename, send or apply from now.
#pragma once

#include <cstdint>

namespace confman::sim {

// An effect_fuse counts down a member's effects, each of which calls burn(). Once the armed fuse has blown,
// nothing that the member does takes effect until the simulator has crashed the member and reset the fuse.
// Threads and lifetime: It is a value type, like std::string.
class effect_fuse {
 public:
  enum class spark : std::uint8_t {
    none,    // The effect happens.
    before,  // The power is lost, and the effect does not happen.
    after,   // The effect happens, and then the power is lost.
  };

  // Lets `effects` effects pass, and blows at the next one. If `performed` is set, that effect still happens.
  void arm(std::uint64_t effects, bool performed) noexcept {
    left_ = effects;
    performed_ = performed;
    armed_ = true;
  }
  void disarm() noexcept { armed_ = false; }          // Stops the countdown. A blown fuse stays blown.
  void reset() noexcept { armed_ = blown_ = false; }  // Stops the countdown, and repairs a blown fuse.

  [[nodiscard]] bool armed() const noexcept { return armed_; }  // Returns whether a countdown is running.
  [[nodiscard]] bool blown() const noexcept { return blown_; }  // Returns whether the power is lost.

  // Counts one effect, and returns whether it happens and whether the power is lost.
  spark burn() noexcept {
    if (blown_) return spark::before;
    if (!armed_) return spark::none;
    if (left_-- != 0) return spark::none;
    blown_ = true;
    armed_ = false;
    return performed_ ? spark::after : spark::before;
  }

 private:
  std::uint64_t left_ = 0;
  bool performed_ = false;
  bool armed_ = false;
  bool blown_ = false;
};

}  // namespace confman::sim
