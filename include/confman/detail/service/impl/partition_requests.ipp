// These handlers serve the requests about partitioned keys and hosts that have a single answer.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "confman/detail/control/forced_note.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/protocol/key_spaces.hpp"
#include "confman/detail/service/partition_requests.hpp"
#include "confman/detail/service/routing.hpp"

namespace confman::detail::service {

// --- reads

class large_answer final : public task {
 public:
  large_answer(call& of, protocol::answer_body&& body)
      : task(*of.client, of.id), listing_(std::move(of.listing)), body_(std::move(body)) {}

  void resume() override {
    if (!client_.home.full(resource::answer_bytes)) answer(std::move(body_), true);
  }
  void look(loop_time) override { client_.schedule(*this); }

 private:
  const std::shared_ptr<listing_quota> listing_;
  protocol::answer_body body_;
};

inline void answer_read(call& waiting, protocol::answer_body&& body) {
  if (!waiting.listing) return waiting.answer({}, std::move(body));
  const auto held = std::make_shared<large_answer>(waiting, std::move(body));
  waiting.client->add(held);
  waiting.client->schedule(*held);
}

// Values from other hosts are copies, which no map shares. So a get or get_many first fetches only small
// values, and learns the size of larger ones. It then reserves that size until its answer can be sent.
class value_read : public std::enable_shared_from_this<value_read> {
 public:
  explicit value_read(route_request&& request) : key_(request.key), request_(std::move(request)) {
    request_.key = key_;
    request_.max_bytes = protocol::bulk_bytes;
  }
  value_read(value_read&&) = delete;

  static void begin(const request_context& o, route_request&& request) {
    const bool is_bulk = !o.client.redirects();
    if (failure full = is_bulk ? o.client.lacks(resource::listings) : failure())
      return o.refuse(std::move(full));
    const result<call_pointer> waits = o.begin_call();
    if (!waits) return o.refuse(waits.error());
    if (is_bulk) (*waits)->listing = take_listing(o.client);
    o.client.home.share.charge(std::chrono::microseconds(request.keys.size()));
    std::make_shared<value_read>(std::move(request))->ask(*waits);
  }

 private:
  static constexpr std::size_t most_bytes = std::size_t{256} << 20;
  static_assert(most_bytes + protocol::request_overhead_bytes <= protocol::max_answer_bytes);

  void ask(const call_pointer& waiting) {
    route(waiting, request_, [self = shared_from_this()](const call_pointer& call, route_answer&& found) {
      self->take(call, std::move(found));
    });
  }

  void take(const call_pointer& waiting, route_answer&& found) {
    connection& client = *waiting->client;
    std::size_t bytes = found.needed_bytes;
    for (const map_entry& entry : found.entries) bytes += wire_bytes(entry);
    if (bytes > most_bytes)
      return waiting->answer(
          {errc::value_too_large, "the values total more than 256 MiB: read fewer keys at once"}, {});
    if (found.needed_bytes != 0)
      return waiting->listing ? enlarge(waiting, bytes) : waiting->answer({}, protocol::use_bulk{});
    if (found.error) return waiting->answer(std::move(found.error), {});
    protocol::placement placed = placement_in(client.home, found);
    if (request_.kind == route_kind::get_many)
      return answer_read(*waiting, protocol::many_values{std::move(found.entries), std::move(placed)});
    answer_read(*waiting, protocol::value_answer{found.entries.empty() ? map_entry() : found.entries.front(),
                                                 found.applied.at, std::move(placed)});
  }

  void enlarge(const call_pointer& waiting, std::size_t needed) {
    connection& client = *waiting->client;
    waiting->listing->bytes.set(0);
    if (client.home.full(resource::fetched_bytes))
      return client.refuse(waiting->id, no_room_to_fetch(client.home));
    request_.max_bytes = std::min(with_margin(needed), most_bytes);
    waiting->listing->bytes.set(request_.max_bytes);
    ask(waiting);
  }

