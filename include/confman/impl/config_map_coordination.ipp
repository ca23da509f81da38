#pragma once

#include <chrono>
#include <memory>
#include <new>
#include <string>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/runtime/blocking_operation.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL live_session hold_live(std::weak_ptr<any_node> node, std::shared_ptr<live_claim> claim) {
  return live_session(std::make_shared<live_hold>(std::move(claim), [node = std::move(node)] {
    const std::shared_ptr<any_node> n = node.lock();
    if (!n) return;
    try {
      n->send_always(*new wake_letter());
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the queue looks at its next tick
    }
  }));
}

CONFMAN_DECL live_session opened_live(live_session session, live_claim& claim, std::error_code code,
                                      const apply_result& answer) {
  if (!code) {
    claim.opened(answer.revision, answer.previous_revision);
    return session;
  }
  session.close();
  return {};
}

CONFMAN_DECL result<prepared_write> prepare_revocation(const options& o, std::uint64_t live_session_id) {
  if (live_session_id == 0)
    return failure(errc::bad_option,
                   "0 is not a valid lease (live session) id: use the id that map_entry::owner() returns");
  const std::string value = pack_numbers({live_session_id});
  command_view command = command_by(o, command_kind::live_revoke);
  command.value = value;
  prepared_write write;
  write.command = encode(command);
  write.repeatable = true;
  return write;
}

}  // namespace detail

CONFMAN_DECL failure any_config_map::check_time_to_live(std::chrono::milliseconds time_to_live) const {
  const std::chrono::milliseconds least = 10 * options_.election_timeout, most(max_live_ttl_ms);
  if (time_to_live >= least && time_to_live <= most) return {};
  return {errc::bad_option,
          "a lease's time to live is " + std::to_string(time_to_live.count()) +
              " ms, which is out of range: choose " + std::to_string(least.count()) + " to " +
              std::to_string(most.count()) +
              " ms (the minimum is 10 election timeouts, so that leases survive a failover)"};
}

CONFMAN_DECL live_session any_config_map::open_live(std::chrono::milliseconds time_to_live,
                                                    std::error_code& error) {
  error = check_time_to_live(time_to_live).code;
  if (!error && !may_block()) error = errc::would_deadlock;
  if (error) return node_->count_refused_write(error), live_session();
  const auto claim = std::make_shared<detail::live_claim>(time_to_live);
  const live_session session = detail::hold_live(node_, claim);
  const auto operation = detail::make_blocking<detail::blocking_write>();
  operation->id = node_->next_operation();
  operation->live = claim;
  if (const std::error_code refused = node_->send(*operation)) {
    node_->count_refused_write(refused);
    operation->finish({refused, {}}, {});
  }
  const auto done = operation->wait_for(patience(), errc::outcome_unknown);
  error = done.error.code;
  return detail::opened_live(session, *claim, error, done.value);
}

}  // namespace confman
