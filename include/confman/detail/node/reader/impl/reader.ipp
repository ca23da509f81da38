#pragma once

#include <algorithm>
#include <asio/ip/address.hpp>
#include <string>
#include <utility>

#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/fleet/open_port.hpp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/node/reader/reader_node.hpp"
#include "confman/detail/transport/security_view.hpp"
#include "confman/reader.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman {

namespace detail {

// Returns why the reader cannot receive the key of a setting, or no failure.
[[nodiscard]] inline failure refuse_setting_key(const reader_node& node, std::string_view key) {
  const bool held = key.starts_with(node.prefix());
  const failure problem = held && !node.ready() ? node.own_status().problem : failure();
  if (held && problem.code != errc::not_allowed) return {};
  const std::string start = "the setting " + quoted(key) + " can't receive a value, because this reader ";
  if (held)
    return {errc::not_allowed, start + "may not read " + detail::quoted(node.prefix()) + ": " + problem.what};
  return {errc::bad_option, start + "holds only the keys with the prefix " + detail::quoted(node.prefix()) +
                                worded(": correct the setting's key, or widen [[reader_options.prefix]]")};
}

// Returns the options that the shared map code and a relay's service use.
[[nodiscard]] inline options as_map_options(const reader_options& o) {
  options same;
  same.cluster = o.cluster;
  // A blocking write must wait first for the client's timeout, and then for the feed's.
  same.request_timeout =
      2 * std::clamp<std::chrono::milliseconds>(o.request_timeout, {}, std::chrono::hours(24));
  same.max_pending_requests = o.max_pending_requests;
  same.watch_history_changes = o.watch_history_changes;
  same.watch_history_bytes = o.watch_history_bytes;
  same.watch_buffer_changes = o.watch_buffer_changes;
  same.watch_buffer_bytes = o.watch_buffer_bytes;
  same.history_bytes = o.history_bytes;
  same.on_event = o.on_event;
  same.on_log = o.on_log;
  same.tls = o.tls;
  same.clients = o.clients;
  return same;
}

// Validates the options that a reader shares with a member, using the member's rules.
[[nodiscard]] inline failure validate_as_member(const reader_options& o) {
  options as_member = as_map_options(o);
  as_member.directory = o.directory;
  if (std::exchange(as_member.tls, nullptr) && !as_member.clients.plain) as_member.clients.plain.emplace();
  return validate_common(as_member, "reader_options.");
}

[[nodiscard]] inline failure validate_relay(const reader_options& o) {
  if (o.listen.empty())
    return o.advertise.empty()
               ? failure()
               : failure(errc::bad_option,
                         worded("[[reader_options.advertise]] is set, but [[reader_options.listen]] is not: "
                                "set both for a relay, or neither"));
  const std::string& told = o.advertise.empty() ? o.listen : o.advertise;
  const std::string field =
      o.advertise.empty() ? worded("[[reader_options.listen]]") : worded("[[reader_options.advertise]]");
  if (const result<host_port> parsed = parse_address(o.listen); !parsed)
    return {errc::bad_address, worded("[[reader_options.listen]]: ") + parsed.error().what};
  const result<host_port> parsed = parse_address(told);
  if (!parsed) return {errc::bad_address, field + ": " + parsed.error().what};
  if (check_member_address(1, to_string(host_port{parsed->host, 65535})))
    return {errc::bad_address, field + " is " + shown_address(told) +
                                   ": specify only host:port, such as 10.0.0.9:7402, in at most " +
                                   std::to_string(max_address_bytes) + " bytes"};
  if (const auto ip = numeric_address(parsed->host); ip && ip->is_unspecified())
    return {errc::bad_address, field + " is " + shown_address(told) +
                                   worded(", a wildcard address that other readers can't connect to: set "
                                          "[[reader_options.advertise]] to this machine's address")};
  if (std::all_of(o.addresses.begin(), o.addresses.end(), [&](const std::string& a) { return a == told; }))
    return {errc::bad_option,
            field + " is " + shown_address(told) +
                worded(", which is also the only entry in [[reader_options.addresses]], so this relay could "
                       "only connect to itself. Instead, list the members' addresses in "
                       "[[reader_options.addresses]], and use a different address for the relay")};
  const bool needs_roles = o.tls && o.tls->stage() == tls_stage::only && !holds_secret(o.tls);
  if (!o.clients.enabled || (needs_roles && o.clients.roles.empty()))
    return {errc::bad_option,
            std::string("this relay can't serve readers, because reader_options.clients ") +
                (o.clients.enabled ? "has no roles" : "is not enabled") +
                worded(": set reader_options.clients to the same value as the members' options.clients. If "
                       "this reader should not be a relay, leave [[reader_options.listen]] empty")};
  return {};
}

// Explains why a wait for a reader's state has timed out.
[[nodiscard]] inline std::string what_reader_waits_for(const reader_status& now) {
  if (now.problem) return now.problem.what;
  if (now.source.empty())
    return worded(
        "no member or relay has answered yet; check that members are running at "
        "[[reader_options.addresses]]");
  return "this reader is waiting for data from " + now.source + ", and is " + std::to_string(now.depth) +
         " hop(s) away from a member. Allow more time: a large map takes time to load, and each hop adds "
         "about 200 ms of delay";
}

CONFMAN_DECL void when_fresh(any_node& node, read_operation& who, std::chrono::milliseconds max_age) {
  static_cast<reader_node&>(node).when_fresh(who, max_age);
}

}  // namespace detail

