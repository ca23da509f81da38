#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/reader/farewell.hpp"

namespace confman::detail::readers {

CONFMAN_DECL farewell::farewell(link_owner& owner, fleet::table& rows, feed_request pattern,
                                std::optional<open_link> source, std::vector<std::string> others, instant now)
    : owner_(owner),
      rows_(rows),
      pattern_(std::move(pattern)),
      link_(std::move(source)),
      others_(std::move(others)),
      ends_(now + limit) {
  link_ ? wait_from(now) : try_another(now);
}

// A source may hold the pending request for a heartbeat. The last address gets all the remaining time.
CONFMAN_DECL void farewell::wait_from(instant now) noexcept {
  gives_up_ = others_.empty() ? ends_ : std::min(ends_, now + limit * 2 / 5);
}

CONFMAN_DECL void farewell::ask(open_link& to, instant now) {
  to.number = ++pattern_.number;
  feed_request request = pattern_;
  request.closing = true;
  request.rows = to.rows.next(now);
  wait_from(now);
  owner_.ask(to.id, std::move(request));
}

CONFMAN_DECL void farewell::try_another(instant now) {
  if (link_) owner_.close(link_->id);
  link_.reset();
  if (others_.empty() || now >= ends_) return;
  open_link& to = link_.emplace(open_link{++pattern_.number, 0, fleet::sender(rows_)});
  owner_.dial(to.id, others_.back());
  others_.pop_back();
  ask(to, now);
}

CONFMAN_DECL void farewell::on_answer(link_id source, const feed_answer& answer, instant now) {
  if (!link_ || link_->id != source || link_->number != answer.number) return;
  if (!answer.rows) return try_another(now);
  link_->rows.take(*answer.rows, now);
  if (!link_->rows.flushed()) return ask(*link_, now);
  others_.clear();
  try_another(now);
}

CONFMAN_DECL void farewell::on_lost(link_id source, instant now) {
  if (!link_ || link_->id != source) return;
  link_.reset();
  try_another(now);
}

CONFMAN_DECL void farewell::on_time(instant now) {
  if (now >= next_time()) try_another(now);
}

}  // namespace confman::detail::readers
