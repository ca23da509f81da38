// The client's core opens, pings and closes its connections here.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"

namespace confman::detail {

[[nodiscard]] inline bool answer_fits(const client_call& call, const protocol::answer& answer) {
  if (std::holds_alternative<protocol::use_bulk>(answer.body))
    return !call.bulk && call.repeatable && (!call.record.has_effect() || call.record.idempotent_change) &&
           call.record.kind != call_kind::lock;
  return std::visit(
      [&](const auto& body) {
        using type = std::decay_t<decltype(body)>;
        if constexpr (requires { typename type::answer_type; })
          return std::holds_alternative<typename type::answer_type>(answer.body);
        else
          return false;
      },
      call.request);
}

// Each page gives a list more time, so one whose pages do not advance would never end.
[[nodiscard]] inline bool makes_progress(client_call& call, const protocol::answer& answer) {
  const auto* const page = std::get_if<protocol::list_page>(&answer.body);
  if (!page) return true;
  std::string_view greatest = page->entries.empty() ? std::string_view() : page->entries.back().key();
  if (!page->directories.empty()) greatest = std::max<std::string_view>(greatest, page->directories.back());
  if (greatest.empty()) return answer.last;
  return std::exchange(call.listed, std::string(greatest)) < greatest;
}

CONFMAN_DECL client_link* client_core::link_to(const known_member* whom, bool bulk) const noexcept {
  for (const link_pointer& link : links_)
    if (&link->member == whom && link->bulk == bulk) return link.get();
  return nullptr;
}

CONFMAN_DECL client_link* client_core::main_link() {
  return link_to(roster_.serving(true, loop_.now()));
}

CONFMAN_DECL client_link* client_core::standby_link() {
  (void)roster_.serving(true, loop_.now());
  return link_to(roster_.standby());
}

CONFMAN_DECL client_link* client_core::renewal_link() {
  const client_link *const main = main_link(), *const standby = standby_link();
  const auto order = [&](const client_link& link) {
    return std::tuple(link.member.leaderless_since.has_value(), link.ping_timeout.has_value(),
                      &link != main && &link != standby, link.renewed_in);
  };
  client_link* best = nullptr;
  for (const link_pointer& link : links_)
    if (link->can_renew_leases() && (!best || order(*link) < order(*best))) best = link.get();
  if (best) best->renewed_in = attempts_ + 1;
  return best;
}

CONFMAN_DECL void client_core::probe(client_link& link, client_time::duration timeout) {
  link.ping_timeout = std::min(timeout, link.ping_timeout.value_or(timeout));
  if (!link.silent_since()) link.ping(loop_.now());
  ask_for_turn();
}

CONFMAN_DECL void client_core::want_standby(bool wanted) {
  wants_standby_ = wanted && !closes_at_;
  ask_for_turn();
}

CONFMAN_DECL std::vector<call_pointer> client_core::calls_at(const client_link& link) const {
  std::vector<call_pointer> found;
  for (const auto& [id, note] : link.unanswered())
    if (client_call* const call = find(note.call); call && call->link == &link && call->id == id)
      found.push_back(call->shared_from_this());
  return found;
}

// --- opening

CONFMAN_DECL client_link& client_core::add_link(known_member& whom, client_time now) {
  client_link& link = *links_.emplace_back(std::make_shared<client_link>(loop_, shared_from_this(), whom));
  link.used_at = now;
  link.may_be_starting = options_.wait_for_cluster;
  return link;
}

CONFMAN_DECL void client_core::dial(known_member& whom, client_time now) {
  const protocol::hello greeting{
      .cluster = cluster_,
      .holds_leases = wants_standby_,
      .follows = whom.from == known_member::origin::given && !cluster_.empty(),
      .skipped = skipped,
      .session = whom.from == known_member::origin::named ? protocol::session_hint() : announce_session()};
  client_link& link = add_link(whom, now);
  roster_.dialing(whom, now);
  link.dial(options_.tls, greeting, whom.turn ? *whom.turn : whom.why ? ++dials_ : 0);
}

// It dials the numeric address, because a name could lead to another member.
CONFMAN_DECL void client_core::dial_bulk(client_link& beside, client_time now) {
  client_link& link = add_link(beside.member, now);
  link.bulk = true;
  link.dial_beside(beside, options_.tls,
                   {.cluster = beside.welcome().cluster, .bulk = true, .skipped = skipped});
}

// Returns whether the address of a link is not its member's own, so that it may lead to other members too.
[[nodiscard]] inline bool may_be_load_balancer(const client_link& link) {
  const configuration& members = link.welcome().members;
  const member* const reached = members.find_member(link.member.id);
  return members.ids().size() > 1 && (!reached || reached->address != link.member.address);
}

// Only the leader takes a change, and its own address may be unreachable from here. Each further connection
// to a load balancer may lead to it.
CONFMAN_DECL void client_core::seek_behind_balancer(node_id leader, turn_state& look) {
  const auto balanced = std::find_if(links_.begin(), links_.end(), [](const link_pointer& link) {
    return link->welcomed() && link->member.from == known_member::origin::given &&
           may_be_load_balancer(*link);
  });
  if (balanced == links_.end()) return;
  const std::string address = (*balanced)->member.address;
  roster_.stands_for((*balanced)->member, (*balanced)->welcome().members.ids().size());
  for (known_member* const spare : roster_.spares_of(address)) {
    client_link* const link = link_to(spare);
    if (link && (!link->welcomed() || link->busy() || link_to(spare, true) || spare->id == leader)) continue;
    if (look.now < spare->dialed_at + member_roster::next_member || spare->breaker.pauses(look.now)) continue;
    if (link) hang_up(*link, {errc::unreachable, "the client is looking for the leader"}, look.now);
    dial(*spare, look.now);
  }
  look.wake_by(look.now + member_roster::next_member);
}

// Dials a member if the calls, the leases or the knowledge of the membership need one.
CONFMAN_DECL void client_core::find_members(turn_state& look) {
  if (look.wants_members && !find(learning_))
    learning_ = add_own(call_kind::local_read, protocol::status{}, {});
  const bool keeps_track = options_.learn_members && roster_.met_any() && !closes_at_;
  const known_member* const serves =
      keeps_track || wants_standby_ ? roster_.serving(true, look.now) : nullptr;
  if (serves || !keeps_track) {
    idle_dial_at_.reset();
    idle_dials_ = 0;
  }
  look.wants_member = look.wants_member || (wants_standby_ && !serves);
  look.lacks_standby = wants_standby_ && serves && !roster_.standby();
  node_id except;
  if (look.wants_member) {
    if (std::none_of(links_.begin(), links_.end(), [](const link_pointer& link) { return link->welcomed(); }))
      for (const std::string& address : heard_of_) roster_.hear_of(address);
    // The members' own addresses may be unreachable from here. Another connection may get a better member.
    for (const link_pointer& link : links_)
      if (options_.addresses.size() == 1 && link->welcomed() && !link->member.turn &&
          link->member.from == known_member::origin::given && roster_.cut_off(link->member, look.now) &&
          may_be_load_balancer(*link))
        roster_.stands_for(link->member, link->welcome().members.ids().size());
  } else if (look.lacks_standby) {
    except = serves->id;
  } else if (keeps_track && !serves) {
    // Without a connection, an idle client would miss the replacement of all members. This is not urgent, so
    // it tries each address once per interval.
    if (!idle_dial_at_)
      idle_dial_at_ =
          look.now + std::min<std::chrono::microseconds>(roster_.times().longest_pause(), idle_interval());
    if (look.now < *idle_dial_at_) return look.wake_by(*idle_dial_at_);
    const bool ends_round = ++idle_dials_ % roster_.all().size() == 0;
    idle_dial_at_ = look.now + (ends_round ? idle_interval() : member_roster::next_member);
    look.wake_by(*idle_dial_at_);
  } else {
    return;
  }
  if (known_member* const next = roster_.to_dial(look.now, except)) dial(*next, look.now);
}

// --- what a link reports

CONFMAN_DECL void client_core::on_answer(member_link& from, protocol::answer&& answer) {
  auto& link = static_cast<client_link&>(from);
  const client_time now = loop_.now();
  ask_for_turn();
  if (const auto* const welcome = std::get_if<protocol::welcome>(&answer.body)) {
    link.used_at = now;
    link.timeline = welcome->timeline;
    link.partitions = welcome->partitions;
    link.incarnations = protocol::incarnations_of(welcome->members);
    timer_due_.reset();  // An idle client need not wake for the end of connect_timeout.
    return link.bulk ? welcomed_bulk(link, *welcome) : welcomed(link, *welcome, now);
  }
  if (!observe(link, answer, now)) return;
  const member_link::asked* const note = link.find(answer.id);
  if (!note) return;
  client_call* const found = find(note->call);
  const call_pointer call = found && found->link == &link ? found->shared_from_this() : nullptr;
  const bool is_its_request = call && call->id == answer.id;
  if (is_its_request && !answer.error && !(answer_fits(*call, answer) && makes_progress(*call, answer)))
    return on_lost(
        link, {errc::unreachable,
               "its response doesn't match the request: check that it runs a compatible confman version"});
  const bool keeps_id = std::holds_alternative<protocol::lock_answer>(answer.body) && !answer.error;
  if (answer.last && !keeps_id) link.forget(answer.id);
  if (!call) return;
  link.used_at = now;
  if (is_its_request)
    answered(*call, std::move(answer), now);
  else
    call->take(*this, std::move(answer), now);  // This is the renewal of a lock.
  touch(*call);
}

CONFMAN_DECL void client_core::on_lost(member_link& which, failure why) {
  auto& link = static_cast<client_link&>(which);
  known_member& who = link.member;
  const client_time now = loop_.now();
  if (link.bulk) {
    // The member's breaker is not told, because small calls must not suffer.
    const failure told(why.code, who.name() + ": " + why.what);
    client_link& beside = *link_to(&who);
    beside.bulk_failure = told;
    beside.bulk_failed_at = now;
    return hang_up(link, told, now);
  }
  if (link.opened()) roster_.stands_for(who, link.address_count());
  if (why.code == errc::wrong_cluster && !memory_.members.empty() && !roster_.met_any())
    why.what += ". If the cluster was replaced, remove " + detail::quoted(options_.members_file);
  blame(who, std::move(why), now);
  hang_up(link, who.last_failure(), now);
}

// --- closing

// A bulk link never outlives the ordinary link, which knows the member's state.
CONFMAN_DECL void client_core::hang_up(client_link& link, const failure& why, client_time now) {
  // The link is gone before the calls learn of it, so that their handlers cannot send on it.
  std::vector<std::shared_ptr<member_link>> kept;
  std::vector<call_pointer> calls;
  for (client_link* const each : {link.bulk ? nullptr : link_to(&link.member, true), &link}) {
    if (!each) continue;
    kept.push_back(each->shared_from_this());
    for (call_pointer& call : calls_at(*each)) calls.push_back(std::move(call));
  }
  for (const std::shared_ptr<member_link>& each : kept) drop(static_cast<client_link&>(*each));
  for (const call_pointer& call : calls)
    if (!call->ended) interrupted(*call, why, now);
  ask_for_turn();
}

CONFMAN_DECL void client_core::blame(known_member& whom, failure why, client_time now) {
  const bool was_closed = whom.breaker.closed();
  const bool is_news = whom.breaker.failures() == 0 && !whom.breaker.pauses(now);
  roster_.failed(whom, std::move(why), now);
  const failure told = whom.last_failure();
  // A reader's addresses may be relays, which serve no client. The reader reports on its sources itself.
  const bool may_be_relay = whom.from == known_member::origin::given && !whom.met && !heard_of_.empty() &&
                            std::find(heard_of_.begin(), heard_of_.end(), whom.address) == heard_of_.end();
  if (may_be_relay && (told.code == errc::unreachable || told.code == errc::bad_certificate)) return;
  if (needs_operator(told.code)) {
    if (was_closed) log(severity::error, told);
  } else if (was_closed && !whom.breaker.closed()) {
    log(severity::warning,
        {told.code, told.what + "; this address keeps failing, so the client retries it less often"});
  } else if (is_news) {
    log(severity::warning, told);
  }
}

// Precondition: the caller keeps the link alive, and withdraws its calls.
CONFMAN_DECL void client_core::drop(client_link& link) {
  link.close();
  if (!link.bulk) roster_.disconnected(link.member);
  std::erase_if(links_, [&link](const link_pointer& each) { return each.get() == &link; });
}

// --- each turn

CONFMAN_DECL void client_core::check_silence(client_link& link, turn_state& look) {
  known_member& who = link.member;
  const auto for_so_long = [](auto time) {
    return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(time).count()) + " ms";
  };
  if (!link.welcomed()) {
    // One member behind a name must not hide the others by hanging.
    if (!link.bulk && look.now - who.dialed_at >= member_roster::next_member)
      roster_.stands_for(who, link.address_count());
    if (look.now - link.used_at >= options_.connect_timeout)
      on_lost(link, {errc::unreachable,
                     "no answer in " + for_so_long(options_.connect_timeout) +
                         ": the process may be hung, a firewall may block it, or DNS may be slow"});
    return;
  }
  const std::optional<client_time> since = link.silent_since();
  if (!since) return;
  // A member takes its time for a large value, and one that is left too early never gets to answer.
  client_link* const bulk = link_to(&who, true);
  const auto limit =
      std::min<client_time::duration>(options_.silence_timeout * (1 + std::min(who.breaker.failures(), 2u)) +
                                          std::chrono::milliseconds((bulk ? bulk : &link)->bytes() >> 14),
                                      link.ping_timeout.value_or(client_time::duration::max()));
  if (who.state != known_member::link::silent && look.now < *since + limit)
    return look.wake_by(*since + limit);
  const std::vector<call_pointer> there = calls_at(link);
  const failure why(errc::unreachable,
                    "it has been silent for " + for_so_long(look.now - *since) +
                        ": the process may be hung or overloaded, or the network may be down");
  if (std::none_of(there.begin(), there.end(), [](const call_pointer& call) { return call->held; }))
    return on_lost(link, why);
  // Its locks may outlast the silence.
  if (who.state == known_member::link::silent) return;
  blame(who, why, look.now);
  roster_.fell_silent(who);
  if (bulk) hang_up(*bulk, who.last_failure(), look.now);
  for (const call_pointer& call : there)
    if (!call->held && !call->ended) interrupted(*call, who.last_failure(), look.now);
}

