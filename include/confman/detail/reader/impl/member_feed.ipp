#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/reader/member_feed.hpp"

namespace confman::detail::readers {

CONFMAN_DECL member_feed::member_feed(map_reader& map, cluster_identity cluster,
                                      const source_options& options, member_owner& owner,
                                      std::function<void()> changed, std::uint64_t seed, instant now,
                                      const gossip::swim_options& gossip)
    : map_(map),
      owner_(owner),
      changed_(std::move(changed)),
      interval_(options.heartbeat),
      now_(now),
      relays_(cluster.in_gossip(), "", seed, now, gossip),
      source_(
          map, "/", options, owner, [this](std::string_view prefix) { return others(prefix); }, seed + 1) {
  source_.standing().cluster = std::move(cluster);
  source_.standing().has_system_keys = true;
}

CONFMAN_DECL member_feed::~member_feed() {
  if (watch_) map_.watches().remove(*watch_);
}

CONFMAN_DECL void member_feed::describe(bool leads, std::vector<std::string> other_members,
                                        timeline_id timeline, std::string replaces) {
  source_.standing().cluster.merge({{}, {}, timeline, std::move(replaces)});
  std::erase_if(other_members, [](const std::string& a) { return !gossip::well_formed({a, "", 0, 0}); });
  source_.standing().leads = leads && !other_members.empty();  // a lone member has nobody to leave it to
  if (other_members != members_) source_.announce_members();
  members_ = std::move(other_members);
}

CONFMAN_DECL std::vector<gossip::source> member_feed::others(std::string_view prefix) {
  constexpr std::size_t of_relays = 8;
  if (now_ >= relays_.next_tick()) relays_.tick(now_);
  std::vector<gossip::source> all = relays_.sample(prefix, of_relays);
  for (std::size_t i = 0; i < std::min(max_members, members_.size()); ++i)
    all.push_back({members_[i], "", 0, 0});
  return all;
}

CONFMAN_DECL void member_feed::on_request(link_id link, feed_request request, instant now) {
  now_ = now;
  source_standing& standing = source_.standing();
  const bool outdated = !standing.fresh_as_of || now - *standing.fresh_as_of > 3 * interval_;
  standing.proving = outdated && (proof_began_ || now >= next_proof_);
  // The revision may be committed already, and an entry that changes no key triggers no watch.
  if (request.demand.revision > map_.revision()) source_.demands().issue();
  source_.on_request(link, std::move(request), now);
  const bool watched = watch_.has_value();
  watch_while_needed();
  if (watch_ && !watched) source_.on_change(now);  // the map may have changed just before the watch began
  prove_if_due(now);
}

CONFMAN_DECL void member_feed::on_gone(link_id link) {
  source_.on_gone(link);
  watch_while_needed();
}

// The watch only rings: the source reads the changes from the map's history, for each reader from its place.
CONFMAN_DECL void member_feed::watch_while_needed() {
  if (source_.readers() == 0) {
    if (watch_) map_.watches().remove(*std::exchange(watch_, std::nullopt));
    system_watch_.reset();
  } else if (!watch_ && changed_) {
    const watch_limits ample{std::size_t{1} << 16, std::size_t{256} << 20};
    if (const result<watch_id> added = map_.watches().add("/", std::nullopt, ample, changed_))
      watch_ = *added;
    // A change of a `last_good` key comes with one of its plain key, except that of a purge, which may
    // wait for the next heartbeat.
    if (!system_watch_) system_watch_ = map_.system_changes().listen({key_tag::candidate}, changed_);
  }
}

CONFMAN_DECL void member_feed::on_change(instant now) {
  now_ = now;
  // While changes keep coming, the map's writer rings once in a round, not once for each of them.
  rung_ = now < source_.next_round();
  if (rung_) return;
  if (watch_) map_.watches().remove(*std::exchange(watch_, std::nullopt));
  watch_while_needed();
  source_.on_change(now);
}

CONFMAN_DECL void member_feed::prove_if_due(instant now) {
  const std::uint64_t ticket = source_.demands().unproved();
  const bool due = now >= next_proof_ || (ticket != 0 && !proof_failed_);
  if (source_.readers() == 0 || proof_began_ || !due) return;
  proof_began_ = now;
  proof_ticket_ = ticket;
  next_proof_ = now + interval_;
  owner_.prove();
}

CONFMAN_DECL void member_feed::on_proof(bool succeeded, instant now) {
  now_ = now;
  const std::optional<instant> began = std::exchange(proof_began_, std::nullopt);
  source_standing& standing = source_.standing();
  proof_failed_ = !succeeded;
  if (succeeded && began) {
    standing.fresh_as_of = began;
    source_.demands().prove(proof_ticket_);
    // Before a proof, the member may still be replaying entries from before the upgrade.
    const read_guard state = map_.read();
    standing.awaits_upgrade = written_format(state) < system_keys_format && has_had_writes(state);
  }
  if (std::exchange(standing.proving, false)) source_.notify_all_readers(now);
  source_.serve_demands(now);
  watch_while_needed();
  prove_if_due(now);
}

CONFMAN_DECL std::optional<gossip::message> member_feed::on_gossip(const gossip::message& m, instant now) {
  if (now >= relays_.next_tick()) relays_.tick(now);
  return relays_.receive(m, now);
}

CONFMAN_DECL void member_feed::on_time(instant now) {
  now_ = now;
  if (rung_) on_change(now);
  source_.on_time(now);
  watch_while_needed();
  prove_if_due(now);
}

CONFMAN_DECL instant member_feed::next_time() const noexcept {
  instant due = source_.next_time();
  if (rung_) due = std::min(due, source_.next_round());
  if (source_.readers() != 0 && !proof_began_) due = std::min(due, next_proof_);
  return due;
}

}  // namespace confman::detail::readers
