#include <algorithm>
#include <initializer_list>
#include <utility>

#include "confman/sim/detail/oracle.hpp"
#include "oracle_text.hpp"

namespace confman::sim::detail {

[[nodiscard]] inline bool ends_in(const log_view& log, entry_type type) {
  return log.last_index() >= log.first_index() && log.at(log.last_index()).type == type;
}

// What a node takes for durable of its own log is what it would count if it led.
void oracle::check_stable(node_id node, const raft_core& core) {
  using detail::text;
  const std::optional<chain_hash> hash = hash_at(core, core.stable());
  if (hash && on_platter(node, core.stable(), *hash)) return;
  const node_account& account = nodes_[node.value()];
  trace_.fail(invariant::durable_first,
              text(node) + " takes its entries up to " + text(core.stable()) + " of " +
                  text(core.log().last_index()) + " for durable, but its platter ends with " +
                  show({account.log.back().term, log_index(account.log.size() - 1)}) + " or holds others");
}

// Only a voter leads, by its log or by what is committed of it (thesis, 4.2.2), and its first entry is there
// at once: nothing that earlier terms left is committed before (paper, 5.4.2).
void oracle::check_elected(node_id node, const raft_core& core) {
  using detail::text;
  if (core.log().last().term != core.term())
    trace_.fail(invariant::liveness,
                text(node) + " leads term " + text(core.term()) + " and doesn't begin it with an entry");
  // ... for the directory it runs on, unless its log says that another one speaks for it.
  const auto bound_to = [&](const configuration& c) {
    const member* m = c.find_member(node);
    return m ? m->incarnation : incarnation_id{};
  };
  const incarnation_id own = core.options().incarnation, by_log = bound_to(core.members());
  const auto votes = [&](const configuration& c) {
    return c.is_voter(node) && (!bound_to(c) || bound_to(c) == own);
  };
  const auto after = configurations_.upper_bound(core.commit());
  if ((!by_log || by_log == own) &&
      (votes(core.members()) || after == configurations_.begin() || votes(std::prev(after)->second)))
    return;
  trace_.fail(invariant::configuration_safety, text(node) + " leads term " + text(core.term()) +
                                                   " and is no voter, neither by its log nor by " +
                                                   "what is committed of it, or another directory is");
}

// What it takes from clients stays within its limits, and waits while leadership is handed over.
void oracle::check_leading(node_id node, const node_account& account, const raft_core& core) {
  using detail::text;
  const log_index last = core.log().last_index();
  if (last == account.last_as_leader.index || !detail::ends_in(core.log(), entry_type::command)) return;
  if (account.hands_over_to && account.hands_over_to == core.transferring_to())
    trace_.fail(invariant::liveness, text(node) + " takes a command at " + text(last) +
                                         " while it hands over to " + text(account.hands_over_to));
  if (last - core.commit() > core.options().max_uncommitted_entries)
    trace_.fail(invariant::bounded_memory, text(node) + " takes a command at " + text(last) +
                                               ", with entries from " + text(core.commit()) +
                                               " on not committed: more than " +
                                               std::to_string(core.options().max_uncommitted_entries));
}

// The history pauses until on_step() has judged a change of the members, which may be several ticks later.
void oracle::note_commit(node_account& account, const raft_core& core) {
  if (core.role() != role::leader || core.members_at() != account.members_at) return;
  if (std::exchange(account.commits_term, core.term()) != core.term()) account.commits.clear();
  account.commits.push_back(core.commit());
  if (account.commits.size() > 2 * std::size_t{core.options().election_ticks} + 1)
    account.commits.pop_front();
}

// A hand-over without success is given up after an election timeout (thesis, 3.10). For the sake of
// priorities one of the same kind may begin with the tick that ends one; where that may happen at each,
// nothing is said.
void oracle::on_tick(node_id node, const raft_core& core) {
  if (retired_) return;
  using detail::text;
  node_account& account = nodes_[node.value()];
  note_commit(account, core);
  const raft_options& o = core.options();
  const node_id to = core.transferring_to();
  if (!to || account.handed_over != std::pair(core.term(), to) ||
      o.priority_check_ticks == o.election_ticks) {
    account.hand_over_ticks = 0;
    return;
  }
  const std::uint64_t most = o.priority_check_ticks == 0 ? o.election_ticks : 2 * o.election_ticks;
  if (++account.hand_over_ticks <= most) return;
  trace_.fail(invariant::liveness, text(node) + " hands over to " + text(to) + " for " +
                                       std::to_string(account.hand_over_ticks) + " ticks, at most " +
                                       std::to_string(most) + " are allowed");
}

// The directory that speaks for this member has given its vote, or, as long as none is bound, any of them.
bool oracle::has_voted(const member& m, term_t term, const ballot& vote) const {
  const auto gave = [&](incarnation_id directory, const node_account& account) {
    if (m.incarnation && m.incarnation != directory) return false;
    const auto given = account.votes.find(term);
    return given != account.votes.end() && given->second == vote;
  };
  const node_account& now = nodes_[m.id.value()];
  return gave(now.incarnation, now) || std::any_of(lost_.begin(), lost_.end(), [&](const auto& lost) {
           return lost.first.first == m.id && gave(lost.first.second, lost.second);
         });
}

// A node votes once per term, and for one directory: the next directory of the same id may have lost the
// entries that the vote was given for.
void oracle::record_vote(node_id node, term_t term, const ballot& vote) {
  using detail::text;
  const auto [it, first] = nodes_[node.value()].votes.emplace(term, vote);
  if (first || it->second == vote) return;
  const bool other_directory = it->second.candidate == vote.candidate;
  trace_.fail(invariant::one_vote,
              text(node) + " votes for " + text(vote.candidate) + " in term " + text(term) +
                  ", in which it has voted for " +
                  (other_directory ? "another directory of it" : text(it->second.candidate)));
}

// A majority of those who may vote have given their votes to this very directory (paper, 5.2; ADR 2).
void oracle::check_votes(node_id node, const raft_core& core) {
  using detail::text;
  const ballot own{node, core.options().incarnation};
  for (const auto* voters : {&core.members().incoming, &core.members().outgoing}) {
    const auto given = std::count_if(voters->begin(), voters->end(),
                                     [&](const member& m) { return has_voted(m, core.term(), own); });
    if (!voters->empty() && 2 * static_cast<std::size_t>(given) <= voters->size())
      trace_.fail(invariant::one_vote, text(node) + " leads term " + text(core.term()) + " by the votes of " +
                                           std::to_string(given) + " of " + std::to_string(voters->size()) +
                                           " voters for its directory");
  }
}

// The directory that speaks for a voter changes like the voters do: after a commit of the leader's own term;
// or with the first entry of a leader that all voters have elected (ADR 2). Where a majority may
// found the cluster, leaders bind at once as long as they know of no committed configuration.
void oracle::check_binding(node_id node, const configuration& before, log_index before_at,
                           const raft_core& core) {
  using detail::text;
  const configuration& now = core.members();
  const auto binds = [&](const member& m) {
    const member* known = before.find_member(m.id);
    return known && !known->incarnation && m.incarnation;
  };
  const bool founding = configurations_.empty() || configurations_.begin()->first > core.commit();
  if (!before_at || (founding && core.options().first_election_by_majority)) return;
  if (std::none_of(now.incoming.begin(), now.incoming.end(), binds) &&
      std::none_of(now.outgoing.begin(), now.outgoing.end(), binds))
    return;
  if (core.log().term_at(core.commit()) == core.term()) return;
  const auto elects = [&](const member& m) {
    return has_voted(m, core.term(), {node, core.options().incarnation});
  };
  if (core.log().term_at(core.members_at() - 1) != core.term() &&
      std::all_of(now.incoming.begin(), now.incoming.end(), elects) &&
      std::all_of(now.outgoing.begin(), now.outgoing.end(), elects))
    return;
  trace_.fail(invariant::configuration_safety,
              text(node) + " binds voters to directories in term " + text(core.term()) +
                  ", of which nothing is committed yet, and which not all voters have given it");
}

// A learner becomes a voter when it is close behind (thesis, 4.2.1): it lacks few entries, or it has more
// than was committed two election timeouts ago. The oracle measures that time itself.
void oracle::check_promotions(node_id node, const configuration& before, log_index commit_before,
                              const raft_core& core) {
  using detail::text;
  // No learner is sent what isn't committed.
  const log_index end = std::min(commit_before, core.members_at() - 1);
  const node_account& account = nodes_[node.value()];
  const bool has_history = account.commits_term == core.term() && !account.commits.empty();
  const log_index earlier = has_history ? account.commits.front() : end;
  for (const member& m : core.members().incoming) {
    if (!configuration::find(before.learners, m.id)) continue;
    const progress* peer = core.progress_of(m.id);
    if (peer && peer->match && (peer->match > earlier || peer->match + core.options().promotion_lag >= end))
      continue;
    trace_.fail(invariant::configuration_safety,
                text(node) + " promotes " + text(m.id) + ", whose log is known up to " +
                    text(peer ? peer->match : log_index{}) + ", by the entry at " + text(core.members_at()));
  }
}

// What follows a joint configuration is what that announces, and nobody is lost (thesis, 4.3).
void oracle::check_left(node_id node, const configuration& joint, const raft_core& core) {
  using detail::text;
  const auto ids = [](std::initializer_list<const std::vector<member>*> lists) {
    std::vector<node_id> all;
    for (const auto* list : lists)
      for (const member& m : *list) all.push_back(m.id);
    std::sort(all.begin(), all.end());
    return all;
  };
  if (ids({&joint.incoming}) == ids({&core.members().incoming}) &&
      ids({&joint.learners, &joint.learners_next}) == ids({&core.members().learners}))
    return;
  trace_.fail(invariant::configuration_safety,
              text(node) + " leaves a joint configuration by the entry at " + text(core.members_at()) +
                  ", which doesn't have the voters and learners that it was to have");
}

// What a leader counts for a follower is what that follower's platter holds, unless a later leader has been
// there.
void oracle::on_acknowledged(node_id node, node_id from, const raft_core& core) {
  if (retired_) return;
  using detail::text;
  const progress* peer = core.progress_of(from);
  if (!peer) return;
  check_progress(node, nodes_[node.value()], *peer, core);
  // What it says of a directory that was wiped since was true then.
  const incarnation_id by = peer->incarnation ? peer->incarnation : peer->answered_by;
  const auto lost = by ? lost_.find({from, by}) : lost_.end();
  const node_account& account = lost == lost_.end() ? nodes_[from.value()] : lost->second;
  if (by && by != account.incarnation) return;
  if (account.durable.term > core.term() || peer->match <= account.forgotten) return;
  const std::optional<chain_hash> hash = hash_at(core, peer->match);
  if (hash && holds(account, peer->match, *hash)) return;
  trace_.fail(invariant::durable_first,
              text(node) + " leads term " + text(core.term()) + " and counts entries of " + text(from) +
                  " up to " + text(peer->match) + ", but the platter there ends with " +
                  show({account.log.back().term, log_index(account.log.size() - 1)}) + " or holds others");
}

void oracle::check_progress(node_id node, node_account& account, const progress& peer,
                            const raft_core& core) {
  using detail::text;
  matched& before = account.followers[peer.id];
  if (before.term == core.term() && before.bound == peer.incarnation && before.answered == peer.answered_by &&
      peer.match < before.match)
    trace_.fail(invariant::never_backwards, text(node) + " knew that " + text(peer.id) +
                                                " has entries up to " + text(before.match) + ", now up to " +
                                                text(peer.match));
  if (peer.match >= peer.next)
    trace_.fail(invariant::bounds, text(node) + " sends entries from " + text(peer.next) + " to " +
                                       text(peer.id) + ", which has them up to " + text(peer.match));
  before = {core.term(), peer.incarnation, peer.answered_by, peer.match};
}

void oracle::check_window(node_id node, const message& m, const raft_core& core) {
  using detail::text;
  const progress* peer = core.term() == m.term ? core.progress_of(m.to) : nullptr;
  if (peer && peer->window.count() > core.options().max_window_appends)
    trace_.fail(invariant::bounded_memory, text(node) + " has " + std::to_string(peer->window.count()) +
                                               " appends on their way to " + text(m.to) + ", at most " +
                                               std::to_string(core.options().max_window_appends) + " may be");
  const auto& entries = std::get<append_request>(m.body).entries;
  if (peer && !entries.empty() && !core.members().is_voter(m.to) && entries.back().index > core.commit())
    trace_.fail(invariant::configuration_safety,
                text(node) + " sends learner " + text(m.to) + " entries up to " + text(entries.back().index) +
                    ", but those after " + text(core.commit()) + " aren't committed");
}

// A node that is told to stand for election must hold all that the leader has, or its election is lost time
// (thesis, 3.10).
void oracle::check_transfer(node_id node, const message& m, const raft_core& core) {
  using detail::text;
  const progress* target = core.role() == role::leader ? core.progress_of(m.to) : nullptr;
  if (!target || core.term() != m.term) return;
  // It was under way, and was given up after this was said, within one drain of the queue: then the leader
  // takes commands again.
  if (nodes_[node.value()].handed_over == std::pair(m.term, m.to) && core.transferring_to() != m.to) return;
  // A joint configuration may have been left since it was told: one entry, which the target can do without.
  const log_view& log = core.log();
  const bool configured = detail::ends_in(log, entry_type::configuration);
  if (target->match + (configured ? 1u : 0u) >= log.last_index()) return;
  trace_.fail(invariant::leader_completeness, text(node) + " hands term " + text(m.term) + " over to " +
                                                  text(m.to) + ", which has entries up to " +
                                                  text(target->match) + " of " +
                                                  text(core.log().last_index()));
}

// A follower may commit before its leader only under the conditions of docs/internals/early-commit.md.
void oracle::check_early_commit(node_id node, const raft_core& core) {
  using detail::text;
  const auto fail = [&](const char* why) {
    trace_.fail(invariant::commit_soundness,
                text(node) + " has commit index " + text(core.commit()) + ", no leader has, and " + why);
  };
  const configuration* const members = committed_members();
  if (!members || members->joint() || members->incoming.size() != 3) return fail("the voters are not three");
  const member* const self = configuration::find(members->incoming, node);
  if (!self || self->incarnation != core.options().incarnation) return fail("its directory is no voter");
  if (committed_term(committed()) != core.term()) return fail("nothing of its term is committed");
  if (core.log().base().index > committed()) return fail("its log begins later");
  for (log_index i = committed() + 1; i <= core.commit(); ++i)
    if (core.log().at(i).type == entry_type::configuration) return fail("the members are changing");
  check_quorum(node, core.commit(), core, *members);
  counts_.add(counted::early_commits, core.commit() - committed());
}

// A durable_notice counts like an acknowledgement.
void oracle::check_notice(node_id node, const message& m, const raft_core& core) {
  using detail::text;
  const auto* const notice = std::get_if<durable_notice>(&m.body);
  if (!notice || m.term < core.term()) return;
  const std::optional<chain_hash> hash = hash_at(core, notice->index);
  if (hash && on_platter(node, notice->index, *hash)) return;
  trace_.fail(invariant::durable_first, text(node) + " announces its log as durable up to " +
                                            text(notice->index) + ", but its platter ends at " +
                                            text(durable_last(node)) + " or holds other entries");
}

// A read index covers what any member had committed when the follower asked, even if no client notices.
void oracle::check_read_index(node_id node, const message& m) {
  using detail::text;
  if (const auto* request = std::get_if<read_index_request>(&m.body))
    nodes_[node.value()].reads.emplace(request->context, committed());
  const auto check = [&](std::uint64_t context, log_index index, log_index highest) {
    if (m.to.value() >= nodes_.size()) return;
    const std::map<std::uint64_t, log_index>& asked = nodes_[m.to.value()].reads;
    const auto then = asked.find(context);
    if (then == asked.end() || (then->second <= index && index <= highest)) return;
    trace_.fail(invariant::linearizable, text(node) + " gives " + text(m.to) + " the read index " +
                                             text(index) + "; the commit index was " + text(then->second) +
                                             " when it asked, and is " + text(committed()));
  };
  if (const auto* answer = std::get_if<read_index_response>(&m.body))
    check(answer->context, answer->index, committed());
  if (const auto* notice = std::get_if<durable_notice>(&m.body))
    check(notice->context, notice->index, highest_index);
}

}  // namespace confman::sim::detail
