// Each setting type has a text format, in which it is written under a key and shown by explain():
//
//   numbers               5, -0.25
//   bool                  true, false
//   std::string           its bytes
//   std::chrono::duration a whole number and its unit: 250ms, 5 s
//   confman::bytes        a whole number and its unit: 64 MiB
//   an enum               one of the names that its overload setting_names(E) gives
//   std::filesystem::path its name in UTF-8
//   std::vector           a JSON array: [1, 2], ["250ms"]
//   a map                 a JSON object: {"eu-1": 3}
//   a struct              a JSON object with the names that its serialize() gives to the fields
//   std::optional         only as a field of a struct: its value, or null
//   others                as json_form<T> has it: settings/nlohmann.hpp
//
// Settings also read the other common spellings that have one meaning, such as 1.5s, 1h30m, PT90S, 10Mi,
// True, on, 1_000 and a,b. docs/reference/values.md lists them.
//
// The binary form from encode_value() is also accepted, but only by a program that has the same fields with
// the same units. It is rejected for a bare duration or size, or a vector of them, because it lacks the unit.
#pragma once

#include <compare>
#include <concepts>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/settings/binary_value.hpp"
#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/value_fields.hpp"
#include "confman/detail/settings/value_spellings.hpp"
#include "confman/detail/settings/value_target.hpp"

namespace cereal {

// The archives of settings derive from this, so that they find a free serialize() in cereal's namespace.
struct confman_archive {};

}  // namespace cereal

namespace confman {

// A `bytes` value is a size in bytes. Its text has a unit: "100 B", "64 MiB", "10 GB".
struct bytes {
  std::uint64_t count = 0;
  friend constexpr auto operator<=>(const bytes&, const bytes&) = default;
};

namespace detail {

[[nodiscard]] CONFMAN_DECL std::string write_number(std::int64_t value);
[[nodiscard]] CONFMAN_DECL std::string write_number(std::uint64_t value);
[[nodiscard]] CONFMAN_DECL std::string write_number(double value);
[[nodiscard]] CONFMAN_DECL std::string write_number(float value);
[[nodiscard]] CONFMAN_DECL std::string write_duration(std::int64_t count, std::int64_t numerator,
                                                      std::int64_t denominator);
[[nodiscard]] CONFMAN_DECL std::string write_bytes(std::uint64_t count);
// Sorts the names, so that equal unordered maps have equal texts. The second of each pair is JSON.
CONFMAN_DECL void append_sorted_object(std::string& out,
                                       std::vector<std::pair<std::string, std::string>>& members);
// Returns whether `text` is a whole number with one of the units that these functions write.
[[nodiscard]] CONFMAN_DECL bool has_written_unit(std::string_view text) noexcept;

template <class T>
concept a_character = std::same_as<T, char> || std::same_as<T, wchar_t> || std::same_as<T, char8_t> ||
    std::same_as<T, char16_t> || std::same_as<T, char32_t>;
template <class T>
concept an_integer = std::integral<T> && !std::same_as<T, bool> && !a_character<T> && sizeof(T) <= 8;
template <class T>
concept a_real = std::same_as<T, float> || std::same_as<T, double>;
// This concept recognizes std::chrono::duration by its members, because <chrono> is slow to compile.
template <class T>
concept a_duration = std::is_class_v<T> && an_integer<typename T::rep> && requires(const T& t) {
  { t.count() } -> std::same_as<typename T::rep>;
  T::period::num;
  T::period::den;
};
template <class T>
concept a_named_enum = std::is_enum_v<T> && requires(T e) {
  setting_names(e);
};
// A scalar is stored as plain text under a key, and as a number, a boolean or a string in a JSON document.
template <class T>
concept a_scalar = std::same_as<T, bool> || an_integer<T> || a_real<T> || a_duration<T> ||
    std::same_as<T, bytes> || a_named_enum<T> || std::same_as<T, std::string>;

template <class T>
inline constexpr bool is_list = false;
template <class T>
inline constexpr bool is_list<std::vector<T>> = true;

// A struct's serialize() gets this in place of a cereal archive, and passes it CEREAL_NVP(field) or similar.
class field_reader : public cereal::confman_archive {
 public:
  explicit field_reader(const value_target::field_visitor& visit) noexcept : visit_(visit) {}

