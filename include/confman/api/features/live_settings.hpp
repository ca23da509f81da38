// This header declares the functions of a map that attach and write typed settings.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/api/node/client_session.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/features/config_map_parts.hpp"
#include "confman/detail/features/config_map_settings.hpp"
#include "confman/options.hpp"

namespace confman {

template <class T>
class setting;  // Include confman/setting.hpp to use it.

namespace detail {

template <class T>
class setting_writer;

// A setting_write holds a planned write. change(std::optional<std::string_view>) returns a result<edit>. It
// is never called if `refused` holds an error.
template <class Change>
struct setting_write {
  std::string key;
  failure refused;
  Change change;
};

}  // namespace detail

// This is a base class of any_config_map that attaches and writes typed settings. You can write a setting
// only if its `settings` object is attached to this map. A write stores human-readable text, and preserves
// the fields of a document that this program does not know. The setting takes the new value shortly after the
// write completes: on this member, no later than the end of the next wait_until_ready() or async_ready().
// Environment variables and overrides still take precedence.
//
// Cancellation: `terminal` and `partial` complete a write with operation_aborted, but it may still be
// applied. Threads: Any thread may call these functions. Lifetime: The setting may be destroyed before the
// operation completes.
template <class Map>
class live_settings {
 public:
  // --- settings ---

  // Binds the settings in `which` (confman/setting.hpp) to the keys below the prefix `below`. With "/prod/",
  // the setting "/billing/timeout" reads the key "/prod/billing/timeout". You may call it before the map
  // runs.
  //
  // All settings receive their values together when this member has caught up, before async_ready() completes
  // or wait_until_ready() returns. If catching up takes longer than options.request_timeout, they take any
  // newer values from this member's last snapshot. That timer keeps the application's executor busy.
  // Afterwards one watch keeps all settings current, and their subscribers run where the map's callbacks run.
  // on_event receives bad_value once for each rejected value, and for conflicting declarations. The settings
  // may be destroyed before the map. If they outlive it, they keep their values.
  // Errors: bad_option (`below` is not a valid prefix that begins and ends with '/', or `which` is already
  // attached), process_forked.
  [[nodiscard]] failure attach(settings& which, std::string_view below = "/") {
    return self().attach_settings(which, below);
  }

  // --- writes of settings ---

  // Signature of the asynchronous forms: void(std::error_code, write_result).
  // Errors: Those of any_config_map::async_update(), bad_value (the setting's rules reject the value, or T's
  // serialize() throws), and bad_option (the setting is not attached to this map). A blocking form without
  // `error` throws failure_exception, which includes a message.

  // Sets a setting to `value` on all members. An old list element without a clear match in `value` is
  // replaced, together with its fields that this program does not know.
  template <class T, class CompletionToken>
  auto async_put(const setting<T>& which, std::type_identity_t<T> value, CompletionToken&& token) {
    return begin_write(plan_put(which, value), std::forward<CompletionToken>(token));
  }
  // Sets a setting to `value` on all members, and blocks until the write completes.
  template <class T>
  apply_result put(const setting<T>& which, std::type_identity_t<T> value, std::error_code& error) {
    return with_error_code(error, [&](failure& why) { return write_now(plan_put(which, value), why); });
  }
  template <class T>
  apply_result put(const setting<T>& which, std::type_identity_t<T> value) {
    return detail::or_throw([&](failure& why) { return write_now(plan_put(which, value), why); });
  }

  // Updates a setting based on its current value. change(T&) receives the value of the key, or the default,
  // and modifies it. Unchanged fields of a document are not written, so they keep their defaults. `change`
  // may be called many times, must have no side effects, and must not throw. If the stored value is
  // unreadable or rejected, the update fails with bad_value without calling `change`.
  // Unknown fields stay with their list element. If that element cannot be identified in the result, for
  // example after a rename, the update writes nothing and fails with bad_value.
  template <class T, class Change, class CompletionToken>
  auto async_update(const setting<T>& which, Change change, CompletionToken&& token) {
    return begin_write(plan_update(which, std::move(change)), std::forward<CompletionToken>(token));
  }
  // Updates a setting based on its current value, and blocks until the write completes. `change` runs on the
  // calling thread. It may be called many times, and it may throw.
  template <class T, class Change>
  apply_result update(const setting<T>& which, Change change, std::error_code& error) {
    return with_error_code(
        error, [&](failure& why) { return write_now(plan_update(which, std::move(change)), why); });
  }
  template <class T, class Change>
  apply_result update(const setting<T>& which, Change change) {
    return detail::or_throw(
        [&](failure& why) { return write_now(plan_update(which, std::move(change)), why); });
  }

