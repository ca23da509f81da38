#pragma once

#include <algorithm>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "confman/detail/transport/cluster_question.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/detail/transport/tcp_dial.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

// Only a person can mend these.
inline bool fault_of_tls(const failure& why) {
  return why.code == errc::bad_certificate || why.code == errc::tls_mismatch;
}

// A question on a loop of its own, which ends with it.
class cluster_question {
 public:
  cluster_question(tcp_options options, incarnation_id incarnation)
      : context_(std::make_shared<tcp_context>(io_.get_executor(), std::move(options))) {
    context_->cluster = context_->options.named;
    context_->incarnation = incarnation;
    for (const auto& [peer, text] : context_->options.peers)
      if (const result<host_port> address = parse_address(text); address && peer != context_->options.self)
        contacts_[peer].address = *address;
  }
  ~cluster_question() {
    for (auto& [peer, one] : contacts_)
      if (one.dial) one.dial->stop();
    context_->stop();
  }

  // Asks everybody again and again for so long. Ends before when it knows, or when all have said no.
  result<cluster_id> ask(std::chrono::milliseconds timeout, const std::atomic<bool>& cancelled) {
    const auto end = std::chrono::steady_clock::now() + timeout;
    while (!found_ && !cancelled.load(std::memory_order_relaxed) && std::chrono::steady_clock::now() < end &&
           !all_refuse()) {
      for (auto& [peer, one] : contacts_)
        if (!one.dial) begin(peer, one);
      io_.restart();
      io_.run_for(std::chrono::milliseconds(50));
      for (auto& [peer, one] : contacts_)
        if (one.ended) one.dial.reset();
    }
    if (found_) return *found_;
    if (cancelled.load(std::memory_order_relaxed)) return failure(errc::stopped);
    failure why(errc::timed_out,
                worded("can't join: no member in [[options.members]] told this process the cluster's id"));
    for (const auto& [peer, one] : contacts_) {
      if (one.why.code == errc::wrong_cluster || fault_of_tls(one.why)) why.code = one.why.code;
      if (one.why) why.what += "; " + one.why.what;
    }
    return why;
  }

 private:
  struct contact {
    host_port address;
    std::shared_ptr<tcp_dial> dial;
    bool ended = false;
    failure why;
  };

  [[nodiscard]] bool all_refuse() const {
    return std::all_of(contacts_.begin(), contacts_.end(), [](const auto& c) {
      return c.second.why.code == errc::wrong_cluster || fault_of_tls(c.second.why);
    });
  }

  void begin(node_id peer, contact& one) {
    one.ended = false;
    tcp_dial::listener to;
    to.up = [this, &one](const connection_ptr& c) {
      one.ended = true;
      found_ = c->welcome.cluster;
      c->close();
      io_.stop();
    };
    to.failed = [&one](std::vector<failure> why) {
      one.ended = true;
      if (!why.empty()) one.why = std::move(why.front());
    };
    to.waits = [&one](failure why) { one.why = std::move(why); };
    one.dial = std::make_shared<tcp_dial>(context_, dial_plan{peer, {one.address}, {}, true, {}, true},
                                          std::move(to));
    one.dial->start();
  }

  asio::io_context io_{1};
  // Without it the loop would return at once where connections are refused, and all would be asked again.
  const asio::executor_work_guard<asio::io_context::executor_type> pause_{io_.get_executor()};
  std::shared_ptr<tcp_context> context_;
  std::map<node_id, contact> contacts_;
  std::optional<cluster_id> found_;
};

// A node that knows the cluster's name seldom needs the answer: the id was made of that name.
CONFMAN_DECL result<cluster_id> ask_cluster(tcp_options options, incarnation_id incarnation,
                                            const std::atomic<bool>& cancelled) {
  const cluster_id named = options.named;
  cluster_question question(std::move(options), incarnation);
  result<cluster_id> answer = question.ask(std::chrono::milliseconds(named ? 1000 : 10000), cancelled);
  if (answer || !named || fault_of_tls(answer.error()) || cancelled.load(std::memory_order_relaxed))
    return answer;
  return named;
}

}  // namespace confman::detail
