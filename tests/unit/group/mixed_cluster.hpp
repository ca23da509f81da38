// A cluster of different builds, driven by hand: each member reads as many formats as it is told to.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/peer_formats.hpp"
#include "unit/group/group.hpp"

namespace confman::testing {

using namespace confman::detail;

// Members of any build, connected as tcp_transport does it: a hello each way, then messages as bytes, in the
// newest format that both read.
class mixed_cluster {
 public:
  // With `custom`, a transport that negotiates nothing connects the members instead. They start as 0.1.0 or
  // 0.2.0, until upgrade() replaces them. With `tcp`, upgrade() gives a member a custom transport that wraps
  // tcp_transport.
  enum class link : std::uint8_t { tcp, custom };

  // `reads`: the newest format of all members at first. `bound` is as for driven_cluster.
  mixed_cluster(std::uint64_t voters, std::uint64_t learners, format_number reads = 1, link kind = link::tcp,
                bool bound = true)
      : kind_(kind), formats_(voters + learners) {
    for (std::uint64_t i = 1; i <= voters + learners; ++i) {
      nodes_.push_back(std::make_unique<driven>(i, voters, nullptr, bound));
      for (std::uint64_t l = voters + 1; l <= voters + learners; ++l)
        nodes_.back()->bootstrap.learners.push_back({node_id(l), incarnation_id(l * 100 + 1)});
      reads_.push_back(reads);
      up_.push_back(true);
      start(i, reads);
    }
  }

  driven& operator[](std::uint64_t id) { return *nodes_[static_cast<std::size_t>(id - 1)]; }
  [[nodiscard]] std::uint64_t size() const { return nodes_.size(); }

  // The process ends, and another build starts with the same directory.
  void start(std::uint64_t id, format_number reads) {
    driven& d = (*this)[id];
    reads_[id - 1] = reads;
    up_[id - 1] = true;
    formats_[id - 1].reset();
    d.g.reset();
    d.storage.restart();
    d.transport.sent.clear();
    std::destroy_at(&d.observer);
    std::construct_at(&d.observer, d.transport, d.storage);
    if (kind_ == link::custom) d.observer.wall = 1'700'000'000'000'000;
    std::destroy_at(&d.map);
    std::construct_at(&d.map, history_limits{}, max_sessions, reads);
    recovered_log found = d.storage.log.recover(cluster_id(7), d.options.raft.incarnation);
    d.options.raft.boot = found.boot + 1;
    d.options.metadata = d.storage.metadata;
    d.g = std::make_unique<group>(d.options, d.bootstrap, std::move(found), d.observer, d.map);
  }
  // Starts a release later than 0.2.0.
  void upgrade(std::uint64_t id, format_number reads) {
    start(id, reads);
    formats_[id - 1].emplace(reads).start(cluster_id(7));
  }
  [[nodiscard]] confman::detail::peer_formats& formats(std::uint64_t id) { return formats_[id - 1].value(); }
  void stop(std::uint64_t id) { up_[id - 1] = false; }

  void tick(int times = 1) {
    for (int t = 0; t < times; ++t) {
      for (std::uint64_t i = 1; i <= size(); ++i)
        if (up_[i - 1]) (*this)[i].tick();
      for (int rounds = 0; rounds < 50 && round(); ++rounds) {
      }
    }
  }
  [[nodiscard]] std::uint64_t leader() {
    for (int i = 0; i < 500; ++i) {
      for (std::uint64_t id = 1; id <= size(); ++id)
        if (up_[id - 1] && !(*this)[id]->failed() && (*this)[id]->core().committed_in_term()) return id;
      tick();
    }
    FAIL("no leader");
    return 0;
  }
  // Asks member `id`, and waits for the outcome.
  std::error_code write(std::uint64_t id, const command_view& c) {
    test_write w(c);
    (*this)[id]->submit(w);
    for (int i = 0; i < 500 && w.waits(); ++i) tick();
    REQUIRE(w.completions == 1);
    why = w.why;
    return w.code;
  }
  std::error_code put(std::uint64_t id) {
    const std::string key = "/" + std::to_string(++puts_);
    command_view c;
    c.key = key;
    c.value = "v";
    const std::error_code code = write(id, c);
    if (!code) acknowledged_.push_back(key);
    return code;
  }
  // Everything that was acknowledged is there, and the same on all members that run.
  void check_equal() {
    tick(20);
    const std::uint64_t at = leader();
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (!up_[id - 1] || (*this)[id]->failed()) continue;
      CAPTURE(id);
      CHECK((*this)[id].map.read().replica_hash() == (*this)[at].map.read().replica_hash());
      for (const std::string& key : acknowledged_) REQUIRE((*this)[id].value(key) == "v");
    }
  }
  [[nodiscard]] std::size_t acknowledged() const { return acknowledged_.size(); }

