// The random tests of the core share this cluster. Its network loses, duplicates and reorders messages, its
// nodes crash between and within writes, and it checks Raft's safety rules at every step.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "lib/core_harness.hpp"

namespace confman::testing {

// A test adds the nodes, chooses the steps, and overrides operations to check further rules.
class random_cluster {
 public:
  virtual ~random_cluster() = default;

  void trouble(int steps) {
    while (steps-- > 0 && broken_.empty()) {
      test_node& node = node_of(any_id());
      if (!node.running()) {
        if (random_.below(10) == 0) restart(node);
        continue;
      }
      one_step(node);
      change_partition();
      if (random_.below(500) < crashes_ && node.running()) crash(node);
    }
  }

  // Ends all faults. Returns the number of ticks until the nodes agree on a fresh entry, or 0 if they do not.
  std::uint32_t heal() {
    for (auto& node : nodes_)
      if (!node->running()) restart(*node);
    apart_ = node_id{};
    log_index fresh;
    for (std::uint32_t ticks = 1; ticks <= 300 && broken_.empty(); ++ticks) {
      for (auto& node : nodes_) node->tick();
      for (int i = 0; i < 30; ++i) exchange();
      for (auto& node : nodes_) {
        if (fresh || !may_propose(*node)) continue;
        const raft_core::proposed last = (*node)->propose(text("last"));
        if (!last.code) fresh = last.at.index;
      }
      if (fresh && agreed(fresh)) return ticks;
    }
    return 0;
  }

  [[nodiscard]] std::size_t leaders() const { return leader_of_.size(); }
  [[nodiscard]] std::size_t committed() const { return committed_.size(); }
  // Returns the first rule that was broken, or an empty string.
  [[nodiscard]] const std::string& broken() const { return broken_; }

 protected:
  struct conditions {
    std::uint64_t loss_below = 0;        // The seed chooses a lower percentage of lost messages.
    std::uint64_t crashes_below = 0;     // The seed chooses a lower number of crashes per 500 steps.
    std::size_t messages_per_node = 50;  // A fuller network drops its oldest messages.
    bool unknown_peers = false;          // A node may hear from one that is no longer a member, or not yet.
  };

  random_cluster(std::uint64_t seed, const conditions& given)
      : random_(seed),
        given_(given),
        loss_(random_.below(given.loss_below)),
        crashes_(random_.below(given.crashes_below)) {}

  virtual void one_step(test_node& node) = 0;
  // Cuts off another node now and then. Half of the IDs belong to no node.
  virtual void change_partition() {
    if (random_.below(500 * nodes_.size()) == 0) apart_ = node_id(random_.below(2 * nodes_.size()));
  }
  // This is called when the first node applies the entry.
  virtual void on_commit(const entry&) {}
  virtual void after_pump(test_node&) {}
  virtual void deliver_snapshots() {}
  virtual void restart(test_node& node) { node.restart(); }
  [[nodiscard]] virtual bool may_propose(const test_node& node) const { return node->committed_in_term(); }

  virtual void crash(test_node& node) {
    node.crash(random_.below(node.writing.size() + 1), static_cast<int>(random_.below(4)));
    leads_[node.id()] = term_t{};
  }

  virtual void look_at(test_node& node) {
    if (node->role() != role::leader || leads_[node.id()] == node->term()) return;
    leads_[node.id()] = node->term();
    if (leader_of_.emplace(node->term(), node.id()).first->second != node.id()) fail("election safety");
    if (node->log().last_index().value() < committed_.size()) return fail("leader completeness");
    for (const entry& e : committed_)
      if (e.index >= node->log().base().index && node->log().hash_at(e.index) != e.hash)
        return fail("leader completeness");
  }

  [[nodiscard]] virtual bool agreed(log_index /*fresh*/) {
    for (auto& node : nodes_) {
      if ((*node)->commit() != (*nodes_[0])->log().last_index()) return false;
      if ((*node)->log().last_hash() != (*nodes_[0])->log().last_hash()) return false;
      if ((*node)->applied().value() != committed_.size()) return false;
    }
    return true;
  }

  node_id any_id() { return node_id(1 + random_.below(nodes_.size())); }
  test_node& node_of(node_id id) { return *nodes_[static_cast<std::size_t>(id.value() - 1)]; }

