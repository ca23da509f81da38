#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <string>
#include <type_traits>
#include <utility>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/client/call_requests.hpp"
#include "confman/detail/client/client_locks.hpp"
#include "confman/detail/client/impl/backup_file.ipp"
#include "confman/detail/client/impl/paged_calls.ipp"
#include "confman/detail/client/plans.hpp"
#include "confman/detail/client/replies.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

// --- writes

CONFMAN_DECL client_plan<apply_result> plan_write(command_kind kind, std::string_view key,
                                                  std::string_view value, std::uint64_t expected) {
  return plan_single<apply_result, protocol::write_answer>(
      write_request(kind, key, value, expected), [](protocol::write_answer& done, const failure& error) {
        done.result.code = error.code;
        return done.result;
      });
}

CONFMAN_DECL client_plan<commit_result> plan_commit(const transaction& t) {
  return plan_single<commit_result, protocol::commit_answer>(
      commit_request(t), [](protocol::commit_answer& done, const failure& error) {
        done.result.what = error.what;
        return std::move(done.result);
      });
}

// --- reads

CONFMAN_DECL entry_plan plan_get(std::string_view key, consistency freshness,
                                 std::optional<std::uint64_t> revision) {
  return plan_entry({kind_of(freshness),
                     protocol::get{std::string(key), freshness_of(freshness), revision},
                     {},
                     validate_key(key)});
}

CONFMAN_DECL client_plan<listing> plan_list(const list_options& what) {
  return plan_collecting(list_request(what), add_page);
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): another thread may destroy the client
CONFMAN_DECL failure list_in_pages(std::shared_ptr<client_engine> engine, const list_options& what,
                                   const page_function& on_page) {
  page_reader pages(engine, engine->next_number(), list_request(what), false);
  for (;;) {
    protocol::answer answer = pages.next();
    if (answer.error) return std::move(answer.error);
    auto& got = std::get<protocol::list_page>(answer.body);
    listing page;
    add_page(page, got);
    if (!on_page(page, got.placed ? got.placed->versions : version_vector()) || answer.last) return {};
  }
}

CONFMAN_DECL client_plan<std::vector<map_entry>> plan_entries(std::string_view prefix,
                                                              consistency freshness) {
  return plan_collecting(list_request({.prefix = std::string(prefix), .freshness = freshness}), add_entries);
}

inline std::size_t add_changes(std::vector<change>& all, protocol::history_page& page) {
  std::size_t bytes = 0;
  for (const change& c : page.changes) bytes += client_bytes(c);
  append_all(all, std::move(page.changes));
  return bytes;
}

CONFMAN_DECL client_plan<std::vector<change>> plan_history(std::string_view key) {
  return plan_collecting({call_kind::read, protocol::history{std::string(key), freshness_of(linearizable)},
                          call_name("history of", key), validate_key(key)},
                         add_changes);
}

inline std::size_t add_differences(std::vector<difference>& all, protocol::diff_page& page) {
  std::size_t bytes = 0;
  for (const difference& d : page.differences)
    bytes += client_bytes(d.before) + client_bytes(d.after) + client_bytes(d.erasure);
  append_all(all, std::move(page.differences));
  return bytes;
}

CONFMAN_DECL client_plan<std::vector<difference>> plan_diff(std::uint64_t from,
                                                            std::optional<std::uint64_t> to,
                                                            std::string_view prefix) {
  return plan_collecting(
      {call_kind::read, protocol::diff{from, to, std::string(prefix), freshness_of(linearizable)},
       call_name("diff of", prefix), validate_prefix(prefix)},
      add_differences);
}

CONFMAN_DECL client_plan<transaction> plan_revert(std::string_view what, std::uint64_t to,
                                                  std::optional<std::string> start_after) {
  return plan_single<transaction, protocol::revert_answer>(
      {call_kind::read,
       protocol::revert{std::string(what), to, freshness_of(linearizable), std::move(start_after)},
       call_name("revert", what), validate_key(what)},
      [](protocol::revert_answer& found, failure& error) {
        result<transaction> decoded = transaction::decoded(found.items);
        if (decoded) return *std::move(decoded);
        error = decoded.error();
        return transaction();
      });
}

// --- locks

// This completion wraps a held_lock in a client_lock, and deletes itself.
class lock_reply final : public completion<held_lock> {
 public:
  lock_reply(std::shared_ptr<client_engine> engine, owned_reply<client_lock> reply)
      : engine_(std::move(engine)), reply_(std::move(reply)) {}

  void finish(failure error, held_lock got) override {
    const std::unique_ptr<lock_reply> self(this);
    if (!error) return reply_({}, client_lock(std::move(got), engine_));
    reply_(error.code == asio::error::operation_aborted ? std::move(error)
                                                        : engine_->noted(std::move(error)));
  }

 private:
  const std::shared_ptr<client_engine> engine_;
  owned_reply<client_lock> reply_;
};

