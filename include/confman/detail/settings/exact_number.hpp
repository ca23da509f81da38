// exact_number does decimal arithmetic without rounding, so that 0.1s is exactly 100 milliseconds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

namespace confman::detail {

// An exact_number is a non-negative decimal number with any number of digits.
class exact_number {
 public:
  enum class fit : unsigned char { exact, has_fraction, too_large };

  exact_number() = default;
  // The value is `digits` times 10 to the power of `exponent`.
  exact_number(std::string_view digits, std::int64_t exponent) : digits_(digits), exponent_(exponent) {
    normalize();
  }

  [[nodiscard]] bool is_zero() const noexcept { return digits_.empty(); }
  [[nodiscard]] std::size_t significant_digits() const noexcept { return digits_.size(); }
  [[nodiscard]] std::int64_t exponent() const noexcept { return exponent_; }
  // Returns the number in the syntax of std::from_chars().
  [[nodiscard]] std::string text() const {
    return is_zero() ? "0" : digits_ + 'e' + std::to_string(exponent_);
  }

  // Multiplies the number by `factor`, which is below 2^63, and by 10 to the power of `exponent`.
  void scale(std::uint64_t factor, std::int64_t exponent = 0) {
    std::uint64_t carry = 0;
    for (auto digit = digits_.rbegin(); digit != digits_.rend(); ++digit) {
      // The last decimal place is computed separately, because the whole product could overflow.
      const std::uint64_t value = value_of(*digit), low = value * (factor % 10) + carry % 10;
      carry = value * (factor / 10) + carry / 10 + low / 10;
      *digit = digit_of(low % 10);
    }
    digits_.insert(0, std::to_string(carry));
    exponent_ += exponent;
    normalize();
  }

  // The time and memory that this takes grow with the difference of the two exponents.
  void add(exact_number other) {
    const std::int64_t lowest = std::min(exponent_, other.exponent_);
    digits_.append(static_cast<std::size_t>(exponent_ - lowest), '0');
    other.digits_.append(static_cast<std::size_t>(other.exponent_ - lowest), '0');
    const std::size_t size = std::max(digits_.size(), other.digits_.size()) + 1;
    digits_.insert(0, size - digits_.size(), '0');
    other.digits_.insert(0, size - other.digits_.size(), '0');
    std::uint64_t carry = 0;
    for (std::size_t i = size; i-- > 0; carry /= 10) {
      carry += value_of(digits_[i]) + value_of(other.digits_[i]);
      digits_[i] = digit_of(carry % 10);
    }
    exponent_ = lowest;
    normalize();
  }

  // Divides the number by `divisor`, which is positive and below 2^63. `quotient` is rounded down.
  [[nodiscard]] fit divide(std::uint64_t divisor, std::uint64_t& quotient) const noexcept {
    const auto size = static_cast<std::int64_t>(digits_.size());
    std::uint64_t rest = 0;
    quotient = 0;
    // The quotient overflows after at most 40 digits, so a large exponent takes no time.
    for (std::int64_t i = 0; i < size + exponent_; ++i) {
      std::uint64_t sum = i < size ? value_of(digits_[static_cast<std::size_t>(i)]) : 0;
      std::uint64_t next = sum / divisor;
      sum %= divisor;
      for (int times = 0; times < 10 && rest != 0; ++times) {  // 10 * rest could overflow.
        sum += rest;
        if (sum >= divisor) sum -= divisor, ++next;
      }
      if (quotient > (std::numeric_limits<std::uint64_t>::max() - next) / 10) return fit::too_large;
      quotient = quotient * 10 + next;
      rest = sum;
    }
    return rest == 0 && exponent_ >= 0 ? fit::exact : fit::has_fraction;
  }

 private:
  [[nodiscard]] static std::uint64_t value_of(char digit) noexcept {
    return static_cast<std::uint64_t>(digit - '0');
  }
  [[nodiscard]] static char digit_of(std::uint64_t value) noexcept { return static_cast<char>('0' + value); }

  void normalize() {
    digits_.erase(0, digits_.find_first_not_of('0'));
    const std::size_t size = digits_.find_last_not_of('0') + 1;
    exponent_ = size == 0 ? 0 : exponent_ + static_cast<std::int64_t>(digits_.size() - size);
    digits_.resize(size);
  }

  std::string digits_;  // It neither starts nor ends with 0.
  std::int64_t exponent_ = 0;
};

}  // namespace confman::detail
