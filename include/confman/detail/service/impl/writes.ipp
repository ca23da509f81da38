// These handlers serve clients' writes, transactions and sessions, and record the client as the actor.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/control/forced_note.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/map/session_table.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

// Without TLS all clients have one role, and need no proof. If there is one, it shows that the session is
// this cluster's: a cluster that was founded anew gives the same ids again.
[[nodiscard]] inline failure check_session(connection& client, const protocol::session_name& session,
                                           std::optional<partition_id> partition) {
  if (session.id == 0 || (!client.home.settings.tls && session.proof == 0)) return {};
  protocol::session_name& proven = client.proven[partition];
  if (session.id == proven.id && session.proof == proven.proof) return {};
  if (!is_proven(client.home.map().status().members, session_owner(client.who().role, partition), session,
                 client.home.map().former_members()))
    return {errc::session_expired, "session " + std::to_string(session.id) +
                                       " can't be used: it belongs to another role or cluster, or the member "
                                       "that opened it has left the cluster. Open a new session"};
  proven = session;
  return {};
}

CONFMAN_DECL result<call_pointer> begin_write(const request_context& o, const protocol::session_name& session,
                                              std::optional<partition_id> partition) {
  if (failure foreign = check_session(o.client, session, partition)) return foreign;
  result<call_pointer> waits = o.begin_call();
  // A large request has paid for the rest as it arrived.
  if (waits)
    o.client.home.share.charge(cost_of_call + cost_of_bytes(std::min(o.bytes, protocol::bulk_bytes)));
  return waits;
}

[[nodiscard]] inline once token_of(const protocol::once_token& token) noexcept {
  return {token.session.id, token.sequence, token.acknowledged};
}

// The map refuses the same, but gives a write's caller the code alone.
[[nodiscard]] inline failure check_token(const protocol::once_token& t) {
  if (t.session.id == 0 ? t.sequence == 0 : t.sequence != 0 && t.acknowledged <= t.sequence) return {};
  return {errc::bad_option, "the write has invalid session data: session " + std::to_string(t.session.id) +
                                ", sequence " + std::to_string(t.sequence) + ", acknowledged " +
                                std::to_string(t.acknowledged) +
                                ". With a session, the sequence must be at least 1, and acknowledged must "
                                "not exceed the sequence. Without a session (id 0), the sequence must be 0"};
}

[[nodiscard]] inline failure check_order(const protocol::once_token& t, std::uint64_t after) {
  if (after == 0 || (t.session.id != 0 && after < t.sequence)) return {};
  return {errc::bad_option, "the write with sequence " + std::to_string(t.sequence) +
                                " can't follow sequence " + std::to_string(after) +
                                ": an ordered write needs a session, and must name an earlier write of it"};
}

// The key is `waiting->subject`, so that it is not copied.
inline void write_plainly(const call_pointer& waiting, const protocol::write& r) {
  waiting->client->home.map().write(
      r.kind, waiting->subject, r.value, r.expected_revision, token_of(r.once), r.after,
      [waiting](std::error_code code, const apply_result& done) {
        waiting->finish(
            [&] { waiting->answer(code, code ? "key " + detail::quoted(waiting->subject) : "", done); });
      });
}

// --- writes with a name. Only a transaction can have a note, and its answer lacks the key's former revision.

// A key's modify revision, 0 if it wasn't there, as of some revision of the map.
struct sighting {
  std::uint64_t of_map = 0;
  std::uint64_t of_key = 0;
  std::uint64_t key_version = 0;
  std::uint64_t created = 0;
};
[[nodiscard]] inline sighting sight(const map_reader& state, std::string_view key) {
  const read_guard now = state.read();
  const record* const found = now.find(key);
  if (found == nullptr) return {now.revision()};
  return {now.revision(), found->modify_revision(), found->key_version(), found->create_revision()};
}

// What the key's revision was just before the entry `revision`, by the watches' history. `known`: how the key
// was at some earlier time.
[[nodiscard]] inline std::optional<std::uint64_t> previous_by_changes(map_reader& state, std::string_view key,
                                                                      std::optional<sighting> known,
                                                                      std::uint64_t revision) {
  watch_hub& hub = state.watches();
  const sighting now = sight(state, key);
  const std::uint64_t floor = hub.floor();
  if (floor >= revision) return std::nullopt;
  if (known && known->of_map < floor) known.reset();
  const result<watch_id> added = hub.add(key, known ? known->of_map : floor, watch_limits(), [] {});
  if (!added) return std::nullopt;
  const change_batch batch = hub.take(*added);
  hub.remove(*added);
  std::optional<std::uint64_t> previous;
  if (known) previous = known->of_key;
  for (const change& c : batch.changes) {
    if (c.key() != key) continue;
    if (c.revision() < revision) {
      previous = c.kind == change_kind::put ? c.revision() : 0;
      continue;
    }
    // The first change from then on knows something of the time before it.
    if (c.kind == change_kind::erase) return c.entry.modify_revision();
    if (c.entry.key_version() <= 2) return c.entry.key_version() == 2 ? c.entry.create_revision() : 0;
    return previous;
  }
  // Nothing has happened to the key since.
  return batch.through >= now.of_map ? now.of_key : previous;
}

