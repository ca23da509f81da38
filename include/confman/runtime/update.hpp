// The loop around a compare-exchange: read, change, write, and again if somebody was faster.
#pragma once

#include <asio/compose.hpp>
#include <asio/post.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/config.hpp"
#include "confman/edit.hpp"
#include "confman/error.hpp"
#include "confman/map/map_reader.hpp"
#include "confman/runtime/initiate.hpp"

namespace confman::detail {

// What a blocking update that ended with `code` has to say of it.
[[nodiscard]] CONFMAN_DECL failure explain_update(std::string_view key, std::error_code code);

// What a change makes of the key, as this member's map has it.
struct planned_update {
  std::uint64_t seen = 0;  // the key's modify revision; 0: there was none
  edit what = edit::keep();

  template <class Change>
  static planned_update make(const map_reader& map, std::string_view key, Change& change) {
    const std::optional<map_entry> entry = map.get(key);
    return {entry ? entry->modify_revision() : 0,
            std::invoke(change, entry ? std::optional<std::string_view>(entry->value()) : std::nullopt)};
  }
  [[nodiscard]] command_kind kind() const noexcept {
    return what.what() == edit::action::put ? command_kind::compare_exchange : command_kind::compare_erase;
  }
  // Of an update that keeps the key.
  [[nodiscard]] apply_result kept() const noexcept {
    apply_result result;
    result.previous_revision = seen;
    result.existed = seen != 0;
    return result;
  }
};

// The steps of an asynchronous update, as asio::async_compose() takes them: each runs where the final handler
// will. `Prepare`: prepare(kind, key, value, expected revision) gives a result<prepared_write>.
template <class Node, class Change, class Prepare>
class update_steps {
 public:
  update_steps(const std::shared_ptr<Node>& node, std::string_view key, Change change, Prepare prepare,
               std::chrono::milliseconds limit)
      : first_(node),
        node_(node),
        key_(key),
        change_(std::move(change)),
        prepare_(std::move(prepare)),
        limit_(limit) {}

  // Begins; and again, once it doesn't run inside of the caller any more.
  template <class Self>
  void operator()(Self& self) {
    if (std::exchange(begun_, true)) return attempt(self);
    self.reset_cancellation_state(asio::enable_partial_cancellation());
    if (const failure wrong = validate_key(key_)) refused_ = wrong.code;
    deadline_ = std::chrono::steady_clock::now() + limit_;
    const std::shared_ptr<Node> node = std::exchange(first_, nullptr);
    asio::post(node->executor(), std::move(self));
  }

  // A write has ended.
  template <class Self>
  void operator()(Self& self, std::error_code code, const apply_result& outcome) {
    if (code != errc::compare_failed || std::chrono::steady_clock::now() > deadline_)
      return self.complete(code, outcome);
    confirmed_ = false;
    attempt(self);  // this member's map has what was faster
  }

  // The map is as fresh as this update.
  template <class Self>
  void operator()(Self& self, std::error_code code) {
    if (code) return self.complete(code, {});
    confirmed_ = true;
    attempt(self);
  }

 private:
  template <class Self>
  void attempt(Self& self) {
    const std::shared_ptr<Node> node = node_.lock();
    if (refused_ && node) node->count_refused_write(refused_);
    if (refused_ || !node) return self.complete(refused_ ? refused_ : make_error_code(errc::stopped), {});
    if (self.get_cancellation_state().cancelled() != asio::cancellation_type::none)
      return self.complete(asio::error::operation_aborted, {});
    const planned_update plan = planned_update::make(node->map(), key_, change_);
    if (plan.what.what() != edit::action::keep)
      return start<void(std::error_code, apply_result)>(
          self, initiate_write<Node>(node), prepare_(plan.kind(), key_, plan.what.value(), plan.seen));
    // It may have kept what was replaced long ago, elsewhere.
    if (confirmed_) return self.complete({}, plan.kept());
    start<void(std::error_code)>(self, initiate_read<Node>(node),
                                 std::optional<read_mode>(read_mode::read_index), version{}, finish_plain{});
  }
  template <class Signature, class Self, class Initiation, class... Arguments>
  static void start(Self& self, Initiation initiation, Arguments&&... arguments) {
    Self handler(std::move(self));
    asio::async_initiate<Self, Signature>(std::move(initiation), handler,
                                          std::forward<Arguments>(arguments)...);
  }

  std::shared_ptr<Node> first_;  // until it begins, which may be after the map has gone
  std::weak_ptr<Node> node_;     // an operation that it owns must not own it
  std::string key_;
  Change change_;
  Prepare prepare_;
  std::chrono::milliseconds limit_;
  std::chrono::steady_clock::time_point deadline_{};
  std::error_code refused_;
  bool begun_ = false;
  bool confirmed_ = false;  // by a majority, since the last write
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/runtime/impl/update.ipp"
#endif