CONFMAN_DECL failure validate(const reader_options& o) {
  const auto wrong = [](const std::string& field, const std::string& what) {
    return failure(errc::bad_option, detail::words_for("reader_options." + field) + what);
  };
  if (failure invalid = detail::validate_addresses(o.addresses, "reader_options.addresses")) return invalid;
  if (const failure no_key = validate_key(o.prefix); no_key || o.prefix.ends_with('*'))
    return wrong("prefix", " is " + detail::quoted(o.prefix) + ": " +
                               (no_key ? no_key.what : "'*' is not a wildcard here") +
                               "; write a directory such as /billing/, or / for all keys");
  for (const auto& [name, time] :
       {std::pair("start_timeout", o.start_timeout), std::pair("request_timeout", o.request_timeout),
        std::pair("save_interval", o.save_interval)})
    if (time.count() < 1 || time > std::chrono::hours(24))
      return wrong(name, " is " + std::to_string(time.count()) + " ms: it must be between 1 ms and one day");
  if (o.max_state_bytes == 0)
    return wrong("max_state_bytes", " is 0, which leaves no room for any key: raise the limit");
  if (const tls_identity self = o.tls ? o.tls->self() : tls_identity(); self.member)
    return {errc::bad_certificate, detail::worded("[[reader_options.tls]] has the certificate of ") +
                                       to_string(self) + ": a reader needs a client certificate with a role"};
  if (failure refused = detail::validate_process(o.process, o.prefix, "reader_options.")) return refused;
  if (failure refused = detail::validate_relay(o)) return refused;
  return detail::validate_as_member(o);
}

CONFMAN_DECL reader::reader(executor_type executor, reader_options o)
    : any_config_map(detail::as_map_options(o), false) {
  make_node(std::move(executor), std::move(o), false);
}

CONFMAN_DECL reader::reader(reader_options o) : any_config_map(detail::as_map_options(o), true) {
  make_node(own_executor(), std::move(o), true);
}

CONFMAN_DECL void reader::make_node(executor_type executor, reader_options&& o, bool own_callbacks) {
  failure invalid = validate(o);
  if (invalid) o = {};  // The node is built from defaults, and its start fails.
  // The process may change its working directory before the start, as daemon() does.
  if (!o.directory.empty()) o.directory = detail::from_here(o.directory);
  if (const result<host_port> port = parse_address(o.listen);
      port && !(o.tls && o.tls->stage() == tls_stage::only))
    if (const auto ip = detail::numeric_address(port->host);
        ip ? !ip->is_loopback() : port->host != "localhost")
      detail::fleet::report_open_port(o.process, "relay " + o.listen);
  const auto node = std::make_shared<detail::reader_node>(std::move(executor), own_callbacks, o,
                                                          given_options(), std::move(invalid));
  own_node_ = node.get();
  live_in(node);
  borrow_locks([own = std::weak_ptr(node)] {
    const auto alive = own.lock();
    return alive ? alive->locks() : nullptr;
  });
  detail::reader_access::settings_of(*this).restrict_keys(
      [own = own_node_](std::string_view key) { return detail::refuse_setting_key(*own, key); });
  detail::reader_access::settings_of(*this).report_process(o.process, node->as_process_host(), node,
                                                           detail::reader_access::context_of(*this));
}

CONFMAN_DECL failure reader::wait_until_ready(std::chrono::milliseconds limit) {
  failure outcome = any_config_map::wait_until_ready(limit);
  if (outcome.code == errc::timed_out)
    outcome.what = "this reader is not ready after " + std::to_string(limit.count()) +
                   " ms: " + detail::what_reader_waits_for(status());
  return outcome;
}

CONFMAN_DECL failure reader::wait_until_fresh(std::chrono::milliseconds max_age,
                                              std::chrono::milliseconds limit) {
  if (!detail::reader_access::may_block(*this)) return failure(errc::would_deadlock);
  const auto operation = std::make_shared<detail::blocking_read>();
  operation->id = own_node_->next_operation();
  operation->keep(operation);
  own_node_->when_fresh(*operation, max_age);
  const std::error_code code =
      operation->answer.wait_for(std::min(limit, detail::longest_wait), errc::timed_out);
  if (!code) return wait_until_ready(limit);  // Readiness also covers the attached settings.
  if (code != errc::timed_out) return {code, code.message()};
  detail::cancel_wait{operation->id}(*own_node_);
  const reader_status now = status();
  return {code, "after " + std::to_string(limit.count()) +
                    " ms of waiting, this reader's data is not fresh enough. Its age is " +
                    (now.age ? std::to_string(now.age->count()) + " ms" : "not known") +
                    ", but the requested maximum age is " + std::to_string(max_age.count()) +
                    " ms: " + detail::what_reader_waits_for(now)};
}

CONFMAN_DECL reader_status reader::status() const {
  return own_node_->own_status();
}

CONFMAN_DECL std::optional<std::chrono::milliseconds> reader::age() const noexcept {
  return own_node_->age();
}

CONFMAN_DECL failure reader::attach(settings& which, std::string_view below) {
  const std::string& prefix = own_node_->prefix();
  if (below.starts_with('/') && !below.starts_with(prefix) && !prefix.starts_with(below))
    return {errc::bad_option,
            "reader::attach(): this reader holds only " + detail::quoted(prefix) +
                ", so it has no key below " + detail::quoted(below) +
                detail::worded(
                    ": correct the prefix that you pass to attach(), or change [[reader_options.prefix]]")};
  return any_config_map::attach(which, below);
}

CONFMAN_DECL elected::elected(reader& through, std::string_view key, std::chrono::milliseconds time_to_live,
                              work_function work, std::string who)
    : elected(through.as_map().locks(), key, time_to_live, std::move(work), std::move(who)) {}

CONFMAN_DECL client& reader::client() noexcept {
  return own_node_->members();
}

}  // namespace confman
