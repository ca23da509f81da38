#include "confman/detail/startup/placement.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/wire/sip_hash.hpp"

namespace confman::detail::startup {

namespace {

constexpr std::chrono::seconds probe_interval{1};
// A reader without a source tries each listed address at least every three seconds.
constexpr std::chrono::seconds listening_time{5};
// An objection outlasts a restart of the reader.
constexpr std::chrono::seconds veto_time{60}, warning_time{15};

bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address.starts_with("localhost:") || address.starts_with("[::1]");
}

std::uint64_t id_at(const member_list& list, const std::string& address) {
  const auto found =
      std::find_if(list.begin(), list.end(), [&](const auto& entry) { return entry.second == address; });
  return found == list.end() ? 0 : found->first;
}

bool shares_address(const member_list& one, const member_list& other) {
  return std::any_of(one.begin(), one.end(), [&](const auto& entry) { return id_at(other, entry.second); });
}

// Several clusters share the loopback address, so it identifies no machine.
bool is_same_host(const std::string& one, const std::string& other) {
  return !is_loopback(one) && one.substr(0, one.rfind(':')) == other.substr(0, other.rfind(':'));
}

bool has_all_hosts(const member_list& list, const member_list& wanted) {
  return std::all_of(wanted.begin(), wanted.end(), [&](const auto& one) {
    return std::any_of(list.begin(), list.end(),
                       [&](const auto& each) { return is_same_host(one.second, each.second); });
  });
}

// A client that may not administer the cluster sees no incarnations, and so cannot rule out a match.
bool has_directory(const configuration& members, node_id id, incarnation_id directory) {
  const member* const found = members.find_member(id);
  const std::vector<node_id> ids = members.ids();
  const auto is_bound = [&](node_id each) {
    return static_cast<bool>(members.find_member(each)->incarnation);
  };
  return found && (found->incarnation == directory || std::none_of(ids.begin(), ids.end(), is_bound));
}

bool is_same_cluster(const node_status& one, const node_status& other) {
  const member* const own = one.members.find_member(one.id);
  return own && other.last && has_directory(other.members, one.id, own->incarnation);
}

}  // namespace

member_list addresses_of(const configuration& members) {
  member_list all;
  for (const node_id id : members.ids()) all[id.value()] = members.find_member(id)->address;
  return all;
}

std::vector<std::string> sorted_addresses(const member_list& list) {
  std::vector<std::string> addresses;
  addresses.reserve(list.size());
  for (const auto& [id, address] : list) addresses.push_back(address);
  std::sort(addresses.begin(), addresses.end());
  return addresses;
}

std::uint64_t digest_of(std::vector<std::string> addresses) {
  std::sort(addresses.begin(), addresses.end());
  std::string text;
  for (const std::string& address : addresses) text += address + ',';
  return std::max<std::uint64_t>(sip_hash(0, 0, text), held_state::no_list + 1);
}

member_list number_entries(const member_list& entries, const member_list& known, const std::string& own,
                           node_id self) {
  member_list numbered;
  const auto give = [&](std::uint64_t id, const std::string& address) {
    if (id != 0 && id_at(numbered, address) == 0) numbered.emplace(id, address);
  };
  give(self.value(), own);
  for (const auto& [position, address] : entries) give(id_at(known, address), address);
  for (const auto& [position, address] : entries)
    if (!known.contains(position)) give(position, address);

  // The remaining ids go by address, so machines that join together choose different ones.
  std::set<std::string> rest;
  for (const auto& [position, address] : entries) rest.insert(address);
  std::uint64_t next = 1;
  for (const std::string& address : rest) {
    while (numbered.contains(next) || known.contains(next)) ++next;
    give(next, address);
  }
  return numbered;
}

// --- probes

bool placement::ask(const std::string& address, instant now) {
  contact& at = contacts_[address];
  const instant since = deciding_since_.value_or(started_at_);
  if (!at.is_pending && (at.asked_at < since || now >= at.asked_at + probe_interval)) {
    asks_.probe(address);  // After an exception, no answer would come.
    at.is_pending = true;
    at.asked_at = now;
  }
  return at.settled_at >= since;
}

