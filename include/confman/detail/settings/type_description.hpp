// These types describe a setting to a process that does not have the setting's C++ type.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"

namespace confman::detail {

// The scalars come first.
enum class type_kind : unsigned char {
  boolean,
  integer,
  real,
  duration,
  size,
  enumeration,
  string,
  list,
  structure,
  opaque,  // Only the program can check it: a type of nlohmann/json, or a struct inside itself.
};

[[nodiscard]] constexpr bool is_scalar_kind(type_kind kind) noexcept {
  return kind <= type_kind::string;
}

// A type_shape has the properties of a type that are known at compile time.
struct type_shape {
  type_kind kind = type_kind::opaque;
  unsigned char bits = 64;  // An integer, a real or the count of a duration has this width.
  bool is_signed = false;   // It applies to an integer, and to the count of a duration.
  std::int64_t numerator = 1, denominator = 1;  // One tick of a duration is this fraction of a second.

  // These functions return the range of an integer, or of the count of a duration.
  [[nodiscard]] constexpr std::uint64_t highest() const noexcept {
    return ~std::uint64_t{0} >> (64 - bits + (is_signed ? 1 : 0));
  }
  [[nodiscard]] constexpr std::int64_t lowest() const noexcept {
    return is_signed ? -static_cast<std::int64_t>(highest()) - 1 : 0;
  }
  friend bool operator==(const type_shape&, const type_shape&) = default;
};

struct enum_name {
  std::string name;
  std::int64_t value = 0;  // In a description it only tells which names are synonyms.

  friend bool operator==(const enum_name&, const enum_name&) = default;
};

struct type_description {
  type_shape shape{};
  std::string field{};                    // A field of a struct has this name.
  std::vector<enum_name> names{};         // An enumeration has these names.
  std::vector<type_description> parts{};  // These are the fields of a struct, or the one element of a list.
  bool needs_json = false;                // An opaque type refuses a text that is not JSON.

  // Returns whether the keys below a setting's key can supply its value.
  [[nodiscard]] bool takes_keys() const noexcept { return shape.kind > type_kind::list; }
  [[nodiscard]] const type_description* find_field(std::string_view name) const noexcept {
    for (const type_description& part : parts)
      if (part.field == name) return &part;
    return nullptr;
  }
};

// A setting_declaration has what a program says about one setting. All values are in their text form.
struct setting_declaration {
  std::string key{};  // In a catalog it is the whole key, with the directory of attach().
  type_description type{};
  // This is the default. A catalog omits it for a secret, and if it is longer than 1 KiB or is not UTF-8.
  std::optional<std::string> initial{};
  std::optional<std::string> min{}, max{};
  std::string description{};
  std::string environment{};
  bool has_check = false;
  bool secret = false;
  bool staged = false;
};

}  // namespace confman::detail
