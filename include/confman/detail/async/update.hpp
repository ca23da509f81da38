// These loops implement update() for maps, clients and partitioned maps. They read the key, ask the user's
// function for an edit, write it with a compare-exchange, and retry if another writer was faster.
//
// A store with a replica reads that first, because the compare-exchange detects a stale value. Only an edit
// that keeps the key writes nothing, so it needs a linearizable read to confirm what the function has seen.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"

#include <asio/compose.hpp>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/api/map/command.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/completion.hpp"
#include "confman/edit.hpp"

namespace confman::detail {

// Returns the error message for a blocking update that has failed with `code`.
[[nodiscard]] CONFMAN_DECL failure explain_update(std::string_view key, std::error_code code);

// This struct holds the user's edit, and the revision of the value that it was made for.
struct planned_update {
  std::uint64_t seen = 0;  // It is 0 if the key did not exist.
  edit wanted = edit::keep();

  template <class Change>
  [[nodiscard]] static planned_update make(const std::optional<map_entry>& now, Change& change) {
    return {now ? now->modify_revision() : 0,
            std::invoke(change, now ? std::optional<std::string_view>(now->value()) : std::nullopt)};
  }
  [[nodiscard]] bool keeps() const noexcept { return wanted.what() == edit::action::keep; }
  [[nodiscard]] command_kind kind() const noexcept {
    return wanted.what() == edit::action::put ? command_kind::compare_exchange : command_kind::compare_erase;
  }
  // Returns the result of an update that keeps the key.
  template <class Result>
  [[nodiscard]] Result kept() const noexcept {
    Result result;
    result.previous_revision = seen;
    result.existed = seen != 0;
    return result;
  }
};

// read(bool linearizable) returns a call_outcome<std::optional<map_entry>>, and write(const planned_update&)
// returns a call_outcome<Result>. After `limit`, a conflict ends the update with compare_failed.
template <class Result, class Change, class Read, class Write>
[[nodiscard]] call_outcome<Result> run_update(bool has_replica, std::chrono::milliseconds limit,
                                              Change& change, Read read, Write write) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  for (bool confirmed = !has_replica;;) {
    auto now = read(confirmed);
    if (now.error) return {std::move(now.error)};
    const auto plan = planned_update::make(std::exchange(now.value, std::nullopt), change);
    if (!plan.keeps()) {
      call_outcome<Result> done = write(plan);
      if (done.error.code != errc::compare_failed || std::chrono::steady_clock::now() > deadline) return done;
      confirmed = !has_replica;
    } else if (std::exchange(confirmed, true)) {
      return {{}, plan.template kept<Result>()};
    }
  }
}

// asio::async_compose() runs these steps on the final handler's executor. A `Store` provides:
// - target_type, the node or engine, and result_type;
// - has_replica, which is true if the target is an any_node;
// - read(target, key, handler), which starts a linearizable read;
// - write(target, key, planned_update, handler), which starts the write.
// The handler contains the store and the key, so both functions must be done with them before they move it.
template <class Store, class Change>
struct update_steps {
  using target_pointer = std::shared_ptr<typename Store::target_type>;

  Store store;
  target_pointer first;  // It keeps the target alive until the start, which a token may defer.
  std::string key;
  Change change;
  std::chrono::milliseconds limit;
  std::weak_ptr<typename Store::target_type> target = first;  // The target owns the running operation.
  std::chrono::steady_clock::time_point deadline{};

  // The update starts. With a replica it first posts itself, so that `change` never runs inline.
  template <class Self>
  void operator()(Self& self) {
    const target_pointer to = std::exchange(first, nullptr);
    if (!to) return attempt(self);
    self.reset_cancellation_state(asio::enable_partial_cancellation());
    deadline = std::chrono::steady_clock::now() + limit;
    if constexpr (Store::has_replica)
      asio::post(to->executor(), std::move(self));
    else
      store.read(to, key, self);
  }
  // The linearizable read has completed.
  template <class Self>
  void operator()(Self& self, std::error_code code, const std::optional<map_entry>& now) {
    const target_pointer to = target.lock();
    if (!code) code = interruption(self, to);
    if (code) return self.complete(code, {});
    const auto plan = planned_update::make(now, change);
    if (plan.keeps()) return self.complete({}, plan.template kept<typename Store::result_type>());
    store.write(to, key, plan, self);
  }
  // The write has completed.
  template <class Self>
  void operator()(Self& self, std::error_code code, const typename Store::result_type& done) {
    if (code != errc::compare_failed || std::chrono::steady_clock::now() > deadline)
      return self.complete(code, done);
    attempt(self);
  }

  template <class Self>
  void attempt(Self& self) {
    const target_pointer to = target.lock();
    if constexpr (Store::has_replica) {
      if (const std::error_code invalid = validate_key(key).code) {
        if (to) to->count_refused_write(invalid);
        return self.complete(invalid, {});
      }
    }
    if (const std::error_code code = interruption(self, to)) return self.complete(code, {});
    if constexpr (Store::has_replica) {
      const auto plan = planned_update::make(to->map().get(key), change);
      if (!plan.keeps()) return store.write(to, key, plan, self);
    }
    store.read(to, key, self);
  }
  template <class Self>
  [[nodiscard]] static std::error_code interruption(Self& self, const target_pointer& to) {
    if (!to) return errc::stopped;
    if (self.get_cancellation_state().cancelled() == asio::cancellation_type::none) return {};
    return asio::error::operation_aborted;
  }
};

template <class Store, class Change, class CompletionToken>
auto start_update(Store store, std::shared_ptr<typename Store::target_type> target, std::string_view key,
                  Change change, std::chrono::milliseconds limit, const asio::any_io_executor& executor,
                  CompletionToken&& token) {
  return asio::async_compose<CompletionToken, call_signature<typename Store::result_type>>(
      update_steps<Store, Change>{std::move(store), std::move(target), std::string(key), std::move(change),
                                  limit},
      token, executor);
}

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/update.ipp"
#endif
