#pragma once

#include "confman/error.hpp"

namespace confman {

namespace detail {

#if !defined(__linux__)
inline constexpr const char* address_in_use_text =
    "the listen address is in use: stop what listens there, or choose another port";
#else
inline constexpr const char* address_in_use_text =
    "the listen address is in use: stop what listens there (ss -ltnp shows it), or choose another port";
#endif

#if defined(_WIN32)
inline constexpr const char* process_forked_text =
    "the process is exiting, and Windows has ended the threads of the map or the client: destroy it before "
    "main() returns";
#else
inline constexpr const char* process_forked_text =
    "the map was started, or the client was used, before a fork(), and its threads stayed in the other "
    "process: make it after the fork";
#endif

class category_t final : public std::error_category {
 public:
  const char* name() const noexcept override { return "confman"; }
  std::string message(int value) const override { return text(static_cast<errc>(value)); }

 private:
  // tidy: long-function one line per error
  static const char* text(errc e) {
    switch (e) {
      case errc::not_leader:
        return "this node doesn't lead, or no longer: it was not done; ask the leader, see status(), or "
               "retry";
      case errc::no_leader:
        return "no leader is known: a majority of the members must run and reach each other";
      case errc::busy:
        return "a bounded queue is full: certainly not applied, retry later";
      case errc::stopped:
        return "the map is not running, or the client was destroyed: call the map's start() or async_run(); "
               "if it has ended, last_failure() says why";
      case errc::would_deadlock:
        return "a blocking call on the thread that completes it: use the async form here, or call from "
               "another thread";
      case errc::outcome_unknown:
        return "the deadline passed, or this member ended, while the write was under way: it may or may not "
               "have been applied; read the key, linearizable, before retrying";
      case errc::timed_out:
        return "the deadline passed before a majority answered, or before that version was reached here: see "
               "whether the members run, or allow more time (options.request_timeout)";
      case errc::key_empty:
        return "the key is empty: keys are paths such as /billing/timeout_ms";
      case errc::key_not_a_path:
        return "the key does not start with '/': keys are paths such as /billing/timeout_ms";
      case errc::key_has_nul:
        return "the key contains a NUL byte: remove it";
      case errc::key_too_long:
        return "the key is longer than 512 bytes: shorten it (validate_key() says which)";
      case errc::value_too_large:
        return "the value is larger than options.max_value_bytes: raise it on every member, or split the "
               "value";
      case errc::bad_option:
        return "an option or argument, or what it names, can't be used: correct it";
      case errc::bad_command:
        return "a command could not be decoded: upgrade the members that run an older confman";
      case errc::compare_failed:
        return "the key's revision is not the expected one: read it again and retry";
      case errc::compacted:
        return "the history no longer reaches back to that revision: read what is there now, then watch on";
      case errc::watch_lagged:
        return "the watch fell behind and its buffer overflowed: read the prefix, then watch on";
      case errc::revision_in_future:
        return "this member has no such revision yet: wait for it, or ask another";
      case errc::directory_in_use:
        return "the data directory is used by another process, or by another map of this one: stop that, or "
               "choose another directory";
      case errc::wrong_cluster:
        return "the data directory or peer belongs to another cluster: correct options.cluster, the "
               "directory or the address";
      case errc::wrong_node:
        return "the data directory or peer belongs to another node id: correct options.self, the directory "
               "or the address";
      case errc::wrong_incarnation:
        return "this node id is bound to another data directory: bring that one back, or remove the member "
               "and add it again";
      case errc::format_unsupported:
        return "this build, or a member of the cluster, isn't known to read a format that is used here: "
               "start a newer confman there, or the member if it is down; nothing is lost";
      case errc::log_damaged:
        return "acknowledged data in the log is damaged or missing: check the disk, then remove this member "
               "and let it join again with an empty directory";
      case errc::storage_failed:
        return "the disk or file system refused an operation: check its space, its rights and the disk";
      case errc::unknown_peer:
        return "a peer that is not a member of this cluster: add it, or stop it";
      case errc::bad_frame:
        return "bytes came that no member sends: check that the address and port are those of a member";
      case errc::protocol_mismatch:
        return "the peer speaks no version of the protocol that is known here: start a newer confman on the "
               "older of the two";
      case errc::address_in_use:
        return address_in_use_text;
      case errc::change_in_flight:
        return "another change of members is under way, or the leader is too new: wait for it to end, then "
               "retry";
      case errc::bad_change:
        return "that change of members makes no sense: name each member once, by its id";
      case errc::not_a_member:
        return "the node id is not a member of the cluster: members() has those that are";
      case errc::already_a_member:
        return "the node id is already a member of the cluster: remove it first, or use another id";
      case errc::last_voter:
        return "the change would leave the cluster without a voter: add another voter first";
      case errc::learner_behind:
        return "the learner does not hold the leader's log yet: wait until it has caught up, then promote it";
      case errc::change_undone:
        return "the change of members was undone by a change of leader: it did not happen, retry it";
      case errc::transfer_failed:
        return "no other member took the leadership over in time: see whether it runs and can be reached, "
               "then ask again";
      case errc::snapshot_damaged:
        return "a snapshot file is damaged or incomplete: check the disk; take another backup, or let the "
               "member join again with an empty directory";
      case errc::directory_not_empty:
        return "the data directory is not empty: restore into a new one";
      case errc::session_expired:
        return "the session has expired or was closed: open another; whether its last write happened must be "
               "read";
      case errc::upload_expired:
        return "the earlier pieces of this large value have expired: put it again";
      case errc::bad_value:
        return "a value can't be decoded as the type asked for, or the rules of a setting refuse it: read it "
               "as the type that it was written as, or write one that the rules allow";
      case errc::sync_failed:
        return "a sync of the data directory failed, and nobody knows what the disk holds: check it, then "
               "start the node again";
      case errc::state_full:
        return "the map has reached options.max_state_bytes: erase keys, or raise the option on every member";
      case errc::majority_at_risk:
        return "too few voters would answer after this change of members: start those that don't, or force "
               "it";
      case errc::process_forked:
        return process_forked_text;
      case errc::history_lost:
        return "this member and its leader know different committed entries: a data directory was put back "
               "to an earlier state; keep all of them, last_failure() says how to go on";
      case errc::directory_lost:
        return "the data directory was removed or replaced while the node used it: put it back and start "
               "again, or remove the member and let it join with an empty one";
      case errc::key_owned:
        return "the key belongs to a live session, as a lock or an announcement does, and goes with it: use "
               "another key, or have its owner change it";
      case errc::clock_ahead:
        return "a time stamp is further ahead than clocks may be apart, and was not taken: correct the clock "
               "that made it";
      case errc::lock_taken:
        return "others had the lock until the time was up: wait longer, or ask holder() who has it";
      case errc::not_allowed:
        return "the client's role doesn't allow this: use another certificate, or grant the right in "
               "options.clients on every member";
      case errc::bad_certificate:
        return "a certificate or its key is unreadable, not valid now, not trusted, or names somebody else: "
               "install one that the cluster's authority has issued for this member or client";
      case errc::tls_mismatch:
        return "one side speaks TLS and the other plain text: give both a certificate, or neither";
      case errc::unreachable:
        return "no member could be reached: check the addresses, and that the members run";
      case errc::bad_address:
        return "the address is not of the form host:port, is unknown, is not of this machine, or is another "
               "member's: correct it";
      case errc::two_leaders:
        return "two nodes claim to lead one term: a data directory was restored or shared, or two "
               "clusters of one name were begun apart; see the nodes' logs";
      case errc::log_diverged:
        return "two logs, or a log and a snapshot, differ at the same place: a data directory was put back, "
               "or hardware is broken";
    }
    return "unknown confman error";
  }
};

}  // namespace detail

CONFMAN_DECL const std::error_category& confman_category() noexcept {
  static const detail::category_t instance;
  return instance;
}

}  // namespace confman