  const std::string key_;
  route_request request_;
};

inline void handle_on_host(const request_context& o, protocol::get&& r) {
  route_request request = read_request(route_kind::get, r.fresh, r.partitioned.value_or(version_vector()));
  request.key = r.key;
  value_read::begin(o, std::move(request));
}

inline void handle_on_host(const request_context& o, protocol::get_many&& r) {
  route_request request = read_request(route_kind::get_many, {protocol::freshness::level::linearizable}, {});
  request.keys = std::move(r.keys);
  value_read::begin(o, std::move(request));
}

// --- sessions

[[nodiscard]] inline result<call_pointer> begin_in(const request_context& o, partition_id partition,
                                                   const protocol::session_name& session) {
  if (partition < o.client.home.partitions->count()) return begin_write(o, session, partition);
  return failure(errc::bad_option, "the cluster has no partition " + std::to_string(partition) +
                                       ": check which program sends the request");
}

inline void handle_on_host(const request_context& o, protocol::open_session&& r) {
  const partition_id partition = *r.partition;
  const result<call_pointer> waits = begin_in(o, partition, {});
  if (!waits) return o.refuse(waits.error());
  route_request request;
  request.kind = route_kind::open_session;
  request.partition = partition;
  request.expected = r.time_to_live_ms;
  route(*waits, std::move(request), [partition](const call_pointer& waiting, route_answer&& done) {
    // A session that may have been opened changes no key.
    if (done.error.code == errc::outcome_unknown)
      done.error = {errc::no_leader, "partition " + std::to_string(partition) +
                                         " has not opened a session in time: check that a majority of its "
                                         "hosts is running and reachable"};
    if (done.error) return waiting->answer(std::move(done.error), {});
    const connection& client = *waiting->client;
    const std::uint64_t id = done.applied.revision;
    const std::uint64_t proof =
        prove_session(client.home.map().status().members, session_owner(client.who().role, partition), id);
    waiting->answer({}, protocol::session_answer{{id, proof}, done.applied.at});
  });
}

inline void handle_on_host(const request_context& o, protocol::close_session&& r) {
  const result<call_pointer> waits = begin_in(o, *r.partition, r.session);
  if (!waits) return o.refuse(waits.error());
  route_request request;
  request.kind = route_kind::close_session;
  request.partition = *r.partition;
  request.session.id = r.session.id;
  route(*waits, std::move(request), [](const call_pointer& waiting, route_answer&& done) {
    waiting->answer(std::move(done.error), protocol::write_answer{done.applied});
  });
}

// --- writes

// Settings read only the config space, so such a put would seem to succeed and have no effect. An erase is
// allowed, because it removes an earlier mistake.
[[nodiscard]] inline failure check_not_a_setting(const connection& client, std::string_view key) {
  if (forces(client)) return {};
  server& home = client.home;
  const catalog::catalog_set& catalogs = *home.catalogs.refresh(home.map().state().read());
  if (!catalogs.may_cover(key) || catalogs.settings_over(key).empty()) return {};
  return {errc::bad_value,
          "key " + detail::quoted(key) +
              " is declared as a setting, but settings do not read partitioned keys: write it to the config "
              "space (a client's config_space, or --space config on the command line)"};
}

[[nodiscard]] inline route_request write_request(route_kind kind, std::string_view key,
                                                 std::string_view value, const protocol::once_token& token) {
  route_request request;
  request.kind = kind;
  request.key = key;
  request.value = value;
  request.session = {token.session.id, token.sequence, token.acknowledged};
  return request;
}

inline void answer_write(const call& waiting, route_answer&& done) {
  done.versions.raise(done.partition, done.applied.revision);
  waiting.answer(std::move(done.error),
                 protocol::write_answer{done.applied, placement_in(waiting.client->home, done)});
}

// Only a transaction can record an actor, and its result lacks the key's previous revision. The replica that
// knows that revision may be on another host, so this class derives it from expectations and reads.
class named_write : public std::enable_shared_from_this<named_write> {
 public:
  explicit named_write(protocol::write&& r) : asked_(std::move(r)) {}

  [[nodiscard]] static bool puts(const protocol::write& r) noexcept {
    return r.kind == command_kind::put || r.kind == command_kind::compare_exchange;
  }
  // Returns whether the transaction has room for the value besides its note, expectations and their keys.
  [[nodiscard]] static bool fits(const protocol::write& r) noexcept {
    return r.value.size() + 8 * (item_header_bytes + 8 + max_key_bytes) <= max_transaction_bytes;
  }

  void begin(const call_pointer& waiting) {
    // The first attempt may have been applied, and its expectation of the earlier revision is unknown here.
    if (compares() || asked_.repeated) return commit(waiting);
    route(waiting, read({protocol::freshness::level::linearizable}, {}),
          [self = shared_from_this()](const call_pointer& call, route_answer&& found) {
            if (found.error.code == errc::timed_out) found.error.code = errc::no_leader;
            if (found.error) return call->answer(std::move(found.error), {});
            self->earlier_ = revision_in(found);
            self->commit(call);
          });
  }

 private:
  [[nodiscard]] bool compares() const noexcept {
    return asked_.kind == command_kind::compare_exchange || asked_.kind == command_kind::compare_erase;
  }
  [[nodiscard]] static std::uint64_t revision_in(const route_answer& found) noexcept {
    return found.entries.empty() ? 0 : found.entries.front().modify_revision();
  }
  [[nodiscard]] route_request read(const protocol::freshness& fresh, version_vector at_least) const {
    route_request request = read_request(route_kind::get, fresh, std::move(at_least));
    request.key = asked_.key;
    request.keys_only = true;
    return request;
  }

