// The client's compiled code builds its plans and completes its calls with these helpers.
#pragma once

#include <memory>
#include <new>
#include <utility>

#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/plan.hpp"
#include "confman/detail/node/blocking_operation.hpp"

namespace confman::detail {

// This copyable function finishes a completion once. If it is never called, the last copy reports `stopped`.
template <class Result>
class shared_reply {
 public:
  explicit shared_reply(completion<Result>& reply) : owner_(std::make_shared<owner>(reply)) {}
  void operator()(failure error, Result result = {}) const {
    owner_->tell(std::move(error), std::move(result));
  }

 private:
  struct owner {
    explicit owner(completion<Result>& r) noexcept : reply(&r) {}
    owner(const owner&) = delete;
    owner& operator=(const owner&) = delete;
    ~owner() {
      if (reply) tell(abandoned(), {});
    }
    static failure abandoned() {
      try {
        return {errc::stopped,
                "the client abandoned the call, probably because the client was destroyed or ran out of "
                "memory; if the call changes data, check whether it took effect before you retry"};
      } catch (const std::bad_alloc&) {
        return {errc::stopped, "out of memory"};  // This text is short enough to need no allocation.
      }
    }
    void tell(failure error, Result result) {
      if (auto* const told = std::exchange(reply, nullptr)) told->finish(std::move(error), std::move(result));
    }
    completion<Result>* reply;
  };
  std::shared_ptr<owner> owner_;
};

// Runs a plan and blocks until it completes, which the engine's deadline guarantees. The function shares
// ownership of the engine, because another thread may destroy the client meanwhile.
template <class Result>
// NOLINTNEXTLINE(performance-unnecessary-value-param)
[[nodiscard]] call_outcome<Result> wait_for(std::shared_ptr<client_engine> engine,
                                            const client_plan<Result>& plan) {
  const auto call = make_blocking<blocking_completion<completion<Result>>>();
  plan.start(*engine, engine->next_number(), *call);
  return call->wait();
}

// make(engine, number, shared_reply<Result>) begins the call.
template <class Result, class Make>
[[nodiscard]] client_plan<Result> plan_by(Make make, bool has_effect = false) {
  return {[make = std::move(make)](client_dispatcher& dispatcher, std::uint64_t number,
                                   completion<Result>& reply) mutable {
            make(static_cast<client_engine&>(dispatcher), number, shared_reply<Result>(reply));
          },
          has_effect};
}

// This struct describes a call that has a single response.
struct single_request {
  call_kind kind;
  protocol::request_body body;
  std::string name;
  failure wrong{};  // With this error, the call fails without being sent.
  std::size_t bytes = 0;
  which_member target{};
};

// convert(Answer&, failure& error) gives the Result. After most errors the Answer is an empty one.
template <class Result, class Answer, class Convert>
[[nodiscard]] client_plan<Result> plan_single(single_request what, Convert convert) {
  const bool has_effect = call_record{what.kind}.has_effect() || what.kind == call_kind::snapshot;
  return plan_by<Result>(
      [what = std::move(what), convert](client_engine& engine, std::uint64_t number,
                                        const shared_reply<Result>& reply) mutable {
        auto call = std::make_shared<single_call>(
            what.kind, std::move(what.body), what.name, [reply, convert](protocol::answer&& answer) {
              Answer none{};
              Answer* const body = std::get_if<Answer>(&answer.body);
              Result result = convert(body ? *body : none, answer.error);
              reply(std::move(answer.error), std::move(result));
            });
        call->bytes = what.bytes;
        call->target = what.target;
        engine.submit(number, std::move(call), what.wrong);
      },
      has_effect);
}

[[nodiscard]] inline protocol::freshness freshness_of(consistency asked) noexcept {
  using level = protocol::freshness::level;
  if (!asked.wait_for) return {level::local, {}};
  return {*asked.wait_for == read_mode::read_index ? level::linearizable : level::at_least, asked.token};
}
[[nodiscard]] inline call_kind kind_of(consistency asked) noexcept {
  return asked.wait_for == read_mode::read_index ? call_kind::read : call_kind::local_read;
}

[[nodiscard]] inline client_plan<std::optional<map_entry>> plan_entry(single_request what) {
  return plan_single<std::optional<map_entry>, protocol::value_answer>(
      std::move(what), [](protocol::value_answer& found, const failure&) {
        return found.entry ? std::optional(std::move(found.entry)) : std::nullopt;
      });
}

}  // namespace confman::detail
