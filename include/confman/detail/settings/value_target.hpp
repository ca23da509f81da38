// One parser reads all setting types through value_target. A target is either a C++ object, or only the
// description of a type from a catalog, so a member refuses exactly the texts that the program would refuse.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/type_description.hpp"
#include "confman/detail/settings/value_fields.hpp"
#include "confman/detail/settings/value_spellings.hpp"

namespace confman::detail {

// This says where a text comes from.
enum class text_origin : unsigned char {
  stored,  // It comes from a key or an environment variable.
  keys,    // It is a result of document_of(), so each of its strings is the whole text of a key.
  // It comes from settings::set(). That call refuses `yes`, a size without a unit, and a JSON number in place
  // of a list, because tests that were written against 0.2.0 use these as their examples of invalid values.
  set_call,
};

// A scalar uses one of these fields, and its value fits its type.
struct scalar_value {
  std::int64_t whole = 0;   // a boolean, a signed integer, the count of a duration, or an enumerator
  std::uint64_t count = 0;  // an unsigned integer or a size
  double real = 0;
  std::string_view text{};
};

// This says what a JSON object has for a field whose type is std::optional.
enum class optional_field : unsigned char { omitted, null, given };

// A target overrides only the functions of its kind.
class value_target {
 public:
  using filler = visitor_ref<value_target&>;
  using field_visitor = visitor_ref<std::string_view, value_target&>;
  using entry_filler = visitor_ref<value_target&, value_target&>;

  value_target(const value_target&) = delete;
  value_target& operator=(const value_target&) = delete;

  // Scalars
  virtual void store(const scalar_value&) {}
  [[nodiscard]] virtual std::span<const enum_name> names() { return {}; }
  // Lists. append() passes a new element to the filler, and keeps it if that returns true. The list
  // changes only when finish() replaces it with the kept elements.
  [[nodiscard]] virtual bool append(const filler&) { return false; }
  virtual void finish() {}
  // Maps, whose kind is opaque. insert() works like append(), for a key and its value. It also fails if the
  // key has been inserted before.
  [[nodiscard]] virtual bool is_map() const noexcept { return false; }
  [[nodiscard]] virtual bool insert(const entry_filler&) { return false; }
  // Structs. Each C++ type has its own identity.
  virtual void visit_fields(const field_visitor&) {}
  [[nodiscard]] virtual const void* identity() const noexcept { return nullptr; }
  // Opaque types. read_opaque() throws to reject the document. A sequence also takes a comma-separated list.
  virtual void read_opaque(std::string_view, text_origin) {}
  [[nodiscard]] virtual bool is_sequence() const { return false; }
  // Reads the binary form of an enumeration, a list, a struct or an opaque type.
  [[nodiscard]] virtual bool read_binary(std::string_view) { return false; }

  const type_shape shape;
  // These are the kinds of a list's elements, and of those in its innermost list. Other types have their own.
  const type_kind element, innermost;
  std::optional<optional_field> optional;  // It is set if the target is the value of an optional field.

 protected:
  value_target(const type_shape& own, type_kind of_element, type_kind of_innermost) noexcept
      : shape(own), element(of_element), innermost(of_innermost) {}
  explicit value_target(const type_shape& own) noexcept : value_target(own, own.kind, own.kind) {}
  ~value_target() = default;
};

// Parses JSON, and rejects an object with a duplicate name, because one of its values would be ignored.
[[nodiscard]] CONFMAN_DECL bool read_document(std::string_view text, json_value& value, std::string& why);

// Parses the whole text of a key. After a failure, `why` has the reason and the target may be partly changed.
[[nodiscard]] CONFMAN_DECL bool read_text_into(std::string_view text, value_target& to, std::string& why,
                                               text_origin origin = text_origin::stored);
// Parses the keys below the key of a value, as read_text_into() parses the text of that key.
[[nodiscard]] CONFMAN_DECL bool read_keys_into(std::span<const field_key> keys, value_target& to,
                                               std::string& why);
// Describes the type of a target, and may change its value.
[[nodiscard]] CONFMAN_DECL type_description describe_target(value_target& target);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/value_target.ipp"
#endif