CONFMAN_DECL client_plan<client_lock, lock_manager> plan_lock(std::string_view key, const lock_options& how,
                                                              std::thread::id blocked) {
  return {[key = std::string(key), how, blocked](lock_manager& locks, std::uint64_t number,
                                                 completion<client_lock>& to) {
    owned_reply<client_lock> reply(to);
    const std::shared_ptr<client_engine>& engine = static_cast<client_locks&>(locks).engine();
    if (failure error = engine->start_thread()) return reply(engine->noted(std::move(error)));
    locks.ask(number, key, how, lock_use::plain, *new lock_reply(engine, std::move(reply)), blocked);
  }};
}

// Each page is a request of its own, so another member continues where the last one has stopped.
class leases_call final : public client_call {
 public:
  leases_call(const std::string& prefix, owned_reply<std::vector<lease_info>> reply)
      : client_call(call_kind::read, protocol::list_leases{prefix}, call_name("leases below", prefix)),
        reply_(std::move(reply)) {}

  void take(client_core& core, protocol::answer&& answer, client_time now) override {
    if (answer.error) {
      core.finish(*this);
      return reply_(std::move(answer.error));
    }
    auto& page = std::get<protocol::lease_page>(answer.body);
    std::string& cursor = std::get<protocol::list_leases>(request).start_after;
    const std::size_t before = found_.size();
    for (protocol::lease_entry& each : page.entries) {
      if (!each.key || each.key.key() <= cursor) continue;
      cursor = each.key.key();
      size_ += client_bytes(each.key);
      const std::chrono::milliseconds time_to_live(
          static_cast<std::int64_t>(std::min(each.time_to_live_ms, max_live_ttl_ms)));
      found_.push_back({std::move(each.key), each.fence, time_to_live, each.revoked});
    }
    if (size_ > core.options().max_result_bytes)
      return core.fail(*this, {errc::value_too_large,
                               worded("the result is larger than [[client_options.max_result_bytes]]: pass a "
                                      "longer prefix[[cpp_only|, or raise that limit]]")});
    if (!page.truncated) {
      core.finish(*this);
      return reply_({}, std::move(found_));
    }
    if (found_.size() != before) deadline = now + core.options().request_timeout;
    core.take_back(*this, now);
  }
  void fail(client_core&, failure why) override { reply_(std::move(why)); }
  void timeline_changed(client_core&) override {
    std::get<protocol::list_leases>(request).start_after.clear();
    found_.clear();
    size_ = 0;
  }

 private:
  owned_reply<std::vector<lease_info>> reply_;
  std::vector<lease_info> found_;
  std::size_t size_ = 0;
};

CONFMAN_DECL client_plan<std::vector<lease_info>> plan_leases(std::string_view prefix) {
  using list = std::vector<lease_info>;
  return plan_by<list>([prefix = std::string(prefix)](client_engine& engine, std::uint64_t number,
                                                      owned_reply<list> reply) {
    engine.submit(number, std::make_shared<leases_call>(prefix, std::move(reply)), validate_prefix(prefix));
  });
}

CONFMAN_DECL client_plan<no_result> plan_revoke(std::string_view lock, std::uint64_t fence) {
  return plan_single<no_result, protocol::write_answer>(
      {call_kind::change, protocol::revoke_lock{std::string(lock), fence},
       call_name("the revocation of", lock), check_lock_key(lock)},
      [](const protocol::write_answer&, const failure&) { return no_result(); });
}

CONFMAN_DECL entry_plan plan_holder(std::string_view key) {
  return plan_entry({call_kind::read, protocol::holder{std::string(key), freshness_of(linearizable)},
                     call_name("holder of", key), validate_key(key)});
}

// --- the cluster

// `Status` is member_status or full_status.
template <class Status>
class status_call final : public client_call {
 public:
  status_call(std::optional<std::uint64_t> hash_at, owned_reply<Status> reply)
      : client_call(call_kind::local_read, protocol::status{hash_at}, words_for("call", "status")),
        reply_(std::move(reply)) {}

  [[nodiscard]] static client_plan<Status> plan(which_member of, std::optional<std::uint64_t> hash_at) {
    return plan_by<Status>([of = std::move(of), hash_at](client_engine& engine, std::uint64_t number,
                                                         owned_reply<Status> reply) {
      auto call = std::make_shared<status_call>(hash_at, std::move(reply));
      call->target = of;
      engine.submit(number, std::move(call), validate_target(of));
    });
  }