// The same by all that this member has. It has applied the entry. `earlier`: how the key was when the write
// began; that is after the entry if a session has repeated its answer.
[[nodiscard]] inline std::optional<std::uint64_t> find_previous(map_reader& state, std::string_view key,
                                                                const sighting& earlier,
                                                                std::uint64_t revision) {
  const sighting now = sight(state, key);
  const bool before = earlier.of_map < revision;
  if (now.of_key != 0 && now.of_key < revision) return now.of_key;
  if (now.created == revision) return 0;
  if (before && now.of_key == revision && now.created == earlier.created &&
      now.key_version == earlier.key_version + 1)
    return earlier.of_key;
  if (const auto found =
          previous_by_changes(state, key, before ? std::optional(earlier) : std::nullopt, revision))
    return found;
  const result<map_snapshot> then = state.at(revision - 1);
  if (!then) return std::nullopt;
  const record* const was = then->find(key);
  return was ? was->modify_revision() : 0;
}

CONFMAN_DECL void report_unnamed(connection& client, std::string_view key, errc why, const char* because) {
  client.home.report(
      severity::warning, event_kind::security, why,
      client.name() + " writes " + detail::quoted(key) +
          ". The write proceeds, but the client can't be recorded as the actor in the key's history: " +
          because);
}

inline void write_unnamed(const call_pointer& waiting, const protocol::write& r, errc why,
                          const char* because) {
  report_unnamed(*waiting->client, r.key, why, because);
  waiting->subject = r.key;
  write_plainly(waiting, r);
}

inline void write_named(const call_pointer& waiting, const std::shared_ptr<const protocol::write>& r) {
  const bool puts = r->kind == command_kind::put || r->kind == command_kind::compare_exchange;
  const bool compares = r->kind == command_kind::compare_exchange || r->kind == command_kind::compare_erase;
  transaction t;
  const std::string_view actor = waiting->client->who().actor;
  t.note(actor.empty() ? control::unknown_actor : actor,
         forces(*waiting->client) ? control::forced_mark : std::string_view());
  if (compares) t.expect(r->key, r->expected_revision);
  puts ? t.put(r->key, r->value) : t.erase(r->key);
  if (t.problem())
    return write_unnamed(waiting, *r, errc::value_too_large,
                         "only values of less than 16 MiB can have audit metadata");
  served_map& map = waiting->client->home.map();
  const sighting earlier = sight(map.state(), r->key);
  map.commit(
      t, token_of(r->once), r->after,
      [waiting, r, earlier, compares](std::error_code code, const commit_result& c) {
        server& home = waiting->client->home;
        waiting->finish([&] {
          // The client repeats an ordered write without its order, which may be what is unsupported.
          if (code == errc::format_unsupported && r->after == 0 && !home.ended())
            return write_unnamed(waiting, *r, errc::format_unsupported,
                                 "recording the actor needs a transaction, and some members may not support "
                                 "transactions; upgrade the older members, and start those that are down");
          apply_result done;
          done.at = c.at;
          done.revision = c.revision;
          if (!code || code == errc::compare_failed) {
            done.previous_revision = !code && compares
                                         ? r->expected_revision
                                         : find_previous(home.map().state(), r->key, earlier, done.revision)
                                               .value_or(forgotten_revision);
            done.existed = done.previous_revision != 0;
            done.replayed = earlier.of_map >= done.revision;
          }
          waiting->answer(code, code ? "key " + detail::quoted(r->key) : "", done);
        });
      });
}

// --- validation

// This is a commit whose transaction has the client's note.
struct decoded_commit : protocol::commit {
  transaction changes;
};

[[nodiscard]] inline failure find_refusal(const connection& client, const protocol::write& r) {
  const bool puts = r.kind == command_kind::put || r.kind == command_kind::compare_exchange;
  return client.home.control->validator.check(client.home.map().state().read(), r.key,
                                              puts ? std::optional<std::string_view>(r.value) : std::nullopt,
                                              client.skipped(), client.rights());
}
[[nodiscard]] inline failure find_refusal(const connection& client, const decoded_commit& r) {
  return client.home.control->validator.check_items(client.home.map().state().snapshot(), r.items,
                                                    client.skipped(), client.rights());
}

