// This file handles the current source and the relay. source_search.ipp searches for another source, and
// cluster_pin.ipp decides which cluster the reader belongs to.
#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/reader/reader_core.hpp"

namespace confman::detail::readers {

CONFMAN_DECL reader_core::reader_core(core_options options, reader_owner& owner, std::uint64_t seed)
    : options_(std::move(options)),
      owner_(owner),
      random_(seed),
      relay_number_(options_.address.empty() ? 0 : random_.next() | 1),
      mirror_(options_.prefix, options_.history, options_.max_state_bytes),
      known_sources_(options_.sources, random_.next()),
      silence_({.expected = options_.heartbeat,
                .least_deviation = options_.heartbeat / 4,
                .shortest = 2 * options_.heartbeat,
                .longest = std::max(10 * options_.heartbeat, options_.timeout)}),
      rows_(seed ^ options_.secret) {
  cluster_.name = options_.cluster;
  if (relay_number_ == 0) return;
  const auto sample = [this](std::string_view prefix) { return others(prefix); };
  relay_ = std::make_unique<relay_part>(
      relay_part{feed_source(mirror_.map(), options_.prefix, options_.relay, owner, sample, random_.next())});
  relay_->source.collect_rows(rows_);
}

CONFMAN_DECL reader_core::~reader_core() = default;

CONFMAN_DECL void reader_core::start(instant now, std::optional<saved_state> saved) {
  running_ = true;
  started_ = next_sample_ = next_climb_ = next_save_ = now;
  if (expects_member_) relies_until_ = now + std::chrono::seconds(1);
  if (saved && saved->matches(options_.cluster)) keep_saved(*std::move(saved));
  settle(now);
}

CONFMAN_DECL std::optional<state_to_save> reader_core::stop() {
  mirror_.map().watches().close();
  if (!std::exchange(running_, false)) return std::nullopt;
  dismiss_candidates(started_);
  if (source_) owner_.close(std::exchange(source_, std::nullopt)->id);
  mirror_.abandon();
  problem_ = {errc::stopped, "the reader is stopped"};
  if (relay_ && relay_->swim) {
    relay_->swim->leave();
    for (gossip::envelope& e : relay_->swim->take_outgoing()) owner_.gossip(std::move(e));
  }
  relay_.reset();
  if (!unsaved() && !(saved_state_ && replace_at_)) return std::nullopt;
  return to_save();
}

CONFMAN_DECL void reader_core::on_answer(link_id source, const feed_answer& answer, instant now) {
  if (farewell_) farewell_->on_answer(source, answer, now);
  if (!running_) return;
  const auto is_it = [&](const link& l) { return l.id == source && l.number == answer.number; };
  if (source_ && is_it(*source_)) {
    may_follow(*source_, answer) ? follow(source_->address, answer, now) : hear_source(answer, now);
  } else if (const auto c = std::find_if(candidates_.begin(), candidates_.end(), is_it);
             c != candidates_.end()) {
    if (may_follow(*c, answer)) {
      follow(c->address, answer, now);
    } else {
      link from = std::move(*c);
      candidates_.erase(c);
      hear_candidate(std::move(from), answer, now);
    }
  }
  settle(now);
}

CONFMAN_DECL void reader_core::on_lost(link_id source, const failure& why, instant now) {
  if (farewell_) farewell_->on_lost(source, now);
  if (!running_) return;
  const auto is_it = [&](const link& l) { return l.id == source; };
  const auto c = std::find_if(candidates_.begin(), candidates_.end(), is_it);
  if (c == candidates_.end() && !(source_ && is_it(*source_))) return;
  const std::string& address = c != candidates_.end() ? c->address : source_->address;
  failure told(why ? why.code : make_error_code(errc::unreachable),
               why.what.find(address) != std::string::npos ? why.what : address + ": " + why.what);
  if (told.code == errc::wrong_cluster) told.code = mismatch_code(address, errc::wrong_cluster);
  known_sources_.failed(address, now + options_.heartbeat / 4);
  if (c != candidates_.end()) {
    note_refusal(address, told, now);
    candidates_.erase(c);
  } else {
    lose_source(told, false);
  }
  settle(now);
}

CONFMAN_DECL void reader_core::ask(link& to, bool first, instant now) {
  feed_request request;
  request.number = to.number = ++last_number_;
  request.cluster = first && may_pin(to.address) ? cluster_identity{required_name(), {}} : wanted_cluster();
  request.prefix = options_.prefix;
  request.revision = mirror_.resumes_after();
  request.page = first ? 0 : mirror_.next_page();
  request.wait_ms =
      static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(options_.heartbeat).count());
  request.need = to.need;
  request.relay = relay_number_;
  if (relay_) request.offer = offer();
  request.system_hash = to.system_hash = mirror_.system_hash();
  if (!first) add_rows(request, now);
  if (first) request.held = held();
  if (list_ == 0 && request.held.timeline) request.held.list = held_state::no_list;
  request.demand = to.demand = first ? feed_demand() : demand();
  to.amendments = 0;
  if (!first && now >= next_sample_) {
    // A reader must know of other sources before it needs one.
    const bool soon = news_.crowded || known_sources_.relays() < source_list::max_relays / 3;
    request.wants_others = true;
    next_sample_ = now + jittered(options_.heartbeat * (soon ? 5 : 25));
  }
  to.asked = now;
  to.first = first;
  owner_.ask(to.id, std::move(request));
}

