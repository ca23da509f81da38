// These functions send the rows of a reader, and of the readers below a relay, to the source.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/reader/reader_core.hpp"

namespace confman::detail::readers {

CONFMAN_DECL void reader_core::set_row(fleet::process_row row, std::shared_ptr<const std::string> catalog,
                                       instant now) {
  if (!running_) return;
  const bool exits = fleet::departure_of(row).how == fleet::ending::exit;
  rows_.set_own(std::move(row), std::move(catalog), now);
  // The process ends before the next request, and does not stop its reader.
  if (exits && has_reported_ && !farewell_) begin_farewell(std::nullopt, now);
  settle(now);
}

// Rows travel with requests, and a delivery is soon followed by the rows that report it. Busy keys shorten
// the requests only once a second. System keys always do, because they change with the declared settings.
CONFMAN_DECL void reader_core::expect_rows(const feed_page& page, instant now) noexcept {
  const bool of_settings = page.system && !page.system->items.empty();
  if (rows_.size() == 0) return;
  if (of_settings || (!page.items.empty() && now >= hurries_until_ + std::chrono::seconds(1)))
    hurries_until_ = now + (relay_ ? options_.heartbeat : options_.heartbeat / 8);
}

CONFMAN_DECL void reader_core::add_rows(feed_request& request, instant now) {
  if (!uplink_ || (!relay_ && rows_.size() == 0)) return;
  if (now < hurries_until_) request.wait_ms /= 5;
  if (!uplink_->has_news()) return;
  has_reported_ = has_reported_ || rows_.size() != 0;
  const std::optional<fleet::batch>& news = request.rows.emplace(uplink_->next(now)).news;
  if (news && (news->more || news->piece)) request.wait_ms = 0;
}

CONFMAN_DECL void reader_core::take_receipt(const feed_answer& answer, instant now) {
  if (!answer.rows) return;
  if (!uplink_) {
    rows_.attach();
    uplink_.emplace(rows_);
  }
  uplink_->take(*answer.rows, now);
}

CONFMAN_DECL void reader_core::warn_if_not_upgraded(const std::string& address, instant now) {
  if (rows_.own_id() == 0) return;
  const auto warn = [this](const std::string& why) {
    owner_.report(
        reader_event::not_upgraded, severity::warning,
        {errc::format_unsupported, worded("[[reader_options.process.program]] is set, but ") + why});
  };
  if (news_.awaits_upgrade && !std::exchange(told_old_format_, true))
    warn(
        "the cluster has data in a format that release 0.2.0 can read, so it has no catalogs, validation, "
        "fleet status, rollouts or durable history yet. Run `confman upgrade` when all members run 0.3 or "
        "later; they cannot be downgraded afterwards");
  // The reader first has time to find a newer source.
  old_source_since_ = news_.old ? std::min(old_source_since_, now) : instant::max();
  if (news_.old && now - old_source_since_ >= fleet::lost_after && !std::exchange(told_old_source_, true))
    warn("the source " + address +
         ", or one above it, runs release 0.2.0, so this reader cannot report its settings or take part in "
         "rollouts. Upgrade the members and relays to 0.3 or later, and then run `confman upgrade`");
}

CONFMAN_DECL std::optional<state_to_save> reader_core::leave(instant now) {
  rows_.set_own_left(now);
  if (!running_ || !has_reported_ || farewell_ || (uplink_ && uplink_->flushed())) return stop();
  std::optional<farewell::open_link> source;
  if (source_ && uplink_ && !silent_) {
    source = {source_->id, source_->number, *uplink_};
    source_.reset();
  }
  std::optional<state_to_save> last = stop();
  begin_farewell(std::move(source), now);
  return last;
}

CONFMAN_DECL void reader_core::begin_farewell(std::optional<farewell::open_link> source, instant now) {
  feed_request pattern;
  pattern.number = last_number_;
  last_number_ += 1U << 20;  // The farewell numbers its own links and requests.
  pattern.cluster = cluster_;
  pattern.prefix = options_.prefix;
  pattern.revision = mirror_.revision();
  pattern.relay = relay_number_;
  std::vector<std::string> addresses = members_.empty() ? options_.sources : members_;
  std::erase(addresses, options_.address);
  for (std::size_t i = 1; i < addresses.size(); ++i) std::swap(addresses[i], addresses[random_.below(i + 1)]);
  farewell_ = std::make_unique<farewell>(owner_, rows_, std::move(pattern), std::move(source),
                                         std::move(addresses), now);
}

}  // namespace confman::detail::readers
