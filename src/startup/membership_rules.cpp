#include "confman/detail/startup/membership_rules.hpp"

#include <algorithm>
#include <utility>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/map/revision_skip.hpp"

namespace confman::detail::startup {

using std::chrono::milliseconds;
using std::chrono::seconds;

void membership_rules::step(const std::optional<member_facts>& member, const reader_facts& reader,
                            instant now) {
  reader_ = reader;
  if (member_ && member) {
    const bool was_ready = std::exchange(*member_, *member).is_ready;
    if (member->is_ready && !was_ready) {
      if (directory_.mark == rejoin::no) owner_.on_joined();
      directory_.has_data = directory_.has_joined = had_joined_ = true;
      asked_after_.reset();  // The answer may describe the members before this one joined.
    }
    // Until the member has stored the end of its join, only the mark keeps a learner from asking for a vote.
    if (member->is_ready && directory_.mark != rejoin::no) {
      if (const result<directory_facts> stored = owner_.inspect(); stored && stored->has_joined) {
        owner_.on_joined();
        directory_.mark = rejoin::no;
      }
    }
    observe(now);
  } else if (member_) {
    on_failure({std::make_error_code(std::errc::not_enough_memory), "the member lacked the memory to start"},
               false, now);
  }
  const member_state state = status_.state;
  const bool may_start = state == member_state::joining || state == member_state::standby ||
                         state == member_state::retrying || state == member_state::unlisted ||
                         (state == member_state::damaged && missing_since_);
  if (!member_ && may_start && now >= next_try_) try_start(now);
  ask_if_due(now);
  const bool may_proceed = machine_is_ready(now);
  owner_.show_readiness(may_proceed);
  ready_ = ready_ || (may_proceed && (reader_.values != value_state::none || accepts_defaults(now)));
  if (status_.state == member_state::standby && options_.list.has_own_id && directory_.node &&
      directory_.node != options_.plan.self)
    status_.cause = {errc::directory_in_use,
                     "this process should be node " + std::to_string(options_.plan.self.value()) +
                         ", but its data directory " + detail::quoted(options_.directory, 1024) +
                         " belongs to node " + std::to_string(directory_.node.value()) +
                         ", and another process uses it: give each member its own directory"};
  else if (status_.state == member_state::standby && !ready_ && !may_proceed && now >= started_ + seconds(5))
    status_.cause = {
        errc::directory_in_use,
        "this process is not ready, because another one has the machine's member, and that member "
        "does not vote, or this process cannot write to the data directory. See that process's log, and end "
        "that process if it needs a restart. If this machine has no such process, another machine shares " +
            detail::quoted(options_.directory, 1024) + ": give each its own directory"};
}

// --- starting and failing

void membership_rules::try_start(instant now) {
  tried_at_ = now;
  opened_at_.reset();
  next_try_ = now + poll_interval;
  const result<directory_facts> found = owner_.inspect();
  if (!found) return retry(found.error(), now);
  // The process that has the lock may be replacing the directory. It may also fail, so nothing is forgotten.
  if (!found->has_data && found->has_lock && status_.state == member_state::standby)
    if (const failure refused = owner_.lock()) return retry(refused, now);
  // A member on a new directory could bootstrap an empty cluster, or hide a volume that is mounted again.
  if (had_joined_ && !found->has_data && found->mark == rejoin::no) {
    if (!missing_since_) missing_since_ = unsure_since_ = now;
    status_ = {member_state::retrying,
               {errc::directory_lost, "the data directory " + detail::quoted(options_.directory, 1024) +
                                          " was removed, renamed or emptied. Put it back, but never an "
                                          "older copy"}};
    if (now >= *missing_since_ + directory_wait) keep_values();
    return;
  }
  missing_since_.reset();
  had_joined_ = had_joined_ || (found->has_joined && found->timeline);
  if (found->has_joined) directory_ = *found;
  placement_.assume(*found);
  if (const failure refused = owner_.lock()) return retry(refused, now);
  const result<directory_facts> locked = owner_.inspect();
  if (!locked) return retry(locked.error(), now);

  directory_ = *locked;
  if (status_.state == member_state::standby || status_.state == member_state::damaged)
    status_ = {member_state::joining};
  // A join would reverse a removal that has happened since the repair.
  if (is_set_aside() && now >= may_rejoin_until_) {
    if (!unsure_since_) unsure_since_ = now;
    return;
  }
  if (!find_place(now)) return;
  if (plan().is_moving && !directory_.is_moving)
    if (const failure refused = owner_.mark_moving(true)) return retry(refused, now);
  if (status_.state != member_state::retrying) status_ = {member_state::joining};
  if (const std::vector<std::string> listed = sorted_addresses(options_.list.entries); !listed.empty()) {
    claim_ = std::make_shared<machine_claim>(owner_.draw_token() | 1, digest_of(listed), listed);
    claim_->is_moving = plan().is_moving;
    claim_->joins = plan().joins;
    claim_->may_bootstrap = placement_.may_bootstrap(now);
  }
  member_.emplace();
  ++starts_;
  unsure_since_ = now;
  asked_after_.reset();
  owner_.start_member(plan(), directory_.mark, claim_);
}

// The other members may have lost their directories too. The lock lets the reader save its values.
void membership_rules::keep_values() {
  status_.state = member_state::damaged;
  if (const failure refused = owner_.lock(); refused && refused.code != errc::directory_in_use)
    status_.cause.what +=
        ". If all members have lost their data, keep this process running, because it cannot save its "
        "values: " +
        refused.what;
  else
    status_.cause.what +=
        ". Stop this process first, because it saves its values in a new directory there. If "
        "all members have lost their data, print those with `confman export --state`";
}

bool membership_rules::find_place(instant now) {
  placement::decision made = placement_.decide(directory_, owner_.place(), now);
  if (made.original) {
    owner_.mark_copy(directory_.incarnation, *made.original);
    directory_.is_copy = true;
  }
  if (made.next == placement::verdict::start) return true;
  next_try_ = made.next == placement::verdict::wait ? now : now + seconds(2);
  if (made.next == placement::verdict::discard) {
    next_try_ = now;
    if (const failure refused = owner_.discard(directory_.mark)) retry(refused, now);
  }
  if (made.next == placement::verdict::doubt) status_ = {member_state::retrying, std::move(made.cause)};
  if (made.next == placement::verdict::unlisted) status_ = {member_state::unlisted, std::move(made.cause)};
  if (made.next == placement::verdict::copy) {
    status_ = {member_state::damaged, std::move(made.cause)};
    unsure_since_ = now;
  }
  return false;
}

bool membership_rules::keeps_place(instant now) {
  if (!claim_) return true;
  if (claim_->has_original) placement_.on_original();
  if (const std::optional<held_state> reader = claim_->take_other_history())
    placement_.on_other_history(*reader, now);
  if (const std::optional<std::string> caller = claim_->take_caller()) placement_.on_caller(*caller, now);
  const placement::correction needed =
      placement_.review(directory_, owner_.place(), member_->status, member_->is_ready, now);
  claim_->may_bootstrap = placement_.may_bootstrap(now);
  if (needed == placement::correction::none) return true;
  stop(now);
  status_ = {member_state::joining};
  next_try_ = now;
  if (needed == placement::correction::new_directory)
    if (const failure refused = owner_.discard(directory_.mark)) retry(refused, now);
  return false;
}

void membership_rules::observe(instant now) {
  const member_facts& member = *member_;
  if (member.ended) return on_failure(failure(*member.ended), member.sync_failed, now);
  if (!member.is_open) return;
  if (!opened_at_) {
    opened_at_ = now;
    if (const result<directory_facts> opened = owner_.inspect()) directory_.incarnation = opened->incarnation;
  }
  if (!keeps_place(now)) return;
  const configuration& members = member.status.members;
  const bool has_place = member.is_ready && members.contains(self());
  if (has_place && member.is_fresh)
    unsure_since_.reset();
  else if (!unsure_since_)
    unsure_since_ = now;

  const failure veto = member.status.last || member.status.leader ? failure() : placement_.objection({}, now);
  if (has_place)
    status_ = {
        members.is_voter(self()) ? member_state::voting : member_state::learner,
        member.warning || !reader_.timeline ? member.warning : placement_.objection(reader_.timeline, now)};
  else if (!member.is_ready && (status_.state != member_state::retrying || now >= *opened_at_ + seconds(2)))
    status_ = {member_state::joining, veto ? veto : member.status.problem};
  member_is_fresh() && claim_ ? follow_list(now) : keeper_.pause();
  if (has_place && now >= *opened_at_ + seconds(30)) backoff_ = poll_interval;
}

void membership_rules::follow_list(instant now) {
  const node_status& own = member_->status;
  // The log has only listed addresses now, and so no longer leads to another cluster.
  const member_list addresses = addresses_of(own.members);
  const auto is_hidden = [this](const auto& each) { return claim_->avoids(each.second); };
  if (claim_->is_moving && !own.change_under_way &&
      std::none_of(addresses.begin(), addresses.end(), is_hidden) && !owner_.mark_moving(false)) {
    claim_->is_moving = directory_.is_moving = false;
    placement_.end_move();
  }
  if (!member_->list) return;
  keeper_.step(*member_->list, own, placement_.has_added_itself(), now);
  claim_->set_dropped(keeper_.dropped());
}

void membership_rules::stop(instant now) {
  if (!std::exchange(member_, std::nullopt)) return;
  owner_.stop_member();
  unsure_since_ = now;
  asked_after_.reset();
}

void membership_rules::on_failure(const failure& why, bool sync_failed, instant now) {
  stop(now);
  // After a failed sync, the kernel shows data that the disk may lack. With another history, this member may
  // have the only copy of a write.
  if (sync_failed || why.code == errc::history_lost || why.code == errc::log_diverged ||
      why.code == errc::format_unsupported)
    status_ = {member_state::suspended, why};
  else if (why.code == errc::log_damaged || why.code == errc::snapshot_damaged)
    status_ = {member_state::damaged, why};
  else
    retry(why, now);
}

// Each start replays the log, so a member that keeps failing spends at most a fifth of the time on that.
void membership_rules::retry(const failure& why, instant now) {
  if (why.code == errc::directory_in_use) {
    status_ = {member_state::standby};
    next_try_ = now + poll_interval;
    return;
  }
  status_ = {why.code == errc::sync_failed ? member_state::suspended : member_state::retrying, why};
  const duration cost = std::min<duration>(opened_at_.value_or(now) - tried_at_, seconds(10));
  next_try_ = now + std::max(backoff_, 4 * cost);
  backoff_ = std::min<duration>(2 * backoff_, seconds(4));
}

// --- what the other members say

// The reader's freshness comes from a linearizable read. If it is later than the member's last sign of life,
// the others have a majority without this member, and the reader's revision covers all of their changes.
void membership_rules::ask_if_due(instant now) {
  const bool waits = status_.state == member_state::damaged || status_.state == member_state::removed ||
                     (!member_ && is_set_aside() && status_.state != member_state::suspended);
  const bool doubts = member_ && member_->is_open && unsure_since_ && now >= *unsure_since_ + seconds(1);
  if (!(waits || doubts) || !unsure_since_ || asked_after_ || now < asked_at_ + seconds(1)) return;
  if (!reader_.fresh_as_of) return;
  // A source's clock may be 10 % slow and this one as fast, which makes an old read look more recent.
  const instant proved_at = *reader_.fresh_as_of - (now - *reader_.fresh_as_of) / 4;
  if (proved_at <= std::max(*unsure_since_, asked_at_)) return;
  owner_.ask_peer(++question_);  // After an exception, no answer would come.
  asked_at_ = now;
  asked_after_ = reader_.revision;
}

bool membership_rules::is_set_aside() const noexcept {
  return directory_.mark != rejoin::no && !directory_.has_data;
}

bool membership_rules::was_member() const noexcept {
  return had_joined_ || directory_.mark != rejoin::no ||
         (directory_.has_joined && (!member_ || member_->status.last));
}

void membership_rules::on_peer(std::uint64_t question, const result<probe_answer>& said, instant now) {
  if (question != question_ || !asked_after_) return;
  const std::uint64_t needed = *std::exchange(asked_after_, std::nullopt);
  const node_status* const answer = said ? &said->node : nullptr;
  if (!answer || answer->applied.value() < needed || answer->change_under_way) return;
  // A copy has its original's id, so nothing that the cluster says about that id concerns this machine.
  if (directory_.is_copy && status_.state == member_state::damaged) return repair(*answer, true, now);
  // A directory from before a restore has not been removed, and repair() explains what it is.
  const bool is_older =
      said->id && directory_.timeline && reader_.timeline && directory_.timeline != reader_.timeline;
  if (is_older || (was_member() && is_dropped(*said) && !is_alone())) return repair(*answer, true, now);
  if (!member_ && !directory_.has_data) placement_.assume(answer->members, owner_.place());
  if (answer->id == self()) return;

  const member* const listed = answer->members.find_member(self());
  if (listed) may_rejoin_until_ = now + seconds(5);
  if (!listed && was_member()) {
    stop(now);
    missing_since_.reset();
    status_ = {member_state::removed,
               {errc::not_a_member,
                "an operator has removed node " + std::to_string(self().value()) + " from the cluster"}};
  } else if (status_.state == member_state::removed) {
    status_ = {member_state::joining};
    had_joined_ = false;  // The operator may have emptied the directory for the new start.
  } else if (!member_) {
    if (status_.state == member_state::damaged) repair(*answer, false, now);
  } else if (listed && directory_.has_joined && member_->status.last && listed->incarnation &&
             directory_.incarnation && listed->incarnation != directory_.incarnation) {
    const bool is_ahead = member_->status.applied > answer->applied || !owner_.member_precedes_reader();
    if (member_->status.applied.value() >= answer->applied.value() + least_restore_skip)
      return on_failure(
          {errc::history_lost, "the data directory " + detail::quoted(options_.directory, 1024) +
                                   " was restored, but the other members still run the old cluster. Stop all "
                                   "servers, and run `confman restore` on the other listed machines too"},
          false, now);
    on_failure({is_ahead ? errc::history_lost : errc::log_damaged,
                "the cluster has replaced the data directory " + detail::quoted(options_.directory, 1024) +
                    (is_ahead ? ", but lacks some of its writes. Keep the directory, and find out whether "
                                "the other members have lost data"
                              : " with a newer one, so this one is an old copy")},
               false, now);
  }
}

// The id may belong to another machine by now, so only the address counts.
bool membership_rules::is_dropped(const probe_answer& peer) const {
  const std::vector<std::string> present = sorted_addresses(addresses_of(peer.node.members));
  const auto own = plan().members.find(self().value());
  const std::string& address =
      directory_.address.empty() && own != plan().members.end() ? own->second : directory_.address;
  return std::find(peer.dropped.begin(), peer.dropped.end(), address) != peer.dropped.end() &&
         !std::binary_search(present.begin(), present.end(), address);
}

void membership_rules::repair(const node_status& peer, bool anew, instant now) {
  const bool is_foreign =
      (directory_.timeline && reader_.timeline && directory_.timeline != reader_.timeline) ||
      !owner_.member_precedes_reader();
  stop(now);
  if (is_foreign) {
    missing_since_.reset();
    status_ = {member_state::suspended,
               {errc::history_lost,
                "the data directory " + detail::quoted(options_.directory, 1024) +
                    " is unusable, and belongs to another history than the running cluster. Move it away if "
                    "you no longer need its data"}};
    return;
  }
  if (is_alone()) return;  // A new directory would know nobody to join.
  const bool was_demoted = directory_.has_joined && !peer.members.is_voter(self());
  // A crash can preserve the mark of a repair that has ended, and an operator may have acted since then.
  const bool resumes = directory_.mark != rejoin::no && !(directory_.has_joined && directory_.timeline);
  const rejoin how = anew          ? rejoin::no
                     : resumes     ? directory_.mark
                     : was_demoted ? rejoin::as_learner
                                   : rejoin::as_voter;
  const bool stays = !anew || owner_.place().is_listed;
  failure refused = owner_.lock();
  if (!refused) refused = stays ? owner_.set_aside(how) : owner_.discard(how);
  missing_since_.reset();
  if (refused) return retry(refused, now);
  if (anew) directory_ = {};
  had_joined_ = had_joined_ && !anew;
  status_ = {stays ? member_state::joining : member_state::unlisted};
  opened_at_.reset();
  next_try_ = now + backoff_;
  backoff_ = std::min<duration>(2 * backoff_, seconds(4));
}

// --- the reader and the application

bool membership_rules::has_failed() const noexcept {
  return status_.lacks_vote() && status_.state != member_state::joining;
}

// A reader cannot give its first state back, and an old directory may be of a cluster that is gone. The other
// members therefore get some time to answer.
bool membership_rules::should_link(instant now) const noexcept {
  if (!member_ || !opened_at_) return false;
  return reader_.revision != 0 || now >= *opened_at_ + seconds(1) ||
         now >= started_ + options_.stored_timeout * 3 / 4;
}

bool membership_rules::member_is_expected(instant now) const noexcept {
  if (options_.is_development) return reader_.revision == 0 && status_.state != member_state::standby;
  if (!member_ || starts_ != 1 || !directory_.has_joined || reader_.revision != 0) return false;
  return now < started_ + options_.stored_timeout / 3 &&
         (!opened_at_ || now < *opened_at_ + milliseconds(300));
}

bool membership_rules::accepts_defaults(instant now) const noexcept {
  return options_.ready_on_defaults && now >= started_ + options_.ready_timeout;
}

bool membership_rules::machine_is_ready(instant now) const {
  if (status_.state == member_state::standby) return options_.is_development || owner_.holder_is_ready();
  if (!status_.lacks_vote()) return true;
  if (status_.state != member_state::joining || !member_ || !member_->is_open) return false;

  // Without a majority, the next machine must start before this member can catch up.
  const node_status& own = member_->status;
  if (own.leader || own.refused_by || reader_.values == value_state::current) return false;
  const bool is_intact_voter = directory_.has_joined && own.last && own.members.is_voter(self());
  return accepts_defaults(now) || (is_intact_voter && now >= started_ + options_.stored_timeout);
}

membership_rules::start_verdict membership_rules::verdict(instant now) const noexcept {
  const duration waited = now - started_;
  const bool joins = status_.state == member_state::joining;
  if (reader_.values == value_state::current) {
    if (!joins) return start_verdict::proceed;
    return waited >= options_.ready_timeout ? start_verdict::proceed_late : start_verdict::wait;
  }
  if (joins && (member_ ? !member_->is_linked : directory_.has_joined && starts_ == 0))
    return start_verdict::wait;  // It is loading its stored values.
  if (reader_.values == value_state::none && has_failed()) {
    const duration limit =
        is_alone() ? options_.failure_timeout : std::max(options_.failure_timeout, options_.ready_timeout);
    return waited >= limit ? start_verdict::fail : start_verdict::wait;
  }
  // A deployment may take the next machine down once this server runs, so a member catches up first. On a
  // new disk it also waits for an election: the lost disk may have been the leader's.
  const bool catches_up = joins && (!directory_.has_joined || (member_ && member_->status.leader));
  const duration limit =
      reader_.values == value_state::none || catches_up ? options_.ready_timeout : options_.stored_timeout;
  return waited >= limit ? start_verdict::proceed_late : start_verdict::wait;
}

}  // namespace confman::detail::startup