  template <class... Fields>
  field_reader& operator()(Fields&&... fields) {
    (read(fields), ...);
    return *this;
  }
  template <class Field>
  field_reader& operator&(Field&& field) {
    return (*this)(field);
  }

 private:
  template <class Field>
  void read(const Field& field);

  const value_target::field_visitor& visit_;
};

template <class T>
concept a_struct = std::is_class_v<T> && requires(T& t, field_reader& fields) {
  t.serialize(fields);
};

// Specializations convert any other T from and to JSON. read() changes only the fields that the document
// names. An exception from read() or write() rejects the value.
template <class T>
struct json_form {};
template <class T>
concept a_document = requires(std::string_view document, T& to, const T& from) {
  json_form<T>::read(document, to);
  { json_form<T>::write(from) } -> std::same_as<std::string>;
};

// A json_form takes precedence over the next three concepts, so its types keep their stored texts. They
// recognize standard types by their members, because the headers are slow to compile.
template <class T>
concept a_path = !a_document<T> && requires(const T& t) {
  t.u8string();
  t.has_root_path();
};
template <class T>
concept a_map = !a_document<T> && !a_struct<T> && a_scalar<typename T::key_type> &&
                requires(T & t, typename T::key_type key, typename T::mapped_type value) {
  t.try_emplace(key, value).second;
};
template <class T>
concept a_struct_with_free_serialize =
    std::is_class_v<T> && !a_document<T> && requires(T & t, field_reader& fields) {
  serialize(fields, t);
};

// The text of these types is not JSON.
template <class T>
concept a_plain_type = a_scalar<T> || a_path<T>;

template <class T>
inline constexpr bool is_std_optional = false;
template <class T>
inline constexpr bool is_std_optional<std::optional<T>> = true;

template <class T>
constexpr bool is_setting_type() {
  if constexpr (is_list<T>)
    return is_setting_type<typename T::value_type>();
  else if constexpr (a_map<T>)
    return is_setting_type<typename T::mapped_type>();
  else
    return a_plain_type<T> || a_struct<T> || a_document<T> || a_struct_with_free_serialize<T>;
}

template <class Archive, class T>
void serialize_fields(Archive& archive, T& value) {
  if constexpr (requires { value.serialize(archive); })
    value.serialize(archive);
  else
    serialize(archive, value);
}

// Returns whether the text of a T may have fields that only another program knows.
template <class T>
constexpr bool has_fields() {
  if constexpr (is_list<T>)
    return has_fields<typename T::value_type>();
  else
    return !a_plain_type<T>;
}

// Returns whether a T can be read from the keys below its own key.
template <class T>
constexpr bool takes_keys() {
  return !is_list<T> && !a_plain_type<T>;
}

template <a_plain_type T>
std::string write_scalar(const T& value) {
  if constexpr (std::same_as<T, bool>) {
    return value ? "true" : "false";
  } else if constexpr (std::same_as<T, std::string>) {
    return value;
  } else if constexpr (a_path<T>) {
    const auto name = value.u8string();
    return {name.begin(), name.end()};
  } else if constexpr (std::same_as<T, bytes>) {
    return write_bytes(value.count);
  } else if constexpr (std::is_enum_v<T>) {
    for (const auto& [name, named] : setting_names(value))
      if (named == value) return std::string(name);
    return write_number(static_cast<std::int64_t>(value));
  } else if constexpr (a_duration<T>) {
    return write_duration(static_cast<std::int64_t>(value.count()), T::period::num, T::period::den);
  } else if constexpr (a_real<T>) {
    return write_number(value);
  } else {
    return write_number(
        static_cast<std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>>(value));
  }
}

template <class T>
void write_json(std::string& out, const T& value);

template <class F>
concept a_named_field = requires(const F& f) {
  std::string_view(f.name);
  f.value;
};

template <class T>
constexpr type_shape shape_of() {
  constexpr auto bits = static_cast<unsigned char>(sizeof(T) * 8);
  if constexpr (a_duration<T>)
    return {type_kind::duration, sizeof(typename T::rep) * 8, std::is_signed_v<typename T::rep>,
            T::period::num, T::period::den};
  else if constexpr (an_integer<T>)
    return {type_kind::integer, bits, std::is_signed_v<T>};
  else if constexpr (a_real<T>)
    return {type_kind::real, bits};
  else
    return {std::same_as<T, bool>                       ? type_kind::boolean
            : std::same_as<T, std::string> || a_path<T> ? type_kind::string
            : std::same_as<T, bytes>                    ? type_kind::size
            : std::is_enum_v<T>                         ? type_kind::enumeration
            : is_list<T>                                ? type_kind::list
            : a_document<T> || a_map<T>                 ? type_kind::opaque
                                                        : type_kind::structure};
}

template <class T>
constexpr type_kind innermost_kind() {
  if constexpr (is_list<T>)
    return innermost_kind<typename T::value_type>();
  else
    return shape_of<T>().kind;
}

template <class T>
bool read_binary_form(std::string_view text, T& value) {
  binary_value whole(text);
  whole.read(value);
  return whole.complete();
}

// A typed_target lets the parser fill a T. The primary template is for the scalars other than enums.
template <class T, type_kind = shape_of<T>().kind>
class typed_target final : public value_target {
 public:
  explicit typed_target(T& value) noexcept : value_target(shape_of<T>()), value_(value) {}

