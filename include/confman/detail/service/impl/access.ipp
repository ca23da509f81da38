#pragma once

#include <algorithm>
#include <vector>

#include "confman/detail/map/layout_keys.hpp"
#include "confman/detail/map/live_table.hpp"
#include "confman/detail/service/access.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail::service {

// The rights that each kind of request needs.
class authorizer {
 public:
  explicit authorizer(const caller& who) noexcept : who_(who) {}

  failure operator()(const protocol::get& r) const { return need(read, r.key, one_key); }
  failure operator()(const protocol::history& r) const { return need(read, r.key, one_key); }
  failure operator()(const protocol::list& r) const { return need(read, or_all(r.prefix), prefix); }
  failure operator()(const protocol::diff& r) const { return need(read, or_all(r.prefix), prefix); }
  failure operator()(const protocol::revert& r) const {
    return need(read, r.what, r.what.ends_with('/') ? prefix : one_key);
  }
  failure operator()(const protocol::watch& r) const { return reads(r.what.keys, r.what.prefixes); }
  failure operator()(const protocol::watch_partitions& r) const {
    return reads(r.what.keys, r.what.prefixes);
  }
  failure operator()(const protocol::get_many& r) const { return reads(r.keys, {}); }
  failure operator()(const protocol::write& r) const {
    if (failure refused = need(write, r.key, one_key)) return refused;
    const bool compares = r.kind == command_kind::compare_exchange || r.kind == command_kind::compare_erase;
    return compares ? need(read, r.key, one_key) : failure();
  }
  failure operator()(const protocol::commit& r) const {
    detail::transaction_reader reader(r.items);
    for (detail::transaction_item item; reader.next(item);)
      if (failure refused = of_item(item, r.lease.id)) return refused;
    if (reader.damaged())
      return {errc::bad_command,
              "the transaction was not applied, because it is truncated or corrupt: check which program "
              "sends it"};
    return {};
  }
  // A lock's queue is the keys below it.
  failure operator()(const protocol::lock& r) const { return below(write, r.key); }
  failure operator()(const protocol::holder& r) const {
    return below(write, r.key) ? below(read, r.key) : failure();
  }

  failure operator()(const protocol::open_session&) const { return has_sessions(); }
  failure operator()(const protocol::keep_session&) const { return has_sessions(); }
  failure operator()(const protocol::close_session&) const { return has_sessions(); }

  failure operator()(const protocol::open_lease&) const { return writes_anywhere("open a lease"); }
  failure operator()(const protocol::await_turn& r) const { return below(write, r.lock); }
  // The lease's secret authorizes these two.
  failure operator()(const protocol::renew_leases&) const { return {}; }
  failure operator()(const protocol::close_lease&) const { return {}; }
  failure operator()(const protocol::list_leases&) const { return administers("list leases"); }
  failure operator()(const protocol::revoke_lock&) const { return administers("revoke a lock"); }

  failure operator()(const protocol::change_members&) const { return administers("change the members"); }
  failure operator()(const protocol::transfer_leadership&) const {
    return administers("transfer leadership");
  }
  failure operator()(const protocol::take_snapshot&) const { return administers("take a snapshot"); }
  failure operator()(const protocol::backup&) const { return administers("take a backup"); }
  failure operator()(const protocol::change_hosts&) const { return administers("change the hosts"); }

  failure operator()(const protocol::gossip&) const {
    return who_.rights->relay ? failure() : refusal("be a relay", "relay");
  }
  // The prefix is inside of its messages: the service asks for it as for that of a list.
  failure operator()(const protocol::feed&) const { return {}; }
  // member_control checks the permissions for the request inside.
  failure operator()(const protocol::control_call&) const { return {}; }

  // Named one by one: a new kind of request doesn't compile until it has a rule.
  failure operator()(const protocol::hello&) const { return {}; }
  failure operator()(const protocol::ping&) const { return {}; }
  failure operator()(const protocol::more&) const { return {}; }
  failure operator()(const protocol::cancel&) const { return {}; }
  failure operator()(const protocol::renew_lock&) const { return {}; }
  failure operator()(const protocol::status&) const { return {}; }
  failure operator()(const protocol::inspect_hosts&) const { return {}; }