CONFMAN_DECL feed_demand reader_core::demand() noexcept {
  return {demands().unproved(), demands().next_revision(mirror_.revision(), awaited_revision_)};
}

CONFMAN_DECL void reader_core::send_demand(std::uint64_t revision) {
  awaited_revision_ = revision;
  amend_request();
}

// A demand does not wait for the proof of an earlier one, because each relay would double that delay. After
// max_amendments, further demands go with the next request.
CONFMAN_DECL void reader_core::amend_request() {
  constexpr unsigned max_amendments = 4;
  // A source of release 0.2.0 would take an amendment for a second request, and refuse it.
  if (!source_ || source_->first || news_.old || source_->amendments == max_amendments) return;
  const feed_demand next = demand(), sent = source_->demand;
  const bool is_sooner = next.revision != 0 && (sent.revision == 0 || next.revision < sent.revision);
  if (next.ticket <= sent.ticket && !is_sooner) return;
  feed_request amendment;
  amendment.number = source_->number;
  amendment.prefix = options_.prefix;
  amendment.demand = source_->demand = next;
  amendment.amends = true;
  ++source_->amendments;
  owner_.ask(source_->id, std::move(amendment));
}

CONFMAN_DECL void reader_core::hear_source(const feed_answer& answer, instant now) {
  link& from = *source_;
  learn_from(from, answer, now);
  failure failed = check_answer(from, answer, now);
  if (!failed) failed = take_page(answer, now);
  if (failed) {
    // A source that has sent wrong keys will probably do so again, and each try may cost a whole state.
    known_sources_.back_off(from.address, now + options_.heartbeat * (failed.code == errc::busy ? 2 : 25));
    // Any other source has the same keys.
    const bool unusable_successor = successor_ && failed.code == errc::history_lost;
    if (failed.code == errc::state_full || unusable_successor)
      next_search_ = now + jittered(300 * options_.heartbeat);
    check_obsolete(answer, failed);
    lose_source(failed, true, remedy_for(from, answer));
    if (unusable_successor) report_other_history(now);
    return;
  }
  if (!from.first) observe(from, answer, now);
  silent_ = false;
  const bool stale = !is_fresh(answer);
  if (stale && (!news_.stale || !problem_))
    note({errc::no_leader, "the source " + from.address +
                               " can't confirm that its map is up to date: that source is disconnected from "
                               "the cluster or lagging, or the cluster has no leader"});
  if (!stale) {
    if (problem_) problem_ = {};
    told_no_source_ = told_stale_ = false;
    if (!successor_) {
      told_other_history_ = false;
      history_end_.reset();
    }
    if (answer.page.last) obsolete_ = false;
    forget_removed_members(from, answer);
  }
  news_.path = answer.path;
  news_.stale = stale;
  news_.crowded = answer.crowded;
  news_.adrift = answer.adrift;
  news_.old = !answer.has_system_keys;
  news_.awaits_upgrade = answer.awaits_upgrade && !stale;
  warn_if_not_upgraded(from.address, now);
  take_receipt(answer, now);
  ask(from, false, now);
}

// An answer that a change has brought early teaches as much as a heartbeat: how long the way took.
CONFMAN_DECL void reader_core::observe(const link& from, const feed_answer& answer, instant now) noexcept {
  const auto waited = static_cast<std::uint64_t>((now - from.asked).count());
  const duration way(static_cast<duration::rep>(waited - std::min(waited, answer.held_us)));
  silence_.observe(options_.heartbeat + way);
}