void placement::on_answer(const std::string& address, const result<probe_answer>& answer) {
  contact& at = contacts_[address];
  at.is_pending = false;
  at.settled_at = at.asked_at;
  at.answer = answer ? std::optional(*answer) : std::nullopt;
  if (answer) at.last_answer = *answer;
  at.is_foreign = !answer && (at.is_foreign || answer.error().code == errc::wrong_cluster);
}

const probe_answer* placement::answer_at(const std::string& address) const {
  const auto found = contacts_.find(address);
  return found != contacts_.end() && found->second.answer ? &*found->second.answer : nullptr;
}

bool placement::ask_entries(const own_place& place, const member_list& known, instant now) {
  bool is_settled = true;
  for (const auto& [position, address] : list_.entries)
    if (address != place.address && id_at(known, address) == 0) is_settled = ask(address, now) && is_settled;
  return is_settled;
}

// A stale name may lead to another cluster, whose members have other addresses. So do the members of the
// right cluster if the list spells them differently, but then most entries lead there.
bool placement::is_listed_cluster(const probe_answer& answer, const own_place& place) const {
  if (!answer.node.last) return false;
  if (shares_address(addresses_of(answer.node.members), list_.entries)) return true;
  std::size_t others = 0, agreeing = 0;
  for (const auto& [position, address] : list_.entries) {
    if (address == place.address) continue;
    ++others;
    const probe_answer* const there = answer_at(address);
    if (there && is_same_cluster(answer.node, there->node)) ++agreeing;
  }
  return 2 * agreeing > others;
}

bool placement::find_cluster(const own_place& place, instant now) {
  const bool is_settled = ask_entries(place, {}, now);
  const probe_answer* newest = nullptr;
  for (const auto& [position, address] : list_.entries)
    if (const probe_answer* const there = answer_at(address);
        there && is_listed_cluster(*there, place) && (!newest || there->node.commit > newest->node.commit))
      newest = there;
  if (newest) cluster_ = *newest;
  return is_settled;
}

bool placement::has_original(const directory_facts& directory) const {
  const probe_answer* const there = answer_at(previous_);
  return there && there->node.last && there->node.id == directory.node &&
         has_directory(there->node.members, directory.node, directory.incarnation);
}

// --- plans

member_plan placement::plan_for_new(const own_place& place) const {
  member_plan next{list_.has_own_id ? plan_.self : node_id(), list_.entries, list_.cluster, place.listen};
  member_list known = cluster_ ? addresses_of(cluster_->node.members) : member_list();
  const std::uint64_t own_position = id_at(list_.entries, place.address);
  if (cluster_ && (!list_.has_cluster || cluster_->cluster == list_.cluster)) next.joins = cluster_->id;
  bool has_name = list_.has_cluster || cluster_;
  if (!list_.has_cluster && cluster_ && !cluster_->cluster.empty()) next.cluster = cluster_->cluster;
  for (const auto& [position, address] : list_.entries) {
    const probe_answer* const there = address == place.address ? nullptr : answer_at(address);
    if (const auto at = contacts_.find(address);
        cluster_ && at != contacts_.end() && at->second.is_foreign && address != place.address)
      next.members.erase(position);
    if (!there) continue;
    if (there->node.last && cluster_ && is_listed_cluster(*there, place))
      known[there->node.id.value()] = address;
    else if (there->node.last && cluster_)
      next.members.erase(position);
    // Two programs of different names may bootstrap a cluster together. The first entry's name then wins.
    else if (position < own_position && !there->cluster.empty() && !std::exchange(has_name, true))
      next.cluster = there->cluster;
  }
  if (!list_.has_ids) next.members = number_entries(next.members, known, place.address, next.self);
  if (!next.self) next.self = node_id(id_at(next.members, place.address));
  return next;
}

