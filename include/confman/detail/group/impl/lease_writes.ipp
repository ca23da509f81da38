#pragma once

#include <memory>
#include <string>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/group/lease_writes.hpp"

namespace confman::detail {

// Waits until this member has every lease that was open when the call arrived. The object deletes itself.
class lease_writes::lookup final : public read_operation {
 public:
  lookup(lease_writes& of, pending&& p) : of_(of), pending_(std::move(p)) { deadline = pending_.deadline; }
  void complete(std::error_code code) override {
    const std::unique_ptr<lookup> self(this);
    if (code) return pending_.done({failure(code, code.message())});
    of_.looked_up_.push_back(std::move(pending_));
  }
  void abandon() noexcept override { delete this; }

 private:
  lease_writes& of_;
  pending pending_;
};

// The object deletes itself.
class lease_writes::write final : public write_operation {
 public:
  explicit write(lease_handler&& done) : done_(std::move(done)) {}
  void complete(std::error_code code, const apply_result& result) override {
    const std::unique_ptr<write> self(this);
    const bool opens = max_client_leases != 0;
    if (code == errc::busy && opens)
      why = "no lease was opened: the cluster is overloaded, or its clients already have " +
            std::to_string(max_client_leases) + " leases; retry later, or raise options.clients.max_leases";
    // An earlier attempt of this revocation may be what has ended the lease.
    if (code == errc::session_expired && in_doubt) code = errc::outcome_unknown;
    if (code) return done_({failure(code, why.empty() ? code.message() : why)});
    done_({{}, result.at, opens ? result.revision : 0, result.previous_revision});
  }
  void abandon() noexcept override { delete this; }

 private:
  lease_handler done_;
};

CONFMAN_DECL void lease_writes::submit(lease_call&& call, tick_count deadline, lease_handler&& done) {
  pending p{std::move(call), deadline, std::move(done)};
  if (p.call.what == lease_call::action::open) return open(std::move(p));
  if (p.call.leases.front().id <= map_.applied().index.value()) return close_or_revoke(std::move(p));
  lookup& waits = *new lookup(*this, std::move(p));
  const read_id id = reads_.ask(waits);
  if (const std::error_code error = core_.read(id)) {
    reads_.forget(id);
    waits.complete(error);
  }
}

CONFMAN_DECL void lease_writes::proceed() {
  for (pending& p : std::exchange(looked_up_, {})) close_or_revoke(std::move(p));
}

CONFMAN_DECL void lease_writes::fail_all(const failure& why) {
  for (const pending& p : std::exchange(looked_up_, {})) p.done({why});
}

inline void lease_writes::open(pending&& p) {
  const auto refuse = [&p](errc code, const std::string& why) {
    p.done({failure(code, "no lease was opened: " + why)});
  };
  if (p.call.time_to_live_ms == 0 || p.call.time_to_live_ms > max_live_ttl_ms)
    return refuse(errc::bad_option, "its time to live is " + std::to_string(p.call.time_to_live_ms) +
                                        " ms; choose 1 to " + std::to_string(max_live_ttl_ms) + " ms");
  if (p.call.max_leases == 0)
    return refuse(errc::busy, "options.clients.max_leases is 0 on this member; raise it");
  if (const std::vector<member> old = metadata_.too_old_for_leases(); !old.empty())
    return refuse(errc::format_unsupported, std::string("clients' leases need ") +
                                                first_release(extended_messages_format) +
                                                " on all members; upgrade " + names_of(old));
  const std::string value = pack_numbers(
      {stored_verifier(p.call.leases.front().verifier).value(), core_.options().cluster.value()});
  command_view command;
  command.kind = command_kind::live_open;
  command.value = value;
  command.time_to_live_ms = p.call.time_to_live_ms;
  submit_write(std::move(p), command);
}

// Ids are never reused, so the row cannot become another lease's before the entry is applied.
inline void lease_writes::close_or_revoke(pending&& p) {
  const lease_proof lease = p.call.leases.front();
  const bool closes = p.call.what == lease_call::action::close;
  const live_session_row* const row = map_.live().find(lease.id);
  if (!row && closes) return p.done({});
  if (!row)
    return p.done({failure(errc::session_expired, "lease " + std::to_string(lease.id) +
                                                      " was not revoked, because it has already ended")});
  if (closes && !row->is_verified_by(lease.verifier))
    return p.done({failure(errc::not_allowed,
                           "lease " + std::to_string(lease.id) +
                               " was not closed, because it was opened with another secret or role")});
  const std::string value = pack_numbers({lease.id});
  command_view command;
  command.kind = closes ? command_kind::live_end : command_kind::live_revoke;
  command.value = value;
  command.author = core_.options().self;
  submit_write(std::move(p), command);
}

inline void lease_writes::submit_write(pending&& p, command_view command) {
  command.timestamp = owner_.wall_time();
  auto operation = std::make_unique<write>(std::move(p.done));
  operation->command = encode(command);
  operation->deadline = p.deadline;
  operation->repeatable = command.kind != command_kind::live_open;
  operation->max_client_leases = p.call.max_leases;
  writes_.submit(*operation.release());
}

}  // namespace confman::detail