  void store(const scalar_value& read) override {
    if constexpr (std::same_as<T, std::string>)
      value_ = read.text;
    else if constexpr (a_path<T>)
      value_ = std::u8string(read.text.begin(), read.text.end());
    else if constexpr (std::same_as<T, bytes>)
      value_.count = read.count;
    else if constexpr (std::same_as<T, bool>)
      value_ = read.whole != 0;
    else if constexpr (a_duration<T>)
      value_ = T(static_cast<typename T::rep>(read.whole));
    else if constexpr (a_real<T>)
      value_ = static_cast<T>(read.real);
    else if constexpr (std::is_signed_v<T>)
      value_ = static_cast<T>(read.whole);
    else
      value_ = static_cast<T>(read.count);
  }

 private:
  T& value_;
};

template <class T>
class typed_target<T, type_kind::enumeration> final : public value_target {
 public:
  explicit typed_target(T& value) noexcept : value_target(shape_of<T>()), value_(value) {}

  void store(const scalar_value& read) override { value_ = static_cast<T>(read.whole); }
  std::span<const enum_name> names() override {
    names_.clear();
    for (const auto& [name, named] : setting_names(T{}))
      names_.push_back({std::string(name), static_cast<std::int64_t>(named)});
    return names_;
  }
  bool read_binary(std::string_view text) override { return read_binary_form(text, value_); }

 private:
  T& value_;
  std::vector<enum_name> names_;
};

template <class T>
class typed_target<T, type_kind::list> final : public value_target {
 public:
  explicit typed_target(T& value) noexcept
      : value_target(shape_of<T>(), shape_of<typename T::value_type>().kind, innermost_kind<T>()),
        value_(value) {}

  bool append(const filler& fill) override {
    typename T::value_type one{};
    typed_target<typename T::value_type> target(one);
    if (!fill(target)) return false;
    elements_.push_back(std::move(one));
    return true;
  }
  void finish() override { value_ = std::move(elements_); }
  bool read_binary(std::string_view text) override { return read_binary_form(text, value_); }

 private:
  T& value_;
  T elements_;
};

template <class T>
class typed_target<T, type_kind::structure> final : public value_target {
 public:
  explicit typed_target(T& value) noexcept : value_target(shape_of<T>()), value_(value) {}

  void visit_fields(const field_visitor& visit) override {
    field_reader fields(visit);
    serialize_fields(fields, value_);
  }
  const void* identity() const noexcept override { return &mark; }
  bool read_binary(std::string_view text) override { return read_binary_form(text, value_); }

 private:
  static inline char mark = 0;  // It is not const, because linkers may merge equal constants.
  T& value_;
};

// json_form<T>::read_keys() is optional. It reads a document whose strings are the texts of keys.
template <class T>
concept a_document_with_keys = requires(std::string_view document, T& to) {
  json_form<T>::read_keys(document, to);
};

template <class T>
class typed_target<T, type_kind::opaque> final : public value_target {
 public:
  explicit typed_target(T& value) noexcept : value_target(shape_of<T>()), value_(value) {}

  void read_opaque(std::string_view document, text_origin origin) override {
    if constexpr (a_document_with_keys<T>)
      if (origin == text_origin::keys) return json_form<T>::read_keys(document, value_);
    json_form<T>::read(document, value_);
  }
  bool is_sequence() const override {
    return a_document_with_keys<T> && json_form<T>::write(value_).starts_with('[');
  }
  bool read_binary(std::string_view text) override { return read_binary_form(text, value_); }

