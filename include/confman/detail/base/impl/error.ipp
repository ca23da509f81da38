#pragma once

#include "confman/error.hpp"

namespace confman {

namespace detail {

#if !defined(__linux__)
inline constexpr const char* address_in_use_text =
    "the listen address is in use: stop the process that listens there, or choose another port";
#else
inline constexpr const char* address_in_use_text =
    "the listen address is in use: stop the process that listens there (ss -ltnp shows it), or choose "
    "another port";
#endif

#if defined(_WIN32)
inline constexpr const char* process_forked_text =
    "the process is exiting, and Windows has already ended confman's threads: destroy every map and client "
    "before main() returns";
#else
inline constexpr const char* process_forked_text =
    "this map or client was in use before a fork(), so its threads exist only in the parent process: create "
    "it after the fork";
#endif

class category_t final : public std::error_category {
 public:
  const char* name() const noexcept override { return "confman"; }
  std::string message(int value) const override { return worded(text(static_cast<errc>(value))); }

 private:
  // tidy: long-function one line per error
  static const char* text(errc e) {
    switch (e) {
      case errc::not_leader:
        return "this member is not the leader, so the request was not applied: retry, or send it to the "
               "leader (see [[status()]])";
      case errc::no_leader:
        return "no leader is known: a majority of the members must run and reach each other";
      case errc::busy:
        return "a queue is full, so the request was not applied: retry later";
      case errc::stopped:
        return "the map is not running: if it was never started, call start() or async_run(); if it has "
               "stopped, see [[last_failure()]] for the cause. For a client, this error means that the "
               "client was destroyed";
      case errc::would_deadlock:
        return "this blocking call would deadlock, because it runs on the thread that must complete it: use "
               "the async form here, or call from another thread";
      case errc::outcome_unknown:
        return "the write may or may not have been applied, because it timed out or this member stopped: "
               "check the key with a linearizable read before retrying";
      case errc::timed_out:
        return "timed out waiting for a quorum or for the requested version: check that the members are "
               "running, or raise [[options.request_timeout]]";
      case errc::key_empty:
        return "the key is empty: keys are paths such as /billing/timeout_ms";
      case errc::key_not_a_path:
        return "the key does not start with '/': keys are paths such as /billing/timeout_ms";
      case errc::key_has_nul:
        return "the key contains a NUL byte: remove it";
      case errc::key_too_long:
        return "the key is longer than 512 bytes: shorten it (validate_key() finds such keys)";
      case errc::value_too_large:
        return "the value is larger than [[options.max_value_bytes]]: raise that limit on every member, or "
               "split the value";
      case errc::bad_option:
        return "an option or argument is invalid: if the map failed to start, see [[last_failure()]] for "
               "details; otherwise check the arguments of the call";
      case errc::bad_command:
        return "a request or replication message could not be decoded: it may be corrupt or come from a "
               "newer confman; upgrade any members that run an older confman";
      case errc::compare_failed:
        return "the write was not applied, because its condition (such as the key's expected revision) was "
               "not met: read the key again, then retry";
      case errc::compacted:
        return "that revision is no longer in the history: read the current values instead. If a watch has "
               "ended, resume the watch from the revision of those values";
      case errc::watch_lagged:
        return "the watch fell behind and its buffer overflowed: read the prefix again, then resume the "
               "watch";
      case errc::revision_in_future:
        return "this member has not reached that revision yet: wait, or ask another member";
      case errc::directory_in_use:
        return "the data directory is used by another process, or by another map in this process: stop that "
               "process or map, or choose another directory";
      case errc::wrong_cluster:
        return "the data directory or peer belongs to another cluster: correct [[options.cluster]], the "
               "directory or the address";
      case errc::wrong_node:
        return "the data directory or peer belongs to another member id: correct [[options.self]], the "
               "directory or the address";
      case errc::wrong_incarnation:
        return "this member joined the cluster with a different data directory: use the original directory, "
               "or remove the member and add it again";
      case errc::format_unsupported:
        return "this operation needs a newer data format, but some members may not support it: upgrade the "
               "members that run an older confman, and start those that are down; no data is lost";
      case errc::log_damaged:
        return "acknowledged data in the log is damaged or missing: check the disk, then remove this member "
               "and let it join again with an empty directory";
      case errc::storage_failed:
        return "the disk or file system refused an operation: check free space, permissions and the disk's "
               "health";
      case errc::unknown_peer:
        return "the peer is not a member of this cluster: add it as a member, or stop its process";
      case errc::bad_frame:
        return "the peer sent data that is not valid in the confman protocol: check that the address and "
               "port belong to a member";
      case errc::protocol_mismatch:
        return "this process and the peer have no protocol version in common: upgrade the one that runs the "
               "older confman";
      case errc::address_in_use:
        return address_in_use_text;
      case errc::change_in_flight:
        return "another membership change is in progress, or the leader was only just elected: wait, then "
               "retry";
      case errc::bad_change:
        return "the membership change or partition move is invalid, so nothing has changed: check its ids, "
               "and that it names at least one member and no member twice";
      case errc::not_a_member:
        return "no member of the cluster has that id: [[members()]] lists the members";
      case errc::already_a_member:
        return "a member of the cluster already has that id: remove that member first, or use another id";
      case errc::last_voter:
        return "the change would leave the cluster without a voter: add another voter first";
      case errc::learner_behind:
        return "the learner is still behind the leader's log: wait until it has caught up, then promote it";
      case errc::change_undone:
        return "a failover or a cancellation undid the change of the cluster: repeat it if you need it";
      case errc::transfer_failed:
        return "the leadership transfer timed out: check that the target member is running and reachable, "
               "then retry";
      case errc::snapshot_damaged:
        return "a snapshot file is damaged or incomplete: check the disk. If the file is a backup, use "
               "another backup; if a member can't start, remove it and let it join again with an empty "
               "directory";
      case errc::directory_not_empty:
        return "the data directory is not empty: restore into a new directory";
      case errc::session_expired:
        return "the session has expired or was closed: open a new session, and read the keys to find out "
               "whether the last write was applied";
      case errc::upload_expired:
        return "the upload of this large value expired before all its pieces arrived: write the value again";
      case errc::bad_value:
        return "the value has the wrong type or breaks a setting's rules: check the requested type, or write "
               "a valid value";
      case errc::sync_failed:
        return "a sync of the data directory failed, so recent writes may not be on disk: check the disk, "
               "then restart the member";
      case errc::state_full:
        return "the map has reached [[options.max_state_bytes]] (in the config space of a partitioned "
               "cluster, partitioning.max_config_bytes): erase keys, or raise the option on every member";
      case errc::majority_at_risk:
        return "too few voters would be reachable for a quorum after this membership change: start the "
               "unreachable voters, or force the change";
      case errc::process_forked:
        return process_forked_text;
      case errc::history_lost:
        return "this member and its leader have different committed entries, because a data directory was "
               "reverted to an earlier state: do not delete any data directory; see [[last_failure()]] for "
               "recovery instructions";
      case errc::directory_lost:
        return "the data directory was removed or replaced while the member used it: put that same directory "
               "back (never an older copy) and restart the member, or remove the member and let it join with "
               "an empty directory";
      case errc::key_owned:
        return "the write was not applied, because the key is a lock or an ephemeral key that belongs to a "
               "lease (live_session): only the lease's owner can change it; use another key, or wait until "
               "the lease ends";
      case errc::clock_ahead:
        return "a timestamp was rejected because it is further in the future than the allowed clock skew: "
               "correct "
               "the clock that produced it";
      case errc::lock_taken:
        return "the wait timed out because the lock is taken: wait longer, or use [[holder()]] to see who "
               "holds it";
      case errc::not_allowed:
        return "the client's role doesn't allow this: use another certificate, or grant the permission in "
               "[[options.clients]] on every member";
      case errc::bad_certificate:
        return "a certificate or its key is unreadable, expired, not yet valid, not trusted, or issued to "
               "another identity: install a valid certificate from the cluster's CA";
      case errc::tls_mismatch:
        return "one side of the connection uses TLS and the other uses plain text: configure a certificate "
               "on both sides, or on neither";
      case errc::unreachable:
        return "no member could be reached: check the addresses, and that the members are running";
      case errc::bad_address:
        return "the address can't be used: check that it has the form host:port, resolves to the right "
               "machine, and is not another member's address";
      case errc::two_leaders:
        return "two members claim to be leader in the same term: a data directory was restored or shared, or "
               "two clusters with the same name were bootstrapped separately; see the members' logs";
      case errc::log_diverged:
        return "two copies of the same log entry differ: a data directory was reverted to an earlier state, "
               "or the hardware is faulty. Do not delete any data directory; see [[last_failure()]] for "
               "details";
    }
    return "unknown confman error";
  }
};

CONFMAN_DECL void throw_for_value(const failure& error) {
  throw failure_exception(error);
}

}  // namespace detail

CONFMAN_DECL const std::error_category& confman_category() noexcept {
  static const detail::category_t instance;
  return instance;
}

}  // namespace confman
