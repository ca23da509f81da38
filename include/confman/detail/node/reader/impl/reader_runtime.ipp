#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "confman/detail/node/reader/reader_runtime.hpp"
#include "confman/detail/service/feed_server.hpp"

namespace confman::detail {

// A relay that stops waits this long for its peers to hear of it.
inline constexpr std::chrono::milliseconds relay_leaves_within{100};

[[nodiscard]] inline readers::core_options core_options_of(const reader_options& o, std::uint64_t secret) {
  readers::core_options core;
  core.sources = o.addresses;
  core.cluster = o.cluster;
  core.prefix = o.prefix;
  core.first_timeout = o.start_timeout;
  if (!o.directory.empty()) core.save_every = o.save_interval;
  core.history = {o.watch_history_changes, o.watch_history_bytes, o.history_bytes};
  core.max_state_bytes = o.max_state_bytes;
  core.address = o.listen;  // listen_at() replaces it with the actual address.
  core.relay = service::source_options_of(o.clients);
  core.secret = secret;
  return core;
}

CONFMAN_DECL reader_runtime::reader_runtime(reader_options o, owner& of, std::uint64_t seed,
                                            std::uint64_t secret)
    : options_(std::move(o)), owner_(of), core_(core_options_of(options_, secret), *this, seed) {}

// --- the life cycle

CONFMAN_DECL void reader_runtime::start(event_loop& on, std::optional<readers::saved_state> saved) {
  const std::lock_guard lock(core_mutex_);
  loop_ = &on;
  timer_ = on.make_timer([this] { on_time(); });
  links_ = std::make_shared<reader_links>(on, options_, static_cast<reader_links::receiver&>(*this));
  waiting_.emplace(
      on, owner_, core_.map(), options_, [this] { settle(); },
      [this](const failure& why) {
        if (std::exchange(last_refusal_, why.what) != why.what) owner_.report_refusal(why);
      });
  phase_ = phase::running;
  started_at_ = now();
  core_.start(started_at_, std::move(saved));
  core_.issue_ticket();  // The first source then confirms the state without waiting for a heartbeat.
  settle();
}

CONFMAN_DECL void reader_runtime::leave() {
  const std::lock_guard lock(core_mutex_);
  if (phase_ != phase::running) return;
  phase_ = phase::leaving;
  waiting_->end();
  if (std::optional<readers::state_to_save> last = core_.leave(now())) owner_.save(*std::move(last));
  leaves_by_ = now() + relay_leaves_within;
  settle();
}

CONFMAN_DECL void reader_runtime::close() {
  phase_ = phase::closed;
  if (waiting_) waiting_->end();
  if (links_) links_->stop();
  if (timer_) timer_->cancel();
}

// --- each input ends with these functions

CONFMAN_DECL void reader_runtime::settle() {
  const std::lock_guard lock(core_mutex_);
  if (phase_ == phase::leaving) {
    if (core_.says_goodbye()) return wake_by(core_.next_time());
    if (links_->gossip_pending() && now() < leaves_by_) return wake_by(leaves_by_);
    close();
    return owner_.on_left();
  }
  if (phase_ != phase::running) return;
  direct_client();
  const readers::instant time = now(), anything_from = started_at_ + options_.start_timeout;
  const std::optional<readers::instant> fresh_as_of = core_.fresh_as_of();
  const bool is_confirmed = fresh_as_of >= started_at_ || (fresh_as_of && core_.proved_ticket() != 0);
  ready_ = ready_ || is_confirmed || (!requires_fresh_ && time >= anything_from && core_.revision() != 0);
  owner_.publish(core_.status(), ready_);
  if (!ready_ && time < anything_from) wake_by(anything_from);
  const bool has_proofs = !core_.has_old_source() && !core_.relies_on_member(time);
  const auto proved = has_proofs ? std::optional(core_.proved_ticket()) : std::nullopt;
  wake_by(waiting_->complete_due(ready_ ? fresh_as_of : std::nullopt, proved, time));
  core_.send_demand(waiting_->awaited_revision());
  wake_by(core_.next_time());
}

// The client must know its cluster before it learns any address.
CONFMAN_DECL void reader_runtime::direct_client() {
  if (cluster_of_client_ != core_.cluster()) {
    if (had_state_ && cluster_of_client_.contradicts(core_.cluster())) waiting_->on_cluster_replaced();
    cluster_of_client_ = core_.cluster();
    owner_.pin_client(cluster_of_client_);
  }
  had_state_ = core_.revision() != 0;
  if (members_of_client_ == core_.members()) return;
  members_of_client_ = core_.members();
  owner_.tell_client(members_of_client_);
}

// The timer only moves to an earlier time, because most deadlines are extended before they expire.
CONFMAN_DECL void reader_runtime::wake_by(readers::instant due) {
  if (due >= timer_due_) return;
  timer_due_ = due;
  const readers::instant time = now();
  timer_->set(loop_->now() + (std::max(due, time) - time));
}

// --- inputs

CONFMAN_DECL void reader_runtime::on_time() {
  const std::lock_guard lock(core_mutex_);
  timer_due_ = readers::instant::max();
  core_.on_time(now());
  links_->close_idle();
  settle();
}

CONFMAN_DECL void reader_runtime::accept(write_operation& write) {
  const std::lock_guard lock(core_mutex_);
  waiting_->accept(write, core_.status().problem);
}

CONFMAN_DECL void reader_runtime::accept(read_operation& read) {
  const std::lock_guard lock(core_mutex_);
  waiting_->accept(read, read.mode == read_mode::read_index ? core_.issue_ticket() : 0);
}

// If the state is too old, a ticket makes the source send a fresh one without waiting for a heartbeat.
CONFMAN_DECL void reader_runtime::accept(read_operation& read, readers::duration max_age) {
  const std::lock_guard lock(core_mutex_);
  if (const auto fresh_as_of = core_.fresh_as_of(); fresh_as_of && now() - *fresh_as_of > max_age)
    core_.issue_ticket();
  waiting_->accept(read, max_age);
}

CONFMAN_DECL void reader_runtime::cancel(std::uint64_t operation, std::error_code why) {
  if (waiting_) waiting_->cancel(operation, why);
}

CONFMAN_DECL void reader_runtime::set_row(fleet::process_row row,
                                          std::shared_ptr<const std::string> catalog) {
  const std::lock_guard lock(core_mutex_);
  if (phase_ != phase::running) return;
  core_.set_row(std::move(row), std::move(catalog), now());
  settle();
}

CONFMAN_DECL void reader_runtime::on_saved(const failure& outcome) {
  const std::lock_guard lock(core_mutex_);
  if (phase_ != phase::running) {
    if (outcome && outcome.code != errc::directory_in_use)
      owner_.report(readers::reader_event::save_failed, severity::warning, outcome);
    return;
  }
  core_.on_saved(outcome, now());
  settle();
}

CONFMAN_DECL void reader_runtime::on_request(readers::link_id reader, readers::feed_request&& request) {
  const std::lock_guard lock(core_mutex_);
  if (phase_ != phase::running) return owner_.hang_up(reader);
  core_.on_request(reader, std::move(request), now());
  settle();
}

CONFMAN_DECL void reader_runtime::on_gone(readers::link_id reader) {
  const std::lock_guard lock(core_mutex_);
  core_.on_gone(reader);
  settle();
}

CONFMAN_DECL std::optional<reader_runtime::gossip_message> reader_runtime::on_gossip(
    const gossip_message& m) {
  const std::lock_guard lock(core_mutex_);
  if (phase_ != phase::running) return std::nullopt;
  std::optional<gossip_message> reply = core_.on_gossip(m, now());
  settle();
  return reply;
}

CONFMAN_DECL void reader_runtime::on_feed(readers::link_id source, const readers::feed_answer& what) {
  const std::lock_guard lock(core_mutex_);
  core_.on_answer(source, what, now());
  // The client drops the addresses that its own member does not list, so it hears each list again.
  if (!what.others.empty()) members_of_client_.clear();
  settle();
}

CONFMAN_DECL void reader_runtime::on_lost(readers::link_id source, const failure& why) {
  const std::lock_guard lock(core_mutex_);
  core_.on_lost(source, why, now());
  settle();
}

CONFMAN_DECL void reader_runtime::on_gossip_answer(const gossip_message* reply) {
  const std::lock_guard lock(core_mutex_);
  if (reply) (void)core_.on_gossip(*reply, now());
  settle();
}

// --- a member of this process

CONFMAN_DECL void reader_runtime::begin_with_member(map_reader& member,
                                                    const readers::cluster_identity& theirs) {
  const std::lock_guard lock(core_mutex_);
  core_.begin_with_member(member, theirs, now());
}

CONFMAN_DECL bool reader_runtime::follow_member(map_state& member, const readers::cluster_identity& theirs,
                                                std::uint64_t after, std::span<const kept_change> latest) {
  const std::lock_guard lock(core_mutex_);
  core_.follow_member(member, theirs, after, latest, now());
  return core_.follows_member();
}

CONFMAN_DECL void reader_runtime::extend_history(map_state& member) {
  const std::lock_guard lock(core_mutex_);
  if (core_.follows_member()) core_.map().watches().extend_history(member.watches());
}

CONFMAN_DECL bool reader_runtime::on_member(const readers::member_news& news) {
  const std::lock_guard lock(core_mutex_);
  core_.on_member(news, now());
  // A member without a timeline could complete a write whose version the reader refuses, because a source has
  // told it the timeline meanwhile.
  if (!core_.follows_member() || (!news.is_fresh && !core_.cluster().timeline)) return false;
  const readers::core_status seen = core_.status();
  return seen.source.empty() || seen.problem;
}

CONFMAN_DECL bool reader_runtime::share_with_member(const map_reader& member) {
  const std::lock_guard lock(core_mutex_);
  return core_.share_with_member(member, now());
}

}  // namespace confman::detail
