// The checks of check_transport().
#pragma once

#include <chrono>
#include <cstddef>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/conformance/finding.hpp"
#include "confman/conformance/impl/sample_messages.hpp"
#include "confman/conformance/impl/transport_member.hpp"
#include "confman/conformance/impl/transport_witness.hpp"

namespace confman::conformance::detail {

template <class Transport, class Subject>
class transport_checks {
 public:
  explicit transport_checks(const Subject& subject) : subject_(subject) {}

  [[nodiscard]] std::vector<finding> run() && {
    check_list list;
    list.run("every kind of message",
             "each kind is needed for elections, writes, reads, snapshots or joining", [this] { kinds(); });
    list.run("all members at once", "a cluster under load sends in all directions and lanes",
             [this] { bursts(); });
    list.run("a member that isn't there",
             "a leader that isn't told waits for answers, and writers wait with it; later the member must be "
             "found without help",
             [this] { absent_member(); });
    list.run("a member that starts again", "members are upgraded and restarted one by one",
             [this] { restarts(); });
    list.run("a member that takes nothing",
             "a hung member must not use up the others' memory or block them, and the leader must know that "
             "it has to send again",
             [this] { frozen_member(); });
    list.run("stopping",
             "a map destroys the transport soon after stop(), along with the objects that the handlers use",
             [this] { stopping(); });
    if (subject_.isolate && subject_.heal)
      list.run("lost connections", "networks fail, and come back", [this] { lost_connections(); });
    // What was seen in all of these.
    list.run("order and copies",
             "Raft resends lost messages, but duplicated or reordered messages cause rejected entries, and a "
             "write that is forwarded twice may be applied twice",
             [this] { judge(witness_->wrong_message()); });
    list.run("threads and handlers",
             "a map has no locks: all of a member's work runs sequentially on its executor",
             [this] { judge(witness_->misuse()); });
    return std::move(list).take();
  }

 private:
  using member = transport_member<Transport, Subject>;

  [[nodiscard]] std::unique_ptr<member> make_member(std::uint64_t id) {
    return std::make_unique<member>(subject_, witness_, node_id(id));
  }
  [[nodiscard]] std::unique_ptr<member> start_member(std::uint64_t id) {
    auto m = make_member(id);
    m->start();
    return m;
  }

  static void judge(const std::optional<deviation>& d) {
    if (d) throw deviation(*d);
  }

  [[nodiscard]] std::uint64_t arrived(const member& from, const member& to, lane l) {
    return witness_->now([&](transport_witness& w) { return w.count(from.self(), to.self(), l); });
  }
  [[nodiscard]] std::uint64_t reports(const member& from, const member& to) {
    return witness_->now([&](transport_witness& w) { return w.times_unreachable(from.self(), to.self()); });
  }

  // Sends until something arrives that was sent from now on.
  void meet(member& from, const member& to, lane l = lane::urgent) {
    const std::uint64_t before = arrived(from, to, l);
    repeat(
        from, to, l, [&](transport_witness& w) { return w.count(from.self(), to.self(), l) > before; },
        "a message reaches member " + std::to_string(to.self().value()) + " from member " +
            std::to_string(from.self().value()) + " when both run");
  }
  void expect_unreachable(member& from, const member& to, const std::string& when) {
    const std::uint64_t before = reports(from, to);
    repeat(
        from, to, lane::urgent,
        [&](transport_witness& w) { return w.times_unreachable(from.self(), to.self()) > before; },
        "on_unreachable is called for a member " + when);
  }
  // Sends every 20 ms until ready(witness).
  template <class Ready>
  void repeat(member& from, const member& to, lane l, Ready ready, const std::string& expected) {
    const auto end = std::chrono::steady_clock::now() + subject_.patience;
    do {
      from.send(to.self(), l);
      if (witness_->wait(std::chrono::milliseconds(20), ready)) return;
    } while (std::chrono::steady_clock::now() < end);
    deviate(expected, "not within " + std::to_string(subject_.patience.count()) +
                          " ms, though it was sent every 20 ms");
  }
  template <class Ready>
  void wait(Ready ready, const char* expected, const std::string& happened) {
    if (!witness_->wait(subject_.patience, ready)) deviate(expected, happened);
  }

  void kinds() {
    const auto a = start_member(1), b = start_member(2);
    meet(*a, *b);
    meet(*b, *a);
    std::size_t count = 0;
    for (const message_body& body : sample_bodies()) {
      const message sent = transport_witness::sample(a->self(), b->self(), body);
      const std::string name = "message_body number " + std::to_string(body.index());
      a->send(sent);
      ++count;
      wait([count](transport_witness& w) { return w.samples().size() >= count; },
           "a single message between connected members arrives", name + " did not");
      require(witness_->now([&](transport_witness& w) { return same(w.samples().back(), sent); }),
              "a message arrives as it was sent, with the format that its sender reads (message::reads)",
              name + " was changed in transit");
    }
    wait([](transport_witness& w) { return w.batches_ended(); },
         "on_batch_end follows on_message: the member acts on received messages only after that call",
         "it was not called after the last message");
  }

