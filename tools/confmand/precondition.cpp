#include "precondition.hpp"

#include <algorithm>
#include <charconv>
#include <string>

namespace confmand {

namespace {

// Returns 0 unless this server could have sent the tag: tags are compared as text, so "07" is not "7".
std::uint64_t revision_of_tag(std::string_view tag) {
  std::uint64_t revision = 0;
  if (!tag.empty()) std::from_chars(tag.data() + 1, tag.data() + tag.size(), revision);
  return etag_of(revision) == tag ? revision : 0;
}

// Parses `"*" / #entity-tag`. The list may be empty or have empty elements, and a tag may contain commas. A
// weak tag counts only in the weak comparison.
std::optional<tag_list> parse_tags(std::string_view text, bool weak_comparison) {
  tag_list list;
  if (text == "*") return list.any = true, list;
  const auto skip = [&text](std::string_view these) {
    text.remove_prefix(std::min(text.find_first_not_of(these), text.size()));
  };
  for (skip(", \t"); !text.empty(); skip(", \t")) {
    const bool weak = text.starts_with("W/");
    if (weak) text.remove_prefix(2);
    const std::size_t end = text.find_first_of("\" \t", 1);
    if (!text.starts_with('"') || end == std::string_view::npos || text[end] != '"') return std::nullopt;
    const std::uint64_t revision = revision_of_tag(text.substr(0, end + 1));
    if (revision != 0 && (weak_comparison || !weak)) list.revisions.push_back(revision);
    text.remove_prefix(end + 1);
    skip(" \t");
    if (!text.empty() && text.front() != ',') return std::nullopt;
  }
  return list;
}

std::optional<tag_list> tags_in(const request& req, const std::string& name, bool weak_comparison) {
  if (!req.has_header(name)) return std::nullopt;
  if (auto list = parse_tags(req.header(name), weak_comparison)) return list;
  throw bad_request(name + " is neither * nor a list of ETags in double quotes: write, for example, " + name +
                    ": \"42\" (the ETag of a response)");
}

problem precondition_failed(std::uint64_t revision) {
  if (revision == 0)
    return own_problem(412, "precondition_failed", "The request's condition is false",
                       "the If-Match or If-None-Match condition failed, so nothing was done. This resource "
                       "has no ETag (only keys do): omit the header");
  problem p = problem_of(confman::errc::compare_failed);
  p.current_revision = revision;
  return p;
}

}  // namespace

bool tag_list::matches(bool exists, std::uint64_t revision) const {
  return exists && (any || std::find(revisions.begin(), revisions.end(), revision) != revisions.end());
}

bool condition::allows(std::uint64_t revision) const {
  const bool exists = revision != 0;
  return (!match || match->matches(exists, revision)) &&
         !(none_match && none_match->matches(exists, revision));
}

std::optional<std::uint64_t> condition::only_revision() const {
  if (!match) return none_match && none_match->any ? std::optional<std::uint64_t>(0) : std::nullopt;
  if (match->revisions.size() != 1 || !allows(match->revisions[0])) return std::nullopt;
  return match->revisions[0];
}

condition wanted_condition(const request& req) {
  return {tags_in(req, "If-Match", false), tags_in(req, "If-None-Match", true)};
}

// A malformed header matches nothing here (RFC 9110, 13.1.1 and 13.1.2), since no write depends on it.
std::optional<problem> apply_condition(const request& req, response& res) {
  const auto tag = res.headers.find("ETag");
  const std::uint64_t revision = tag == res.headers.end() ? 0 : revision_of_tag(tag->second);
  const auto matches = [&](const char* name, bool weak_comparison) {
    const std::optional<tag_list> list = parse_tags(req.header(name), weak_comparison);
    return list && list->matches(true, revision);
  };
  if (req.has_header("If-Match") && !matches("If-Match", false)) return precondition_failed(revision);
  if (!matches("If-None-Match", true)) return std::nullopt;
  res.status = 304;
  res.body = {};
  res.headers.erase("Content-Type");
  return std::nullopt;
}

void require_condition(const request& req, bool exists) {
  const auto [match, none_match] = wanted_condition(req);
  if ((match && !match->matches(exists, 0)) || (none_match && none_match->matches(exists, 0)))
    throw precondition_failed(0);
}

}  // namespace confmand
