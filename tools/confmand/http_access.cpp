// These functions decide who may make a request: the holder of a token, or anybody within a role.
#include <algorithm>

#include "../common/http_host.hpp"
#include "http_api.hpp"

namespace confmand {

namespace {

namespace protocol = confman::detail::protocol;

// The time of the comparison does not depend on where the texts differ.
bool is_same_token(std::string_view given, std::string_view own) {
  unsigned difference = given.size() == own.size() ? 0 : 1;
  for (std::size_t i = 0; i < std::min(given.size(), own.size()); ++i)
    difference |= static_cast<unsigned char>(given[i] ^ own[i]);
  return difference == 0;
}

protocol::request_body reading(const std::string& path, bool is_prefix) {
  protocol::get one;
  protocol::list many;
  (is_prefix ? many.prefix : one.key) = path;
  return is_prefix ? protocol::request_body(many) : one;
}

// Returns a transaction with the permissions that a change of these keys needs.
protocol::request_body changing(const std::string& path, bool is_prefix) {
  confman::transaction t;
  protocol::commit asked;
  asked.items = (is_prefix ? t.erase_below(path) : t.erase(path)).encoded();
  return asked;
}

}  // namespace

void http_api::check_local_name(const request& req) const {
  const std::string host = http_host::host_of(req.header("Host")).value_or("");
  const bool is_numeric = host.starts_with("127.") && http_host::is_address(AF_INET, host);
  if (!settings_.token.empty() && host != "localhost" && host != "[::1]" && !is_numeric)
    throw own_problem(
        403, "cross_origin", "Cross-origin requests are not allowed",
        "this server answers only at a loopback address: open the URL that `confman ui` printed");
}

// An EventSource and a download cannot set a header. A cookie would also go to every other port of the host.
void http_api::check_token(const request& req) const {
  if (settings_.token.empty()) return;
  if (req.header("Sec-Fetch-Site") != "none") check_origin(req);
  if (is_same_token(req.header("Authorization"), "Bearer " + settings_.token) ||
      is_same_token(parameter(req, "token").value_or(""), settings_.token))
    return;
  throw own_problem(403, "bad_token", "The token is missing or wrong",
                    "this request lacks the current token: open the URL that `confman ui` printed");
}

void http_api::require(const confman::detail::protocol::request_body& needed) const {
  if (!role_) return;
  if (const confman::failure refused = confman::detail::service::authorize(*role_, needed))
    throw problem_with_text(refused);
}

// The member itself applies the role to requests about the fleet and rollouts.
void http_api::check_role(const route& r, const request& req) const {
  if (!role_) return;
  if (flag_parameter(req, "force") && !role_->rights->administer)
    throw problem_with_text(control::denial(role_->role, "skip the checks", "administer"));
  // A session's id alone would let a caller use up the sequence numbers of any other client.
  const bool uses_session =
      req.has_header("Idempotency-Key") || r.what == resource::sessions || r.what == resource::session;
  if (uses_session && !role_->rights->administer)
    throw problem_with_text(control::denial(role_->role, "use sessions over HTTP", "administer"));
  switch (r.what) {
    case resource::key:
      if (req.reads() || !wanted_condition(req).empty()) require(reading(r.key, false));
      return req.reads() ? void() : require(changing(r.key, false));
    case resource::history:
      return require(reading(r.key, false));
    case resource::keys:
    case resource::tree:
    case resource::watch:
      return require(reading(prefix_parameter(req), true));
    case resource::diff:
    case resource::rollback: {
      const std::optional<std::string> key = parameter(req, "key");
      const std::string path = key ? *key : prefix_parameter(req);
      require(reading(path, !key));
      return r.what == resource::diff ? void() : require(changing(path, !key));
    }
    case resource::members:
    case resource::member:
    case resource::promote:
    case resource::demote:
      return req.reads() ? void() : require(protocol::change_members());
    case resource::leader:
      return require(protocol::transfer_leadership());
    case resource::snapshot:
      return require(protocol::take_snapshot());
    case resource::backup:
      return require(protocol::backup());
    case resource::sessions:
    case resource::session:
    case resource::settings:
    case resource::fleet:
    case resource::rollouts:
    case resource::rollout:
    case resource::abort_rollout:
    case resource::promote_rollout:
    case resource::continue_rollout:
    case resource::status:
    case resource::lag:
    case resource::metrics:
    case resource::healthz:
    case resource::readyz:
    case resource::none:
      return;
  }
}

control::rights http_api::rights() const {
  return role_ ? confman::detail::service::rights_of(*role_) : control::rights();
}

// A request only claims its name, so the role comes first, as it does for a certificate.
std::string http_api::actor_of(const std::string& claimed) const {
  return role_ ? role_->role + (claimed.empty() ? "" : "/" + claimed) : claimed;
}

std::optional<note> http_api::note_of(const request& req) const {
  std::optional<note> noted = wanted_note(req);
  if (noted) noted->actor = actor_of(noted->actor);
  return noted;
}

confman::config_map& http_api::own_member() const {
  if (confman::config_map* const map = store_.member()) return *map;
  throw own_problem(501, "needs_member", "Only confmand does this",
                    "`confman ui` is a client, and has no member of its own: use the command line instead");
}

}  // namespace confmand