CONFMAN_DECL failure reader_core::take_page(const feed_answer& answer, instant now) {
  const feed_page& page = answer.page;
  const std::uint64_t before = mirror_.revision(), system_before = mirror_.system_hash();
  // The source before may have brought the reader on, while this one was being asked.
  const bool moved_on =
      page.after != mirror_.resumes_after() || (page.number == 0 && source_->system_hash != system_before);
  if (page.kind == delivery_kind::none || moved_on) {
    mirror_.abandon();
    return {};
  }
  const timeline_id timeline = answer.cluster.timeline ? answer.cluster.timeline : wanted_cluster().timeline;
  if (failure failed = mirror_.take(page, timeline)) {
    failed.what = "this reader rejected the data from " + source_->address + ": " + failed.what;
    return failed;
  }
  if (!page.last) return {};
  demands().prove(page.proved);
  if (page.age_us) {
    const instant fresh = readers::fresh_as_of(source_->asked, now, answer.held_us, *page.age_us);
    fresh_as_of_ = std::max(fresh_as_of_.value_or(fresh), fresh);
  }
  adopt_identity(answer.cluster, before == 0);
  if (page.age_us || mirror_.revision() != before) from_disk_ = false;
  if (mirror_.revision() != before) advanced_ = now;
  if (mirror_.revision() != before || mirror_.system_hash() != system_before) on_published(now);
  expect_rows(page, now);
  return {};
}

CONFMAN_DECL void reader_core::on_published(instant now) {
  saved_.reset();
  next_collect_ = std::min(next_collect_, now + std::chrono::seconds(1));
  if (relay_) relay_->changed = true;
}

CONFMAN_DECL void reader_core::learn_from(const link& from, const feed_answer& answer, instant now) {
  if (!wanted_cluster().confirms(answer.cluster)) return;
  // A fresh answer proves that this cluster runs, so the saved state of another one must not be published.
  if (saved_ && is_fresh(answer) && saved_->cluster.contradicts(answer.cluster)) saved_.reset();
  if (!answer.others.empty() || from.first)
    known_sources_.answered(from.address, static_cast<std::uint32_t>(answer.path.size()));
  for (const gossip::source& other : answer.others) {
    if (!other.covers(options_.prefix) || other.address == options_.address) continue;
    known_sources_.learn(other);
    if (search_.why == reason::crowded && other.room != 0 && search_.resumes > now + 8 * options_.heartbeat)
      search_.resumes = now + jittered(5 * options_.heartbeat);
  }
  if (!answer.others.empty() || from.first) update_members();
}

// Each hop may add a heartbeat to the age. The limit grows faster, so that the relay next to a member that is
// cut off moves first, and takes its readers along.
CONFMAN_DECL bool reader_core::is_fresh(const feed_answer& answer) const noexcept {
  const auto heartbeat = static_cast<std::uint64_t>(options_.heartbeat.count());
  return answer.age_us && *answer.age_us <= heartbeat * (5 + 3 * answer.path.size());
}

CONFMAN_DECL failure reader_core::check_answer(const link& from, const feed_answer& answer,
                                               instant now) const {
  const auto refused = [&](std::error_code code, const std::string& why) {
    return failure(code, "the source " + from.address + " " + why);
  };
  if (failure other = check_cluster(from, answer)) return other;
  // This verdict ends the reader's watches, so it allows for a relay whose slow clock understates the age.
  // Each relay may also have overestimated how long its own source held a request.
  if (answer.revision < mirror_.revision() && answer.age_us &&
      readers::fresh_as_of(from.asked, now, answer.held_us, *answer.age_us, extreme_rates) >
          advanced_ + options_.heartbeat * static_cast<int>(answer.path.size()) / 4)
    return refused(errc::history_lost,
                   "reports that its cluster is at revision " + std::to_string(answer.revision) +
                       ", but this reader has already seen revision " + std::to_string(mirror_.revision()));
  const std::vector<std::uint64_t>& path = answer.path;
  const bool loops = relay_ && (path.size() >= max_depth ||
                                std::find(path.begin(), path.end(), relay_number_) != path.end());
  switch (loops ? verdict::descendant : answer.said) {
    case verdict::feeding:
      return {};
    case verdict::behind:
      return refused(
          errc::busy,
          "can't be used yet, because it is behind this reader: the source has only reached revision " +
              std::to_string(answer.revision));
    case verdict::too_narrow:
      return refused(errc::unreachable, worded("doesn't hold all keys under this reader's prefix: add a "
                                               "member's address to [[reader_options.addresses]]"));
    case verdict::descendant:
      return refused(errc::busy, worded("can't be used, because the chain of relays would form a loop or be "
                                        "too long: add a member's address to [[reader_options.addresses]]"));
    default:
      return refused(errc::busy, "accepts no more readers: start more relays");
  }
}

