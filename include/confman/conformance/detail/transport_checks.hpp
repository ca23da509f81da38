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

#include "confman/api/core/chain.hpp"
#include "confman/api/core/message.hpp"
#include "confman/conformance/detail/transport_member.hpp"
#include "confman/conformance/detail/transport_witness.hpp"
#include "confman/conformance/finding.hpp"

namespace confman::conformance::detail {

// Returns one message of each kind, with every field set.
[[nodiscard]] inline std::vector<message_body> sample_bodies() {
  const version place{term_t(1), log_index(4)};
  const shared_bytes bytes = shared_bytes::copy(std::string("any \0 bytes", 11));
  entry e{term_t(2), log_index(5), entry_type::command, shared_bytes::copy(std::string(100'000, 'e')), {}};
  e.hash = extend_chain(chain_hash(9), e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
  std::vector<message_body> all = {
      pre_vote_request{term_t(3), place},
      pre_vote_response{term_t(3), true},
      vote_request{place, true},
      vote_response{true, incarnation_id(8)},
      append_request{place, chain_hash(9), log_index(4), {e}},
      append_ok{log_index(5)},
      append_reject{log_index(5), place},
      heartbeat{log_index(4), 6},
      heartbeat_response{6},
      commit_notice{log_index(5)},
      read_index_request{7},
      read_index_response{7, log_index(5)},
      stale_term{},
      refused{incarnation_id(8)},
      forward_request{9, bytes},
      forward_response{9, forward_status::applied, place, bytes},
      timeout_now{},
      snapshot_piece{place, 10, 1000, 20, bytes},
      snapshot_piece_response{place, 10, 31, true},
      join_request{"127.0.0.1:7401", true, 2},
      join_response{join_status::not_leader, 3, node_id(2), "127.0.0.1:7402"},
      live_request{11, {12, 13}},
      live_response{11, {14}},
      extended_forward_request{15, bytes, true, 16, 17, true},
      lease_renewal_request{18, {{19, 20}, {21, 22}}},
      lease_renewal_response{18, {1, 0}},
      metadata_notice{timeline_id(23), "predecessor", {{node_id(2), 3, 24}}, true, true, true},
      snapshot_erasures{bytes},
      control_message{bytes},
      durable_notice{log_index(5), incarnation_id(8), 7},
  };
  return all;
}

template <class Transport, class Subject>
class transport_checks {
 public:
  explicit transport_checks(const Subject& subject) : subject_(subject) {}

  [[nodiscard]] std::vector<finding> run() && {
    check_list list;
    list.run("every kind of message",
             "elections, writes, reads, snapshots or joining fail if the transport loses or alters one kind "
             "of message",
             [this] { kinds(); });
    list.run("all members at once",
             "the transport must cope with all members sending to each other at the same time, on every lane "
             "(priority class), as they do under load",
             [this] { bursts(); });
    list.run("a member that isn't there",
             "the transport must call on_unreachable when a member is down. Otherwise, the leader keeps "
             "waiting for that member, which delays writes. The transport must also connect automatically "
             "once that member starts",
             [this] { absent_member(); });
    list.run("a member that starts again",
             "the transport must reconnect to a restarted member, or rolling upgrades fail",
             [this] { restarts(); });
    list.run("a member that takes nothing",
             "a hung member must not block the other members or exhaust their memory, and the leader must "
             "learn of dropped messages so that it can resend them",
             [this] { frozen_member(); });
    list.run("stopping",
             "a handler that runs after stop() would use objects that the map has already destroyed",
             [this] { stopping(); });
    if (subject_.isolate && subject_.heal)
      list.run("lost connections",
               "the transport must reconnect after a network outage, or the cluster stays split",
               [this] { lost_connections(); });
    // These checks judge the traffic of all the checks above.
    list.run("order and copies",
             "a duplicated message can apply a write twice, and reordered messages make followers reject "
             "entries. Only lost messages are harmless, because Raft resends them",
             [this] { judge(witness_->wrong_message()); });
    list.run("threads and handlers",
             "the transport must call handlers through the map's executor, one at a time. The map uses no "
             "mutexes, so any other call can corrupt its state",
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

  // Sends messages until any message arrives.
  void meet(member& from, const member& to, lane l = lane::urgent) {
    const std::uint64_t before = arrived(from, to, l);
    repeat(
        from, to, l, [&](transport_witness& w) { return w.count(from.self(), to.self(), l) > before; },
        "a message reaches member " + std::to_string(to.self().value()) + " from member " +
            std::to_string(from.self().value()) + " while both are running");
  }
  // Sends messages until one arrives that follows all queued ones. Each arrival renews the time limit.
  void drain(member& from, const member& to, lane l) {
    const auto last = [&](transport_witness& w) { return w.last_arrived(from.self(), to.self(), l); };
    const std::uint64_t queued =
        witness_->now([&](transport_witness& w) { return w.last_sent(from.self(), to.self(), l); });
    do {
      const std::uint64_t before = witness_->now(last);
      repeat(
          from, to, l, [&](transport_witness& w) { return last(w) > before; },
          "messages reach a member again after it has hung");
    } while (!witness_->wait(std::chrono::milliseconds(20),
                             [&](transport_witness& w) { return last(w) > queued; }));
  }
  void expect_unreachable(member& from, const member& to, const std::string& when) {
    const std::uint64_t before = reports(from, to);
    repeat(
        from, to, lane::urgent,
        [&](transport_witness& w) { return w.times_unreachable(from.self(), to.self()) > before; },
        "on_unreachable is called for a member " + when);
  }
  // Sends a message every 20 ms until ready(witness) is true.
  template <class Ready>
  void repeat(member& from, const member& to, lane l, Ready ready, const std::string& expected) {
    const auto end = std::chrono::steady_clock::now() + subject_.patience;
    do {
      from.send(to.self(), l);
      if (witness_->wait(std::chrono::milliseconds(20), ready)) return;
    } while (std::chrono::steady_clock::now() < end);
    deviate(expected, "this did not happen within " + std::to_string(subject_.patience.count()) +
                          " ms, although a message was sent every 20 ms");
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
      const std::string name =
          "the message with variant index " + std::to_string(body.index()) + " of message_body";
      a->send(sent);
      ++count;
      wait([count](transport_witness& w) { return w.samples().size() >= count; },
           "a single message between connected members arrives", name + " did not arrive");
      require(witness_->now([&](transport_witness& w) { return same(w.samples().back(), sent); }),
              "a message arrives unchanged, including its field message::reads",
              name + " was changed in transit");
    }
    wait([](transport_witness& w) { return w.batches_ended(); },
         "on_batch_end is called after on_message, because the member processes received messages only in "
         "on_batch_end",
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
          "all 400 messages between two connected members arrive, or on_unreachable is called to report a "
          "loss",
          "some were lost without a call to on_unreachable");
    });
  }

  void absent_member() {
    const auto a = start_member(1);
    expect_unreachable(*a, *make_member(2), "that is not running");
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
    drain(*a, *b, lane::ordinary);
    require(arrived(*a, *b, lane::ordinary) - arrived_before < subject_.too_many,
            "the send queue has a size limit, and messages beyond it are dropped",
            "all of " + std::to_string(subject_.too_many) +
                " messages were queued for a member that was not receiving");
    wait([&](transport_witness& w) { return w.times_unreachable(a->self(), b->self()) > reports_before; },
         "on_unreachable is called when messages are dropped because a queue is full", "it was not called");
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
