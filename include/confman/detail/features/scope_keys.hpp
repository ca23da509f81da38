// The keys of a scope, as the map has them. Needs no Asio.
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

// Completion tokens and functions that get what is made of an answer, instead of the answer itself.

// Calls a handler, or the function of a watch, with change(answer). Asio sees executor, allocator and
// cancellation slot of the function, see below.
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

// For operations with the signature void(std::error_code, Answer).
template <class Token, class Change>
struct changing_token {
  Token token;
  Change change;
};
template <class Token, class Change>
[[nodiscard]] changing_token<std::decay_t<Token>, Change> change_answer(Token&& token, Change change) {
  return {std::forward<Token>(token), std::move(change)};
}

// Derived, so that tokens find the executor of `Begin`.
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

// What can't be a key stays none: then the map refuses it, as it does without a scope.
class scope_keys {
 public:
  CONFMAN_DECL explicit scope_keys(std::string_view prefix);

  [[nodiscard]] CONFMAN_DECL std::string whole(std::string_view key) const;
  // For lookups: "" stands for every key.
  [[nodiscard]] std::string whole_prefix(std::string_view prefix) const {
    return prefix.empty() ? prefix_ : whole(prefix);
  }
  [[nodiscard]] CONFMAN_DECL watch_options whole(watch_options what) const;
  [[nodiscard]] CONFMAN_DECL transaction whole(const transaction& t) const;

  // How many bytes of a key stand before what the scope tells of it.
  [[nodiscard]] std::size_t hidden() const noexcept { return prefix_.size() - 1; }

 private:
  std::string prefix_;  // ends with a slash
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/features/impl/scope_keys.ipp"
#endif
