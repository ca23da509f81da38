#include "changes/settings_views.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using detail::setting_declaration;

bool same_declaration(const setting_declaration& a, const setting_declaration& b) {
  const auto fields = [](const setting_declaration& d) {
    return std::tie(d.initial, d.min, d.max, d.description, d.environment, d.has_check, d.staged);
  };
  return fields(a) == fields(b) && detail::type_json(a.type) == detail::type_json(b.type);
}

std::string limits_cell(const setting_declaration& d) {
  std::string text = d.min && d.max ? *d.min + ".." + *d.max
                     : d.min        ? ">=" + *d.min
                     : d.max        ? "<=" + *d.max
                                    : "";
  if (d.has_check) text += text.empty() ? "check" : ",check";
  if (d.staged) text += text.empty() ? "staged" : ",staged";
  return word_or_nothing(text);
}

// A struct or map without a key of its own takes its value from the keys below it.
std::uint64_t count_field_keys(const setting_declaration& d, const catalog::value_map& stored) {
  if (!d.type.takes_keys()) return 0;
  const std::string below = d.key + '/';
  std::uint64_t count = 0;
  for (auto at = stored.lower_bound(below); at != stored.end() && at->first.starts_with(below); ++at) ++count;
  return count;
}

std::string stored_cell(const setting_declaration& d, const catalog::value_map& stored) {
  const auto found = stored.find(d.key);
  if (found != stored.end()) return d.secret ? std::string(hidden_value) : short_word(found->second);
  const std::uint64_t fields = count_field_keys(d, stored);
  return fields == 0 ? "" : word('(' + counted(fields, "key") + ')');
}

void add_setting(json_line& json, const setting_row& row, const catalog::value_map& stored) {
  const setting_declaration& d = row.declared;
  const auto found = stored.find(d.key);
  json.bytes("key", d.key).text("type", detail::type_name(d.type)).bytes("default", d.initial);
  json.bytes("min", d.min).bytes("max", d.max).text("description", d.description);
  json.text("environment", d.environment).boolean("has_check", d.has_check).boolean("staged", d.staged);
  json.boolean("secret", d.secret).boolean("stored", found != stored.end());
  json.bytes("value", found == stored.end() || d.secret ? std::nullopt
                                                        : std::optional<std::string_view>(found->second));
  json.number("field_keys", count_field_keys(d, stored)).texts("programs", row.programs);
}

void add_verdict_findings(json_line& json, std::string_view name, const std::vector<catalog::finding>& all) {
  json.array(name);
  for (const catalog::finding& f : all) json.object().bytes("key", f.key).text("text", f.message).end();
  json.end();
}

}  // namespace

std::vector<setting_row> setting_rows(const std::vector<catalog::entry>& catalogs, std::string_view prefix,
                                      const secret_keys& secrets) {
  std::vector<std::string> marked;
  for (const catalog::entry& one : catalogs)
    for (const setting_declaration& d : one.content->settings)
      if (d.secret) marked.push_back(d.key);
  const secret_keys declared_secret(marked);
  std::map<std::string, std::vector<setting_row>> by_key;
  for (const catalog::entry& one : catalogs) {
    for (setting_declaration d : one.content->settings) {
      if (!d.key.starts_with(prefix)) continue;
      d.secret = secrets.covers(d.key) || declared_secret.covers(d.key);
      if (d.secret) d.initial.reset();
      std::vector<setting_row>& variants = by_key[d.key];
      auto same = std::ranges::find_if(variants,
                                       [&](const setting_row& r) { return same_declaration(r.declared, d); });
      if (same == variants.end()) same = variants.insert(same, {std::move(d)});
      const std::string title = one.content->title();
      if (std::ranges::count(same->programs, title) == 0) same->programs.push_back(title);
    }
  }
  std::vector<setting_row> rows;
  for (auto& [key, variants] : by_key) std::ranges::move(variants, std::back_inserter(rows));
  return rows;
}

std::string settings_view(const std::vector<setting_row>& rows, const catalog::value_map& stored, bool json) {
  if (json) {
    json_line line;
    line.array("settings");
    for (const setting_row& row : rows) add_setting(line.object(), row, stored), line.end();
    return line.finish();
  }
  table cells{{"KEY", "TYPE", "DEFAULT", "LIMITS", "VALUE", "PROGRAMS", "DESCRIPTION"}};
  for (const setting_row& row : rows) {
    const setting_declaration& d = row.declared;
    std::string programs;
    for (const std::string& title : row.programs) programs += (programs.empty() ? "" : ", ") + title;
    cells.push_back({word(d.key), word(detail::type_name(d.type)),
                     d.secret    ? std::string(hidden_value)
                     : d.initial ? short_word(*d.initial)
                                 : "",
                     limits_cell(d), stored_cell(d, stored), word(programs),
                     phrase_or_nothing(d.description)});
  }
  return aligned(cells);
}

std::string catalogs_view(const std::vector<detail::control::catalog_summary>& all, bool json) {
  if (json) {
    json_line line;
    line.array("catalogs");
    for (const detail::control::catalog_summary& one : all) {
      line.object().text("program", one.program).text("version", one.version).text("hash", in_hex(one.hash));
      line.number("processes", one.processes).boolean("pinned", one.pinned);
      line.boolean("binding", one.binding).end();
    }
    return line.finish();
  }
  table rows;
  for (const detail::control::catalog_summary& one : all)
    rows.push_back({word(one.program), word_or_nothing(one.version), in_hex(one.hash),
                    std::to_string(one.processes), one.pinned ? "yes" : "no", one.binding ? "yes" : "no"});
  std::ranges::stable_sort(rows, [](const auto& a, const auto& b) { return a[0] < b[0]; });
  rows.insert(rows.begin(), {"PROGRAM", "VERSION", "HASH", "PROCESSES", "PINNED", "BINDING"});
  return aligned(rows);
}

std::string verdict_view(const catalog::verdict& found, bool json) {
  if (json) {
    json_line line;
    line.boolean("accepted", found.refusals.empty()).number("settings", found.declared.size());
    add_verdict_findings(line, "refusals", found.refusals);
    add_verdict_findings(line, "warnings", found.warnings);
    return line.number("unlisted", found.unlisted).boolean("needs_trial", found.needs_trial).finish();
  }
  std::string text;
  for (const catalog::finding& f : found.refusals) text += "refused: " + printable(f.message) + '\n';
  for (const catalog::finding& f : found.warnings) text += "warning: " + printable(f.message) + '\n';
  if (found.unlisted != 0) text += "and " + counted(found.unlisted, "more finding") + '\n';
  return text;
}

}  // namespace confman::cli