member_plan placement::plan_for_data(const directory_facts& directory, const own_place& place,
                                     member_list known) const {
  const bool keeps_id = list_.has_own_id || !directory.node || (list_.has_ids && place.is_listed);
  const bool keeps_name = list_.has_cluster || directory.cluster.empty();
  member_plan next{keeps_id ? plan_.self : directory.node, list_.entries,
                   keeps_name ? list_.cluster : directory.cluster, place.listen};
  member_list peers = known;
  peers.erase(directory.node.value());
  const bool has_moved =
      directory.has_joined && !directory.address.empty() && directory.address != place.address;
  // While a new port is deployed, the peers that have not restarted yet are only at their stored addresses.
  const bool has_peers =
      shares_address(peers, list_.entries) ||
      (is_same_host(directory.address, place.address) && has_all_hosts(list_.entries, peers));
  next.is_moving = directory.is_moving || plan_.is_moving || (has_moved && !has_peers);
  if (list_.has_ids) {
    if (!list_.has_own_id && place.is_listed) next.self = node_id(id_at(list_.entries, place.address));
    next.members[next.self.value()] = place.address;
    return next;
  }
  // A member that has moved is known only by its answer.
  for (const auto& [position, address] : list_.entries)
    if (const auto at = contacts_.find(address); at != contacts_.end() && id_at(known, address) == 0)
      if (const std::optional<probe_answer>& there = at->second.last_answer;
          there && there->node.last && has_directory(there->node.members, next.self, directory.incarnation))
        known[there->node.id.value()] = address;
  // A certificate binds a new machine to the id of its position, so it replaces the unlisted member there.
  // Members that move together probably keep their positions too.
  if (list_.has_own_id || next.is_moving)
    std::erase_if(known, [this](const auto& each) { return id_at(list_.entries, each.second) == 0; });
  next.members = number_entries(list_.entries, known, place.address, next.self);
  return next;
}

void placement::assume(const directory_facts& directory) noexcept {
  if (!list_.entries.empty() && !list_.has_own_id && directory.node) plan_.self = directory.node;
}

void placement::assume(const configuration& members, const own_place& place) {
  if (list_.entries.empty() || list_.has_own_id || list_.has_ids || !place.is_listed) return;
  plan_.members = number_entries(list_.entries, addresses_of(members), place.address, {});
  plan_.self = node_id(id_at(plan_.members, place.address));
}

// --- before a start

placement::decision placement::decide(const directory_facts& directory, const own_place& place, instant now) {
  if (list_.entries.empty()) return {};
  if (!deciding_since_) deciding_since_ = now;
  decision made;
  if (!directory.has_data) {
    made = decide_for_new(place, now);
  } else if (!directory.has_joined && !directory.timeline && !directory.cluster.empty() &&
             list_.has_cluster && directory.cluster != list_.cluster) {
    return {verdict::discard};
  } else {
    const bool has_moved = !place.is_listed || directory.address != place.address;
    if (directory.has_joined && has_moved && !directory.address.empty()) previous_ = directory.address;
    if (directory.is_copy) return on_copy(directory, place, false);
    if (place.is_listed && previous_ == place.address) previous_.clear();
    // A machine that is gone never answers, and review() keeps asking. An earlier answer may be this member's
    // own.
    const bool is_settled = previous_.empty() || ask(previous_, now);
    const bool is_suspect = suspects_original_ || is_refused_;
    if (!is_settled && (is_suspect || (!listens_since_ && now < *deciding_since_ + 2 * probe_interval)))
      return {verdict::wait};
    const bool is_at_previous = is_settled && has_original(directory);
    if (std::exchange(is_refused_, false) || is_at_previous) {
      if (!is_at_previous) previous_ = place.address;  // The original may have moved to this entry.
      return on_copy(directory, place, true);
    }
    // The answer came from this machine's own member, so the previous address still leads here.
    if (std::exchange(suspects_original_, false)) previous_.clear();
    if (!place.is_listed) made = decide_for_unlisted(directory, place, now);
    if (made.next == verdict::start)
      plan_ = plan_for_data(directory, place, latest_.empty() ? directory.members : latest_);
  }
  if (made.next != verdict::start) return made;
  deciding_since_.reset();
  started_at_ = now;
  place_ = place;
  return made;
}

