// The settings that programs declare, and the values that their processes use.
#include <algorithm>
#include <utility>
#include <vector>

#include "http_api.hpp"

namespace confmand {

namespace {

constexpr std::size_t default_settings = 1000, listed_value_bytes = 256;
constexpr std::uint64_t most_counted_fields = 1000;

json_writer& declaration_in_json(json_writer& json, const confman::detail::setting_declaration& one,
                                 bool secret) {
  constexpr const char* kinds[] = {"boolean",     "integer", "real", "duration",  "size",
                                   "enumeration", "string",  "list", "structure", "opaque"};
  json.string("type", type_name(one.type)).string("description", one.description);
  json.string("kind", kinds[std::min(static_cast<std::size_t>(one.type.shape.kind), std::size(kinds) - 1)]);
  if (!one.type.names.empty()) {
    json_writer choices('[');
    for (const confman::detail::enum_name& choice : one.type.names) choices.string({}, choice.name);
    json.raw("choices", choices.finish());
  }
  if (one.initial && !secret) json.string("default", *one.initial);
  if (one.min) json.string("min", *one.min);
  if (one.max) json.string("max", *one.max);
  if (!one.environment.empty()) json.string("environment", one.environment);
  return json.boolean("has_check", one.has_check);
}

// Programs that declare a setting alike share one entry.
std::string declarations_json(const catalog::declared_key& declared, bool secret) {
  struct alike {
    std::string text;
    const confman::detail::setting_declaration* setting;
    std::vector<std::string> programs;
  };
  std::vector<alike> groups;
  for (const catalog::declarer& by : declared.by) {
    json_writer json;
    std::string text = declaration_in_json(json, *by.setting, secret).finish();
    auto group = std::find_if(groups.begin(), groups.end(), [&](const alike& g) { return g.text == text; });
    if (group == groups.end()) group = groups.insert(group, {std::move(text), by.setting, {}});
    if (std::string title = by.program->title();
        !std::count(group->programs.begin(), group->programs.end(), title))
      group->programs.push_back(std::move(title));
  }
  json_writer list('[');
  for (const alike& group : groups) {
    json_writer json, programs('[');
    for (const std::string& title : group.programs) programs.string({}, title);
    list.raw({},
             declaration_in_json(json, *group.setting, secret).raw("programs", programs.finish()).finish());
  }
  return list.finish();
}

// `stored` is null if the request wants no values.
std::string setting_json(store& in, const catalog::catalog_set& catalogs,
                         const catalog::catalog_set::key_index::value_type& setting,
                         const std::optional<confman::map_entry>* stored) {
  const auto& [key, declared] = setting;
  const bool secret = catalogs.is_secret(key) || in.is_declared_secret(key);
  json_writer json;
  json.bytes("key", key).boolean("secret", secret).boolean("staged", declared.staged);
  json.boolean("takes_keys", declared.takes_keys);
  if (stored) json.number("revision", *stored ? (*stored)->modify_revision() : std::uint64_t{0});
  if (stored && *stored && !secret) truncated_in_json(json, (*stored)->value(), listed_value_bytes);
  if (stored && declared.takes_keys) {
    std::uint64_t fields = 0;
    in.scan({std::string(key) + "/", "", true}, [&](auto...) { return ++fields < most_counted_fields; });
    json.number("field_keys", fields);
  }
  return json.raw("declarations", declarations_json(declared, secret)).finish();
}

// Returns the values of ?keys=, which may be repeated, in the order of the map.
std::vector<std::string> listed_keys(const request& req) {
  std::vector<std::string> keys;
  for (auto [at, end] = req.params.equal_range("keys"); at != end; ++at) {
    check_key(at->second);
    keys.push_back(at->second);
  }
  std::sort(keys.begin(), keys.end());
  return keys;
}

// `confman fleet` has the same names.
const char* source_name(const control::process_group& group) {
  constexpr const char* names[] = {"key",        "pending", "rollout",  "refused",    "environment",
                                   "overridden", "failed",  "unlisted", "unreachable"};
  static_assert(std::size(names) == confman::detail::last_enumerator<control::value_source> + 1);
  if (group.source == control::value_source::key && group.revision == 0) return "default";
  return names[static_cast<std::size_t>(group.source)];
}

std::string strings_json(const std::vector<std::string>& all) {
  json_writer list('[');
  for (const std::string& one : all) list.string({}, one);
  return list.finish();
}

std::string usage_json(const control::key_usage& usage) {
  json_writer groups('['), json;
  for (const control::process_group& group : usage.groups) {
    json_writer item;
    item.string("source", source_name(group)).number("revision", group.revision);
    if (group.value) item.bytes("value", *group.value);
    item.string("reason", group.reason).number("processes", std::uint64_t{group.processes});
    groups.raw({}, item.raw("names", strings_json(group.names)).finish());
  }
  return json.bytes("key", usage.key).boolean("split", usage.split).raw("groups", groups.finish()).finish();
}

void set_fleet(response& res, const control::fleet_summary& summary) {
  json_writer keys('['), counts, json;
  for (const control::key_usage& usage : summary.keys) keys.raw({}, usage_json(usage));
  for (const auto& [name, count] :
       {std::pair("live", summary.live), std::pair("unhealthy", summary.unhealthy),
        std::pair("left", summary.left), std::pair("lost", summary.lost),
        std::pair("unknown", summary.unknown), std::pair("unreported", summary.unreported)})
    counts.number(name, std::uint64_t{count});
  json.boolean("upgraded", summary.upgraded).boolean("complete", summary.complete);
  json.raw("processes", counts.finish());
  json.raw("problems", strings_json(summary.problems)).boolean("more", summary.truncated);
  if (summary.truncated && !summary.keys.empty()) json.bytes("next_start_after", summary.keys.back().key);
  set_json(res, json.raw("keys", keys.finish()));
}

// Returns ?key=, or "" if it is absent.
std::string optional_key(const request& req) {
  const std::optional<std::string> key = parameter(req, "key");
  if (key && parameter(req, "prefix")) throw bad_request("key= and prefix= can't be combined: choose one");
  if (key) check_key(*key);
  return key.value_or("");
}

}  // namespace

void http_api::list_settings(const call& c) {
  allow_parameters(c->req, {"prefix", "keys", "limit", "start_after", "keys_only"});
  require_ready();
  answer_by_worker(c, [this, c] {
    const std::size_t limit = limit_parameter(c->req, default_settings);
    const std::string prefix = prefix_parameter(c->req),
                      after = parameter(c->req, "start_after").value_or("");
    const std::vector<std::string> named = listed_keys(c->req);
    const auto catalogs = store_.catalogs();
    const control::rights who = rights();
    const confman::version at = store_.at();
    const catalog::catalog_set::key_index& all = catalogs->keys();
    std::vector<std::string_view> keys;  // One more than the limit shows that another page follows.
    for (auto next = after < prefix ? all.lower_bound(prefix) : all.upper_bound(after);
         next != all.end() && next->first.starts_with(prefix) && keys.size() <= limit; ++next)
      if (who.may_read(next->first) &&
          (named.empty() || std::binary_search(named.begin(), named.end(), next->first)))
        keys.push_back(next->first);
    const auto stored = store_.get_all(flag_parameter(c->req, "keys_only") ? decltype(keys)() : keys);
    json_writer list('['), json;
    std::size_t count = 0;
    for (; count < std::min(keys.size(), limit) && list.size() <= page_bytes; ++count)
      list.raw({}, setting_json(store_, *catalogs, *all.find(keys[count]),
                                stored.empty() ? nullptr : &stored[count]));
    json.string("version", to_string(at))
        .boolean("upgraded", store_.is_upgraded())
        .boolean("more", count < keys.size());
    if (count < keys.size()) json.bytes("next_start_after", keys[count - 1]);
    set_version(c->res, at);
    set_json(c->res, json.raw("settings", list.finish()));
  });
}

void http_api::summarize_fleet(const call& c) {
  allow_parameters(c->req, {"prefix", "key", "keys", "start_after"});
  control::summarize_fleet asked{.keys = listed_keys(c->req),
                                 .start_after = parameter(c->req, "start_after").value_or("")};
  if (std::string key = optional_key(c->req); !key.empty()) asked.keys.push_back(std::move(key));
  if (asked.keys.empty()) asked.prefix = prefix_parameter(c->req);
  require_ready();
  ask(c, std::move(asked), [this, c](const control::fleet_summary& summary) {
    answer_by_worker(c, [c, summary] { set_fleet(c->res, summary); });
  });
}

}  // namespace confmand
