// These functions decide which cluster a reader belongs to, and keep the list of that cluster's members.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/reader/reader_core.hpp"

namespace confman::detail::readers {

[[nodiscard]] inline std::string cluster_in_words(const cluster_identity& c) {
  return c.name.empty() ? "an unnamed cluster" : detail::quoted(c.name);
}

// --- the pin

CONFMAN_DECL bool reader_core::is_configured(const std::string& address) const noexcept {
  return std::find(options_.sources.begin(), options_.sources.end(), address) != options_.sources.end();
}

CONFMAN_DECL bool reader_core::accepts_name(const std::string& name) const noexcept {
  return options_.cluster.empty() || name == options_.cluster || (!name.empty() && name == followed_);
}

CONFMAN_DECL std::string reader_core::required_name() const {
  return followed_.empty() ? options_.cluster : std::string();
}

// Until the reader has a state, the address that set the pin may change it. For example, a relay of a cluster
// that was restored under a new name has been restarted there.
CONFMAN_DECL bool reader_core::may_pin(const std::string& address) const noexcept {
  return mirror_.revision() == 0 && (pinned_by_.empty() ? is_configured(address) : address == pinned_by_);
}

CONFMAN_DECL void reader_core::pin(const link& from, const feed_answer& answer) {
  const cluster_identity& theirs = answer.cluster;
  if (!may_pin(from.address) || theirs == cluster_identity{} || !accepts_name(theirs.name)) return;
  // The addresses that the reader has learned so far belong to the other cluster.
  if (cluster_.contradicts(theirs)) known_sources_.keep_members({});
  cluster_ = theirs;
  // Any configured address may overrule a stale source, which may be a relay of a cluster that no longer
  // runs.
  pinned_by_ = is_fresh(answer) ? from.address : std::string();
}

CONFMAN_DECL held_state reader_core::held() const {
  if (mirror_.revision() != 0) {
    if (mirror_.size() == 0) return {list_};
    return {list_, cluster_.timeline, mirror_.revision(), cluster_.name};
  }
  if (!saved_ || saved_->obsolete || saved_->state.size() == 0) return {list_};
  return {list_, saved_->cluster.timeline, saved_->state.at().index.value(), saved_->cluster.name};
}

// A member does not name itself, so one that is alone is known only by its own list.
CONFMAN_DECL bool reader_core::is_of_list(const feed_answer& answer) const {
  return answer.list == list_ ||
         std::any_of(answer.others.begin(), answer.others.end(), [this](const gossip::source& other) {
           return other.depth == 0 && is_configured(other.address);
         });
}

// A stale DNS record may lead to another cluster, whose members have other addresses. So do the members of
// the right cluster if the list spells them differently, but then most of the entries lead there.
CONFMAN_DECL failure reader_core::check_list(const link& from, const feed_answer& answer, instant now) {
  const cluster_identity& theirs = answer.cluster;
  const held_state own = held();
  if (list_ == 0 || (own.timeline && own.timeline == theirs.timeline) || is_successor(theirs)) return {};
  const bool is_other_history = own.timeline && theirs.timeline;
  const bool is_related = is_of_list(answer);
  if (is_related && is_other_history && answer.is_empty && theirs.name == own.cluster)
    return {errc::history_lost,
            "the source " + from.address +
                " belongs to a new and empty cluster, so the members have lost their data. This reader keeps "
                "its values, also after a restart. Restore a backup, or save them with `confman export "
                "--state DIRECTORY`, import them, and restart this process"};
  if (is_related) return {};

  failure foreign(
      errc::unreachable,
      "the source " + from.address +
          " belongs to a cluster that has none of the listed members: correct the DNS "
          "record of that name, or the list. If the cluster was replaced, empty this reader's directory");
  const bool has_other_members =
      answer.list != 0 || std::any_of(answer.others.begin(), answer.others.end(),
                                      [](const gossip::source& other) { return other.depth == 0; });
  if (!is_configured(from.address) || !accepts_name(theirs.name)) return {};
  strangers_[from.address] = theirs;
  const auto agreeing =
      static_cast<std::size_t>(std::count_if(strangers_.begin(), strangers_.end(), [&](const auto& each) {
        return !theirs.contradicts(each.second);
      }));
  // One stale record must not outweigh the reader's own state, even if the list has no other entry.
  if (is_other_history && has_other_members && agreeing == 1) return foreign;
  if (2 * agreeing > options_.sources.size() || (!may_pin(from.address) && !has_other_members)) return {};
  if (!is_other_history && !may_pin(from.address)) return {};
  const bool is_uncontradicted = !own.timeline && !cluster_.id && agreeing == strangers_.size();
  if (is_uncontradicted && now >= started_ + std::max<duration>(options_.first_timeout, options_.timeout))
    return {};
  return foreign;
}

// Records whose state the mirror holds, after each complete delivery.
CONFMAN_DECL void reader_core::adopt_identity(const cluster_identity& theirs, bool first_state) {
  std::string replaced = first_state && theirs.name != options_.cluster ? options_.cluster : std::string();
  if (successor_) {
    replaced = std::exchange(cluster_, *std::exchange(successor_, std::nullopt)).name;
    update_members();
  }
  const bool learns_timeline = theirs.timeline && !cluster_.timeline;
  if (!replaced.empty() || learns_timeline) saved_hash_.reset();
  if (learns_timeline) follows_member_ = false;  // admit_member() must check the member again.
  cluster_.merge(theirs);
  if (cluster_.timeline != mirror_.map().timeline()) mirror_.map().set_timeline(cluster_.timeline);
  if (replaced.empty()) return;
  const bool is_renamed = replaced != cluster_.name;
  owner_.report(reader_event::followed, severity::warning,
                {std::error_code(),
                 "this reader now follows cluster " + cluster_in_words(cluster_) + ", which was restored" +
                     (is_renamed ? " as the successor of " + detail::quoted(replaced) : "") +
                     "; writes that came after the backup are lost" +
                     (options_.cluster.empty() || !is_renamed
                          ? ""
                          : worded(". Change [[reader_options.cluster]] to the new name"))});
}

// wrong_cluster and history_lost tell the operator to act, and stop the reader's writes. A referral that is
// merely out of date needs neither: its source is just no longer reachable at that address.
CONFMAN_DECL std::error_code reader_core::mismatch_code(const std::string& address, errc code) const {
  const bool was_member =
      mirror_.revision() != 0 && std::find(members_.begin(), members_.end(), address) != members_.end();
  return is_configured(address) || was_member ? code : errc::unreachable;
}

CONFMAN_DECL failure reader_core::check_cluster(const link& from, const feed_answer& answer) const {
  const cluster_identity &own = wanted_cluster(), &theirs = answer.cluster;
  const auto refused = [&](std::error_code code, const std::string& why) {
    return failure(code, "the source " + from.address + " " + why);
  };
  if (answer.said != verdict::other_cluster && !theirs.contradicts(own) && accepts_name(theirs.name)) {
    if (own.confirms(theirs) || is_configured(from.address)) return {};
    return refused(errc::busy, "can't be used yet, because it has not found out which cluster it belongs to");
  }
  const bool relay = !answer.path.empty();
  if (is_successor(theirs)) {
    const std::string belongs =
        "belongs to " + cluster_in_words(theirs) + ", which replaces this reader's cluster, ";
    if (!is_configured(from.address))
      return refused(
          mismatch_code(from.address, errc::wrong_cluster),
          belongs +
              worded("but the reader follows only when one of [[reader_options.addresses]] confirms that"));
    if (answer.revision == 0 || (relay && !is_fresh(answer)))
      return refused(errc::busy, belongs + "but it is not up to date yet");
    return refused(errc::history_lost, belongs + "but it is at revision " + std::to_string(answer.revision) +
                                           ", and this reader has already seen revision " +
                                           std::to_string(mirror_.revision()));
  }
  if (relay && !own.replaces.empty() && theirs.name == own.replaces)
    return refused(errc::busy, "can't be used yet, because it still has the state of the replaced cluster " +
                                   cluster_in_words(theirs));
  // A restored cluster's id does not follow from its name, so an empty member has another id at first.
  if (!relay && !theirs.timeline && answer.revision == 0 && !own.name.empty() && theirs.name == own.name)
    return refused(errc::busy, "can't be used yet, because it has not joined its cluster");
  // Such a relay proves nothing about this reader's cluster: it may be the one that needs a restart.
  if (relay && !is_fresh(answer) && mirror_.revision() != 0 && theirs.contradicts(own))
    return refused(errc::busy,
                   "can't be used, because it is a relay with a stale state of another cluster or timeline: "
                   "check that relay's status");
  if (theirs.contradicts(own) && !theirs.is_other_cluster(own))
    return refused(mismatch_code(from.address, errc::history_lost),
                   "has another history (timeline) than this reader: its cluster was wiped and bootstrapped "
                   "again, or is a second one with the same name");
  return refused(mismatch_code(from.address, errc::wrong_cluster),
                 "belongs to another cluster, " + cluster_in_words(theirs) +
                     ", while this reader's cluster is " + cluster_in_words(own));
}

// The error advises a restart. If the next run published the saved state because no source answered in time,
// it would pin the old history again. A stale relay may itself be left from an old history, and a reader
// whose options exclude the other cluster still needs its saved state.
CONFMAN_DECL void reader_core::check_obsolete(const feed_answer& answer, const failure& refused) noexcept {
  const bool other_history = refused.code == errc::history_lost || refused.code == errc::wrong_cluster;
  const bool runs = answer.path.empty() || is_fresh(answer);
  const bool acceptable = accepts_name(answer.cluster.name) || is_successor(answer.cluster);
  if (other_history && runs && acceptable && mirror_.revision() != 0) obsolete_ = true;
}

// After a restore without `replaces`, another cluster answers at a configured address of the reader's own. A
// mistyped address was never the cluster's, and a learned one may simply have been reused. The delay gives
// the reader time to find its own cluster, and a starting successor time to declare itself.
CONFMAN_DECL void reader_core::note_refusal(const std::string& address, const failure& why, instant now,
                                            remedy how) {
  note(why, how);
  if (why.code == errc::wrong_cluster && known_sources_.is_given_and_confirmed(address))
    end_history(now + std::chrono::seconds(10));
}

CONFMAN_DECL void reader_core::report_other_history(instant now) {
  if (problem_.code == errc::history_lost) end_history(now);
  if (std::exchange(told_other_history_, true)) return;
  owner_.report(reader_event::other_history, severity::error, problem_);
}

CONFMAN_DECL void reader_core::end_history(instant when) {
  if (history_end_ || mirror_.revision() == 0) return;
  history_end_ = history_end{{errc::compacted, "this reader gets no more changes: " + problem_.what}, when};
}

// Watches would otherwise keep a copy of a history that has ended. They get compacted, after which settings
// watch again, because the reader's own cluster may still return. Later watches end at intervals: if the hub
// refused them, a program that watches again at once would spin.
CONFMAN_DECL void reader_core::interrupt_watches(instant now) {
  if (!history_end_ || now < history_end_->next_interruption) return;
  history_end_->next_interruption = now + std::chrono::seconds(2);
  mirror_.map().watches().interrupt(history_end_->why);
}

// --- successors

CONFMAN_DECL bool reader_core::is_successor(const cluster_identity& theirs) const noexcept {
  const std::string& old = theirs.replaces;
  if (old.empty() || !theirs.contradicts(wanted_cluster())) return false;
  return old == cluster_.name || old == wanted_cluster().name ||
         (mirror_.revision() == 0 && (old == options_.cluster || old == followed_));
}

// After a restore, a reader below a relay may reach a member before its relay has followed.
CONFMAN_DECL reader_core::remedy reader_core::remedy_for(const link& from,
                                                         const feed_answer& answer) const noexcept {
  return is_successor(answer.cluster) && !is_configured(from.address) ? remedy::wait : remedy::restart;
}

// A relay names a successor only when it has that one's state. A stale relay may be left from a restore that
// the operator has abandoned.
CONFMAN_DECL bool reader_core::may_follow(const link& from, const feed_answer& answer) const noexcept {
  return is_successor(answer.cluster) && is_configured(from.address) &&
         answer.revision > mirror_.revision() && (answer.path.empty() || is_fresh(answer));
}

// The search begins as it does at the start, so that a fleet does not insist on the members all at once.
CONFMAN_DECL void reader_core::follow(std::string address, const feed_answer& answer, instant now) {
  dismiss_candidates(now);
  if (source_) owner_.close(std::exchange(source_, std::nullopt)->id);
  uplink_.reset();
  known_sources_.reset();
  news_ = {};
  search_ = {};
  problem_ = {};
  silent_ = ever_fed_ = told_other_history_ = false;
  history_end_.reset();
  next_search_ = now + jittered(options_.heartbeat);
  followed_ = answer.cluster.name;
  if (mirror_.revision() == 0) {
    mirror_.abandon();
    cluster_ = answer.cluster;
    pinned_by_ = std::move(address);
    update_members();
  } else {
    mirror_.expect_successor();
    successor_ = answer.cluster;
  }
}

// --- the members

// While the reader loads a successor's state, its file, client and readers keep the old cluster's members.
CONFMAN_DECL void reader_core::update_members() {
  if (successor_) return;
  std::vector<std::string> known = known_sources_.members();
  std::erase_if(known, [](const std::string& a) { return !gossip::well_formed({a, "", 0, 0}); });
  known.resize(std::min(known.size(), max_members));
  const bool same = std::is_permutation(known.begin(), known.end(), members_.begin(), members_.end());
  members_ = std::move(known);
  if (same) return;
  saved_hash_.reset();
  if (!relay_) return;
  relay_->learnt = true;
  relay_->source.announce_members();
}

// Precondition: the answer is fresh, so that its list of members is current. A member does not list itself.
CONFMAN_DECL void reader_core::forget_removed_members(const link& from, const feed_answer& answer) {
  std::vector<std::string_view> current;
  for (const gossip::source& other : answer.others)
    if (other.depth == 0) current.push_back(other.address);
  if (current.empty()) return;
  current.push_back(from.address);
  known_sources_.keep_members(current);
  update_members();
}

CONFMAN_DECL void reader_core::keep_saved(saved_state&& saved) {
  if (!options_.cluster.empty() && saved.cluster.name != options_.cluster)
    cluster_.name = followed_ = saved.cluster.name;
  // With only new addresses and no name, the operator may have moved the reader to another cluster.
  const auto any_configured = [this](const std::vector<std::string>& addresses) {
    return std::any_of(addresses.begin(), addresses.end(),
                       [this](const std::string& a) { return is_configured(a); });
  };
  saved_contacts& contacts = saved.contacts;
  if (options_.cluster.empty() && !any_configured(contacts.addresses_option) &&
      !any_configured(contacts.members))
    contacts.members.clear();
  if (saved.obsolete)
    owner_.report(reader_event::not_from_disk, severity::warning,
                  {std::error_code(),
                   "this reader does not start from its saved state, because its previous run found that the "
                   "cluster was restored or bootstrapped again; it waits for an up-to-date source"});
  saved_ = std::move(saved);
}

// The configured addresses get their turn before this, because only they may name another cluster.
CONFMAN_DECL void reader_core::recall_members() {
  if (saved_->contacts.members.empty() || cluster_.contradicts(saved_->cluster)) return;
  cluster_.merge(saved_->cluster);
  for (std::string& address : std::exchange(saved_->contacts.members, {}))
    known_sources_.learn({std::move(address), "", 0, 0});
  update_members();
}

}  // namespace confman::detail::readers
