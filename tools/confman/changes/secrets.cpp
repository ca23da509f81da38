#include "changes/secrets.hpp"

#include "exit_code.hpp"

namespace confman::cli {

bool secret_keys::covers(std::string_view key) const {
  for (; !key.empty(); key = key.substr(0, key.rfind('/'))) {
    if (keys_.contains(key)) return true;
    if (key.find('/') == key.npos) break;
  }
  return false;
}

std::vector<key_change> secret_keys::marked(std::vector<key_change> changes) const {
  if (!keys_.empty())
    for (key_change& c : changes) c.secret = c.secret || covers(c.key);
  return changes;
}

transaction secret_keys::masked(const transaction& t) const {
  using detail::item_kind;
  if (keys_.empty()) return t;
  const std::string items = t.encoded();
  std::string shown;
  detail::transaction_reader reader(items);
  for (detail::transaction_item one; reader.next(one);) {
    const bool has_value = one.kind == item_kind::put || one.kind == item_kind::expect_value;
    if (has_value && covers(one.key)) one.value = hidden_value;
    detail::append_item(shown, one);
  }
  return value_of(transaction::decoded(shown));
}

}  // namespace confman::cli
