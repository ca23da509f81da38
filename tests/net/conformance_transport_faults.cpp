// check_transport(): what is wrong with a transport is found, and under the right name.
#include <doctest/doctest.h>

#include <algorithm>
#include <asio/any_io_executor.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/conformance/transport.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

enum class fault {
  none,
  sends_twice,
  newest_first,
  cuts_payloads,
  forgets_formats,
  loses_some,
  says_nothing_of_absent,
  says_nothing_of_full,
  keeps_everything,
  waits_for_room,
  calls_inside_send,
  calls_on_any_thread,
  calls_after_stop,
  ends_no_batch,
  finds_nobody_again,
};

// A member's letter box. What the handlers touch happens on the executor, the rest under the mutex.
struct box {
  asio::any_io_executor executor;
  transport_handlers handlers;
  std::mutex mutex;
  std::vector<message> letters;
  std::atomic<bool> open{false};
};

struct street {
  std::mutex mutex;
  std::map<node_id, std::shared_ptr<box>> boxes;
};

// As simple as a transport can be, between members of one process, with one fault.
class postman {
 public:
  postman(street& s, fault wrong, node_id self, asio::any_io_executor executor)
      : street_(s), wrong_(wrong), self_(self), box_(std::make_shared<box>()) {
    box_->executor = std::move(executor);
  }
  ~postman() {
    const std::lock_guard lock(box_->mutex);
    box_->open = false;
  }

  void start(transport_handlers handlers) {
    box_->handlers = std::move(handlers);
    box_->open = true;
    const std::lock_guard lock(street_.mutex);
    if (wrong_ != fault::finds_nobody_again || street_.boxes.count(self_) == 0) street_.boxes[self_] = box_;
  }
  void stop() {
    const std::lock_guard lock(box_->mutex);
    if (wrong_ != fault::calls_after_stop) box_->open = false;
  }

  void send(message&& m) {
    const node_id to = m.to;
    std::shared_ptr<box> there;
    {
      const std::lock_guard lock(street_.mutex);
      const auto found = street_.boxes.find(to);
      if (found != street_.boxes.end()) there = found->second;
    }
    if (wrong_ == fault::forgets_formats) m.reads = 0;
    if (wrong_ == fault::loses_some && ++sent_ % 10 == 0) return;
    if (auto* f = std::get_if<forward_request>(&m.body); f && wrong_ == fault::cuts_payloads)
      f->command = f->command.slice(0, f->command.size() / 2);
    if (wrong_ == fault::calls_inside_send && box_->handlers.on_batch_end) box_->handlers.on_batch_end();
    const bool again = wrong_ == fault::sends_twice && ++sent_ % 10 == 0;
    if (again && there) (void)put(there, message(m));
    if (there && put(there, std::move(m))) return;
    if (there && there->open && wrong_ == fault::says_nothing_of_full) return;
    if (wrong_ == fault::says_nothing_of_absent) return;
    asio::post(box_->executor, [here = box_, to] {
      if (here->open) here->handlers.on_unreachable(to);
    });
  }

 private:
  static constexpr std::size_t room = 2000;

  [[nodiscard]] bool put(const std::shared_ptr<box>& there, message&& m) {
    for (;;) {
      {
        // Held while it posts: when the other member has stopped, its executor may be gone.
        const std::lock_guard lock(there->mutex);
        if (!there->open) return false;
        if (there->letters.size() < room || wrong_ == fault::keeps_everything) {
          there->letters.push_back(std::move(m));
          if (wrong_ != fault::calls_on_any_thread)
            asio::post(there->executor, [there, wrong = wrong_] { deliver(*there, wrong); });
          break;
        }
      }
      if (wrong_ != fault::waits_for_room) return false;
      std::this_thread::yield();
    }
    if (wrong_ == fault::calls_on_any_thread) std::thread([&] { deliver(*there, wrong_); }).join();
    return true;
  }
  static void deliver(box& here, fault wrong) {
    std::vector<message> letters;
    {
      const std::lock_guard lock(here.mutex);
      if (!here.open) return;
      letters.swap(here.letters);
    }
    if (letters.empty()) return;
    if (wrong == fault::newest_first) std::reverse(letters.begin(), letters.end());
    for (message& m : letters)
      if (here.open) here.handlers.on_message(std::move(m));
    if (here.open && wrong != fault::ends_no_batch) here.handlers.on_batch_end();
  }

  street& street_;
  fault wrong_;
  node_id self_;
  std::shared_ptr<box> box_;
  std::uint64_t sent_ = 0;
};

std::vector<std::string> broken_rules(fault wrong) {
  // Shared with a thread that may stay behind.
  const auto members = std::make_shared<street>();
  conformance::transport_under_test<postman> subject;
  subject.make = [members, wrong](node_id self, asio::any_io_executor executor) {
    return std::make_unique<postman>(*members, wrong, self, std::move(executor));
  };
  subject.too_many = 10'000;
  if (wrong != fault::none) subject.patience = std::chrono::milliseconds(100);
  std::vector<std::string> rules;
  for (const conformance::finding& f : check_transport(subject)) rules.push_back(f.rule);
  return rules;
}

}  // namespace

TEST_CASE("a transport without a fault passes, and each fault is found under the name of its rule") {
  CHECK(broken_rules(fault::none).empty());
  struct known_fault {
    fault wrong;
    std::string rule;
  };
  const known_fault faults[] = {
      {fault::sends_twice, "order and copies"},
      {fault::newest_first, "order and copies"},
      {fault::cuts_payloads, "order and copies"},
      {fault::forgets_formats, "every kind of message"},
      {fault::loses_some, "all members at once"},
      {fault::says_nothing_of_absent, "a member that isn't there"},
      {fault::says_nothing_of_full, "a member that takes nothing"},
      {fault::keeps_everything, "a member that takes nothing"},
      {fault::waits_for_room, "a member that takes nothing"},
      {fault::calls_inside_send, "threads and handlers"},
      {fault::calls_on_any_thread, "threads and handlers"},
      {fault::calls_after_stop, "threads and handlers"},
      {fault::ends_no_batch, "every kind of message"},
      {fault::finds_nobody_again, "a member that starts again"},
  };
  for (const known_fault& f : faults) {
    const std::vector<std::string> rules = broken_rules(f.wrong);
    CHECK_MESSAGE(std::count(rules.begin(), rules.end(), f.rule) == 1, f.rule);
  }
}

TEST_CASE("check_transport: an exception of the transport becomes a finding") {
  conformance::transport_under_test<postman> subject;
  subject.make = [](node_id, const asio::any_io_executor&) -> std::unique_ptr<postman> {
    throw std::runtime_error("no street");
  };
  const conformance::finding first = check_transport(subject).at(0);
  CHECK(first.expected == "the constructor succeeds");
  CHECK_MESSAGE(first.happened.find("an exception: no street") != std::string::npos, first.happened);
}