  // Without a comparison, the first branch always fails, and the second makes the change. The position of the
  // failed expectation then says whether the key was absent, had another revision, or still had `earlier_`.
  [[nodiscard]] std::string items(const connection& client) const {
    const std::string_view actor = client.who().actor, key = asked_.key;
    std::string all;
    append_item(all, {item_kind::note, actor.empty() ? control::unknown_actor : actor,
                      forces(client) ? control::forced_mark : std::string_view()});
    if (compares()) {
      append_item(all, {item_kind::expect_revision, key, {}, asked_.expected_revision});
    } else {
      append_item(all, {item_kind::expect_present, key, {}});
      append_item(all, {item_kind::expect_revision, key, {}, earlier_});
      append_item(all, {item_kind::expect_revision, key, {}, forgotten_revision});
      append_item(all, {item_kind::otherwise, {}, {}});
    }
    append_item(all, {puts(asked_) ? item_kind::put : item_kind::erase, key, asked_.value});
    return all;
  }

  void commit(const call_pointer& waiting) {
    const std::string all = items(*waiting->client);
    std::string().swap(asked_.value);
    route(waiting, write_request(route_kind::commit, {}, all, asked_.once),
          [self = shared_from_this()](const call_pointer& call, route_answer&& done) {
            self->committed(call, std::move(done));
          });
  }

  void committed(const call_pointer& waiting, route_answer&& done) {
    const bool mismatch = done.error.code == errc::compare_failed;
    std::uint64_t previous = 0;
    if (!done.error && compares())
      previous = asked_.expected_revision;
    else if (!done.error && done.committed.failed != 0u)
      previous = done.committed.failed == 2u ? earlier_ : forgotten_revision;
    if (!mismatch) return answer(*waiting, std::move(done), previous);
    done.error.what = "key " + detail::quoted(asked_.key) + ": " + done.error.code.message();
    version_vector at_least = done.versions;
    // The comparison would have failed just as well when this read finds another revision.
    route(waiting, read({}, std::move(at_least)),
          [self = shared_from_this(), refused = std::move(done)](const call_pointer& call,
                                                                 route_answer&& found) mutable {
            const bool differs = !found.error && revision_in(found) != self->asked_.expected_revision;
            answer(*call, std::move(refused), differs ? revision_in(found) : forgotten_revision);
          });
  }

  static void answer(const call& waiting, route_answer&& done, std::uint64_t previous) {
    done.applied.previous_revision = previous;
    done.applied.existed = previous != 0;
    answer_write(waiting, std::move(done));
  }

