// This header adds settings of any type that nlohmann/json converts, either natively, such as std::set, or
// through to_json() and from_json(), as NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE declares them. Only this header
// needs nlohmann/json (3.9 or later). Include it in every file that has such a setting.
//
//   confman::setting<std::map<std::string, int>> weights{"/billing/weights", {}};  // {"eu-1": 3}
//
// Fields of a struct that the document omits keep their defaults. Scalars, vectors and structs with a
// member serialize() are not affected. Maps, paths and other structs take the form that nlohmann/json has.
#pragma once

#if __has_include(<nlohmann/json.hpp>)

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "confman/detail/settings/nlohmann_spellings.hpp"
#include "confman/settings/value_text.hpp"

namespace confman::detail {

template <class T>
concept converted_by_nlohmann = std::is_class_v<T> && !a_scalar<T> && !a_struct<T> && !is_list<T> &&
                                requires(const nlohmann::json& document, const T& from, T& to) {
  nlohmann::json(from);
  document.get_to(to);
};

template <converted_by_nlohmann T>
struct json_form<T> {
  static void read(std::string_view document, T& value) {
    const nlohmann::json given = nlohmann::json::parse(document);
    const T initial = value;
    try {
      with_defaults(given, initial).get_to(value);
    } catch (
        const nlohmann::json::exception&) {  // The document may use other spellings, or omit nested fields.
      if constexpr (std::is_copy_assignable_v<T>) value = initial;
      adapt_json(given, initial, false).get_to(value);
    }
  }
  static void read_keys(std::string_view document, T& value) {
    adapt_json(nlohmann::json::parse(document), value, true).get_to(value);
  }
  [[nodiscard]] static std::string write(const T& value) { return nlohmann::json(value).dump(); }

 private:
  [[nodiscard]] static nlohmann::json with_defaults(const nlohmann::json& given, const T& initial) {
    if constexpr (!requires { typename T::mapped_type; }) {  // A map has only the keys that were written.
      if (nlohmann::json whole = initial; whole.is_object() && given.is_object()) {
        whole.update(given);
        return whole;
      }
    }
    return given;
  }
};

}  // namespace confman::detail

#endif
