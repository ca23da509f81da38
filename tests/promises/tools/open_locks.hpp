// Opens the members of a set without the one that held its locks.
#pragma once

#include <confman/lock.hpp>
#include <string>
#include <vector>

#include "opening.hpp"

// The others can't know that the holder is dead, so its locks stay for their time to live. The waiters have
// restarted, so they leave the queues. `make(id)` returns a pointer to a new member.
template <class Make>
void open_without_holder(const Make& make) {
  std::vector<decltype(make(""))> others;
  for (const json& id : expected["directories"].list)
    if (id.text != expected["holder"].text) others.push_back(make(id.text));
  for (auto& member : others)
    if (const confman::failure bad = member->start()) job::fail("start: " + bad.what);
  for (auto& member : others) {
    if (const confman::failure bad = member->wait_until_ready(std::chrono::seconds(40))) job::fail(bad.what);
    for (const json& lock : expected["locks"].list) {
      const std::string& key = lock["key"].text;
      job::wait_for("the waiters leave " + key, [&] { return member->list(key + "/").size() <= 1; });
      const auto holder = member->holder(key);
      job::expect(holder && holder->value() == lock["who"].text, key + " has lost its holder");
      std::error_code error;
      const confman::held_lock second = member->lock(key, {.wait = std::chrono::milliseconds(0)}, error);
      job::expect(!second && error == confman::errc::lock_taken, key + " isn't taken: " + error.message());
      catch_up(*member);
      job::wait_for("the refused call leaves " + key, [&] { return member->list(key + "/").size() == 1; });
    }
  }
}
