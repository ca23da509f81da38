// If-Match and If-None-Match (RFC 9110, section 13). Only a key has an entity tag: its revision in double
// quotes. Nothing has a modification date, so the headers with dates are ignored, as the RFC requires.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "http_message.hpp"
#include "problem.hpp"

namespace confmand {

// The states of a resource that one of the two headers matches.
struct tag_list {
  bool any = false;                      // the header is "*"
  std::vector<std::uint64_t> revisions;  // the other tags can match nothing, and are left out

  // `revision` is 0 for a resource without a tag.
  [[nodiscard]] bool matches(bool exists, std::uint64_t revision) const;
};

struct condition {
  std::optional<tag_list> match, none_match;

  [[nodiscard]] bool empty() const noexcept { return !match && !none_match; }
  // Whether a key of this revision may be written. 0 stands for a missing key.
  [[nodiscard]] bool allows(std::uint64_t revision) const;
  // The revision that the key must have, if the headers allow exactly one.
  [[nodiscard]] std::optional<std::uint64_t> only_revision() const;
};

// Throws a `problem` if a header is neither "*" nor a list of entity tags.
[[nodiscard]] condition wanted_condition(const request& req);

// Applies the headers to the successful answer of a GET or HEAD, which may become a 304. Returns the refusal
// that has to be sent in its place, if there is one.
[[nodiscard]] std::optional<problem> apply_condition(const request& req, response& res);

// Throws a `problem` unless the headers allow changing a resource that has no entity tag. `exists` says
// whether a GET would get a representation of it. Call it after all other checks of the request.
void require_condition(const request& req, bool exists);

}  // namespace confmand
