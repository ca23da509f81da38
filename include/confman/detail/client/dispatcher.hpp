// Plans and handles reach a client's calls through this interface.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "confman/error.hpp"

namespace confman::detail {

class client_call;
class client_core;

using call_pointer = std::shared_ptr<client_call>;
using call_visitor = std::function<void(client_core&, client_call&)>;

// client_engine implements it for any thread, and client_core for the thread of its event loop. It may be
// used after the client's end.
class client_dispatcher {
 public:
  // Returns the id for a new call.
  [[nodiscard]] virtual std::uint64_t next_number() noexcept = 0;
  // Starts the call, or fails it before returning. If `wrong` is an error, the call fails with it.
  virtual void submit(std::uint64_t number, call_pointer call, failure wrong) = 0;
  // These two act later, on the event loop, and only if the call is still pending then.
  virtual void cancel(std::uint64_t number) noexcept = 0;
  virtual void with(std::uint64_t number, call_visitor work) noexcept = 0;
  // Returns whether the client belongs to the parent of this process.
  [[nodiscard]] virtual bool forked() const noexcept = 0;

 protected:
  ~client_dispatcher() = default;
};

}  // namespace confman::detail