inline void propose(const call_pointer& waiting, protocol::write&& r) {
  if (!waiting->client->who().actor.empty() || forces(*waiting->client))
    return write_named(waiting, std::make_shared<const protocol::write>(std::move(r)));
  waiting->subject.swap(r.key);
  write_plainly(waiting, r);
}
inline void propose(const call_pointer& waiting, const decoded_commit& r) {
  waiting->client->home.map().commit(
      r.changes, token_of(r.once), r.after, [waiting](std::error_code code, const commit_result& done) {
        waiting->finish([&] {
          waiting->answer(code ? failure(code, done.what) : failure(), protocol::commit_answer{done});
        });
      });
}

inline void refuse_write(const call& waiting, failure why) {
  waiting.client->home.map().count_refused_write(why.code);
  waiting.answer(std::move(why), {});
}

[[nodiscard]] inline std::string items_of(const protocol::write& r) {
  return items_of_write(r.key, r.kind == command_kind::put || r.kind == command_kind::compare_exchange,
                        r.value);
}
[[nodiscard]] inline std::string items_of(const decoded_commit& r) {
  return r.items;
}

template <class Write>
void propose_if_valid(const call_pointer& waiting, Write r) {
  const connection& client = *waiting->client;
  if (!find_refusal(client, r) && !client.home.control->validator.is_covered)
    return propose(waiting, std::move(r));
  control_host::unchecked_write write{items_of(r), token_of(r.once), client.skipped(), client.rights()};
  client.home.control->validate(std::move(write), [waiting, asked = std::move(r)](failure refused) mutable {
    waiting->finish(
        [&] { refused ? refuse_write(*waiting, std::move(refused)) : propose(waiting, std::move(asked)); });
  });
}

template <class Write>
void submit_write(const call_pointer& waiting, Write r) {
  control_host& host = *waiting->client->home.control;
  if (!host.holds_writes()) return propose_if_valid(waiting, std::move(r));
  host.hold([waiting, asked = std::move(r)]() mutable {
    waiting->finish([&] {
      if (waiting->client->home.ended()) return refuse_write(*waiting, failure(errc::stopped));
      if (waiting->client->home.control->holds_writes())
        return refuse_write(*waiting, cannot_validate(errc::timed_out));
      propose_if_valid(waiting, std::move(asked));
    });
  });
}

CONFMAN_DECL void handle(const request_context& o, protocol::write&& r) {
  if (r.kind == command_kind::erase || r.kind == command_kind::compare_erase) r.value.clear();
  if (r.kind == command_kind::put || r.kind == command_kind::erase) r.expected_revision = 0;
  if (failure wrong = validate_value(r.key, r.value.size(), o.client.home.settings.max_value_bytes))
    return o.refuse(std::move(wrong));
  if (failure wrong = check_token(r.once)) return o.refuse(std::move(wrong));
  if (r.partitioned) return handle_partitioned(o, std::move(r));
  if (failure wrong = check_order(r.once, r.after)) return o.refuse(std::move(wrong));
  if (failure wrong = o.client.home.map().check_write_key(r.key)) return o.refuse(std::move(wrong));
  const result<call_pointer> waits = begin_write(o, r.once.session);
  if (!waits) return o.refuse(waits.error());
  submit_write(*waits, std::move(r));
}

// Each change is work for every member, and a directory may have thousands.
CONFMAN_DECL void charge_items(server& home, std::string_view items) {
  std::int64_t changes = 0;
  detail::transaction_item item;
  for (detail::transaction_reader reader(items); reader.next(item);)
    changes += item.kind == detail::item_kind::erase_below ? 100 : 1;
  home.share.charge(std::chrono::microseconds(3) * changes);
}

inline void start_commit(const request_context& o, protocol::commit&& r) {
  if (forces(o.client)) r.items = control::mark_as_forced(r.items);
  result<transaction> t = transaction::decoded(r.items, o.client.who().actor);
  if (!t) return o.refuse(t.error());
  const result<call_pointer> waits = begin_write(o, r.once.session);
  if (!waits) return o.refuse(waits.error());
  charge_items(o.client.home, r.items);
  submit_write(*waits, decoded_commit{std::move(r), *std::move(t)});
}

[[nodiscard]] inline bool compares_hidden_value(const caller& who, const detail::transaction_item& item) {
  return item.kind == detail::item_kind::expect_value && authorize(who, protocol::get{std::string(item.key)});
}