  [[nodiscard]] failure writes_anywhere(const std::string& what) const {
    return who_.rights->write.empty() ? refusal(what + ": it has no write permission", "write") : failure();
  }

  enum reach { one_key, prefix };
  [[nodiscard]] static bool covers(const std::vector<std::string>& paths, std::string_view text,
                                   reach how) noexcept {
    // A directory's permission includes its layout, so a role that imports files needs no further path.
    const std::string_view described = directory_of_layout(text);
    return std::any_of(paths.begin(), paths.end(), [&](const std::string& path) {
      return grants(path, text, how) || grants(path, described, prefix);
    });
  }

 private:
  enum right { read, write };

  // The prefix "/billing" has "/billing2", too, so the path "/billing" doesn't grant it.
  [[nodiscard]] static bool grants(std::string_view path, std::string_view text, reach how) noexcept {
    if (path.empty() || !text.starts_with(path)) return false;
    if (path.ends_with('/')) return true;
    return text.size() == path.size() ? how == one_key : text[path.size()] == '/';
  }
  [[nodiscard]] static std::string_view or_all(std::string_view begins) noexcept {
    return begins.empty() ? "/" : begins;
  }

  [[nodiscard]] failure need(right which, std::string_view text, reach how) const {
    if (failure wrong = validate_key(text)) return wrong;
    const std::vector<std::string>& paths = which == read ? who_.rights->read : who_.rights->write;
    if (covers(paths, text, how)) return {};
    const std::string verb = which == read ? "read" : "write";
    std::string may = paths.empty() ? "nothing" : "only ";
    constexpr std::size_t named = 5;
    for (std::size_t i = 0; i < std::min(paths.size(), named); ++i)
      may += (i == 0 ? "" : ", ") + detail::quoted(paths[i]);
    if (paths.size() > named) may += " and " + std::to_string(paths.size() - named) + " more";
    if (how == prefix && std::find(paths.begin(), paths.end(), text) != paths.end())
      may += " (end the prefix with '/' to stay within the permitted keys)";
    return refusal(verb + (how == prefix ? " all keys that begin with " : " ") + detail::quoted(text) +
                       ": it may " + verb + " " + may,
                   verb);
  }
  [[nodiscard]] failure reads(const std::vector<std::string>& keys,
                              const std::vector<std::string>& prefixes) const {
    for (const std::string& key : keys)
      if (failure refused = need(read, key, one_key)) return refused;
    for (const std::string& begins : prefixes)
      if (failure refused = need(read, begins, prefix)) return refused;
    return {};
  }
  [[nodiscard]] failure below(right which, const std::string& key) const {
    if (failure wrong = validate_key(key)) return wrong;
    return need(which, key + "/", prefix);
  }
  [[nodiscard]] failure of_item(const detail::transaction_item& item, std::uint64_t lease) const {
    // An announcement compares its own key, which needs no read permission; see hide_values().
    if (item.expects() && lease != 0 && !need(write, item.key, one_key)) return {};
    if (item.expects()) return need(read, item.key, one_key);
    // The handler verifies that `lease` is the caller's.
    if (item.kind == detail::item_kind::owner) {
      if (lease != 0 && item.revision == lease) return {};
      return {errc::not_allowed,
              "a client can use owned_by() only with a lease of its own, but lease " +
                  std::to_string(item.revision) +
                  " did not come with its secret: remove the owned_by() call, or use announce() or a lock"};
    }
    if (item.kind == detail::item_kind::note || item.kind == detail::item_kind::otherwise) return {};
    return need(write, item.key, item.kind == detail::item_kind::erase_below ? prefix : one_key);
  }
  [[nodiscard]] failure has_sessions() const { return writes_anywhere("write, take locks or open sessions"); }
  [[nodiscard]] failure administers(const char* what) const {
    return who_.rights->administer ? failure() : refusal(what, "administer");
  }
  [[nodiscard]] failure refusal(const std::string& what, const std::string& field) const {
    return control::denial(who_.role, what, field);
  }

  const caller& who_;
};

