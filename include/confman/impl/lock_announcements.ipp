// How the desk keeps the keys that this process has announced.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "confman/impl/lock_desk.ipp"

namespace confman::detail {

// Takes the next step towards what the caller wants now. A key has one put under way at most, and each answer
// leads back here: meanwhile the caller may have wanted something else, or the session may have been lost.
CONFMAN_DECL void working_desk::advance(const std::string& key) {
  const auto found = announcements_.find(key);
  if (found == announcements_.end() || found->second.busy) return;
  announcement& a = found->second;
  if (a.session && (!a.value || a.session.time_to_live() != a.time_to_live || !a.session.alive())) {
    // If a put got no answer, erase_strays() removes the key that it may have made.
    if (a.revision != 0) leave(a.session, key, std::exchange(a.revision, 0));
    a.former = std::exchange(a.session, {}).id();
    a.sent = false;
  }
  if (!a.value) return (void)announcements_.erase(found);
  if (a.sent) return;
  a.busy = true;
  with_session({a.time_to_live, std::nullopt, {}},
               [this, key](const failure& why, const live_session& session) {
                 if (why) return published(key, why, 0);
                 publish(key, session);
               });
}

CONFMAN_DECL void working_desk::publish(const std::string& key, const live_session& session) {
  announcement& a = announcements_.at(key);
  if (!a.value || session.time_to_live() != a.time_to_live) {  // changed while the session was opened
    a.busy = false;
    return advance(key);
  }
  a.session = session;
  a.sent = true;
  // Its own key is replaced, and no other.
  const std::optional<map_entry> there = map_.get(key);
  const bool ours = there && there->owner() == session.id();
  transaction t;
  t.owned_by(session.id()).expect(key, ours ? there->modify_revision() : 0).put(key, *a.value);
  map_.async_commit(t,
                    here([key, session](working_desk& self, std::error_code code, const commit_result& done) {
                      if (code == errc::outcome_unknown) self.note_in_doubt(key, session);
                      if (code == errc::session_expired) session.close();
                      self.published(key, code ? failure(code, done.what) : failure(), done.revision);
                    }));
}

CONFMAN_DECL void working_desk::published(const std::string& key, const failure& why,
                                          std::uint64_t revision) {
  announcement& a = announcements_.at(key);
  a.busy = false;
  if (!why) {
    a.revision = revision;
    a.told = false;
  }
  if (!why || !a.value) return advance(key);
  a.sent = false;
  const bool occupied = why.code == errc::compare_failed || why.code == errc::key_owned;
  const std::optional<map_entry> there = map_.get(key);
  // This member was behind, or an earlier key of this process is about to go.
  const bool soon =
      occupied &&
      (!there || (there->owner() != 0 && (there->owner() == a.former || is_ours(there->owner()))));
  if (!is_transient(why.code) && !soon && !std::exchange(a.told, true))
    report({why.code, "announce(" + detail::quoted(key) + "): " +
                          (occupied ? "the key already exists, either as another process's ephemeral key or "
                                      "as an ordinary key; erase it, or wait until it is gone"
                                    : why.what) +
                          ". confman keeps trying to create the key"});
  if (std::exchange(a.retries, true)) return;
  later(soon ? pause : long_pause, [key](working_desk& self) {
    if (const auto found = self.announcements_.find(key); found != self.announcements_.end())
      found->second.retries = false;
    self.advance(key);
  });
}

CONFMAN_DECL bool working_desk::is_ours(std::uint64_t session) const {
  return std::any_of(sessions_.begin(), sessions_.end(),
                     [session](const auto& named) { return named.second.session.id() == session; });
}

}  // namespace confman::detail