// Moves calls away from a member that has no leader.
CONFMAN_DECL void client_core::check_leader(client_link& link, turn_state& look) {
  const known_member& at = link.member;
  if (const bool has_leader = !at.leaderless_since; std::exchange(link.had_leader, has_leader) != has_leader)
    for (const call_pointer& call : calls_at(link)) touch(*call);
  if (link.evacuated || !link.busy() || !roster_.cut_off(at, look.now)) return;
  // Calls move only to a better member, because this one may still say that a write was not applied.
  if (!roster_.serving(true, look.now)) {
    look.wants_member = true;
    look.hurries = look.hurries || link.requests() != 0;
    return;
  }
  link.evacuated = true;
  for (const call_pointer& call : calls_at(link)) {
    const bool stays = call->record.kind == call_kind::change || call->record.kind == call_kind::snapshot ||
                       call->record.sessionless;
    if (!call->ended && call->repeatable && !call->has_target() && !stays)
      interrupted(*call, {errc::no_leader, at.name() + " has no known leader"}, look.now);
  }
}

// Moves the waits for locks away from a member that lags, because it would grant them late.
CONFMAN_DECL void client_core::check_lag(client_link& link, client_time now) {
  if (!wants_standby_ || now < link.expected_since + options_.silence_timeout) return;
  if (link.revision < link.expected_revision)
    for (const call_pointer& call : calls_at(link))
      if (std::holds_alternative<protocol::await_turn>(call->request))
        pass_over(*call, link.member.id, {}, now);
  link.expected_since = now;
  link.expected_revision = seen_.index.value();
  for (const link_pointer& other : links_)
    if (other->of_cluster) link.expected_revision = std::max(link.expected_revision, other->revision);
}