// A caller must not find out by guessing a value that it may not read. Each such comparison therefore becomes
// one of revisions, which can hold only if the key belongs to the caller's lease.
inline void hide_values(const connection& client, protocol::commit& r) {
  const map_snapshot now = client.home.map().state().snapshot();
  std::string items;
  detail::transaction_item item;
  for (detail::transaction_reader reader(r.items); reader.next(item); detail::append_item(items, item)) {
    if (!compares_hidden_value(client.who(), item)) continue;
    const record* const found = now.find(item.key);
    const bool holds = found != nullptr && found->owner() == r.lease.id && found->value() == item.value;
    item = {detail::item_kind::expect_revision,
            item.key,
            {},
            holds ? found->modify_revision() : forgotten_revision};
  }
  r.items = std::move(items);
}

// The value of a place in a lock's queue begins with the certificate's name, so that no client can pass for
// another holder.
inline void name_holders(const std::string& actor, protocol::commit& r) {
  std::string items, who;
  detail::transaction_item item;
  detail::transaction_reader reader(r.items);
  for (; reader.next(item); detail::append_item(items, item)) {
    if (item.kind != detail::item_kind::put ||
        !is_place(item.key.substr(item.key.rfind('/') + 1), r.lease.id))
      continue;
    who = item.value.empty() ? actor : actor + ": " + std::string(item.value);
    item.value = who;
  }
  if (!reader.damaged()) r.items = std::move(items);
}

inline void commit_with_lease(const request_context& o, protocol::commit&& r) {
  if (!o.client.who().actor.empty()) name_holders(o.client.who().actor, r);
  bool hides = false;
  detail::transaction_item item;
  for (detail::transaction_reader reader(r.items); !hides && reader.next(item);)
    hides = compares_hidden_value(o.client.who(), item);
  if (!hides) return start_commit(o, std::move(r));
  o.when_fresh({protocol::freshness::level::linearizable, {}},
               [o, asked = std::move(r)](const failure& stale) mutable {
                 if (stale) return o.refuse({errc::busy, "nothing was done: " + stale.what});
                 hide_values(o.client, asked);
                 start_commit(o, std::move(asked));
               });
}

CONFMAN_DECL void handle(const request_context& o, protocol::commit&& r) {
  if (r.partitioned) {
    if (failure wrong = check_token(r.once)) return o.refuse(std::move(wrong));
    return handle_partitioned(o, std::move(r));
  }
  if (failure wrong = check_order(r.once, r.after)) return o.refuse(std::move(wrong));
  if (r.lease.id == 0) return start_commit(o, std::move(r));
  // The map itself refuses a lease that has ended, unless the session has the result of an earlier attempt.
  const protocol::lease_name lease = r.lease;
  verify_lease(o, lease, 0, [o, asked = std::move(r)](const failure& refused, bool) mutable {
    refused ? o.refuse(refused) : commit_with_lease(o, std::move(asked));
  });
}

// --- sessions

CONFMAN_DECL void handle(const request_context& o, protocol::open_session&& r) {
  if (failure wrong = check_session_ttl(r.time_to_live_ms)) return o.refuse(std::move(wrong));
  if (o.client.claim_early_session(o.id, r)) return;
  if (r.partition) return handle_partitioned(o, r);
  const result<call_pointer> waits = begin_write(o, {});
  if (!waits) return o.refuse(waits.error());
  o.client.home.map().session(
      command_kind::session_open, 0, to_time(r.time_to_live_ms),
      [waiting = *waits](std::error_code code, const apply_result& done) {
        connection& client = *waiting->client;
        waiting->finish([&] {
          if (code) return waiting->answer({code, "no session was opened: " + code.message()}, {});
          const std::uint64_t proof =
              prove_session(client.home.map().status().members, client.who().role, done.revision);
          waiting->answer({}, protocol::session_answer{{done.revision, proof}, done.at});
        });
      });
}

inline void change_session(const request_context& o, command_kind kind,
                           const protocol::session_name& session) {
  if (session.id == 0)
    return o.refuse({errc::bad_option, "0 is not a valid session id: open a session first"});
  const result<call_pointer> waits = begin_write(o, session);
  if (!waits) return o.refuse(waits.error());
  o.client.home.map().session(
      kind, session.id, {},
      [waiting = *waits, id = session.id](std::error_code code, const apply_result& done) {
        waiting->finish([&] { waiting->answer(code, "session " + std::to_string(id), done); });
      });
}

CONFMAN_DECL void handle(const request_context& o, protocol::keep_session&& r) {
  change_session(o, command_kind::session_keep_alive, r.session);
}

CONFMAN_DECL void handle(const request_context& o, protocol::close_session&& r) {
  if (r.partition && r.session.id != 0) return handle_partitioned(o, r);
  change_session(o, command_kind::session_close, r.session);
}

}  // namespace confman::detail::service
