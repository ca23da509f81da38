// Defines the pending operations of the simulated clients and the administrator.
#pragma once

#include "confman/sim/world.hpp"

namespace confman::sim {

using namespace detail;

// A write of a client on its way; goes back to the pool when it is answered, or when its node is gone.
class world::write_call final : public write_operation {
 public:
  void begin(world& owner, node& at, std::uint32_t who, history::call_id number, call_kind kind,
             write_again what) {
    owner_ = &owner;
    at_ = &at;
    who_ = who;
    id_ = number;
    kind_ = kind;
    what_ = std::move(what);
  }
  [[nodiscard]] const node* at() const noexcept { return at_; }
  [[nodiscard]] history::call_id number() const noexcept { return id_; }

  void complete(std::error_code code, const apply_result& result) override {
    if (at_->dead()) return;  // nobody hears it any more
    if (owner_->shared_.judge.retired()) return lose();
    if (!code || code == errc::compare_failed) owner_->check_visible(*at_, result.at.index);
    world::client& c = owner_->clients_[who_];
    // Too many answers are kept for it; this client doesn't wait for the one that it lacks.
    const bool full = what_.session == c.session && !c.waiting.empty() &&
                      c.sequence - c.waiting.front() >= max_kept_answers;
    if (code == errc::busy && full) c.session = 0;
    const bool answered = !code || code == errc::compare_failed || code == errc::session_expired;
    if (!answered) owner_->shared_.clients.on_refused(at_->id(), id_, code);
    if (!answered && try_again()) return end();
    owner_->shared_.clients.on_write(at_->id(), id_, code, result);
    if (!code && kind_ == call_kind::open_session) {
      c.session = result.revision;
      c.sequence = 0;
      c.waiting.clear();
      owner_->shared_.counts.add(counted::sessions_opened);
    }
    if (code == errc::session_expired && c.session == what_.session) c.session = 0;
    if (what_.session == c.session) std::erase(c.waiting, what_.sequence);
    if (!code || code == errc::compare_failed) {
      ++owner_->acknowledged_;
      c.token = std::max(c.token, result.revision);
    }
    end();
  }
  void lose() {
    if (!try_again()) {
      owner_->shared_.clients.on_lost(at_->id(), id_, errc::outcome_unknown);
      world::client& c = owner_->clients_[who_];
      if (what_.session == c.session) std::erase(c.waiting, what_.sequence);
    }
    end();
  }

 private:
  // A write of a session may be sent until its outcome is known; some clients give up before.
  bool try_again() {
    if (what_.session == 0 || what_.attempts >= 6 || !owner_->clients_active_) return false;
    ++what_.attempts;
    owner_->clients_[who_].again.push_back(what_);
    return true;
  }
  void end() {
    --owner_->clients_[who_].open;
    at_ = nullptr;
    owner_->free_writes_.push_back(this);
  }

  world* owner_ = nullptr;
  node* at_ = nullptr;  // null: in the pool
  std::uint32_t who_ = 0;
  history::call_id id_ = 0;
  call_kind kind_ = call_kind::put;
  write_again what_;
};

class world::read_call final : public read_operation {
 public:
  void begin(world& owner, node& at, std::uint32_t who, history::call_id number) {
    owner_ = &owner;
    at_ = &at;
    who_ = who;
    id_ = number;
  }
  [[nodiscard]] const node* at() const noexcept { return at_; }
  [[nodiscard]] history::call_id number() const noexcept { return id_; }

  void complete(std::error_code code) override {
    if (at_->dead()) return;
    if (owner_->shared_.judge.retired()) return lose(errc::stopped);
    if (code) return lose(code);
    const read_guard state = at_->map().read();
    owner_->shared_.clients.on_read(at_->id(), id_, state);
    client& c = owner_->clients_[who_];
    c.token = std::max(c.token, state.revision());
    if (mode == read_mode::read_index) ++owner_->fresh_reads_;
    end();
  }
  void lose(std::error_code code) {
    owner_->shared_.clients.on_lost(at_->id(), id_, code);
    end();
  }

 private:
  void end() {
    --owner_->clients_[who_].open;
    at_ = nullptr;
    owner_->free_reads_.push_back(this);
  }

  world* owner_ = nullptr;
  node* at_ = nullptr;
  std::uint32_t who_ = 0;
  history::call_id id_ = 0;
};

// What the administrator has asked of a node.
class world::change_call final : public cluster_operation {
 public:
  void begin(world& owner, node& at, std::uint64_t number) {
    owner_ = &owner;
    at_ = &at;
    id = number;
    changes.clear();
    target = node_id{};
    forced = false;
  }
  [[nodiscard]] const node* at() const noexcept { return at_; }

  void complete(const failure& error, version) override {
    if (at_->dead()) return;  // nobody hears it any more
    owner_->shared_.log.note(step::change_ended, at_->id(), id,
                             static_cast<std::uint64_t>(error.code.value()));
    statistics& counts = owner_->shared_.counts;
    if (what == action::snapshot) {
      counts.add(error ? counted::snapshots_failed : counted::snapshots_asked);
    } else if (what == action::transfer) {
      counts.add(error ? counted::transfers_failed : counted::transfers);
    } else {
      counts.add(!error                                ? counted::changes_done
                 : error.code == errc::change_undone   ? counted::changes_undone
                 : error.code == errc::outcome_unknown ? counted::changes_unknown
                                                       : counted::changes_refused);
    }
    lose();
  }
  void lose() {
    at_ = nullptr;
    owner_->free_changes_.push_back(this);
  }

 private:
  world* owner_ = nullptr;
  node* at_ = nullptr;  // null: in the pool
};

// A write of a key of its own, so that it is in the map if it is in the log.
class world::late_write final : public write_operation {
 public:
  explicit late_write(std::size_t number) : key("/late/" + std::to_string(number)) {
    id = (std::uint64_t{1} << 41) + number;
  }
  void complete(std::error_code code, const apply_result&) override { acknowledged = !code; }

  const std::string key;
  bool acknowledged = false;
};

}  // namespace confman::sim