// Of all that goes wrong in a search, the reader keeps what its operator most needs to know.
CONFMAN_DECL void reader_core::note(const failure& why, remedy how) {
  const auto weight = [](const failure& f) {
    if (f.code == errc::history_lost || f.code == errc::wrong_cluster) return 3;
    if (f.code == errc::not_allowed || f.code == errc::bad_certificate || f.code == errc::tls_mismatch ||
        f.code == errc::state_full || f.code == errc::protocol_mismatch ||
        f.code == std::errc::not_enough_memory)
      return 2;
    return f && f.code != errc::busy ? 1 : 0;
  };
  if (weight(why) < weight(problem_)) return;
  problem_ = why;
  if (how == remedy::none) return;
  if (weight(why) == 3 && how == remedy::wait)
    problem_.what +=
        ". It follows by itself as soon as one of them, such as a relay, has the new cluster's state. If "
        "none of them will, correct those addresses and restart the reader";
  else if (weight(why) == 3 && mirror_.revision() != 0)
    problem_.what += worded(
        ". A reader never returns to an older revision, so it keeps its state. If the address is wrong, "
        "correct it. If the cluster was restored or bootstrapped again, restart this process; if you set "
        "[[reader_options.cluster]], first change it to the cluster's new name");
  // The file may then lack the mark that check_obsolete() sets.
  if (weight(why) == 3 && told_save_failed_)
    problem_.what += ". The reader can't update its saved state, so delete the file " +
                     std::string(state_file_name) +
                     worded(" in [[reader_options.directory]] before the restart");
}

CONFMAN_DECL void reader_core::lose_source(const failure& why, bool close, remedy how) {
  if (close) owner_.close(source_->id);
  source_.reset();
  uplink_.reset();
  news_ = {};
  silent_ = false;
  mirror_.abandon();
  note(why, how);
  owner_.report(reader_event::source_lost, severity::warning, why);
}

// A page may take far longer than a heartbeat, and a change of source would begin the delivery anew.
CONFMAN_DECL instant reader_core::silent_at() const noexcept {
  if (!source_) return instant::max();
  const duration suspect = mirror_.next_page() != 0 ? options_.timeout : silence_.limit();
  return source_->asked + suspect + (silent_ ? options_.timeout : duration(0));
}

CONFMAN_DECL void reader_core::on_time(instant now) {
  if (farewell_) farewell_->on_time(now);
  if (!running_) return;
  if (now >= silent_at()) {
    const failure why(errc::timed_out, "the source " + source_->address + " has stopped responding");
    if (std::exchange(silent_, true)) {
      known_sources_.failed(source_->address, now);
      lose_source(why, true);
    } else {
      note(why);
    }
  }
  if (relay_) relay_->source.on_time(now);
  settle(now);
}

CONFMAN_DECL void reader_core::settle(instant now) {
  const bool may_start = saved_ && !saved_->obsolete && (!source_ || silent_);
  if (may_start && now >= started_ + options_.first_timeout) start_from_disk(now);
  if (saved_ && known_sources_.tried_all_given()) recall_members();
  run_search(now);
  interrupt_watches(now);
  if (relay_) run_relay(now);
  collect_and_save(now);
  due_ = std::min({silent_at(), search_due(now), next_collect_});
  if (saved_ && may_start) due_ = std::min(due_, started_ + options_.first_timeout);
  if (history_end_) due_ = std::min(due_, history_end_->next_interruption);
  if (relies_on_member(now)) due_ = std::min(due_, relies_until_);
  if (!saving_ && unsaved()) due_ = std::min(due_, next_save_);
}

CONFMAN_DECL instant reader_core::next_time() const noexcept {
  if (!running_) return farewell_ ? farewell_->next_time() : instant::max();
  if (!relay_) return due_;
  return std::min(
      {due_, relay_->source.next_time(), relay_->swim ? relay_->swim->next_tick() : instant::max()});
}

