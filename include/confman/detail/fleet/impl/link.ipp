#pragma once

#include <algorithm>
#include <new>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/fleet/link.hpp"

namespace confman::detail::fleet {

// --- the sender

CONFMAN_DECL const catalog_wish* sender::grantable() const noexcept {
  for (const catalog_wish& wish : wishes_)
    if (const catalog_body* const body = rows_->catalog_of(wish.process);
        body != nullptr && wish.received < body->bytes->size())
      return &wish;
  return nullptr;
}

CONFMAN_DECL report sender::next(instant now) {
  report made{++sent_};
  if (in_flight() || !has_news()) return made;
  awaited_ = sent_;
  batch& news = made.news.emplace(batch{confirmed_, confirmed_, false, rows_->subtree()});
  std::size_t room = max_report_bytes;
  while (const auto change = rows_->next_change(news.through)) {
    const known_process& p = change->second;
    process_status shown = p.status(now);
    const auto absent_ms = static_cast<std::uint32_t>(std::min<std::uint64_t>(shown.absent_ms, 1U << 30));
    reported_row row{
        std::move(shown.row),        p.state, p.silent, absent_ms, p.binding, p.prefix, p.token, p.attachment,
        p.row->id == rows_->own_id()};
    const std::size_t size = encoded_size(row);
    news.more = size > room;
    if (news.more) return made;
    room -= size;
    news.rows.push_back(std::move(row));
    news.through = change->first;
  }
  news.through = rows_->stamp();
  if (const catalog_wish* const wish = grantable(); wish != nullptr && room != 0) {
    const catalog_body& body = *rows_->catalog_of(wish->process);
    news.piece = {wish->process, body.hash, static_cast<std::uint32_t>(body.bytes->size()), wish->received,
                  body.bytes->substr(wish->received, room)};
  }
  return made;
}

CONFMAN_DECL void sender::take(const receipt& got, instant now) {
  if (got.number < answered_ || got.number > sent_ || got.through > rows_->stamp()) return;
  answered_ = got.number;
  if (got.number >= awaited_) awaited_ = 0;
  // The receiver has started again, and may have declared this process lost.
  if (got.through == 0 && confirmed_ != 0) rows_->attach();
  confirmed_ = got.through;
  wishes_ = got.wishes;
  if (wishes_.size() > max_wishes) wishes_.resize(max_wishes);
  for (const catalog_wish& wish : wishes_) rows_->wish(wish.process, now);
}

// --- the receiver

CONFMAN_DECL receiver::receiver(table& rows, sender_rights rights, instant now)
    : rows_(rows),
      rights_(std::move(rights)),
      origin_(rows.open(rights_.is == sender_rights::kind::member, now)),
      heard_(now) {
  describe();
}

// Without memory the rows stay as they are until the origin ends.
CONFMAN_DECL receiver::~receiver() {
  try {
    rows_.disconnect(origin_);
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch)
  }
}

CONFMAN_DECL void receiver::hear(instant now) {
  heard_ = now;
  if (!rows_.hear(origin_, now)) {
    origin_ = rows_.open(rights_.is == sender_rights::kind::member, now);
    through_ = 0;
    caught_up_ = false;
    describe();
  }
  if (retry_at_ && now >= *retry_at_) {
    retry_at_.reset();
    through_ = 0;
  }
}

CONFMAN_DECL bool receiver::take(report&& got, instant now) {
  if (got.number <= number_) return false;
  number_ = got.number;
  hear(now);
  if (!got.news || got.news->after > through_) return true;
  batch& news = *got.news;
  if (through_ == 0) caught_up_ = dropped_ = dropped_binding_ = false;
  for (reported_row& row : news.rows) take_row(std::move(row), now);
  if (news.piece) rows_.take(origin_, *news.piece);
  through_ = std::max(through_, news.through);
  caught_up_ = caught_up_ || !news.more;
  if (rights_.is != sender_rights::kind::reader) below_ = news.below;
  describe();
  return true;
}

CONFMAN_DECL void receiver::take_row(reported_row&& got, instant now) {
  process_row& row = got.row;
  if (row.id == 0 || (got.own ? own_ != 0 && row.id != own_ : rights_.is == sender_rights::kind::reader))
    return;
  known_process seen{.binding = rights_.declares, .prefix = rights_.prefix};
  if (got.own) {
    own_ = row.id;
  } else {
    const bool covered = is_valid_key(got.prefix) && got.prefix.starts_with(rights_.prefix);
    if (covered) seen.prefix = std::move(got.prefix);
    seen.binding = seen.binding && got.binding && covered;
    seen.state = got.state == presence::left ? presence::unknown : got.state;  // The row itself says `left`.
    seen.silent = got.silent;
  }
  if (rights_.is != sender_rights::kind::member) row.member = 0;
  has_late_end_ = has_late_end_ || (row.left && rows_.is_closing());
  fit(row, seen.prefix);
  seen.row = std::make_shared<const process_row>(std::move(row));
  seen.absent_since = now - std::chrono::milliseconds(got.absent_ms);
  seen.token = got.token;
  seen.attachment = got.attachment;
  const bool needed = seen.binding;
  if (rows_.take(origin_, std::move(seen), got.own)) return;
  dropped_ = true;
  dropped_binding_ = dropped_binding_ || needed;
  if (!retry_at_) retry_at_ = now + lost_after;
}

