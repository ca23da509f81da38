#include "http_request.hpp"

#include <algorithm>
#include <charconv>

#include "../common/http_host.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/transport/address.hpp"
#include "percent.hpp"
#include "problem.hpp"

namespace confmand {

namespace {

std::optional<std::uint64_t> to_number(std::string_view text, int base = 10) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (text.empty() || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

std::optional<confman::version> to_version(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto term = to_number(text.substr(0, colon));
  const auto index = to_number(text.substr(colon + 1));
  if (!term || !index) return std::nullopt;
  return confman::version{confman::term_t(*term), confman::log_index(*index)};
}

struct named_path {
  std::string_view path;
  resource what;
};

constexpr named_path paths[] = {
    {"/v1/kv", resource::keys},           {"/v1/watch", resource::watch},
    {"/v1/status", resource::status},     {"/v1/members", resource::members},
    {"/v1/leader", resource::leader},     {"/v1/snapshot", resource::snapshot},
    {"/v1/backup", resource::backup},     {"/v1/sessions", resource::sessions},
    {"/v1/tree", resource::tree},         {"/v1/diff", resource::diff},
    {"/v1/rollback", resource::rollback}, {"/v1/lag", resource::lag},
    {"/metrics", resource::metrics},      {"/healthz", resource::healthz},
    {"/readyz", resource::readyz},        {"/v1/settings", resource::settings},
    {"/v1/fleet", resource::fleet},       {"/v1/rollouts", resource::rollouts},
};

bool take_prefix(std::string_view& path, std::string_view prefix) {
  if (path.substr(0, prefix.size()) != prefix) return false;
  path.remove_prefix(prefix.size());
  return true;
}

// "4" or "4/promote", behind the name of the collection.
route find_numbered(std::string_view rest, std::initializer_list<named_path> endings) {
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  if (const auto id = to_number(rest.substr(0, slash)))
    for (const named_path& ending : endings)
      if (rest.substr(slash) == ending.path) return {ending.what, {}, *id};
  return {};
}

}  // namespace

route find_route(std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  for (const named_path& p : paths)
    if (path == p.path) return {p.what, {}};
  std::string_view rest = path;
  if (take_prefix(rest, "/v1/members/"))
    return find_numbered(
        rest, {{"", resource::member}, {"/promote", resource::promote}, {"/demote", resource::demote}});
  if (take_prefix(rest, "/v1/sessions/")) return find_numbered(rest, {{"", resource::session}});
  if (take_prefix(rest, "/v1/rollouts/"))
    return find_numbered(rest, {{"", resource::rollout},
                                {"/abort", resource::abort_rollout},
                                {"/promote", resource::promote_rollout},
                                {"/continue", resource::continue_rollout}});
  const bool history = take_prefix(rest, "/v1/history");
  if (!history && !take_prefix(rest, "/v1/kv")) return {};
  // With the first slash encoded, a browser can name the key "/..", too.
  if (!rest.starts_with('/') && lower_case(rest.substr(0, 3)) != "%2f") return {};
  auto key = percent_decode(rest);
  if (!key)
    throw bad_request("the path has a '%' without two hexadecimal digits after it: write %25 for a '%'");
  return {history ? resource::history : resource::key, std::move(*key)};
}

void allow_parameters(const request& req, std::initializer_list<std::string_view> names) {
  for (const auto& [name, value] : req.params) {
    if (name == "token" || std::find(names.begin(), names.end(), name) != names.end()) continue;
    std::string known;
    for (const std::string_view n : names) (known += known.empty() ? "" : ", ") += n;
    throw bad_request(
        "there is no parameter '" + name + "' here" +
        (known.empty() ? "; this request takes no parameters" : "; valid parameters: " + known));
  }
}

std::optional<std::string> parameter(const request& req, const char* name) {
  const auto [found, end] = req.params.equal_range(name);
  if (found == end) return std::nullopt;
  if (std::next(found) != end)
    throw bad_request(std::string(name) + "= appears twice with different values: keep one");
  return found->second;
}

std::optional<std::uint64_t> number_parameter(const request& req, const char* name) {
  const auto text = parameter(req, name);
  if (!text) return std::nullopt;
  const auto value = to_number(*text);
  if (!value) throw bad_request(std::string(name) + "='" + *text + "' is not a number from 0 to 2^64-1");
  return value;
}

bool flag_parameter(const request& req, const char* name) {
  const auto text = parameter(req, name);
  if (!text || *text == "0") return false;
  if (*text == "1") return true;
  throw bad_request(std::string(name) + "='" + *text + "' is neither 0 nor 1");
}

std::size_t limit_parameter(const request& req, std::size_t usual) {
  constexpr std::uint64_t largest = 10'000;
  const std::uint64_t limit = number_parameter(req, "limit").value_or(usual);
  if (limit == 0 || limit > largest)
    throw bad_request("limit=" + std::to_string(limit) + " must be from 1 to " + std::to_string(largest));
  return static_cast<std::size_t>(limit);
}

void check_key(std::string_view key) {
  if (const confman::failure bad = confman::validate_key(key)) throw problem_with_text(bad);
}

std::string prefix_parameter(const request& req) {
  std::string prefix = parameter(req, "prefix").value_or("");
  if (prefix.empty()) return "/";
  if (prefix.front() != '/')
    throw problem_with_text(
        {confman::errc::key_not_a_path,
         "prefix='" + prefix + "' can't match any key, because all keys begin with a slash: write prefix=/" +
             prefix});
  check_key(prefix);
  return prefix;
}

std::string directory_parameter(const request& req) {
  std::string prefix = prefix_parameter(req);
  if (prefix.back() != '/')
    throw bad_request("prefix='" + prefix + "' is not a directory: write prefix=" + prefix + "/");
  return prefix;
}

std::optional<note> wanted_note(const request& req) {
  const auto actor = parameter(req, "actor"), comment = parameter(req, "comment");
  if (actor) return note{*actor, comment.value_or("")};
  if (comment) throw bad_request("a comment requires an actor: add actor=NAME");
  return std::nullopt;
}

check_wishes wanted_checks(const request& req) {
  const check_wishes wishes{flag_parameter(req, "force"), flag_parameter(req, "now"),
                            flag_parameter(req, "dry_run"), flag_parameter(req, "skip_trial")};
  if (wishes.force && !parameter(req, "actor"))
    throw bad_request("force=1 requires actor=NAME, so that the history records who skipped the checks");
  if (wishes.skip_trial && !wishes.dry_run)
    throw bad_request(
        "skip_trial=1 is valid only with dry_run=1: add that, or use force=1 to skip all checks");
  return wishes;
}

void check_name(const request& req, const std::vector<std::string>& names) {
  const auto header = [&req](std::string_view name) {
    return req.has_header(name) ? std::optional(req.header(name)) : std::nullopt;
  };
  if (http_host::browser_uses_foreign_name(header, names))
    throw own_problem(403, "cross_origin", "Cross-origin requests are not allowed",
                      "this server doesn't accept the host name '" + req.header("Host").substr(0, 300) +
                          "': open the page by the server's IP address, or add the name to --http-names");
}

void check_origin(const request& req) {
  const std::string site = req.header("Sec-Fetch-Site"), origin = lower_case(req.header("Origin"));
  if (site.empty() && origin.empty()) return;  // no browser
  const std::string host = lower_case(req.header("Host"));
  // Browsers send Sec-Fetch-Site to localhost and over TLS only; it holds behind a proxy that rewrites Host.
  if (site.empty() ? origin != "http://" + host && origin != "https://" + host : site != "same-origin")
    throw own_problem(
        403, "cross_origin", "Cross-origin requests are not allowed",
        "the request comes from a web page of another origin, '" + origin + "': open this server's own page");
}

std::string to_string(confman::version v) {
  return std::to_string(v.term.value()) + ":" + std::to_string(v.index.value());
}

freshness wanted_freshness(const request& req) {
  freshness wanted;
  if (const auto text = parameter(req, "consistency")) {
    wanted.linearizable = *text == "linearizable";
    if (!wanted.linearizable && *text != "local")
      throw bad_request("consistency='" + *text + "' is neither local nor linearizable");
  }
  if (const auto text = parameter(req, "at_least")) {
    wanted.at_least = to_version(*text);
    if (!wanted.at_least)
      throw bad_request("at_least='" + *text +
                        "' is not TERM:INDEX: use the value of a response's X-Confman-Version header");
  }
  return wanted;
}

std::optional<confman::once> wanted_once(const request& req) {
  if (!req.has_header("Idempotency-Key")) return std::nullopt;
  const std::string header = req.header("Idempotency-Key");
  std::vector<std::uint64_t> numbers;
  for (std::string_view rest = trimmed(header); numbers.size() < 4;) {
    const std::size_t dash = rest.find('-');
    const auto number = to_number(rest.substr(0, dash));
    if (!number) break;
    numbers.push_back(*number);
    if (dash == std::string_view::npos) {
      if (numbers.size() < 2 || numbers.size() > 3 || numbers[0] == 0 || numbers[1] == 0) break;
      const confman::once token{numbers[0], numbers[1], numbers.size() == 3 ? numbers[2] : 0};
      if (token.acknowledged > token.sequence) break;
      return token;
    }
    rest.remove_prefix(dash + 1);
  }
  throw bad_request(
      "Idempotency-Key: " + header +
      " is not SESSION-SEQUENCE or SESSION-SEQUENCE-ACKNOWLEDGED. SESSION is the id from POST /v1/sessions. "
      "SEQUENCE is the number of this write, starting at 1. ACKNOWLEDGED confirms that you have received the "
      "responses to all writes numbered below it, and must not exceed SEQUENCE");
}

namespace {

using changes = std::vector<confman::member_change>;
using change_action = confman::member_change::action;

std::uint64_t to_id(const std::string& name, std::string_view text) {
  const auto id = to_number(text);
  if (!id || *id == 0)
    throw bad_request(name + "=" + std::string(text) +
                      " has no valid member id: an id is a positive integer");
  return *id;
}

// "4,10.0.0.4:7401"
std::pair<std::uint64_t, std::string> to_pair(const std::string& name, const std::string& text) {
  const std::size_t comma = text.find(',');
  if (comma == std::string::npos || comma + 1 == text.size())
    throw bad_request(name + "=" + text + " must have the form ID," +
                      (name == "priority" ? "NUMBER" : "HOST:PORT"));
  return {to_id(name, std::string_view(text).substr(0, comma)), text.substr(comma + 1)};
}

std::string checked_address(const std::string& name, std::string address) {
  const auto parsed = confman::parse_address(address);
  if (!parsed || parsed->port == 0) throw bad_request(name + ": '" + address + "' is not HOST:PORT");
  return address;
}

// The change that says how `id` shall be, beginning with how it is.
confman::member& updated(changes& all, std::uint64_t id, const confman::configuration& now) {
  for (confman::member_change& c : all)
    if (c.who.id.value() == id) return c.who;
  const confman::member* known = now.find_member(confman::node_id(id));
  all.push_back({change_action::update, known ? *known : confman::member{confman::node_id(id), {}, {}, 1}});
  return all.back().who;
}

void add_change(changes& all, const std::string& name, const std::string& value) {
  if (name == "add" || name == "learner") {
    auto [id, address] = to_pair(name, value);
    all.push_back({name == "add" ? change_action::add_voter : change_action::add_learner,
                   {confman::node_id(id), {}, checked_address(name, std::move(address)), 1}});
  } else if (name == "remove" || name == "promote" || name == "demote") {
    const change_action what = name == "remove"    ? change_action::remove
                               : name == "promote" ? change_action::add_voter
                                                   : change_action::add_learner;
    all.push_back({what, {confman::node_id(to_id(name, value)), {}, {}, 1}});
  }
}

}  // namespace

std::vector<confman::member_change> wanted_changes(const request& req, const confman::configuration& now) {
  allow_parameters(req, {"add", "learner", "remove", "promote", "demote", "address", "priority", "force"});
  changes all;
  for (const auto& [name, value] : req.params) add_change(all, name, value);
  for (const auto& [name, value] : req.params) {
    if (name != "address" && name != "priority") continue;
    auto [id, text] = to_pair(name, value);
    if (name == "address") {
      updated(all, id, now).address = checked_address(name, std::move(text));
      continue;
    }
    const auto priority = to_number(text);
    if (!priority || *priority > 255)
      throw bad_request("priority=" + value + " must have the form ID,NUMBER, where NUMBER is from 0 to 255");
    updated(all, id, now).priority = static_cast<std::uint8_t>(*priority);
  }
  if (all.empty())
    throw bad_request("the request contains no membership change: specify add=ID,HOST:PORT, remove=ID, ...");
  for (const confman::member_change& c : all) {
    const bool promotes = c.what == change_action::add_voter || c.what == change_action::add_learner;
    if (promotes && c.who.address.empty() && !now.contains(c.who.id))
      throw problem_of(confman::errc::not_a_member, "node " + std::to_string(c.who.id.value()));
  }
  return all;
}

std::string file_name_parameter(const request& req, const char* name) {
  constexpr std::size_t longest = 128;
  const std::string text = parameter(req, name).value_or("");
  const bool plain = std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' ||
           c == '_' || c == '-';
  });
  if (text.empty() || text.size() > longest || !plain || text.front() == '.')
    throw bad_request(
        std::string(name) + "='" + text +
        "' is not a valid file name: use 1 to 128 letters, digits, '-', '_' and '.', not beginning with '.'");
  return text;
}

std::string timeline_text(confman::timeline_id id) {
  std::string text(16, '0');
  std::uint64_t rest = id.value();
  for (auto digit = text.rbegin(); rest != 0; rest /= 16) *digit++ = "0123456789abcdef"[rest % 16];
  return text;
}

confman::timeline_id timeline_parameter(const request& req) {
  const auto text = parameter(req, "timeline");
  if (!text) return {};
  const auto value = text->size() == 16 ? to_number(*text, 16) : std::nullopt;
  if (!value)
    throw bad_request("timeline='" + *text +
                      "' is not 16 hexadecimal digits: pass the X-Confman-Timeline header of a response");
  return confman::timeline_id(*value);
}

std::optional<std::uint64_t> last_event_id(const request& req) {
  if (!req.has_header("Last-Event-ID")) return std::nullopt;
  const std::string header = req.header("Last-Event-ID");
  const auto revision = to_number(trimmed(header));
  if (!revision)
    throw bad_request("Last-Event-ID: " + header +
                      " is not a revision: send the id of the last event that you received");
  return revision;
}

}  // namespace confmand