CONFMAN_DECL void reader_core::start_from_disk(instant now) {
  if (cluster_.contradicts(saved_->cluster)) known_sources_.reset();
  cluster_ = saved_->cluster;
  recall_members();
  update_members();
  mirror_.map().set_timeline(cluster_.timeline);
  mirror_.adopt(std::move(saved_->state));
  saved_hash_ = mirror_.saved_hash();
  from_disk_ = true;
  advanced_ = now;
  on_published(now);
  owner_.report(
      reader_event::from_disk, severity::warning,
      {errc::unreachable,
       "no up-to-date source has answered, so this reader starts from its saved state of revision " +
           std::to_string(mirror_.revision()) + ", which may be stale" +
           (problem_ ? ". Cause: " + problem_.what : "")});
}

CONFMAN_DECL bool reader_core::unsaved() const noexcept {
  return options_.save_every && mirror_.revision() != 0 && !follows_member_ &&
         (saved_hash_ != mirror_.saved_hash() || saved_obsolete_ != obsolete_);
}

CONFMAN_DECL state_to_save reader_core::to_save() {
  constexpr std::size_t most_addresses = 64;  // The file stores them in one block.
  saved_contacts contacts{options_.cluster, options_.sources, members_};
  contacts.addresses_option.resize(std::min(options_.sources.size(), most_addresses));
  return {cluster_,
          options_.prefix,
          mirror_.map().snapshot(),
          std::move(contacts),
          obsolete_,
          mirror_.map().watches().erasures()};
}

CONFMAN_DECL void reader_core::collect_and_save(instant now) {
  if (now >= next_collect_) {
    const std::optional<duration> again = mirror_.collect();
    next_collect_ = again ? now + *again : instant::max();
  }
  // The operator may restart the reader at once, so a new mark does not wait for the interval.
  if (saving_ || (now < next_save_ && saved_obsolete_ == obsolete_) || !unsaved()) return;
  // A healthy member takes over within this time, so its process needs no thread for saving.
  if (expects_member_ && !std::exchange(has_deferred_save_, true)) {
    next_save_ = now + std::chrono::seconds(1);
    return;
  }
  state_to_save next = to_save();
  if (saved_state_ && now < replace_at_.value_or(instant::max())) {
    next.previous = saved_state_;
    next.left_to_other = left_to_other_;
    replace_at_ = replace_at_.value_or(now + std::chrono::hours(24));
  } else {
    replace_at_.reset();
  }
  saving_ = true;
  saved_obsolete_ = obsolete_;
  saved_hash_ = mirror_.saved_hash();
  if (next.state.approximate_bytes() >= least_bytes_for_appends) saving_state_ = next.state;
  owner_.save(std::move(next));
}

CONFMAN_DECL void reader_core::on_saved(const failure& outcome, instant now) {
  if (!running_ || !std::exchange(saving_, false)) return;
  next_save_ = now + std::max<duration>(*options_.save_every, std::chrono::seconds(outcome ? 1 : 0));
  if (outcome) saved_hash_.reset();
  std::optional<map_snapshot> saved = std::exchange(saving_state_, std::nullopt);
  const bool is_in_use = outcome.code == errc::directory_in_use;
  left_to_other_ = is_in_use && saved ? std::optional(saved->at().index) : std::nullopt;
  if (!is_in_use) saved_state_ = outcome ? std::nullopt : std::move(saved);
  if (follows_member_) saved_state_.reset();
  if (is_in_use) return;  // Another process of the machine stores the values.
  if (!std::exchange(told_save_failed_, static_cast<bool>(outcome)) && outcome)
    owner_.report(reader_event::save_failed, severity::warning,
                  {outcome.code, "the reader can't save its state, and keeps retrying: " + outcome.what});
  settle(now);
}

CONFMAN_DECL core_status reader_core::status() const {
  core_status s;
  if (source_) {
    s.source = source_->address;
    s.depth = static_cast<std::uint32_t>(news_.path.size() + 1);
  }
  s.revision = mirror_.revision();
  s.from_disk = from_disk_;
  s.fresh_as_of = fresh_as_of_;
  s.cluster = cluster_;
  s.readers = relay_ ? relay_->source.readers() : 0;
  if (!source_ || silent_ || news_.stale) s.problem = problem_;
  // This code also stops the reader's writes, which would go to the replaced cluster.
  if (successor_ && s.problem.code != errc::history_lost)
    s.problem = {errc::wrong_cluster,
                 "cluster " + detail::quoted(successor_->name) +
                     " replaces this reader's cluster, and the reader has not loaded its state yet" +
                     (s.problem ? ": " + s.problem.what : "")};
  return s;
}