// A role that may not declare must not be able to hold up rollouts.
CONFMAN_DECL void receiver::describe() {
  const bool anonymous = own_ == 0 && rights_.is != sender_rights::kind::member;
  const bool catching_up = rights_.is == sender_rights::kind::relay && number_ != 0 && !caught_up_;
  rows_.describe(origin_, {std::min<std::uint32_t>(below_.unreported, 1U << 20) + (anonymous ? 1 : 0),
                           rights_.declares && (catching_up || below_.partial || dropped_binding_),
                           below_.exceeded || dropped_});
}

CONFMAN_DECL receipt receiver::confirm() const {
  return {number_, through_, rows_.wishes(origin_)};
}

CONFMAN_DECL void receiver::dismiss(instant now) {
  const known_process* const known = rows_.find(own_);
  if (known == nullptr || known->state != presence::live || known->silent) return;
  if (member_report_of(*known->row)) return;  // The process continues as a reader.
  known_process last = *known;
  process_row row = *last.row;
  ++row.sequence;
  row.left = true;
  last.row = std::make_shared<const process_row>(std::move(row));
  last.absent_since = now;
  rows_.take(origin_, std::move(last), true);
}

// --- between members

CONFMAN_DECL peer_links::peer_links(table& rows, send_function send, std::uint64_t seed)
    : rows_(rows), send_(std::move(send)), next_epoch_(random_source(seed).next() / 2 + 1) {}

CONFMAN_DECL void peer_links::set_peers(const std::vector<node_id>& peers, instant now) {
  if (!started_) started_ = now;
  for (auto at = peers_.begin(); at != peers_.end();) {
    if (std::find(peers.begin(), peers.end(), at->first) != peers.end()) {
      ++at;
      continue;
    }
    peer& removed = at->second;
    if (const auto link = removed.in.find(removed.latest); link != removed.in.end())
      link->second.dismiss(now);
    at = peers_.erase(at);
  }
  for (const node_id id : peers)
    if (!peers_.contains(id)) peers_.try_emplace(id, rows_, next_epoch_++, now);
}

CONFMAN_DECL void peer_links::on_message(node_id from, std::string_view bytes, instant now) {
  constexpr std::size_t most_epochs = 16;
  const auto at = peers_.find(from);
  if (at == peers_.end() || bytes.size() > max_peer_message_bytes) return;
  peer_message m;
  bounded_reader in(bytes);
  in(m);  // Later releases may append fields.
  peer& p = at->second;
  if (!in.ok() || m.version != peer_message::newest ||
      (p.in.size() >= most_epochs && !p.in.contains(m.epoch)))
    return;
  const auto [link, is_new] =
      p.in.try_emplace(m.epoch, rows_, sender_rights{sender_rights::kind::member, true}, now);
  const bool begins = m.sent.news && m.sent.news->after == 0;
  if (!link->second.take(std::move(m.sent), now)) return;
  // The peer has restarted. Its earlier links would show ended processes as live for three more seconds.
  if (begins) std::erase_if(p.in, [&m](const auto& each) { return each.first != m.epoch; });
  p.latest = m.epoch;
  p.heard = now;
  p.owes_receipt = p.owes_receipt || m.urgent || is_new;
  if (m.confirmed_epoch == p.epoch) p.out.take(m.confirmed, now);
}

// The pause before news gathers the rows of many readers in one message.
CONFMAN_DECL instant peer_links::due(const peer& to) const noexcept {
  using std::chrono::milliseconds;
  if (to.owes_receipt || to.transfers_begun != rows_.transfers_begun()) return to.sent;
  if (to.out.in_flight()) return to.sent + milliseconds(to.sent - to.heard < silent_after ? 200 : 1000);
  return to.sent + milliseconds(to.out.has_news() ? 10 : 1000);
}

CONFMAN_DECL void peer_links::on_time(instant now) {
  rows_.on_time(now);
  for (auto& [id, p] : peers_) {
    if (now < due(p)) continue;
    std::erase_if(p.in, [now](const auto& link) { return now >= link.second.heard() + lost_after; });
    peer_message m{.epoch = p.epoch, .sent = p.out.next(now), .urgent = p.out.in_flight()};
    if (const auto latest = p.in.find(p.latest); latest != p.in.end()) {
      m.confirmed_epoch = p.latest;
      m.confirmed = latest->second.confirm();
    }
    p.sent = now;
    p.owes_receipt = false;
    p.transfers_begun = rows_.transfers_begun();
    std::string bytes;
    bounded_writer out(bytes);
    out(m);
    send_(id, std::move(bytes));
  }
}

CONFMAN_DECL instant peer_links::next_time() const noexcept {
  instant next = rows_.next_time();
  for (const auto& [id, p] : peers_) next = std::min(next, due(p));
  return next;
}

CONFMAN_DECL bool peer_links::complete(instant now) const noexcept {
  if (!started_ || now < *started_ + warm_up || rows_.summary().partial) return false;
  return std::all_of(peers_.begin(), peers_.end(), [now](const auto& each) {
    const peer& p = each.second;
    const auto latest = p.in.find(p.latest);
    return now >= p.heard + lost_after || (latest != p.in.end() && latest->second.caught_up());
  });
}

CONFMAN_DECL bool peer_links::flushed(instant now) const noexcept {
  return std::all_of(peers_.begin(), peers_.end(), [now](const auto& each) {
    return each.second.out.flushed() || now >= each.second.heard + silent_after;
  });
}

}  // namespace confman::detail::fleet
