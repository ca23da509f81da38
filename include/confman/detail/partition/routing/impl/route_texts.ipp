#pragma once

#include <string>

#include "confman/detail/map/session_table.hpp"
#include "confman/detail/partition/routing/route_texts.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"

namespace confman::detail {

CONFMAN_DECL failure check_partitioned_key(std::string_view key) {
  if (is_valid_key(key) && !is_reserved_key(key)) return {};
  if (failure wrong = validate_key(key)) return wrong;
  return refuse_reserved(key);
}

namespace route_texts {

[[nodiscard]] inline std::string subject(const route_request& request) {
  switch (request.kind) {
    case route_kind::commit:
      return "the transaction";
    case route_kind::get:
      return "the read of " + quoted(request.key);
    case route_kind::get_many:
      return "the read of " + std::to_string(request.keys.size()) + " keys";
    case route_kind::list:
      return "the listing of " + quoted(request.key);
    case route_kind::open_session:
    case route_kind::close_session:
      return "the client's session";
    case route_kind::barrier:
      return "the call";
    default:
      return "the write of " + quoted(request.key);
  }
}

[[nodiscard]] inline std::string sentence(const route_request& request, const route_answer& answer) {
  const std::error_code code = answer.error.code;
  const std::string what = subject(request), where = "partition " + std::to_string(answer.partition);
  const std::string nothing = request.writes() ? ": nothing was changed; " : "; ";
  if (code == errc::outcome_unknown)
    return what + " timed out waiting for " + where +
           ", and may or may not be applied: check with a linearizable read";
  if (code == errc::lock_taken)
    return what + " timed out waiting for a transaction that has locked a key in " + where + nothing +
           "retry, and if this persists, check for a partition without a leader";
  if (code == errc::no_leader || code == errc::timed_out)
    return what + " timed out waiting for a leader of " + where +
           (request.freshness == route_freshness::at_least
                ? " (or for a replica to reach the requested version)"
                : "") +
           nothing + "check that a majority of the partition's hosts are running and reachable";
  if (code == errc::compare_failed)
    return what + " expected revision " + std::to_string(request.expected) + ", but the key is at revision " +
           std::to_string(answer.applied.previous_revision) + ": read it again, and retry";
  if (code == errc::value_too_large)
    return what + " would return more than " + std::to_string(max_partitioned_value_bytes) +
           " bytes of values in " + where + ": read fewer keys at once";
  if (code == errc::state_full)
    return what + " doesn't fit into " + where +
           worded(", which has used up its share of [[options.max_state_bytes]]") + nothing +
           "erase keys of that partition, or raise that limit on every host";
  return what + ", " + where + ": " + code.message();
}

}  // namespace route_texts

CONFMAN_DECL failure check_request(const route_request& request) {
  if (request.kind == route_kind::commit) return request.value.empty() ? transaction().problem() : failure();
  if (request.kind == route_kind::open_session) return check_session_ttl(request.expected);
  if (request.kind == route_kind::close_session) {
    if (request.session.id != 0) return {};
    return {errc::bad_option, "no session was closed, because 0 is not an id: name an open session"};
  }
  if (request.kind == route_kind::list || request.kind == route_kind::barrier) {
    if (std::max(request.key.size(), request.start_after.size()) <= max_key_bytes) return {};
    return {errc::key_too_long, "the list's prefix or start key is too long: each may have at most " +
                                    std::to_string(max_key_bytes) + " bytes"};
  }
  if (request.kind != route_kind::get_many) {
    if (request.value.size() <= max_partitioned_value_bytes) return check_partitioned_key(request.key);
    return {errc::value_too_large, "the value of " + quoted(request.key) + " has " +
                                       std::to_string(request.value.size()) +
                                       " bytes, but the limit in a partitioned map is " +
                                       std::to_string(max_partitioned_value_bytes) + "; split it up"};
  }
  if (request.keys.size() > max_keys_read_together)
    return {errc::bad_option, "the read asks for " + std::to_string(request.keys.size()) +
                                  " keys, but at most " + std::to_string(max_keys_read_together) +
                                  " can be read at once; split it into several reads"};
  for (const std::string& key : request.keys)
    if (failure wrong = check_partitioned_key(key)) return wrong;
  return {};
}

CONFMAN_DECL void explain_answer(const route_request& request, route_answer& answer) {
  failure& error = answer.error;
  const bool commits = request.kind == route_kind::commit;
  // explain_commit() knows more about these.
  const bool of_items = commits && (error.code == errc::compare_failed || error.code == errc::bad_option);
  if (error && error.what.empty() && !of_items) {
    error.what = route_texts::sentence(request, answer);
    if (!request.writes() && (error.code == errc::lock_taken || error.code == errc::no_leader))
      error.code = errc::timed_out;
  }
  answer.applied.code = error.code;
  if (!commits) return;
  answer.committed = explain_commit(request.value, error.code, answer.applied, error.what);
  error.what = answer.committed.what;
}

CONFMAN_DECL failure unconfirmed_commit(std::uint32_t partition) {
  route_request request;
  request.kind = route_kind::commit;
  route_answer answer;
  answer.partition = partition;
  answer.error.code = errc::outcome_unknown;
  return {errc::outcome_unknown, route_texts::sentence(request, answer)};
}

}  // namespace confman::detail
