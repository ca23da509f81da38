// A node's reader answers the reads that its member leaves unanswered by stopping (ADR 64).
#pragma once

#include <functional>
#include <memory>
#include <system_error>
#include <utility>

#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail::startup {

// The member gets this operation in the place of the caller's. The object deletes itself when it ends.
class resumed_read final : public read_operation {
 public:
  // The member's thread calls resume(asked) unless the member has answered.
  resumed_read(read_operation& asked, std::function<void(read_operation&)> resume) noexcept
      : asked_(asked), resume_(std::move(resume)) {
    id = asked.id;
    mode = asked.mode;
    token = asked.token;
  }

  void complete(std::error_code code) override {
    const std::unique_ptr<resumed_read> self(this);
    // A cancellation has an error of another category.
    const bool is_own = code && code.category() == make_error_code(errc::stopped).category();
    is_own&& code != errc::timed_out ? resume_(asked_) : asked_.complete(code);
  }
  void abandon() noexcept override { std::unique_ptr<resumed_read>(this)->asked_.abandon(); }

 private:
  read_operation& asked_;
  const std::function<void(read_operation&)> resume_;
};

}  // namespace confman::detail::startup
