// A member_walk finds the members of a JSON value that none of several types knows.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/catalog/described_value.hpp"
#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/type_description.hpp"

namespace confman::detail::catalog {

using type_list = std::vector<const type_description*>;

struct unknown_member {
  std::string_view path;  // It looks like "hosts[0].nmae".
  std::string_view name;
  // It consists of the member's path without indexes and its value, so it survives changes around the member.
  std::string identity;
  const type_list& owners;  // The object that has the member is read as these types.
};

class member_walk {
 public:
  member_walk(work_budget& budget, std::function<void(const unknown_member&)> visit)
      : budget_(budget), visit_(std::move(visit)) {}

  void run(std::string_view text, const type_list& types) {
    json_value root;
    std::string ignored;
    if (can_miss_a_member(types) && budget_.spend(text.size() / 4) &&
        json_value::parse(without_byte_order_mark(text), root, ignored))
      walk(root, types, {}, {});
  }

 private:
  static constexpr std::size_t max_path_bytes = 256;

  [[nodiscard]] static bool has_struct(const type_description* type) {
    return type->shape.kind == type_kind::list ? has_struct(&type->parts.front())
                                               : type->shape.kind == type_kind::structure;
  }
  // An opaque type and a string may use any member.
  [[nodiscard]] static bool can_miss_a_member(const type_list& types) {
    const auto takes_all = [](const type_description* type) {
      return type->shape.kind == type_kind::opaque || type->shape.kind == type_kind::string;
    };
    return std::any_of(types.begin(), types.end(), has_struct) &&
           std::none_of(types.begin(), types.end(), takes_all);
  }
  [[nodiscard]] static type_list of_kind(type_list types, type_kind wanted) {
    std::erase_if(types, [wanted](const type_description* type) { return type->shape.kind != wanted; });
    return types;
  }
  [[nodiscard]] static std::string joined(const std::string& path, const std::string& name) {
    return ((path.empty() ? path : path + '.') + name).substr(0, max_path_bytes);
  }

  // Calls itself at most json_value::max_depth deep.
  void walk(const json_value& value, const type_list& types, const std::string& path,
            const std::string& names) {
    if (value.what() == json_value::kind::array) {
      type_list elements = of_kind(types, type_kind::list);
      for (const type_description*& type : elements) type = &type->parts.front();
      if (!can_miss_a_member(elements)) return;
      std::size_t index = 0;
      for (json_value element; value.next(element) && budget_.spend(types.size()); ++index)
        walk(element, elements, path + '[' + std::to_string(index) + ']', names);
    }
    if (value.what() != json_value::kind::object) return;
    const type_list owners = of_kind(types, type_kind::structure);
    for (json_value label, member; !owners.empty() && value.next(label, member);) {
      const std::string name = label.text();
      type_list fields;
      for (const type_description* const owner : owners) {
        if (!budget_.spend(1 + owner->parts.size() / 8)) return;
        if (const type_description* const field = owner->find_field(name)) fields.push_back(field);
      }
      if (can_miss_a_member(fields))
        walk(member, fields, joined(path, name), joined(names, name));
      else if (fields.empty() && member.what() != json_value::kind::null)
        visit_({joined(path, name), name, joined(names, name) + '=' + std::string(member.source()), owners});
    }
  }

  work_budget& budget_;
  std::function<void(const unknown_member&)> visit_;
};

}  // namespace confman::detail::catalog
