// These functions let a reader take its state from a member of its own process.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "confman/detail/reader/reader_core.hpp"

namespace confman::detail::readers {

// A member that has not learned its timeline yet may belong to another one.
CONFMAN_DECL bool reader_core::admit_member(const map_reader& member, const cluster_identity& theirs,
                                            instant now) {
  if (successor_) return false;
  const timeline_id timeline = member.timeline();
  // A stopped reader keeps following, because its member may still complete reads and writes.
  if (follows_member_ && theirs.id == cluster_.id && timeline == cluster_.timeline) return true;
  if (!running_) return false;

  cluster_identity whole = theirs;
  whole.timeline = timeline;
  if (saved_ && !saved_->obsolete && !saved_->cluster.contradicts(whole) &&
      saved_->state.at().index.value() > member.revision())
    start_from_disk(now);
  if (mirror_.revision() == 0 && member.revision() == 0) return false;
  if (mirror_.revision() == 0) cluster_ = whole;
  if (cluster_.contradicts(whole) || (cluster_.timeline && !timeline)) return false;
  adopt_identity(whole, false);
  return true;
}

CONFMAN_DECL void reader_core::on_member_state(std::uint64_t before, instant now) {
  if (mirror_.revision() == before) return;
  advanced_ = now;
  from_disk_ = false;
  on_published(now);
}

CONFMAN_DECL void reader_core::begin_with_member(map_reader& member, const cluster_identity& theirs,
                                                 instant now) {
  if (mirror_.revision() != 0 || !admit_member(member, theirs, now) || mirror_.revision() != 0) return;
  mirror_.copy(member);
  on_member_state(0, now);
}

CONFMAN_DECL void reader_core::follow_member(map_state& member, const cluster_identity& theirs,
                                             std::uint64_t after, std::span<const kept_change> latest,
                                             instant now) {
  const std::uint64_t before = mirror_.revision();
  follows_member_ = admit_member(member, theirs, now) && mirror_.follow(member, after, latest);
  if (follows_member_) saved_state_.reset();
  on_member_state(before, now);
}

CONFMAN_DECL void reader_core::on_member(const member_news& news, instant now) {
  if (!running_) return;
  if (!news.runs && std::exchange(follows_member_, false)) {
    mirror_.forget_member();
    saved_hash_.reset();  // The owner removes the file while the member stores the state.
  }
  if (follows_member() && news.fresh_as_of)
    fresh_as_of_ = std::max(fresh_as_of_.value_or(*news.fresh_as_of), *news.fresh_as_of);
  const bool feeds = follows_member() && news.is_fresh;
  // The limit lets the reader search if the news stops, for example because the member's disk hangs.
  relies_until_ = feeds || news.is_expected ? now + std::chrono::seconds(1) : instant::min();
  if (feeds) {
    if (source_) owner_.close(std::exchange(source_, std::nullopt)->id);
    mirror_.abandon();
    uplink_.reset();
    news_ = {};
    problem_ = {};
    history_end_.reset();
    silent_ = from_disk_ = obsolete_ = told_no_source_ = told_stale_ = told_other_history_ = false;
    ever_fed_ = true;
  }
  settle(now);
}

CONFMAN_DECL bool reader_core::share_with_member(const map_reader& member, instant now) {
  if (!running_ || !follows_member() || source_) return false;
  const bool has_more = mirror_.share_some(member);
  if (has_more) next_collect_ = std::min(next_collect_, now);
  return has_more;
}

}  // namespace confman::detail::readers