  void deliver_any() {
    if (wire_.empty()) return;
    // Most messages arrive in order.
    const std::size_t at = random_.below(3) == 0 ? static_cast<std::size_t>(random_.below(wire_.size())) : 0;
    message m = wire_[at];
    if (random_.below(20) != 0)
      wire_.erase(wire_.begin() + static_cast<std::ptrdiff_t>(at));  // Otherwise it arrives twice.
    if (random_.below(100) < loss_ || m.from == apart_ || m.to == apart_) return;
    test_node& to = node_of(m.to);
    if (to.running()) receive(to, std::move(m));
  }

  void pump(test_node& node, bool storage_idle) {
    const std::size_t writes = node.writing.size(), before = node.applied.size();
    log_index applied = node->applied();
    node.pump(storage_idle);
    if (node.writing.size() > writes)
      for (const entry& e : node.writing.back().entries)
        if (hashes_.emplace(std::pair(e.index, e.term), e.hash).first->second != e.hash) fail("log matching");
    for (std::size_t i = before; i < node.applied.size(); ++i) {
      const entry& e = node.applied[i];
      applied = applied + 1;
      if (e.index != applied || (!node.disk.snapshot && e.index.value() != i + 1))
        return fail("entries are applied in order, each once");
      if (e.index.value() > committed_.size()) {
        committed_.push_back(e);
        on_commit(e);
      } else if (committed_[e.index.value() - 1] != e) {
        return fail("state machine safety");
      }
    }
    after_pump(node);
    for (message& m : node.sent) {
      check_vote(node, m);
      check_acknowledgement(node, m);
      wire_.push_back(std::move(m));
    }
    while (wire_.size() > given_.messages_per_node * nodes_.size()) wire_.pop_front();
    node.sent.clear();
  }

  void fail(const std::string& what) {
    if (broken_.empty()) broken_ = what;
  }

  detail::random_source random_;
  std::vector<std::unique_ptr<test_node>> nodes_;
  node_id apart_;  // This node is cut off from the others.
  std::uint64_t proposals_ = 0;
  std::vector<entry> committed_;

 private:
  void receive(test_node& node, message m) {
    const std::error_code error = node->step(std::move(m));
    if (error && !(given_.unknown_peers && error == errc::unknown_peer))
      fail("a sound message was refused: " + error.message());
    look_at(node);
  }

  void exchange() {
    for (auto& node : nodes_) {
      pump(*node, true);
      node->persist();
      node->answer_fetches();
      look_at(*node);
    }
    deliver_snapshots();
    for (message& m : std::exchange(wire_, {})) {
      test_node& to = node_of(m.to);
      receive(to, std::move(m));
    }
  }

  // A vote is durable before it is sent, and a node has one vote per term across restarts.
  void check_vote(const test_node& node, const message& m) {
    if (const auto* vote = std::get_if<vote_response>(&m.body); vote && vote->granted) {
      if (node.disk.state.term < m.term) fail("a vote was given before its term was durable");
      if (node.disk.state.term == m.term && node.disk.state.vote != m.to)
        fail("a vote was given before it was durable");
      if (votes_.emplace(std::pair(m.from, m.term), m.to).first->second != m.to) fail("one vote per term");
    }
    if (std::holds_alternative<vote_request>(m.body)) {
      if (node.disk.state.term < m.term) fail("a candidate asked before its term was durable");
      if (votes_.emplace(std::pair(m.from, m.term), m.from).first->second != m.from)
        fail("one vote per term");
    }
  }

  // An acknowledged entry is durable, in the log or in a snapshot at whose end the durable log begins.
  void check_acknowledgement(const test_node& node, const message& m) {
    const auto* ok = std::get_if<append_ok>(&m.body);
    if (!ok || ok->match <= node.disk.base.index) return;
    const std::size_t at = static_cast<std::size_t>(ok->match - node.disk.base.index);
    if (node.disk.entries.size() < at) return fail("an append was acknowledged before it was durable");
    // An entry that was acknowledged in an older term may have been overwritten in memory since.
    if (m.term == node->term() && ok->match >= node->log().base().index &&
        node.disk.entries[at - 1].hash != node->log().hash_at(ok->match))
      fail("what was acknowledged is not what is on the disk");
  }

  const conditions given_;
  const std::uint64_t loss_, crashes_;
  std::deque<message> wire_;
  std::map<std::pair<log_index, term_t>, chain_hash> hashes_;
  std::map<term_t, node_id> leader_of_;
  std::map<node_id, term_t> leads_;
  std::map<std::pair<node_id, term_t>, node_id> votes_;
  std::string broken_;
};

}  // namespace confman::testing
