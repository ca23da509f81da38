// binary_value reads what encode_value() writes for types other than text, numbers and bool: cereal's
// portable binary form. That form starts with the byte 1, which no text does.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "confman/config.hpp"

namespace confman {
struct bytes;
}

namespace confman::detail {

// Takes values off the front of bytes that nobody vouches for: a length must fit what is left, and nesting is
// bounded. What a struct's serialize() gets instead of an archive of cereal.
class binary_value {
 public:
  static constexpr int max_depth = 100;

  [[nodiscard]] static bool is(std::string_view text) noexcept { return text.starts_with('\x01'); }

  // Precondition: is(text).
  explicit binary_value(std::string_view text) noexcept : bytes_(text.substr(1)) {}

  // Whether everything was there, and nothing else.
  [[nodiscard]] bool complete() const noexcept { return good_ && bytes_.empty(); }

  template <class... Fields>
  binary_value& operator()(Fields&&... fields) {
    (take(fields), ...);
    return *this;
  }
  template <class Field>
  binary_value& operator&(Field&& field) {
    return (*this)(field);
  }

  template <class T>
  void read(T& value) {
    if (++depth_ > max_depth) good_ = false;
    if (good_) read_part(value);
    --depth_;
  }

 private:
  // A field with its name, or without.
  template <class Field>
  void take(Field&& field) {
    if constexpr (requires { field.name, field.value; })
      read(field.value);
    else
      read(field);
  }

  template <class T>
  void read_part(T& value) {
    if constexpr (std::is_arithmetic_v<T>) {
      value = number<T>();
    } else if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(number<std::underlying_type_t<T>>());
      bool has_name = false;
      for (const auto& [name, named] : setting_names(value)) has_name = has_name || named == value;
      if (!has_name) good_ = false;
    } else if constexpr (requires { value.serialize(*this); }) {
      value.serialize(*this);
    } else if constexpr (requires { typename T::period; }) {
      value = T(number<typename T::rep>());
    } else if constexpr (requires { value.push_back(typename T::value_type{}); }) {
      list(value);
    } else if constexpr (std::is_same_v<T, bytes>) {
      value.count = number<std::uint64_t>();
    } else {
      good_ = false;  // it has only the form of a document
    }
  }

  template <class T>
  void list(T& values) {
    const auto count = number<std::uint64_t>();
    if (count > bytes_.size()) good_ = false;
    values.clear();
    for (std::uint64_t i = 0; good_ && i < count; ++i) {
      typename T::value_type one{};
      read(one);
      values.push_back(std::move(one));
    }
  }

  template <class T>
  [[nodiscard]] T number() noexcept {
    if (bytes_.size() < sizeof(T)) good_ = false;
    if (!good_) return T{};
    std::uint64_t word = 0;
    for (std::size_t i = 0; i < sizeof(T); ++i)
      word |= std::uint64_t{static_cast<unsigned char>(bytes_[i])} << 8 * i;
    bytes_.remove_prefix(sizeof(T));
    if constexpr (std::is_same_v<T, double>) {
      return std::bit_cast<double>(word);
    } else if constexpr (std::is_same_v<T, float>) {
      return std::bit_cast<float>(static_cast<std::uint32_t>(word));
    } else {
      if (std::is_same_v<T, bool> && word > 1) good_ = false;
      return static_cast<T>(word);
    }
  }

  std::string_view bytes_;
  int depth_ = 0;
  bool good_ = true;
};

}  // namespace confman::detail