 private:
  T& value_;
};

// A catalog describes a map as opaque, because earlier releases know no other description of it.
template <a_map T>
class typed_target<T, type_kind::opaque> final : public value_target {
 public:
  explicit typed_target(T& value) noexcept
      : value_target(shape_of<T>(), shape_of<typename T::mapped_type>().kind, type_kind::opaque),
        value_(value) {}

  bool is_map() const noexcept override { return true; }
  bool insert(const entry_filler& fill) override {
    typename T::key_type key{};
    typename T::mapped_type one{};
    typed_target<typename T::key_type> key_target(key);
    typed_target<typename T::mapped_type> target(one);
    return fill(key_target, target) && entries_.try_emplace(std::move(key), std::move(one)).second;
  }
  void finish() override { value_ = std::move(entries_); }

 private:
  T& value_;
  T entries_;
};

template <class Field>
void field_reader::read(const Field& field) {
  static_assert(a_named_field<Field>, "a setting's fields need names: archive(CEREAL_NVP(field))");
  using type = std::remove_cvref_t<decltype(field.value)>;
  if constexpr (is_std_optional<type> && !a_document<type>) {
    typename type::value_type inner = field.value ? *field.value : typename type::value_type{};
    typed_target<typename type::value_type> target(inner);
    target.optional = optional_field::omitted;
    visit_(std::string_view(field.name), target);
    if (target.optional == optional_field::given) field.value = std::move(inner);
    if (target.optional == optional_field::null) field.value.reset();
  } else {
    static_assert(is_setting_type<type>(),
                  "a field must have the type of a setting, or be a std::optional of such a type");
    typed_target<type> target(field.value);
    visit_(std::string_view(field.name), target);
  }
}

class field_writer : public cereal::confman_archive {
 public:
  explicit field_writer(std::string& out) : out_(out) {}

  template <class... Fields>
  field_writer& operator()(Fields&&... fields) {
    (write(fields), ...);
    return *this;
  }
  template <class Field>
  field_writer& operator&(Field&& field) {
    return (*this)(field);
  }

 private:
  template <class Field>
  void write(const Field& field) {
    if (out_.back() != '{') out_ += ", ";
    append_json_text(out_, field.name);
    out_ += ": ";
    write_json(out_, field.value);
  }

  std::string& out_;
};

template <class T>
void write_json(std::string& out, const T& value) {
  if constexpr (is_list<T>) {
    out += '[';
    for (const typename T::value_type& element : value) {
      if (out.back() != '[') out += ", ";
      write_json(out, element);
    }
    out += ']';
  } else if constexpr (std::same_as<T, bool> || an_integer<T> || a_real<T>) {
    out += write_scalar(value);
  } else if constexpr (a_plain_type<T>) {
    append_json_text(out, write_scalar(value));
  } else if constexpr (a_document<T>) {
    out += json_form<T>::write(value);
  } else if constexpr (is_std_optional<T>) {
    value ? write_json(out, *value) : void(out += "null");
  } else if constexpr (a_map<T>) {
    std::vector<std::pair<std::string, std::string>> members;
    for (const auto& [key, element] : value)
      write_json(members.emplace_back(write_scalar(key), "").second, element);
    append_sorted_object(out, members);
  } else {
    out += '{';
    field_writer fields(out);
    serialize_fields(fields, const_cast<T&>(value));  // With an output archive it only reads.
    out += '}';
  }
}

// Parses the whole text of a key. `value` must hold the default, which supplies omitted fields. After a
// failure it may be partly changed.
template <class T>
[[nodiscard]] bool read_text(std::string_view text, T& value, std::string& why,
                             text_origin origin = text_origin::stored) {
  typed_target<T> target(value);
  return read_text_into(text, target, why, origin);
}

// Parses the keys below the key of a value, as read_text() parses the text of that key.
template <class T>
[[nodiscard]] bool read_keys(std::span<const field_key> keys, T& value, std::string& why) {
  typed_target<T> target(value);
  return read_keys_into(keys, target, why);
}

template <class T>
[[nodiscard]] std::string write_text(const T& value) {
  if constexpr (a_plain_type<T>) {
    return write_scalar(value);
  } else {
    std::string out;
    write_json(out, value);
    return out;
  }
}

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/value_text.ipp"
#endif
