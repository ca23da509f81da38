// This header declares the functions of a map that attach and write typed settings.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/api/group/consistency.hpp"
#include "confman/api/node/client_session.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/config_map/config_map_parts.hpp"
#include "confman/detail/config_map/config_map_settings.hpp"
#include "confman/detail/config_map/setting_update.hpp"
#include "confman/options.hpp"

namespace confman {

template <class T>
class setting;  // Include confman/setting.hpp to use it.

namespace detail {

template <class T>
class setting_writer;

// A setting_write holds a planned write. `change` has the signature of setting_update::change_function.
template <class Change>
struct setting_write {
  std::shared_ptr<setting_update> update;
  Change change;

  [[nodiscard]] edit operator()(std::optional<std::string_view> now) {
    return update->plan(now, std::ref(change));
  }
};

}  // namespace detail

// This is a base class of any_config_map that attaches and writes typed settings. You can write a setting
// only if its `settings` object is attached to this map. A write stores human-readable text, and preserves
// the fields of a document that this program does not know. The setting takes the new value shortly after the
// write completes: on this member, no later than the end of the next wait_until_ready() or async_ready().
// Environment variables and overrides still take precedence.
//
// If a struct is stored in the keys below its key, as after a file import, a write changes those keys in one
// transaction. Otherwise it writes the setting's own key.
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
  // newer values that this member has stored. That timer keeps the application's executor busy.
  // Afterwards a thread of the map keeps all settings current, and their callbacks run where the map's
  // callbacks run; see setting::follow(). on_event receives bad_value once for each problem that
  // settings::problems() lists. The settings may be destroyed before the map. If they outlive it, they keep
  // their values.
  // Errors: bad_option (`below` is not a valid prefix that begins and ends with '/', or `which` is already
  // attached), process_forked.
  [[nodiscard]] failure attach(settings& which, std::string_view below = "/") {
    return self().attach_settings(which, below);
  }

  // --- writes of settings ---

  // Signature of the asynchronous forms: void(std::error_code, write_result).
  // Errors: Those of any_config_map::async_update(), bad_value (the setting's rules reject the value, or T's
  // serialize() throws), and bad_option (the setting is not attached to this map). A blocking form without
  // `error` throws failure_exception. That and a `failure` include a message.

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
  apply_result put(const setting<T>& which, std::type_identity_t<T> value, failure& error) {
    error = {};
    return write_now(plan_put(which, value), error);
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
  apply_result update(const setting<T>& which, Change change, failure& error) {
    error = {};
    return write_now(plan_update(which, std::move(change)), error);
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
  [[nodiscard]] detail::setting_write<Change> plan(const setting<T>& which, bool whole,
                                                   const failure& refused, Change change) {
    result<std::string> key = failure(errc::process_forked);
    if (!self().node_->forked()) key = self().settings_->key_of(which.value());
    return {std::make_shared<detail::setting_update>(*self().map_, which.value(), key, whole, refused),
            std::move(change)};
  }
  template <class T>
  [[nodiscard]] auto plan_put(const setting<T>& which, const T& value) {
    detail::setting_writer<T> writer(which.value());
    result<std::string> text = writer.text(value);
    const failure refused = text ? failure() : text.error();
    return plan(which, true, refused,
                [writer = std::move(writer), text = text ? *std::move(text) : std::string()](
                    std::optional<std::string_view> now, const std::shared_ptr<const detail::pinnable>&) {
                  return result<edit>(writer.put(now, text));
                });
  }
  template <class T, class Change>
  [[nodiscard]] auto plan_update(const setting<T>& which, Change&& change) {
    return plan(which, false, {},
                [writer = detail::setting_writer<T>(which.value()), own = std::forward<Change>(change)](
                    std::optional<std::string_view> now,
                    const std::shared_ptr<const detail::pinnable>& from_keys) mutable {
                  return writer.update(now, own, from_keys);
                });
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
  const detail::setting_update_store store{{map.options_.self, map.options_.max_value_bytes}, write.update};
  const std::shared_ptr<detail::any_node>& node = map.node_that_calls();
  return detail::start_update(store, node, store.update->key(), std::move(write),
                              map.options_.request_timeout, node->executor(),
                              std::forward<CompletionToken>(token));
}

template <class Map>
template <class Change>
apply_result live_settings<Map>::write_now(detail::setting_write<Change> write, failure& why) {
  Map& map = self();
  const detail::setting_update& update = *write.update;
  if (update.refusal()) return why = update.refusal(), apply_result();
  const auto done = detail::run_update<apply_result>(
      true, map.options_.request_timeout, write,
      [&](bool confirmed) {
        detail::call_outcome<std::optional<map_entry>> now;
        now.value = map.get(update.key(), confirmed ? linearizable : local, now.error.code);
        return now;
      },
      [&](const detail::planned_update& planned) -> detail::call_outcome<apply_result> {
        if (update.refusal()) return {update.refusal()};
        return map.run_blocking(update.prepare(map.options_, planned));
      });
  if (!done.error) return done.value;
  why = done.error.code == update.refusal().code ? update.refusal()
                                                 : detail::explain_update(update.key(), done.error.code);
  return {};
}

}  // namespace confman