CONFMAN_DECL result<caller> identify(const client_access& access, const tls_identity* certificate,
                                     bool admits_members) {
  if (!access.enabled)
    return failure(errc::not_allowed,
                   worded("this member doesn't accept client connections: use another member, or "
                          "[[enable_clients|set options.clients.enabled]] on this member"));
  // Never destroyed: a member may still serve while the process ends.
  static const client_role* const everything = new client_role(client_role::everything());
  if (certificate == nullptr) return caller{{}, {}, access.plain ? &*access.plain : everything};
  // Whoever has the secret can issue any name, so the actor is the caller's claim. The empty role lets
  // sessions and leases outlast the move from plain text.
  if (certificate->holds_secret) return caller{{}, {}, everything};
  if (certificate->may_be_member() && admits_members) {
    const node_id id = certificate->member;
    return caller{"member", "member/" + (id ? std::to_string(id.value()) : certificate->host.substr(0, 48)),
                  everything};
  }
  if (certificate->may_be_member())
    return failure(
        errc::not_allowed,
        "the certificate belongs to " + to_string(*certificate) +
            ", but clients need a role, and a member's certificate has no role: use a client certificate");
  const auto found = access.roles.find(certificate->role);
  if (found == access.roles.end())
    return failure(
        errc::not_allowed,
        "this member has no role named " + detail::quoted(certificate->role) +
            worded(": use another certificate, or add the role to the members' [[options.clients.roles]]"));
  caller who{certificate->role, certificate->role, &found->second};
  if (!certificate->name.empty()) who.actor += "/" + certificate->name;
  if (const char* const wrong = detail::wrong_note(who.actor, {}))
    return failure(
        errc::bad_certificate,
        std::string(
            "the certificate's role and name can't be recorded as an actor (the author of a write): ") +
            wrong);
  return who;
}

CONFMAN_DECL failure authorize(const caller& who, const protocol::request_body& asked) {
  return std::visit(authorizer(who), asked);
}

CONFMAN_DECL failure authorize_any_write(const caller& who, const std::string& what) {
  return authorizer(who).writes_anywhere(what);
}

CONFMAN_DECL control::rights rights_of(const caller& who) {
  const auto within = [](const std::vector<std::string>& paths) -> std::function<bool(std::string_view)> {
    if (std::find(paths.begin(), paths.end(), "/") != paths.end()) return {};
    return [&paths](std::string_view key) { return authorizer::covers(paths, key, authorizer::one_key); };
  };
  const client_role& role = *who.rights;
  const std::string below = role.declare_below.ends_with('/') ? role.declare_below : role.declare_below + '/';
  return {within(role.read), within(role.write), role.administer, role.declare, who.actor, who.role, below};
}

CONFMAN_DECL bool sees_everything(const caller& who) {
  const std::vector<std::string>& paths = who.rights->read;
  return who.rights->administer || std::find(paths.begin(), paths.end(), "/") != paths.end();
}

// --- sessions

CONFMAN_DECL std::uint64_t lease_verifier(const protocol::lease_secret& secret,
                                          std::string_view role) noexcept {
  return std::max<std::uint64_t>(stored_verifier(sip_hash(secret[0], secret[1], role)).value(), 2);
}

// By the order of the members' ids. Before a leader has bound any directory there is one, without a secret.
[[nodiscard]] inline std::vector<std::uint64_t> proofs(const configuration& members, std::string_view role,
                                                       std::uint64_t id,
                                                       const std::vector<former_member>& former = {}) {
  std::vector<std::uint64_t> all;
  std::string text;
  bounded_writer{text}(id, role);
  for (const node_id each : members.ids())
    if (const incarnation_id secret = members.find_member(each)->incarnation)
      all.push_back(sip_hash(secret.value(), each.value(), text));
  if (all.empty()) all.push_back(sip_hash(0, 0, text));
  for (const former_member& each : former)
    all.push_back(sip_hash(each.incarnation.value(), each.id.value(), text));
  return all;
}

CONFMAN_DECL std::uint64_t prove_session(const configuration& members, std::string_view role,
                                         std::uint64_t id) {
  return proofs(members, role, id).front();
}

CONFMAN_DECL bool is_proven(const configuration& members, std::string_view role,
                            const protocol::session_name& session, const std::vector<former_member>& former) {
  const std::vector<std::uint64_t> all = proofs(members, role, session.id, former);
  return std::find(all.begin(), all.end(), session.proof) != all.end();
}

}  // namespace confman::detail::service
