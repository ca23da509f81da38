// Translates between a scope and its map: keys on the way in, and the results of operations on the way out.
#pragma once

#include <asio/associator.hpp>
#include <asio/async_result.hpp>
#include <cstddef>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/api/map/watch_options.hpp"
#include "confman/config.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// Calls a handler or a watch's callback with change(answer). The associator below forwards the function's
// executor, allocator and cancellation slot.
template <class Function, class Change>
struct changing_function {
  Function function;
  Change change;

  template <class Answer>
  void operator()(std::error_code code, Answer&& answer) {
    std::move(function)(code, change(std::forward<Answer>(answer)));
  }
  template <class Answer>
  void operator()(const Answer& answer) {
    function(change(answer));
  }
};

// A completion token that converts the Answer of the signature void(std::error_code, Answer).
template <class Token, class Change>
struct changing_token {
  Token token;
  Change change;
};
template <class Token, class Change>
[[nodiscard]] changing_token<std::decay_t<Token>, Change> change_answer(Token&& token, Change change) {
  return {std::forward<Token>(token), std::move(change)};
}

// Wraps the handler in a changing_function. It derives from `Begin` so that tokens find that one's executor.
template <class Begin, class Change>
struct changing_initiation : Begin {
  Change change;

  template <class Handler, class... Arguments>
  void operator()(Handler&& handler, Arguments&&... arguments) const {
    Begin::operator()(
        changing_function<std::decay_t<Handler>, Change>{std::forward<Handler>(handler), change},
        std::forward<Arguments>(arguments)...);
  }
};

}  // namespace confman::detail

template <class Token, class Change, class Answer>
class asio::async_result<confman::detail::changing_token<Token, Change>, void(std::error_code, Answer)> {
 public:
  template <class Begin, class... Arguments>
  static auto initiate(Begin&& begin, confman::detail::changing_token<Token, Change> to,
                       Arguments&&... arguments) {
    using changed = std::invoke_result_t<const Change&, Answer>;
    return asio::async_initiate<Token, void(std::error_code, changed)>(
        confman::detail::changing_initiation<std::decay_t<Begin>, Change>{std::forward<Begin>(begin),
                                                                          to.change},
        to.token, std::forward<Arguments>(arguments)...);
  }
};

template <template <class, class> class Associator, class Function, class Change, class Default>
struct asio::associator<Associator, confman::detail::changing_function<Function, Change>, Default>
    : Associator<Function, Default> {
  static typename Associator<Function, Default>::type get(
      const confman::detail::changing_function<Function, Change>& of,
      const Default& otherwise = Default()) noexcept {
    return Associator<Function, Default>::get(of.function, otherwise);
  }
};

namespace confman::detail {

// Adds a scope's prefix to keys. A key without a leading '/' stays unchanged, so the map still rejects it.
class scope_keys {
 public:
  CONFMAN_DECL explicit scope_keys(std::string_view prefix);

  [[nodiscard]] CONFMAN_DECL std::string whole(std::string_view key) const;
  // Returns the full form of a prefix, where "" selects the whole scope.
  [[nodiscard]] std::string whole_prefix(std::string_view prefix) const {
    return prefix.empty() ? prefix_ : whole(prefix);
  }
  [[nodiscard]] CONFMAN_DECL watch_options whole(watch_options what) const;
  [[nodiscard]] CONFMAN_DECL transaction whole(const transaction& t) const;

  // Returns the number of bytes that the scope removes from the start of a full key.
  [[nodiscard]] std::size_t hidden() const noexcept { return prefix_.size() - 1; }

 private:
  std::string prefix_;  // ends with a slash
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/config_map/impl/scope_keys.ipp"
#endif