  std::string why;               // of the last write that failed
  std::vector<failure> refused;  // connections
  std::size_t rejected = 0;      // counts the messages of a custom transport that were not decoded
  std::size_t with_marker = 0, without_marker = 0;

 private:
  [[nodiscard]] hello greeting(std::uint64_t from, std::uint64_t to) {
    hello h;
    h.newest_version = reads_[from - 1];
    h.oldest_version = (*this)[from].map.format();
    h.cluster = cluster_id(7);
    h.from = node_id(from);
    h.to = node_id(to);
    return h;
  }
  [[nodiscard]] bool connects(std::uint64_t from, std::uint64_t to) {
    for (const auto& [a, b] : {std::pair(from, to), std::pair(to, from)}) {
      const hello_expectation ours{
          cluster_id(7), node_id(b), node_id(a), true, "10.0.0.1:1", reads_[b - 1], (*this)[b].map.format()};
      if (failure wrong = check_hello(greeting(a, b), ours)) {
        refused.push_back(std::move(wrong));
        return false;
      }
    }
    return true;
  }
  // 0.1.0 and 0.2.0 write and accept exactly one format. Later releases accept all formats up to their own.
  void carry_as_custom_transport(message m) {
    const std::uint64_t from = m.from.value(), to = m.to.value();
    std::optional<confman::detail::peer_formats>& sender = formats_[from - 1];
    std::optional<confman::detail::peer_formats>& receiver = formats_[to - 1];
    gather_buffer bytes;
    if (sender) {
      sender->require((*this)[from].map.format());
      if (!sender->sending(m)) return;
      encode_message(m, bytes);
    } else {
      encode_message(m, bytes, reads_[from - 1]);
    }
    if (!up_[to - 1]) return;
    auto arrived = decode_message(bytes.str(), reads_[to - 1]);
    if (!arrived || (!receiver && encoded_message_size(*arrived, reads_[to - 1]) != bytes.size())) {
      ++rejected;
      return;
    }
    CONFMAN_NEXT(if (const auto* beat = std::get_if<heartbeat>(&arrived->body))++(
                     beat->marker != 0 ? with_marker : without_marker);)
    if (receiver)
      receiver->received(*arrived);
    else
      arrived->reads = reads_[to - 1];
    CHECK((*this)[to]->receive(*std::move(arrived)) != errc::bad_command);
  }
  bool round() {
    std::vector<message> wire;
    for (std::uint64_t i = 1; i <= size(); ++i) {
      if (!up_[i - 1]) continue;
      (*this)[i].settle();
      for (message& m : (*this)[i].transport.sent) wire.push_back(std::move(m));
      (*this)[i].transport.sent.clear();
    }
    for (message& m : wire) {
      const std::uint64_t from = m.from.value(), to = m.to.value();
      if (kind_ == link::custom) {
        carry_as_custom_transport(m);
        continue;
      }
      if (auto& sender = formats_[from - 1]) {
        sender->require((*this)[from].map.format());
        if (!sender->sending(m)) continue;
      }
      if (!up_[to - 1] || !connects(from, to)) continue;
      const format_number agreed = std::min(reads_[from - 1], reads_[to - 1]);
      if (format_of(m) > agreed) continue;
      gather_buffer bytes;
      encode_message(m, bytes, agreed);
      auto arrived = decode_message(bytes.str(), agreed);
      REQUIRE(arrived);
      arrived->reads = reads_[from - 1];
      CONFMAN_NEXT(if (const auto* beat = std::get_if<heartbeat>(&arrived->body)) {
        CHECK((beat->marker == (agreed == newest_format ? 7 : 0)));
        ++(agreed == newest_format ? with_marker : without_marker);
      })
      if (auto& receiver = formats_[to - 1]) receiver->received(*arrived);
      (void)(*this)[to]->receive(*std::move(arrived));
    }
    return !wire.empty();
  }

  link kind_;
  std::vector<std::optional<confman::detail::peer_formats>> formats_;
  std::vector<std::unique_ptr<driven>> nodes_;
  std::vector<format_number> reads_;
  std::vector<bool> up_;
  std::vector<std::string> acknowledged_;
  int puts_ = 0;
};

}  // namespace confman::testing
