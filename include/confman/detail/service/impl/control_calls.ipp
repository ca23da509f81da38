// This handler passes a client's request about catalogs, the fleet or rollouts to the member's control.
#pragma once

#include <utility>
#include <variant>

#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

CONFMAN_DECL void handle(const request_context& o, protocol::control_call&& r) {
  result<control::request> asked = control::decode_request(r.bytes);
  if (!asked) return o.refuse(asked.error());
  const result<call_pointer> waits = o.begin_call();
  if (!waits) return o.refuse(waits.error());
  if (o.client.rights().administer) {
    if (std::holds_alternative<control::upgrade>(*asked))
      report_administration(o.client, "raise the cluster's format");
    if (const auto* const purge = std::get_if<control::purge_history>(&*asked))
      report_administration(o.client, "purge the history of " + detail::quoted(purge->key));
  }
  const auto reply = [waiting = *waits](const result<control::answer>& got) {
    waiting->finish([&] {
      if (got) return waiting->answer({}, protocol::control_answer{control::encode(*got)});
      // The client repeats the request until the member has heard from the fleet, which deserves no warning.
      if (got.error().code == errc::busy) return waiting->answer(got.error(), {});
      waiting->client->refuse(waiting->id, got.error());
    });
  };
  o.client.home.control->handle(*std::move(asked), o.client.rights(), reply);
}

}  // namespace confman::detail::service
