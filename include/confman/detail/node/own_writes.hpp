// A strict member's own writes wait here while they are validated as those of clients are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Writes keep their order, so one that needs no validation waits behind those that do. The class does no I/O,
// and only the Raft thread may use it.
class own_writes {
 public:
  struct question {
    std::uint64_t number = 0;
    std::string items{};  // This is the write as transaction::encoded().
    std::uint64_t session = 0, sequence = 0;
  };
  struct verdict {
    std::uint64_t number = 0;
    failure refused{};
    // The catalogs with this hash cover only keys for which the function is true.
    std::uint64_t catalogs = 0;
    std::function<bool(std::string_view key)> may_cover{};
  };
  struct ports {
    std::function<void(write_operation&)> submit;
    std::function<void(question)> ask;  // It must not call on_verdict() before it returns.
  };

  // At most `capacity` writes wait.
  own_writes(ports to, std::size_t capacity) : to_(std::move(to)), capacity_(capacity) {}
  own_writes(own_writes&&) = delete;
  CONFMAN_DECL ~own_writes();

  // `catalogs` is the hash of the stored catalogs. It is empty until the member has stored its own.
  CONFMAN_DECL void add(write_operation& write, std::optional<std::uint64_t> catalogs);
  CONFMAN_DECL void on_verdict(verdict got);
  // Asks for the verdicts that had to wait, and fails the writes whose deadlines have passed.
  CONFMAN_DECL void work(tick_count now, bool has_own_catalog);
  // Ends the write with this id, or all writes.
  CONFMAN_DECL void end(std::optional<std::uint64_t> id, std::error_code why);
  [[nodiscard]] bool empty() const noexcept { return waiting_.empty(); }

 private:
  struct waiter {
    write_operation* write;
    std::uint64_t number = 0;  // It is 0 until the question is asked.
    bool passed = false;
  };

  [[nodiscard]] CONFMAN_DECL bool may_be_covered(const command_view& command) const;
  CONFMAN_DECL void ask(waiter& about);
  CONFMAN_DECL void submit_passed();

  const ports to_;
  const std::size_t capacity_;
  std::deque<waiter> waiting_;
  std::uint64_t numbers_ = 0;
  verdict last_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/own_writes.ipp"
#endif
