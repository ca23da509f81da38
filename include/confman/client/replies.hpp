// How the compiled part of a client tells whoever waits for a call.
#pragma once

#include <future>
#include <memory>
#include <new>
#include <utility>

#include "confman/client/engine.hpp"
#include "confman/client/plan.hpp"

namespace confman::detail {

// A reply that functions can copy. It is told once, with `stopped` if the last copy goes without that.
template <class Result>
class shared_reply {
 public:
  explicit shared_reply(client_reply<Result>& reply) : owner_(std::make_shared<owner>(reply)) {}
  void operator()(failure error, Result result = {}) const {
    owner_->tell(std::move(error), std::move(result));
  }

 private:
  struct owner {
    explicit owner(client_reply<Result>& r) noexcept : reply(&r) {}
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
      if (auto* const told = std::exchange(reply, nullptr))
        told->complete(std::move(error), std::move(result));
    }
    client_reply<Result>* reply;
  };
  std::shared_ptr<owner> owner_;
};

// Runs a plan, and blocks until it has ended. The engine bounds the wait. It is taken by value, since the
// client may be destroyed meanwhile.
template <class Result>
// NOLINTNEXTLINE(performance-unnecessary-value-param)
[[nodiscard]] std::pair<failure, Result> wait_for(std::shared_ptr<client_engine> engine,
                                                  const client_plan<Result>& plan) {
  struct blocking final : client_reply<Result> {
    void complete(failure error, Result result) override {
      const std::unique_ptr<blocking> self(this);
      answer.set_value({std::move(error), std::move(result)});
    }
    std::promise<std::pair<failure, Result>> answer;
  };
  auto reply = std::make_unique<blocking>();
  auto told = reply->answer.get_future();
  plan.start(*engine, engine->next_number(), *reply.release());
  return told.get();
}

// make(engine, number, shared_reply<Result>) begins the call.
template <class Result, class Make>
[[nodiscard]] client_plan<Result> plan_by(Make make, bool has_effect = false) {
  return {
      [make = std::move(make)](client_door& door, std::uint64_t number, client_reply<Result>& reply) mutable {
        make(static_cast<client_engine&>(door), number, shared_reply<Result>(reply));
      },
      has_effect};
}

// What a call with one answer is made of.
struct single_request {
  call_kind kind;
  protocol::request_body body;
  std::string name;
  failure wrong{};  // it isn't sent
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