placement::decision placement::decide_for_new(const own_place& place, instant now) {
  previous_.clear();
  latest_.clear();
  is_refused_ = false;
  if (!place.is_listed) return {verdict::unlisted};
  // A machine that is down never answers, and review() corrects a wrong guess.
  if (!find_cluster(place, now) && now < *deciding_since_ + probe_interval) return {verdict::wait};
  for (const auto& [position, address] : list_.entries)
    if (const probe_answer* const there = answer_at(address);
        !cluster_ && there && there->node.last && address != place.address)
      return {verdict::doubt,
              {errc::wrong_cluster,
               "the member at " + address +
                   " belongs to a cluster that has none of the listed members, so this machine does not join "
                   "it. Correct the name's DNS record or the list. If that is the right cluster, list its "
                   "members as `confman members` shows them"}};
  plan_ = plan_for_new(place);
  has_added_itself_ = cluster_ && id_at(addresses_of(cluster_->node.members), place.address) == 0;
  return {};
}

// A voter that is no longer listed keeps voting, because the others may need it for their majority.
placement::decision placement::decide_for_unlisted(const directory_facts& directory, const own_place& place,
                                                   instant now) {
  if (!place.address.empty() && shares_address(directory.members, list_.entries)) return {};
  if (!find_cluster(place, now) && !cluster_) return {verdict::wait};
  const bool is_member =
      cluster_ && has_directory(cluster_->node.members, directory.node, directory.incarnation);
  if (is_member && !place.address.empty()) return {};
  if (cluster_ && !is_member) return {verdict::unlisted};
  return {verdict::doubt,
          {errc::bad_option,
           "no entry of CONFMAN_MEMBERS leads to this machine, but " + detail::quoted(directory_, 1024) +
               " holds the data of the member at " + directory.address +
               ". If this machine is still a member, correct CONFMAN_MEMBERS or set CONFMAN_ID. Otherwise "
               "empty the directory or set CONFMAN_KIND=reader"}};
}

// A copy with its original's entry would replace the original during that one's next restart.
placement::decision placement::on_copy(const directory_facts& directory, const own_place& place,
                                       bool is_new) {
  deciding_since_.reset();
  // A copy that has run as a move has stored its own address.
  const std::string& original = !directory.original.empty() ? directory.original
                                : previous_.empty()         ? directory.address
                                                            : previous_;
  const bool has_own_entry = place.is_listed && place.address != original;
  return {has_own_entry ? verdict::copy : verdict::unlisted,
          {errc::already_a_member,
           "the data directory " + detail::quoted(directory_, 1024) +
               " is a copy of that of a member which has been running elsewhere, at " + original +
               ", so it is never used. To make a separate cluster, give its machines their own "
               "CONFMAN_MEMBERS and empty their directories, or restore a backup under another name. If this "
               "machine is to replace that member, empty the directory"},
          is_new ? std::optional(original) : std::nullopt};
}

// --- signs of an existing cluster

// A longer list leads the member to that cluster, or makes it wait for its peers.
void placement::on_caller(const std::string& address, instant now) {
  constexpr std::size_t max_callers = 8;
  if (list_.entries.size() == 1 && (callers_.size() < max_callers || callers_.contains(address)))
    callers_[address] = now;
}

// A new machine calls too, if its list is longer. Only its answer tells it from a former peer.
void placement::ask_callers(instant now) {
  awaits_caller_ = false;
  for (const auto& [address, called_at] : callers_) {
    awaits_caller_ = !ask(address, now) || awaits_caller_;
    const probe_answer* const there = answer_at(address);
    if (!there || !there->node.last || (list_.has_cluster && there->cluster != plan_.cluster)) continue;
    // A peer that stays connected calls only once, and one that calls may spell this address differently.
    if (now >= called_at + listening_time &&
        !shares_address(addresses_of(there->node.members), list_.entries))
      continue;
    if (now >= former_peer_until_) former_peer_ = address;
    former_peer_until_ = now + veto_time;
  }
}

