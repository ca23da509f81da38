// The functions of a map that concern settings.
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
class setting;  // confman/setting.hpp, which a file that has one includes

namespace detail {

template <class T>
class setting_writer;

// A write of a setting: its key, and change(std::optional<std::string_view>) -> result<edit>, which is never
// called if the write is refused at once.
template <class Change>
struct setting_write {
  std::string key;
  failure refused;
  Change change;
};

}  // namespace detail

// Part of any_config_map. The functions that write take a setting that follows this map: its `settings` are
// attached. They write text that people can read and change, and what the program doesn't know of a document
// they leave as it is. Settings have the new value a moment after the call has ended, on this member at the
// latest when a further wait_until_ready() or async_ready() ends. The environment and overrides still win.
//
// Cancellation (terminal, partial): operation_aborted; the write may still happen. Threads: any. Lifetime:
// the setting may be destroyed before the operation ends.
template <class Map>
class live_settings {
 public:
  // --- settings ---

  // Has `which` (confman/setting.hpp) follow the keys below the directory `below`: with "/prod/" the setting
  // "/billing/timeout" is the key "/prod/billing/timeout". At any time, also before the map runs.
  // All its settings get their values at once when this member has caught up: async_ready() completes after
  // that, and wait_until_ready() returns. If that takes longer than options.request_timeout, they get
  // from this member's last snapshot what is newer than the values that they have; the host's executor is
  // kept busy for that time. Then they follow each change, through one watch for all. Functions that follow a
  // setting are called where the map's callbacks run. on_event is told once of each value that is refused,
  // and of declarations that contradict each other (bad_value). Settings keep their values when the map is
  // destroyed, and may be destroyed before. Errors: bad_option (`below` isn't a directory, or `which` follows
  // a map already); process_forked.
  [[nodiscard]] failure attach(settings& which, std::string_view below = "/") {
    return self().attach_settings(which, below);
  }

  // --- writes of settings ---

  // Signature of the asynchronous ones: void(std::error_code, write_result). Errors: those of async_update();
  // bad_value: the setting's rules refuse the value, or what T's serialize() throws; bad_option: the setting
  // doesn't follow this map. The blocking ones without `error` throw failure_exception, which says more.

  // Gives a setting a value on all members. A list element that the new value doesn't clearly continue is
  // replaced, together with its fields that this program doesn't know.
  template <class T, class CompletionToken>
  auto async_put(const setting<T>& which, std::type_identity_t<T> value, CompletionToken&& token) {
    return begin_write(plan_put(which, value), std::forward<CompletionToken>(token));
  }
  template <class T>
  apply_result put(const setting<T>& which, std::type_identity_t<T> value, std::error_code& error) {
    return with_error_code(error, [&](failure& why) { return write_now(plan_put(which, value), why); });
  }
  template <class T>
  apply_result put(const setting<T>& which, std::type_identity_t<T> value) {
    return detail::or_throw([&](failure& why) { return write_now(plan_put(which, value), why); });
  }

  // Changes a setting by what it has: change(T&) gets the value that its key holds, or the default. Fields of
  // a document that stay as they are aren't written, so that they keep their defaults. What holds for the
  // function of async_update() holds for this one: it may be called often, and must have no other effect and
  // not throw. If the key holds what can't be read or is refused, it isn't called: bad_value.
  // Fields that this program doesn't know stay on their list element. If the result doesn't show which
  // element that is, for example after a rename, the call writes nothing and fails with bad_value.
  template <class T, class Change, class CompletionToken>
  auto async_update(const setting<T>& which, Change change, CompletionToken&& token) {
    return begin_write(plan_update(which, std::move(change)), std::forward<CompletionToken>(token));
  }
  // The same, blocking: `change` runs on this thread, and may throw.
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
    bool is_certain;  // or it may be about what was replaced long ago, elsewhere: see edit::keep()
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
