// A described_value runs the settings' parser on the description of a type, and keeps only the verdict.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <tuple>

#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/type_description.hpp"
#include "confman/detail/settings/value_target.hpp"

namespace confman::detail::catalog {

// Returns the units that parsing `text` takes. The parser passes over a byte again at each level of JSON.
[[nodiscard]] inline std::size_t parsing_cost(std::string_view text) noexcept {
  std::size_t depth = 0, nested = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i, nested += std::min(depth, json_value::max_depth) / 8) {
    const char c = text[i];
    if (c == '"') in_string = !in_string;
    if (in_string && c == '\\') ++i;
    if (!in_string && (c == '[' || c == '{')) ++depth;
    if (!in_string && (c == ']' || c == '}') && depth != 0) --depth;
  }
  return text.size() + nested;
}

// A work_budget limits the time of a check. Its unit is the time that parsing one byte takes.
class work_budget {
 public:
  explicit work_budget(std::size_t units) noexcept : left_(units) {}

  // Returns false once the budget has been exceeded.
  bool spend(std::size_t units) noexcept {
    exceeded_ = exceeded_ || units > left_;
    left_ -= std::min(units, left_);
    return !exceeded_;
  }
  // A text that is too long is not even scanned.
  void spend_on(std::string_view text) noexcept {
    spend(text.size() > left_ ? text.size() : parsing_cost(text));
  }
  [[nodiscard]] bool exceeded() const noexcept { return exceeded_; }

 private:
  std::size_t left_;
  bool exceeded_ = false;
};

class described_value final : public value_target {
 public:
  // The parts of one value share this.
  struct outcome {
    work_budget& budget;
    bool needs_trial = false;
    scalar_value last{};
  };

  described_value(const type_description& type, outcome& shared) noexcept
      : value_target(type.shape, element_of(type).shape.kind, innermost_of(type)),
        type_(type),
        shared_(shared) {}

  void store(const scalar_value& read) override { shared_.last = read; }
  std::span<const enum_name> names() override {
    if (!shared_.budget.spend(type_.names.size() / 8)) return {};
    return type_.names;
  }
  bool append(const filler& fill) override {
    described_value one(element_of(type_), shared_);
    return !shared_.budget.exceeded() && fill(one);
  }
  void visit_fields(const field_visitor& visit) override {
    if (!shared_.budget.spend(type_.parts.size() / 2)) return;
    for (const type_description& field : type_.parts) {
      described_value one(field, shared_);
      if (!visit(field.field, one)) return;
    }
  }
  void read_opaque(std::string_view, text_origin) override { shared_.needs_trial = true; }
  bool is_sequence() const override { return shape.kind == type_kind::opaque && !type_.needs_json; }
  bool read_binary(std::string_view) override { return shared_.needs_trial = true; }

 private:
  [[nodiscard]] static const type_description& element_of(const type_description& type) noexcept {
    // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): the catalog owns the description
    return type.shape.kind == type_kind::list ? type.parts.front() : type;
  }
  [[nodiscard]] static type_kind innermost_of(const type_description& type) noexcept {
    return type.shape.kind == type_kind::list ? innermost_of(type.parts.front()) : type.shape.kind;
  }

  const type_description& type_;
  outcome& shared_;
};

// Returns the limit of `setting` that `value` exceeds, as the program would word it, or "". A limit without a
// valid text, such as infinity, is ignored.
[[nodiscard]] inline std::string exceeded_limit(const setting_declaration& setting, const scalar_value& value,
                                                work_budget& budget) {
  if (!is_scalar_kind(setting.type.shape.kind)) return {};
  described_value::outcome limit{budget};
  described_value target(setting.type, limit);
  const auto rank = [](const scalar_value& one) {
    return std::tie(one.whole, one.count, one.real, one.text);
  };
  std::string why;
  if (setting.min && read_text_into(*setting.min, target, why) && rank(value) < rank(limit.last))
    return "the minimum is " + *setting.min;
  if (setting.max && read_text_into(*setting.max, target, why) && rank(limit.last) < rank(value))
    return "the maximum is " + *setting.max;
  return {};
}

}  // namespace confman::detail::catalog
