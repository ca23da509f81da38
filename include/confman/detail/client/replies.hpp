// The client's compiled code builds its plans and completes its calls with these helpers.
#pragma once

#include <memory>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/plan.hpp"
#include "confman/detail/node/blocking_operation.hpp"

namespace confman::detail {

// This function finishes a completion once. If it is never called, its destructor reports `stopped`.
template <class Result>
class owned_reply {
 public:
  explicit owned_reply(completion<Result>& reply) noexcept : reply_(&reply) {}
  owned_reply(owned_reply&& other) noexcept : reply_(std::exchange(other.reply_, nullptr)) {}
  ~owned_reply() {
    if (reply_) (*this)(abandoned());
  }
  void operator()(failure error, Result result = {}) {
    if (auto* const told = std::exchange(reply_, nullptr)) told->finish(std::move(error), std::move(result));
  }

 private:
  static failure abandoned() {
    try {
      return {errc::stopped,
              "the client abandoned the call, probably because the client was destroyed or ran out of "
              "memory; if the call changes data, check whether it took effect before you retry"};
    } catch (const std::bad_alloc&) {
      return {errc::stopped, "out of memory"};  // This text is short enough to need no allocation.
    }
  }

  completion<Result>* reply_;
};

// Runs a plan and blocks until it completes, which the call's deadline guarantees. The function shares
// ownership of the engine, because another thread may destroy the client meanwhile.
template <class Result>
// NOLINTNEXTLINE(performance-unnecessary-value-param)
[[nodiscard]] call_outcome<Result> wait_for(std::shared_ptr<client_engine> engine,
                                            const client_plan<Result>& plan) {
  const auto call = make_blocking<blocking_completion<completion<Result>>>();
  plan.start(*engine, engine->next_number(), *call);
  return call->wait();
}

template <class Result>
[[nodiscard]] Result blocking(const std::shared_ptr<client_engine>& engine, const client_plan<Result>& plan,
                              error_out error) {
  call_outcome<Result> outcome = wait_for(engine, plan);
  error.set(std::move(outcome.error));
  return std::move(outcome.value);
}

template <class Result>
[[nodiscard]] result<Result> blocking(const std::shared_ptr<client_engine>& engine,
                                      const client_plan<Result>& plan) {
  call_outcome<Result> outcome = wait_for(engine, plan);
  if (outcome.error) return std::move(outcome.error);
  return std::move(outcome.value);
}

// make(engine, number, owned_reply<Result>) begins the call.
template <class Result, class Make>
[[nodiscard]] client_plan<Result> plan_by(Make make, bool has_effect = false) {
  return {[make = std::move(make)](client_dispatcher& dispatcher, std::uint64_t number,
                                   completion<Result>& reply) mutable {
            make(static_cast<client_engine&>(dispatcher), number, owned_reply<Result>(reply));
          },
          has_effect};
}

// This struct describes a call that has a single response.
struct single_request {
  call_kind kind;
  protocol::request_body body;
  std::string name{};  // See client_call::name().
  failure wrong{};     // With this error, the call fails without being sent.
  which_member target{};
  bool expects_lock = false;
  bool of_config = false;  // The call reads the config space, whatever the options say.
};

// convert(Answer&, failure& error) gives the Result. After most errors the Answer is an empty one.
template <class Result, class Answer, class Convert>
class converting_call final : public client_call {
 public:
  converting_call(single_request& asked, Convert convert, owned_reply<Result> reply)
      : client_call(asked.kind, std::move(asked.body), std::move(asked.name)),
        convert_(convert),
        reply_(std::move(reply)) {
    target = std::move(asked.target);
    expects_lock = asked.expects_lock;
  }

  void take(client_core& core, protocol::answer&& answer, client_time) override {
    core.finish(*this);
    complete(std::get_if<Answer>(&answer.body), std::move(answer.error));
  }
  void fail(client_core&, failure why) override { complete(nullptr, std::move(why)); }

 private:
  void complete(Answer* body, failure error) {
    Answer none{};
    Result result = convert_(body ? *body : none, error);
    reply_(std::move(error), std::move(result));
  }

  const Convert convert_;
  owned_reply<Result> reply_;
};

template <class Result, class Answer, class Convert>
[[nodiscard]] client_plan<Result> plan_single(single_request what, Convert convert) {
  const bool has_effect = call_record{what.kind}.has_effect() || what.kind == call_kind::snapshot;
  return plan_by<Result>(
      [what = std::move(what), convert](client_engine& engine, std::uint64_t number,
                                        owned_reply<Result> reply) mutable {
        auto call =
            std::make_shared<converting_call<Result, Answer, Convert>>(what, convert, std::move(reply));
        engine.submit(number, std::move(call), std::move(what.wrong));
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
