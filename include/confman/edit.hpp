// This header declares `edit`, which tells update() what to do with a key.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace confman {

// The callback of update() returns its decision as an edit, as in `return confman::edit::put("3");`.
// Threads and lifetime: It is a value type, like std::string.
class edit {
 public:
  enum class action : std::uint8_t { keep, put, erase };

  // Returns an edit that sets the key to `value`.
  [[nodiscard]] static edit put(std::string value) { return {action::put, std::move(value)}; }
  // Returns an edit that erases the key.
  [[nodiscard]] static edit erase() { return {action::erase, {}}; }
  // Returns an edit that leaves the key unchanged, whether or not it exists.
  [[nodiscard]] static edit keep() { return {action::keep, {}}; }

  // Returns the kind of edit.
  [[nodiscard]] action what() const noexcept { return what_; }
  // Returns the value of a put, or an empty string for the other kinds.
  [[nodiscard]] const std::string& value() const noexcept { return value_; }

 private:
  edit(action what, std::string value) : what_(what), value_(std::move(value)) {}

  action what_;
  std::string value_;
};

}  // namespace confman