  void prepare(client_core&, const client_link& to, client_time) override {
    auto& asked = std::get<protocol::status>(request);
    asked.counts_holders = std::is_same_v<Status, full_status> && to.welcome().version >= 2;
    asked.wants_health = to.welcome().partitioned;
  }
  void take(client_core& core, protocol::answer&& answer, client_time) override {
    const std::string address = link->member.address;
    const bool partitioned = link->welcome().partitioned;
    const std::uint32_t partitions = link->partitions;
    const cluster_id of_member = link->welcome().id;
    core.finish(*this);
    if (answer.error) return reply_(std::move(answer.error));
    auto& said = std::get<protocol::status_answer>(answer.body);
    if (!said.health.empty()) {
      const result<cluster_health> health = decode_health(said.health);
      if (!health) return reply_(health.error());
      said.metrics.cluster = static_cast<const cluster_summary&>(*health);
    }
    said.metrics.certificate_issued = std::chrono::seconds(said.certificate_issued);
    said.metrics.authority_issued = std::chrono::seconds(said.authority_issued);
    // NOLINTNEXTLINE(cppcoreguidelines-slicing): a caller that asks for member_status gets only that part
    reply_({}, full_status{{std::move(said.node), address, std::move(said.cluster), std::move(said.build),
                            said.ready, said.state_hash, said.hash_revision, said.keys, said.oldest_revision,
                            std::move(said.metrics), std::move(said.dropped), of_member},
                           said.plain_beyond_loopback,
                           said.timeline,
                           said.client_leases,
                           said.renewed_here,
                           said.certificate_issued,
                           said.authority_issued,
                           said.authority_id,
                           said.holders_on_other_authority,
                           partitioned,
                           partitions});
  }
  void fail(client_core&, failure why) override { reply_(std::move(why)); }

 private:
  owned_reply<Status> reply_;
};

CONFMAN_DECL client_plan<member_status> plan_status(which_member of, std::optional<std::uint64_t> hash_at) {
  return status_call<member_status>::plan(std::move(of), hash_at);
}

CONFMAN_DECL client_plan<full_status> plan_full_status(which_member of,
                                                       std::optional<std::uint64_t> hash_at) {
  return status_call<full_status>::plan(std::move(of), hash_at);
}

[[nodiscard]] inline client_plan<version> plan_cluster(single_request what) {
  return plan_single<version, protocol::cluster_answer>(
      std::move(what), [](const protocol::cluster_answer& done, const failure&) { return done.at; });
}

CONFMAN_DECL client_plan<version> plan_change(std::vector<member_change> changes, bool force) {
  failure wrong;
  for (const member_change& c : changes)
    if (!wrong && !c.who.address.empty()) wrong = check_member_address(c.who.id.value(), c.who.address);
  return plan_cluster({call_kind::change, protocol::change_members{std::move(changes), force},
                       "the membership change", wrong});
}

CONFMAN_DECL client_plan<no_result> plan_transfer(std::uint64_t to) {
  return plan_single<no_result, protocol::cluster_answer>(
      {call_kind::change, protocol::transfer_leadership{node_id(to)}, "the transfer of leadership"},
      [](const protocol::cluster_answer&, const failure&) { return no_result(); });
}

CONFMAN_DECL client_plan<version> plan_snapshot(which_member of) {
  const failure wrong = validate_target(of);
  return plan_cluster({call_kind::snapshot, protocol::take_snapshot{}, "snapshot", wrong, std::move(of)});
}

class control_request_call final : public client_call {
 public:
  control_request_call(std::string encoded, owned_reply<control_reply> reply)
      : client_call(call_kind::read, protocol::control_call{std::move(encoded)}), reply_(std::move(reply)) {}

  void take(client_core& core, protocol::answer&& answer, client_time) override {
    core.finish(*this);
    if (answer.error) return reply_(std::move(answer.error));
    reply_({}, {std::move(std::get<protocol::control_answer>(answer.body).bytes), record.in_doubt});
  }
  void fail(client_core&, failure why) override { reply_(std::move(why)); }

 private:
  owned_reply<control_reply> reply_;
};

CONFMAN_DECL client_plan<control_reply> plan_control(std::string request, bool changes, bool needs_leader) {
  return plan_by<control_reply>(
      [encoded = std::move(request), changes, needs_leader](client_engine& engine, std::uint64_t number,
                                                            owned_reply<control_reply> reply) mutable {
        auto call = std::make_shared<control_request_call>(std::move(encoded), std::move(reply));
        call->record.idempotent_change = changes;
        if (!needs_leader) call->record.kind = call_kind::local_read;
        engine.submit(number, std::move(call), {});
      },
      changes);
}

CONFMAN_DECL client_plan<version> plan_backup(std::string path) {
  return plan_by<version>(
      [path = std::move(path)](client_engine& engine, std::uint64_t number, owned_reply<version> owned) {
        const auto reply = std::make_shared<owned_reply<version>>(std::move(owned));
        auto file = std::make_shared<backup_file>(engine.shared_from_this(), number, path);
        failure no_thread = engine.run_in_thread("confman backup", [file = std::move(file), reply] {
          const result<version> done = caught("to write the backup", [&] { return file->receive({}); });
          (*reply)(done.error(), done ? *done : version());
        });
        if (no_thread) (*reply)(engine.noted(std::move(no_thread)));
      },
      true);
}

}  // namespace confman::detail
