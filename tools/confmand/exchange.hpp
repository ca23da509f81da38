// One request on its way to an answer.
#pragma once

#include <exception>
#include <functional>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "budget.hpp"
#include "http_message.hpp"
#include "problem.hpp"

namespace confmand {

class connection;

// The functions belong to the io_context's thread, and so does the last reference. Another thread may read
// `req` and fill `res` while that one waits for it. If the client is gone, what is sent is dropped.
class exchange {
 public:
  exchange(std::shared_ptr<connection> from, request asked, share room)
      : req(std::move(asked)), from_(std::move(from)), room_(std::move(room)) {}

  const request req;
  response res;
  // A 503 promises that nothing was done, so an unexpected failure may give it only while this is false.
  bool may_have_written = !req.reads();

  // Only the first of these three counts.
  void send();
  void refuse(const problem& p);
  // Sends the head of `res`, whose body comes by write(). Posts `gone` when the connection has ended.
  void open_stream(std::function<void()> gone);
  [[nodiscard]] bool answered() const noexcept { return answered_; }

  // Of a stream. Calls `written`, if there is one, when the kernel has taken all that was given so far.
  void write(std::vector<piece> pieces, std::function<void()> written = {});
  void end_stream(piece last);

 private:
  std::shared_ptr<connection> from_;
  share room_;  // of the request's body
  bool answered_ = false;
};

using call = std::shared_ptr<exchange>;

// The next step of a request, as a completion handler. What the step throws becomes the answer; it is left
// out if there is an answer already.
template <class... Arguments, class Step>
[[nodiscard]] std::function<void(Arguments...)> guarded(call c, Step step) {
  return [c = std::move(c), step = std::move(step)](Arguments... arguments) {
    if (c->answered()) return;
    try {
      step(arguments...);
    } catch (const problem& p) {
      c->refuse(p);
    } catch (const std::bad_alloc&) {
      c->refuse(out_of_memory(c->may_have_written));
    } catch (const std::exception& e) {
      c->refuse(problem_of_status(500, std::string("an unexpected failure inside the server: ") + e.what()));
    }
  };
}

}  // namespace confmand