 protected:
  live_settings() = default;
  ~live_settings() = default;

 private:
  [[nodiscard]] Map& self() noexcept { return static_cast<Map&>(*this); }

  template <class T, class Change>
  [[nodiscard]] detail::setting_write<Change> plan(const setting<T>& which, failure refused, Change change) {
    result<std::string> key = failure(errc::process_forked);
    if (!self().node_->forked()) key = self().settings_->key_of(which.value());
    if (!key) return {"/", key.error(), std::move(change)};
    return {*std::move(key), std::move(refused), std::move(change)};
  }
  template <class T>
  [[nodiscard]] auto plan_put(const setting<T>& which, const T& value) {
    detail::setting_writer<T> writer(which.value());
    result<std::string> text = writer.text(value);
    failure refused = text ? failure() : text.error();
    return plan(which, std::move(refused),
                [writer = std::move(writer), text = text ? *std::move(text) : std::string()](
                    std::optional<std::string_view> now) { return result<edit>(writer.put(now, text)); });
  }
  template <class T, class Change>
  [[nodiscard]] auto plan_update(const setting<T>& which, Change&& change) {
    return plan(which, {},
                [writer = detail::setting_writer<T>(which.value()), own = std::forward<Change>(change)](
                    std::optional<std::string_view> now) mutable { return writer.update(now, own); });
  }

  template <class Change, class CompletionToken>
  auto begin_write(detail::setting_write<Change> write, CompletionToken&& token);
  template <class Change>
  apply_result write_now(detail::setting_write<Change> write, failure& why);
  template <class Run>
  static apply_result with_error_code(std::error_code& error, Run&& run) {
    failure why;
    const apply_result done = run(why);
    error = why.code;
    return done;
  }
};

template <class Map>
template <class Change, class CompletionToken>
auto live_settings<Map>::begin_write(detail::setting_write<Change> write, CompletionToken&& token) {
  Map& map = self();
  struct early_refusal {
    failure why;
    bool is_certain;  // It is false while the refusal may stem from a stale local value; see edit::keep().
  };
  const auto refused = std::make_shared<early_refusal>(early_refusal{{}, static_cast<bool>(write.refused)});
  const std::string key = std::move(write.key);
  auto change = [refused, own = std::move(write)](std::optional<std::string_view> now) mutable {
    result<edit> next = own.refused ? result<edit>(own.refused) : own.change(now);
    refused->why = next ? failure() : next.error();
    if (next) return *std::move(next);
    return std::exchange(refused->is_certain, true) ? edit::put({}) : edit::keep();
  };
  const detail::map_update_store store{
      map.options_.self, map.options_.max_value_bytes, {refused, &refused->why}};
  const std::shared_ptr<detail::any_node>& node = map.node_that_calls();
  return detail::start_update(store, node, key, std::move(change), map.options_.request_timeout,
                              node->executor(), std::forward<CompletionToken>(token));
}

template <class Map>
template <class Change>
apply_result live_settings<Map>::write_now(detail::setting_write<Change> write, failure& why) {
  if (write.refused) return why = std::move(write.refused), apply_result();
  std::error_code code;
  const apply_result done = self().update(
      write.key,
      [&](std::optional<std::string_view> now) {
        result<edit> next = write.change(now);
        why = next ? failure() : next.error();
        return next ? *std::move(next) : edit::keep();
      },
      code);
  if (code) why = detail::explain_update(write.key, code);
  return why ? apply_result() : done;
}

}  // namespace confman