// When a certificate expires or its CA is removed, all connections that used it end together. The members
// could not complete that many handshakes within a lease's time to live, so holders reconnect earlier, each
// at a random time.
CONFMAN_DECL void client_core::plan_replacement(client_link& link, client_time now) {
  constexpr std::uint64_t spread_ms = 60'000;
  if (wants_standby_ && !link.bulk && !link.replace_at)
    link.replace_at = now + std::chrono::milliseconds(static_cast<std::int64_t>(loop_.random() % spread_ms));
}

CONFMAN_DECL void client_core::check_replacement(client_link& link, turn_state& look) {
  if (!link.replace_at || !wants_standby_) return;
  if (look.now < *link.replace_at) return look.wake_by(*link.replace_at);
  // The other link carries the renewals meanwhile, and no call may fail because of the replacement.
  if (link.requests() != 0 || link_to(&link.member, true)) return;
  const client_link* const other = main_link() == &link ? standby_link() : main_link();
  if (other ? other->ping_timeout.has_value() : link.welcome().members.ids().size() > 1) return;
  const std::vector<call_pointer> there = calls_at(link);
  const auto can_move = [](const call_pointer& call) { return call->repeatable && !call->held; };
  if (std::all_of(there.begin(), there.end(), can_move))
    hang_up(link, {errc::unreachable, link.member.name() + ": reconnecting with a new certificate"},
            look.now);
}

