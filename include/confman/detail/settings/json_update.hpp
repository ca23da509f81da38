// update_json() edits a JSON document and preserves the other parts, which people or newer programs wrote.
#pragma once

#include <string>
#include <string_view>

#include "confman/config.hpp"

namespace confman::detail {

struct updated_json {
  std::string text;
  // This is the path of a value whose unknown fields `text` lacks, although the program may only have changed
  // or moved that value. It is empty if there is no such value.
  std::string ambiguous;
  bool had_unknown_fields = false;
};

// The document `source` as it has to be for a program that read `before` from it and wants `after`. Both are
// what that program writes. Members that neither names stay, and so does the text of what is the same in
// both. An element of an array keeps its unknown fields if element_matcher identifies it. They never pass to
// another element.
//
// `whole`: names every member of `after`. Else one that `source` doesn't name, since it has its default, is
// added only where `before` and `after` differ. A `source` that isn't JSON is replaced by `after`.
[[nodiscard]] CONFMAN_DECL updated_json update_json(std::string_view source, std::string_view before,
                                                    std::string_view after, bool whole);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/json_update.ipp"
#endif
