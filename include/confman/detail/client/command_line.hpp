// The command line and the C API use these functions of a client, which are not public.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "confman/client.hpp"
#include "confman/detail/client/client_locks.hpp"
#include "confman/detail/client/replies.hpp"
#include "confman/detail/control/answer_to.hpp"
#include "confman/partitioned_client.hpp"

namespace confman::detail {

struct command_line {
  static call_outcome<full_status> status(client& through, const std::string& address,
                                          std::optional<std::uint64_t> hash_at) {
    return wait_for(through.engine_, plan_full_status(address, hash_at));
  }
  // Returns one host's view of a partitioned cluster. It needs no leader.
  static call_outcome<partitioned_status> hosts(client& through, which_member of = {}) {
    return wait_for(through.engine_, plan_hosts_status(std::move(of)));
  }
  // Asks any host for the change, and returns as soon as the shard map has it. Only a recovery fills in the
  // report. If the response is lost, the error is outcome_unknown. Further errors: those of shard_operation.
  static call_outcome<host_recovery_report> change_hosts(client& through, shard_change change) {
    return wait_for(through.engine_, plan_change_hosts(std::move(change)));
  }
  // Works like client::list_pages(), and also passes the versions after which a watch of partitioned keys
  // misses nothing.
  static failure list_pages(client& through, const list_options& what, const page_function& on_page) {
    return list_in_pages(through.engine_, what, on_page);
  }

  // Works like client::revert(), but see protocol::revert::start_after. The cluster must be upgraded.
  static call_outcome<transaction> revert_page(client& through, std::string_view what, std::uint64_t to,
                                               std::string start_after) {
    return wait_for(through.engine_, plan_revert(what, to, std::move(start_after)));
  }

  // Works like client::holder(). Before it blocks, it passes the call's number to on_start(), which must not
  // throw.
  template <class OnStart>
  static call_outcome<std::optional<map_entry>> holder(client& through, std::string_view key,
                                                       OnStart on_start) {
    const auto call = make_blocking<blocking_completion<completion<std::optional<map_entry>>>>();
    const std::uint64_t number = through.engine_->next_number();
    plan_holder(key).start(*through.engine_, number, *call);
    on_start(number);
    return call->wait();
  }
  // Fails that call with operation_aborted, unless it has ended.
  static void cancel(client& through, std::uint64_t number) noexcept { through.engine_->cancel(number); }

  // Fails the calls that other threads wait in, and all later ones. Call it at most once.
  static void close(client& through) { through.engine_->close(); }

  // Call this before the client's first call. on_problem() gets what the library reports about leases.
  static void follow_announcements(client& through,
                                   std::function<void(const std::string&, const announcement_news&)> on_news,
                                   std::function<void(const failure&)> on_problem) {
    through.engine_->core()->on_announcement = std::move(on_news);
    through.locks_->also_report_to(std::move(on_problem));
  }

  // Makes members skip checks of this client's writes. Call this before the client's first call. With `all`,
  // the member also records in each write's note that it was forced.
  static void skip_checks(client& through, control::skipped_checks skipped) {
    through.engine_->core()->skipped = skipped;
  }

  // Sends a request of control/messages.hpp, and blocks until it is answered. The client retries it on other
  // members. Errors: those of the request and of every client call; format_unsupported if the member runs a
  // release before 0.3.
  template <class Request>
  static result<typename Request::answer> ask(client& through, Request asked) {
    return control::answer_to<Request>(ask_any(through, control::request(std::move(asked))));
  }
  static result<control::answer> ask_any(client& through, const control::request& asked,
                                         bool needs_leader = true) {
    call_outcome<control_reply> got =
        wait_for(through.engine_, plan_control(control::encode(asked), changes_cluster(asked), needs_leader));
    if (got.error) return std::move(got.error);
    result<control::answer> answer = control::decode_answer(got.value.encoded);
    // The other changes also report success if an earlier attempt has done their work.
    if (answer && got.value.resent && std::holds_alternative<control::forget_catalogs>(asked))
      if (const auto* const done = std::get_if<control::done>(&*answer); done && done->revision == 0)
        return failure(errc::outcome_unknown,
                       "no such catalog is stored now, but an earlier attempt that got no answer may have "
                       "erased it: see `confman settings catalogs`");
    return answer;
  }
  // Opens the connections and the session that a write would wait for, and turns to the leader if it is at
  // one of the client's addresses. Returns the serving member's welcome. Errors: those of status(), and
  // wrong_cluster if the addresses belong to several clusters.
  static call_outcome<protocol::welcome> prepare_write(client& through) {
    through.engine_->post([core = through.engine_->core()] { core->dial_given(); });
    return wait_for(through.engine_,
                    plan_single<protocol::welcome, protocol::welcome>(
                        {call_kind::local_read, protocol::hello{}, words_for("call", "status")},
                        [](const protocol::welcome& told, const failure&) { return told; }));
  }
  // Sends requests that change nothing, in order and without waiting in between, and then calls is_needed().
  // If that throws or returns false, it does not wait, and the answers are discarded.
  static std::vector<result<control::answer>> ask_all(client& through,
                                                      const std::vector<control::request>& requests,
                                                      const std::function<bool()>& is_needed) {
    using waiting = blocking_completion<completion<control_reply>>;
    std::vector<decltype(make_blocking<waiting>())> calls;
    for (const control::request& one : requests)
      plan_control(control::encode(one), false, true)
          .start(*through.engine_, through.engine_->next_number(),
                 *calls.emplace_back(make_blocking<waiting>()));
    if (!is_needed()) return {};
    std::vector<result<control::answer>> answers;
    for (const auto& call : calls) {
      call_outcome<control_reply> got = call->wait();
      answers.push_back(got.error ? result<control::answer>(got.error)
                                  : control::decode_answer(got.value.encoded));
    }
    return answers;
  }

 private:
  static bool changes_cluster(const control::request& asked) noexcept {
    if (const auto* const start = std::get_if<control::start_rollout>(&asked))
      return !start->planned.trial_only;
    return std::holds_alternative<control::add_catalog>(asked) ||
           std::holds_alternative<control::forget_catalogs>(asked) ||
           std::holds_alternative<control::end_rollout>(asked) ||
           std::holds_alternative<control::upgrade>(asked) ||
           std::holds_alternative<control::purge_history>(asked);
  }
};

}  // namespace confman::detail