// A new name declares a new cluster. Only the program's default name may differ by accident.
void placement::on_other_history(const held_state& reader, instant now) {
  if (reader.cluster != plan_.cluster && list_.has_cluster) return;
  other_history_ = reader;
  other_history_at_ = now;
}

failure placement::objection(timeline_id own, instant now) const {
  const bool has_log = static_cast<bool>(own);
  if (!has_log && now < former_peer_until_)
    return {
        errc::history_lost,
        "CONFMAN_MEMBERS lists only this machine, but the member at " + detail::quoted(former_peer_, 300) +
            " counts it in a running cluster, so it does not bootstrap a second one. List all members. To "
            "create a separate cluster, set another CONFMAN_CLUSTER"};
  // A member that joins has no timeline at first, and so hears its own cluster's readers too.
  if (other_history_ && (has_log ? other_history_->timeline == own : cluster_.has_value())) return {};
  if (!other_history_ || now >= other_history_at_ + (has_log ? warning_time : veto_time)) return {};
  if (has_log && other_history_->cluster != plan_.cluster) return {};
  const std::string found =
      "a reader with the same member list has the values of an earlier cluster, at revision " +
      std::to_string(other_history_->revision);
  if (has_log)
    return {errc::history_lost, found +
                                    ". If the members have lost data, save that reader's values with "
                                    "`confman export --state`. Otherwise restart it"};
  return {errc::history_lost,
          found +
              ", so this member does not bootstrap an empty one. Put the members' disks back, or restore a "
              "backup. Otherwise run `confman export --state DIRECTORY` on that reader's machine, set a new "
              "CONFMAN_CLUSTER everywhere, and import the file"};
}

bool placement::may_bootstrap(instant now) const {
  const auto is_local = [](const auto& entry) { return is_loopback(entry.second); };
  const bool has_listened = std::all_of(list_.entries.begin(), list_.entries.end(), is_local) ||
                            (listens_since_ && now >= *listens_since_ + listening_time);
  if (awaits_caller_ || now < former_peer_until_) return false;
  return has_listened && !(other_history_ && now < other_history_at_ + veto_time);
}

// --- while the member runs

placement::correction placement::review(const directory_facts& directory, const own_place& place,
                                        const node_status& own, bool is_ready, instant now) {
  if (list_.entries.empty()) return correction::none;
  if (!listens_since_) listens_since_ = now;
  if (!own.last) ask_callers(now);
  // A reader from before this cluster's restore is about to follow.
  if (other_history_ && own.applied.value() >= other_history_->revision + least_restore_skip)
    other_history_.reset();
  if (place != place_ || is_refused_) return correction::restart;
  if (own.last && directory.has_joined) latest_ = addresses_of(own.members);
  if (is_ready) {
    previous_.clear();
    return correction::none;
  }
  // The original may have been down for a moment at the start.
  if (!previous_.empty() && place.is_listed) {
    suspects_original_ = has_original(directory);
    if (suspects_original_) return correction::restart;
    (void)ask(previous_, now);
  }
  if (now < started_at_ + probe_interval) return correction::none;

  if (place.is_listed && (!own.last || !directory.has_joined)) {
    if (!find_cluster(place, now) || (!cluster_ && own.last)) return correction::none;
    const member_plan better = plan_for_new(place);
    const bool is_right = own.last ? better.self == plan_.self : better == plan_;
    return is_right ? correction::none : correction::new_directory;
  }
  if (own.leader) return correction::none;
  (void)ask_entries(place, latest_, now);
  return plan_for_data(directory, place, latest_) == plan_ ? correction::none : correction::restart;
}

}  // namespace confman::detail::startup
