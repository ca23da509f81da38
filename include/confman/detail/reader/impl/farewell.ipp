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
      others_(std::move(others)),
      ends_(now + limit),
      next_dial_(now + dial_interval) {
  if (source)
    links_.push_back(*std::move(source));
  else
    dial_another(now);
}

CONFMAN_DECL void farewell::ask(open_link& to, instant now) {
  to.number = ++pattern_.number;
  feed_request request = pattern_;
  request.closing = true;
  request.rows = to.rows.next(now);
  owner_.ask(to.id, std::move(request));
}

CONFMAN_DECL void farewell::dial_another(instant now) {
  next_dial_ = now + dial_interval;
  if (others_.empty()) return;
  links_.push_back({++pattern_.number, 0, fleet::sender(rows_)});
  owner_.dial(links_.back().id, others_.back());
  others_.pop_back();
  ask(links_.back(), now);
}

CONFMAN_DECL void farewell::close_all() {
  for (const open_link& each : std::exchange(links_, {})) owner_.close(each.id);
}

CONFMAN_DECL void farewell::on_answer(link_id source, const feed_answer& answer, instant now) {
  const auto from = std::find_if(links_.begin(), links_.end(), [&](const open_link& l) {
    return l.id == source && l.number == answer.number;
  });
  if (from == links_.end()) return;
  if (!answer.rows) {
    owner_.close(source);
    return on_lost(source, now);
  }
  from->rows.take(*answer.rows, now);
  next_dial_ = now + dial_interval;
  from->rows.flushed() ? close_all() : ask(*from, now);
}

CONFMAN_DECL void farewell::on_lost(link_id source, instant now) {
  if (std::erase_if(links_, [&](const open_link& l) { return l.id == source; }) != 0) dial_another(now);
}

CONFMAN_DECL void farewell::on_time(instant now) {
  if (now >= next_time()) now >= ends_ ? close_all() : dial_another(now);
}

}  // namespace confman::detail::readers