// A client without calls wakes this often.
CONFMAN_DECL std::chrono::milliseconds client_core::idle_interval() const noexcept {
  return std::min<std::chrono::milliseconds>(5 * options_.silence_timeout, std::chrono::seconds(30));
}

CONFMAN_DECL void client_core::keep_up(client_link& link, turn_state& look) {
  using std::chrono::milliseconds;
  if (!link.welcomed()) return look.wake_by(link.used_at + options_.connect_timeout);
  const known_member& who = link.member;
  const client_link* const bulk = link.bulk ? nullptr : link_to(&who, true);
  const bool awaited = !link.bulk && (look.wants_member || look.lacks_standby) && who.leaderless_since;
  const bool busy = link.busy() || (bulk && bulk->busy());
  const bool stays = !link.bulk && (roster_.is_current(who) || (wants_standby_ && &who == roster_.standby()));
  if (stays || awaited || bulk || !link.unanswered().empty()) {
    link.used_at = look.now;
  } else if (look.now >= link.used_at + unused_link_stays) {
    drop(link);
    return ask_for_turn();
  } else {
    look.wake_by(link.used_at + unused_link_stays);
  }
  if (!link.silent_since()) {
    // Requests that are answered quickly need no ping, and ten thousand watchers must not keep a member busy.
    const auto idle_ms = std::clamp<std::uint64_t>(link.welcome().idle_timeout_ms / 3, 10, 30'000);
    client_time due =
        link.pinged_at() + std::min(idle_interval(), milliseconds(static_cast<std::int64_t>(idle_ms)));
    // A holder's ping waits a little for the next renewal, so that the member wakes up once for both.
    if (wants_standby_ && !link.has_unsent()) due += (due - link.pinged_at()) / 4;
    if (busy) due = std::min(due, link.pinged_at() + options_.silence_timeout);
    if (who.leaderless_since && (awaited || busy))
      due = std::min(due, link.pinged_at() + options_.silence_timeout / 2);
    if (const std::optional<client_time> oldest = link.oldest_request())
      due = std::min(due, std::max(link.pinged_at(), *oldest) + options_.silence_timeout / 8);
    if (awaited && look.hurries) due = std::min(due, link.pinged_at() + milliseconds(50));
    if (look.now >= due) link.ping(look.now);
    look.wake_by(look.now >= due ? look.now + options_.silence_timeout : due);
  } else if (who.state != known_member::link::silent) {
    // A call may have sent the ping after check_silence().
    if (const client_time first = *link.silent_since() + options_.silence_timeout; look.now < first)
      look.wake_by(first);
  }
  link.flush();
}

}  // namespace confman::detail