  void bursts() {
    std::vector<std::unique_ptr<member>> all;
    for (std::uint64_t id = 1; id <= 3; ++id) all.push_back(start_member(id));
    const auto each_pair = [&all](auto work) {
      for (const auto& from : all)
        for (const auto& to : all)
          if (from != to) work(*from, *to);
    };
    each_pair([this](member& from, member& to) { meet(from, to, lane::ordinary); });
    std::vector<std::uint64_t> arrived_before, reports_before;
    each_pair([&](member& from, member& to) {
      arrived_before.push_back(arrived(from, to, lane::ordinary));
      reports_before.push_back(reports(from, to));
    });
    constexpr std::uint64_t rounds = 20, each = 20;
    for (std::uint64_t i = 0; i < rounds; ++i)
      each_pair([&](member& from, member& to) {
        for (const lane l : {lane::urgent, lane::ordinary, lane::bulk}) from.send(to.self(), l, each);
      });
    std::size_t pair = 0;
    each_pair([&](member& from, member& to) {
      const std::uint64_t expected = arrived_before[pair] + rounds * each, reported = reports_before[pair];
      ++pair;
      wait(
          [&](transport_witness& w) {
            return w.count(from.self(), to.self(), lane::ordinary) >= expected ||
                   w.times_unreachable(from.self(), to.self()) > reported;
          },
          "400 messages between connected members arrive, or on_unreachable says that some may be lost",
          "some were lost without a call to on_unreachable");
    });
  }

  void absent_member() {
    const auto a = start_member(1);
    expect_unreachable(*a, *make_member(2), "that doesn't run");
    const auto b = start_member(2);
    meet(*a, *b);
    meet(*b, *a);
  }

  void restarts() {
    const auto a = start_member(1), b = start_member(2), c = start_member(3);
    meet(*a, *b);
    for (int i = 0; i < 3; ++i) {
      a->send(b->self(), lane::ordinary, 100);  // some may still be on their way
      b->send(a->self(), lane::ordinary, 100);
      b->stop();
      expect_unreachable(*a, *b, "that has stopped");
      meet(*a, *c);
      b->start();
      meet(*a, *b);
      meet(*b, *a);
    }
  }

  void frozen_member() {
    const auto a = start_member(1), b = start_member(2), c = start_member(3);
    meet(*a, *b, lane::ordinary);
    const std::uint64_t arrived_before = arrived(*a, *b, lane::ordinary), reports_before = reports(*a, *b);
    {
      std::promise<void> thaw = b->freeze();
      for (std::size_t sent = 0; sent < subject_.too_many; sent += 1000)
        a->send(b->self(), lane::ordinary, 1000);
      meet(*a, *c);
      thaw.set_value();
    }
    meet(*a, *b, lane::ordinary);  // behind all that was queued
    require(
        arrived(*a, *b, lane::ordinary) - arrived_before < subject_.too_many,
        "queues are bounded: what exceeds them is dropped",
        "all of " + std::to_string(subject_.too_many) + " messages were kept for a member that took none");
    wait([&](transport_witness& w) { return w.times_unreachable(a->self(), b->self()) > reports_before; },
         "on_unreachable is called when messages are dropped because a queue is full", "it was not");
  }

  void stopping() {
    make_member(1)->make();  // its destructor calls stop()
    const auto a = start_member(1), b = start_member(2);
    meet(*a, *b);
    b->stop_on_message();
    expect_unreachable(*a, *b, "that was stopped inside a handler");
    b->stop();  // again
    b->start();
    meet(*a, *b);
    a->send(b->self(), lane::ordinary, 1000);
    a->stop();
    b->stop();  // with messages on their way
  }

  void lost_connections() {
    const auto a = start_member(1), b = start_member(2), c = start_member(3);
    meet(*a, *b);
    for (int i = 0; i < 3; ++i) {
      a->send(b->self(), lane::ordinary, 500);
      b->send(a->self(), lane::ordinary, 500);
      subject_.isolate(b->self());
      expect_unreachable(*a, *b, "whose connections are lost");
      meet(*a, *c);
      subject_.heal();
      meet(*a, *b);
      meet(*b, *a);
    }
  }

  template <class Work>
  static void each_pair(const std::vector<std::unique_ptr<member>>& all, Work work) {
    for (const auto& from : all)
      for (const auto& to : all)
        if (from != to) work(*from, *to);
  }

  const Subject& subject_;
  std::shared_ptr<transport_witness> witness_ = std::make_shared<transport_witness>();
};

}  // namespace confman::conformance::detail