  protocol::write asked_;
  std::uint64_t earlier_ = forgotten_revision;  // The key had this revision just before the write.
};

[[nodiscard]] inline failure check_puts(const connection& client, const protocol::write& r) {
  return named_write::puts(r) ? check_not_a_setting(client, r.key) : failure();
}

inline void route_write(const request_context& o, protocol::write&& r) {
  const bool puts = named_write::puts(r);
  const result<call_pointer> waits =
      begin_write(o, r.once.session, partition_of(r.key, o.client.home.partitions->count()));
  if (!waits) return o.refuse(waits.error());
  if (!o.client.who().actor.empty() || forces(o.client)) {
    if (named_write::fits(r)) return std::make_shared<named_write>(std::move(r))->begin(*waits);
    report_unnamed(o.client, r.key, errc::value_too_large,
                   "only values of less than 16 MiB can have audit metadata");
  }
  const route_kind kind = r.kind == command_kind::put     ? route_kind::put
                          : r.kind == command_kind::erase ? route_kind::erase
                          : puts                          ? route_kind::compare_exchange
                                                          : route_kind::compare_erase;
  route_request request = write_request(kind, r.key, r.value, r.once);
  request.expected = r.expected_revision;
  route(*waits, std::move(request),
        [](const call_pointer& waiting, route_answer&& done) { answer_write(*waiting, std::move(done)); });
}

[[nodiscard]] inline failure check_puts(const connection& client, const protocol::commit& r) {
  transaction_item item;
  for (transaction_reader reader(r.items); reader.next(item);) {
    if (item.kind != item_kind::put) continue;
    if (failure wrong = validate_value(item.key, item.value.size(), client.home.settings.max_value_bytes))
      return wrong;
    if (failure mistake = check_not_a_setting(client, item.key)) return mistake;
  }
  return {};
}

inline void route_write(const request_context& o, const protocol::commit& r) {
  const std::string& items = r.items;
  const std::optional<partition_id> partition =
      protocol::sole_partition(items, o.client.home.partitions->count());
  if (!partition && r.once.session.id != 0)
    return o.refuse({errc::bad_option,
                     "a commit across partitions can't have a session, which would not keep it from being "
                     "applied twice: check which program sends it"});
  const result<call_pointer> waits = begin_write(o, r.once.session, partition);
  if (!waits) return o.refuse(waits.error());
  charge_items(o.client.home, items);
  route(*waits, write_request(route_kind::commit, {}, items, r.once),
        [](const call_pointer& waiting, route_answer&& done) {
          waiting->answer(std::move(done.error),
                          protocol::commit_answer{done.committed, placement_in(waiting->client->home, done)});
        });
}

template <class Write>
void route_if_valid(const request_context& o, Write r) {
  failure wrong = check_puts(o.client, r);
  if (!wrong) return route_write(o, std::move(r));
  if (wrong.code != errc::bad_value) return o.refuse(std::move(wrong));
  // This host may not have applied the removal of the catalog.
  o.when_fresh({protocol::freshness::level::linearizable, {}},
               [o, asked = std::move(r)](const failure& stale) mutable {
                 failure refused = stale ? cannot_validate(stale.code) : check_puts(o.client, asked);
                 refused ? o.refuse(std::move(refused)) : route_write(o, std::move(asked));
               });
}

inline void handle_on_host(const request_context& o, protocol::write&& r) {
  route_if_valid(o, std::move(r));
}

inline void handle_on_host(const request_context& o, protocol::commit&& r) {
  if (forces(o.client)) r.items = control::mark_as_forced(r.items);
  const result<transaction> t = transaction::decoded(r.items, o.client.who().actor);
  if (failure wrong = t ? t->problem() : t.error()) return o.refuse(std::move(wrong));
  r.items = t->encoded();
  route_if_valid(o, std::move(r));
}

// --- the hosts

inline void handle_on_host(const request_context& o, protocol::inspect_hosts&&) {
  protocol::hosts_answer told{o.client.home.partitions->status()};
  hide_incarnations(told.status.hosts, o.client.who());
  hide_incarnations(told.status.shards.founders, o.client.who());
  if (!told.status.shards.shards.empty()) told.shards = encode_shard_map(told.status.shards);
  told.health = encode_health(told.status.health);
  o.answer(std::move(told));
}

[[nodiscard]] inline std::string describe_change(const shard_change& change) {
  using action = shard_change::action;
  const std::string host = "host " + std::to_string(change.host.value());
  const std::string partition = "partition " + std::to_string(change.partition);
  const char* const forced = change.force ? ", by force" : "";
  switch (change.what) {
    case action::move:
      return "move " + partition + " from " + host + " to host " + std::to_string(change.to.value());
    case action::lead:
      return "make " + host + " the preferred leader of " + partition;
    case action::drain:
      return "drain " + host + forced;
    case action::resume:
      return "resume " + host;
    case action::remove:
      return "remove " + host + forced;
    case action::rebalance:
      return "rebalance the partitions";
    case action::cancel:
      return "cancel the drain or removal of " + host;
    case action::recover:
      break;
  }
  std::string text =
      change.force ? "recover from the loss of hosts" : "plan the recovery from the loss of hosts";
  for (const node_id lost : change.lost) text += " " + std::to_string(lost.value());
  return text;
}

inline void handle_on_host(const request_context& o, protocol::change_hosts&& r) {
  if (r.change.lost.size() > max_hosts)
    return o.refuse({errc::bad_change, "a recovery can name at most " + std::to_string(max_hosts) +
                                           " hosts: name only the hosts that are lost"});
  result<call_pointer> waits = o.begin_call();
  if (!waits) return o.refuse(waits.error());
  report_administration(o.client, describe_change(r.change));
  using outcome = result<host_recovery_report>;
  o.client.home.partitions->change(
      std::move(r.change), once_on<outcome>(o.client.home.loop, [waiting = *std::move(waits)](outcome done) {
        waiting->finish([&] {
          done ? waiting->answer({}, protocol::hosts_changed{*std::move(done)})
               : waiting->answer(done.error(), {});
        });
      }));
}

CONFMAN_DECL void serve_on_host(const request_context& o, protocol::request_body&& asked) {
  std::visit(
      [&o](auto& r) {
        if constexpr (requires { handle_on_host(o, std::move(r)); })
          handle_on_host(o, std::move(r));
        else
          CONFMAN_ASSERT(false, "only requests about partitioned keys and hosts are passed to a host");
      },
      asked);
}

}  // namespace confman::detail::service