// Between half and one and a half of it, so that readers that began together don't stay in step.
CONFMAN_DECL duration reader_core::jittered(duration time) {
  return time / 2 +
         duration(static_cast<duration::rep>(random_.below(static_cast<std::uint64_t>(time.count()))));
}

// --- the relay

CONFMAN_DECL const gossip::swim* reader_core::relays() const noexcept {
  return relay_ && relay_->swim ? &*relay_->swim : nullptr;
}

CONFMAN_DECL void reader_core::on_request(link_id reader, feed_request request, instant now) {
  if (!running_ || !relay_) return owner_.hang_up(reader);
  relay_->source.on_request(reader, std::move(request), now);
  amend_request();
}

CONFMAN_DECL void reader_core::on_gone(link_id reader) {
  if (relay_) relay_->source.on_gone(reader);
}

CONFMAN_DECL std::optional<gossip::message> reader_core::on_gossip(const gossip::message& m, instant now) {
  if (relays() == nullptr) return std::nullopt;
  std::optional<gossip::message> answer = relay_->swim->receive(m, now);
  for (gossip::envelope& e : relay_->swim->take_outgoing()) owner_.gossip(std::move(e));
  return answer;
}

CONFMAN_DECL gossip::source reader_core::offer() const {
  const bool fed = source_ && !news_.stale && !successor_;
  return {options_.address, options_.prefix,
          static_cast<std::uint32_t>(source_ ? news_.path.size() + 1 : max_depth),
          static_cast<std::uint32_t>(fed ? std::min<std::size_t>(relay_->source.room(), 1u << 30) : 0)};
}

CONFMAN_DECL std::vector<gossip::source> reader_core::others(std::string_view prefix) {
  constexpr std::size_t of_relays = 8;
  std::vector<gossip::source> all;
  if (relay_->swim) all = relay_->swim->sample(prefix, of_relays);
  for (const std::string& address : members_) all.push_back({address, "", 0, 0});
  return all;
}

CONFMAN_DECL void reader_core::run_relay(instant now) {
  source_standing& standing = relay_->source.standing();
  const bool adrift = !source_ || silent_ || news_.adrift;
  const bool same_path = standing.path.size() == news_.path.size() + 1 &&
                         std::equal(news_.path.begin(), news_.path.end(), standing.path.begin());
  const bool recovered = std::exchange(relay_->stale, news_.stale) && !news_.stale;
  const bool changed = std::exchange(relay_->changed, false);
  const bool replaced = standing.cluster.contradicts(cluster_);
  standing.cluster = cluster_;
  standing.fresh_as_of = fresh_as_of_;
  standing.has_system_keys = mirror_.has_system_keys();
  standing.awaits_upgrade = news_.awaits_upgrade;
  standing.outlived = told_other_history_ || successor_;
  if (!same_path) {
    standing.path = news_.path;
    standing.path.push_back(relay_number_);
  }
  // A delivery that is under way would give the old cluster's keys the successor's identity.
  if (replaced) relay_->source.refuse_all(now);
  // Two relays may take each other at the same time. The new paths go down at once, and show them the loop.
  if (std::exchange(standing.adrift, adrift) != adrift || !same_path || recovered)
    relay_->source.notify_all_readers(now);
  else if (changed)
    relay_->source.on_change(now);
  relay_->source.serve_demands(now);
  if (mirror_.revision() != 0) run_gossip(now);
}

CONFMAN_DECL void reader_core::run_gossip(instant now) {
  relay_part& relay = *relay_;
  if (const cluster_id of = cluster_.in_gossip(); !relay.swim || relay.swim_of != of) {
    relay.swim.emplace(of, options_.address, random_.next(), now, options_.gossip);
    relay.swim_of = of;
    relay.moved = relay.learnt = true;
  }
  if (std::exchange(relay.learnt, false))
    relay.swim->set_members(members_.empty() ? options_.sources : members_);
  const gossip::source self = offer();
  relay.swim->describe(self.prefix, self.depth, self.room);
  if (source_ && std::exchange(relay.moved, false)) relay.swim->meet(source_->address);
  if (now >= relay.swim->next_tick()) relay.swim->tick(now);
  for (gossip::envelope& e : relay.swim->take_outgoing()) owner_.gossip(std::move(e));
}

}  // namespace confman::detail::readers
