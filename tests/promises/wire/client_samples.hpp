// These are the requests and answers of the clients' protocol, version 2 (docs/format/clients.md).
#pragma once

#include <confman/detail/protocol/protocol.hpp>
#include <utility>

#include "samples.hpp"

namespace wire {

inline std::string body_of(const protocol::request& asked) {
  std::string frame;
  protocol::append_request(frame, asked.id, asked.body);
  return frame.substr(frame_header_bytes);
}

inline std::string body_of(const protocol::answer& answer) {
  std::string frame;
  protocol::append_answer(frame, answer);
  return frame.substr(frame_header_bytes);
}

inline sample client_request(const std::string& name, protocol::request_body body) {
  const bool is_hello = std::holds_alternative<protocol::hello>(body);
  return {"client.request." + name, body_of(protocol::request{7, std::move(body)}),
          [](std::string_view bytes) {
            const auto decoded = protocol::decode_request({frame_kind::message, bytes, {}});
            return decoded ? body_of(*decoded) : decoded.error().what;
          },
          is_hello ? growth::at_the_end : growth::none};
}

inline sample client_answer(const std::string& name, protocol::answer_body body, failure error = {}) {
  const bool has_metrics = std::holds_alternative<protocol::status_answer>(body);
  return {"client.answer." + name, body_of(protocol::answer{7, true, std::move(error), std::move(body)}),
          [](std::string_view bytes) {
            const auto decoded = protocol::decode_answer({frame_kind::message, bytes, {}});
            return decoded ? body_of(*decoded) : decoded.error().what;
          },
          has_metrics ? growth::anywhere : growth::at_the_end};
}

inline version_vector two_versions() {
  version_vector versions;
  versions.raise(0, 12);
  versions.raise(3, 13);
  return versions;
}

inline configuration joint_members() {
  const auto one = [](std::uint64_t id) {
    return member{node_id(id), incarnation_id(100 + id), "10.0.0." + std::to_string(id) + ":7401", 9};
  };
  return {{one(1)}, {one(2)}, {one(3)}, {one(2)}, true};
}

inline std::vector<sample> key_requests() {
  using namespace protocol;
  using level = freshness::level;
  const freshness fresh{level::at_least, position};
  const once_token once{{14, 15}, 16, 17};
  return {
      client_request("get", get{"/a", fresh, 18}),
      client_request("get.partitioned", get{"/a", {level::linearizable}, {}, two_versions()}),
      client_request("list", list{"/a/", fresh, 18, "/a/b", 19, true, false}),
      client_request("list.partitioned", list{"/a/", {level::local}, {}, "", 0, false, true, two_versions()}),
      client_request("write", protocol::write{command_kind::put, "/a", "1", 0, once}),
      client_request("write.after", protocol::write{command_kind::compare_exchange, "/a", "1", 18, once, 9}),
      client_request("write.partitioned", protocol::write{command_kind::erase, "/a", "", 0, once, 0, true}),
      client_request("write.repeated",
                     protocol::write{command_kind::compare_erase, "/a", "", 18, once, 0, true, true}),
      client_request("commit", protocol::commit{"items", once}),
      client_request("commit.lease", protocol::commit{"items", once, 9, {20, {21, 22}}}),
      client_request("commit.partitioned", protocol::commit{"items", once, 0, {}, true}),
      client_request("open_session", open_session{23}),
      client_request("open_session.partitioned", open_session{23, 3}),
      client_request("keep_session", keep_session{{14, 15}}),
      client_request("close_session", close_session{{14, 15}}),
      client_request("close_session.partitioned", close_session{{14, 15}, 3}),
      client_request("watch", protocol::watch{{{"/a"}, {"/b/"}, 18, true}}),
      client_request("watch.timeline", protocol::watch{{{"/a"}, {}, 18, false, timeline}}),
      client_request("history", history{"/a", fresh}),
      client_request("diff", protocol::diff{18, 19, "/a/", fresh}),
      client_request("revert", revert{"/a/", 18, fresh}),
      client_request("revert.page", revert{"/a/", 18, fresh, "/a/b"}),
      client_request("holder", holder{"/lock", fresh}),
      client_request("get_many", get_many{{"/a", "/b"}}),
      client_request("watch_partitions", watch_partitions{{{"/a"}, {"/b/"}, two_versions(), true, timeline}}),
      client_request("watch_partitions.seen", watch_partitions{{{"/a"}}, two_versions()}),
  };
}

inline std::vector<sample> other_requests() {
  using namespace protocol;
  using control::skipped_checks;
  using edit = member_change::action;
  const lease_name lease{20, {21, 22}};
  const member who = joint_members().incoming[0];
  std::vector<sample> all{
      client_request(
          "hello",
          protocol::hello{2, 1, "shop", true, true, false, skipped_checks::all, {23, timeline, true}}),
      client_request(
          "hello.follows",
          protocol::hello{2, 1, "", true, false, true, skipped_checks::staging, {23, {}, false, 24}}),
      client_request("ping", ping{}),
      client_request("more", more{16}),
      client_request("cancel", cancel{}),
      client_request("lock", protocol::lock{"/lock", 23, 24, "who"}),
      client_request("renew_lock", renew_lock{6}),
      client_request("status", status{18}),
      client_request("status.holders", status{{}, true}),
      client_request("status.health", status{{}, false, true}),
      client_request(
          "change_members",
          change_members{
              {{edit::add_voter, who}, {edit::add_learner, who}, {edit::remove, who}, {edit::update, who}},
              true}),
      client_request("transfer_leadership", transfer_leadership{node_id(3)}),
      client_request("take_snapshot", take_snapshot{}),
      client_request("backup", backup{}),
      client_request("backup.wait", backup{23}),
      client_request("feed", feed{"bytes"}),
      client_request("gossip", protocol::gossip{"bytes"}),
      client_request("open_lease", open_lease{{21, 22}, 23}),
      client_request("renew_leases", renew_leases{{lease}}),
      client_request("close_lease", close_lease{lease}),
      client_request("await_turn", await_turn{lease, "/lock", "/lock/place", 18, true}),
      client_request("list_leases", list_leases{"/locks/", "/locks/a"}),
      client_request("revoke_lock", revoke_lock{"/lock", 25}),
      client_request("control", control_call{"bytes"}),
      client_request("inspect_hosts", inspect_hosts{}),
  };
  using action = shard_change::action;
  for (const auto& [name, what] : {std::pair("move", action::move),
                                   {"lead", action::lead},
                                   {"drain", action::drain},
                                   {"resume", action::resume},
                                   {"remove", action::remove},
                                   {"rebalance", action::rebalance},
                                   {"cancel", action::cancel},
                                   {"recover", action::recover}})
    all.push_back(client_request(std::string("change_hosts.") + name,
                                 change_hosts{{what, 3, node_id(1), node_id(2), true, {node_id(4)}}}));
  return all;
}

// Each number is greater than the one before it, so that two fields cannot change places unnoticed.
inline metrics all_metrics() {
  metrics m;
  std::uint64_t next = 200;
  for (std::uint64_t* field : {&m.voters,
                               &m.learners,
                               &m.leader_changes,
                               &m.elections_won,
                               &m.elections_lost,
                               &m.writes[0],
                               &m.write_duration.buckets[0],
                               &m.linearizable_read_duration.buckets[0],
                               &m.queues[0].used,
                               &m.queues[0].bound,
                               &m.disk_sync_duration.buckets[0],
                               &m.log_bytes,
                               &m.snapshot_bytes,
                               &m.keys,
                               &m.sessions,
                               &m.live_sessions,
                               &m.watches,
                               &m.watches_lagged,
                               &m.map_bytes,
                               &m.log_cache_bytes,
                               &m.history_bytes,
                               &m.watch_history_bytes,
                               &m.member_connections,
                               &m.client_connections,
                               &m.events[1][2],
                               &m.format,
                               &m.refused_settings,
                               &m.refused_writes,
                               &m.live_processes,
                               &m.lost_processes,
                               &m.unknown_processes,
                               &m.unhealthy_processes,
                               &m.refusing_processes,
                               &m.split_keys,
                               &m.catalogs,
                               &m.running_rollouts,
                               &m.holding_rollouts,
                               &m.rollbacks})
    *field = ++next;
  for (log_index* field : {&m.last_index, &m.commit_index, &m.applied_index, &m.snapshot_index})
    *field = log_index(++next);
  for (std::chrono::seconds* field : {&m.snapshot_time, &m.certificate_expiry, &m.authority_expiry})
    *field = std::chrono::seconds(++next);
  m.id = node_id(1);
  m.leader = node_id(2);
  m.term = term_t(5);
  m.failure_tolerance = -1;
  m.running = m.counts_connections = m.awaits_upgrade = true;
  m.write_duration.sum_seconds = 1.5;
  m.connections_refused = {{"busy", 8}};
  using std::chrono::milliseconds;
  m.peers = {{node_id(3),
              true,
              false,
              9,
              {},
              true,
              false,
              true,
              log_index(10),
              11,
              milliseconds(12),
              milliseconds(13)}};
  return m;
}

inline protocol::status_answer full_status_answer() {
  return {.node = {node_id(1), role::leader, node_id(2), term_t(5), log_index(44), log_index(43),
                   log_index(42), log_index(41), true, log_index(11), log_index(12), joint_members(), true,
                   node_id(3), failure(errc::no_leader, "it waits")},
          .cluster = "shop",
          .build = "0.3.0",
          .ready = true,
          .state_hash = 13,
          .hash_revision = 14,
          .keys = 15,
          .oldest_revision = 16,
          .metrics = all_metrics(),
          .plain_beyond_loopback = true,
          .timeline = timeline,
          .client_leases = 17,
          .renewed_here = 18,
          .certificate_issued = 19,
          .authority_issued = 20,
          .authority_id = 21,
          .holders_on_other_authority = 22,
          .health = "health"};
}

inline protocol::status_answer status_with_disk(std::vector<std::string> dropped) {
  protocol::status_answer status = full_status_answer();
  status.metrics.disk_free_bytes = 23;
  status.metrics.disk_is_low = dropped.empty();
  status.metrics.disk_is_damaged = !dropped.empty();
  status.metrics.damaged_files = 24;
  status.dropped = std::move(dropped);
  return status;
}

inline std::vector<sample> key_answers() {
  using namespace protocol;
  const placement placed{3, hybrid_time(1'700'000'000'000'019), two_versions(), timeline};
  const map_entry a = noted_entry("/a", "1");
  const auto watched = [&](bool more, bool from_snapshot, bool anew) {
    return protocol::watch_answer{
        {{put_and_erase(), 40, 41, 42, more, from_snapshot, anew, {}, 43}, {a}, timeline}};
  };
  return {
      client_answer("error", nothing{}, {errc::bad_value, "a reason"}),
      client_answer("errno", nothing{}, {std::make_error_code(std::errc::no_space_on_device), "a reason"}),
      client_answer("value", value_answer{a, position, placed}),
      client_answer("value.absent", value_answer{{}, position}),
      client_answer("list", protocol::list_page{{a}, {18}, {"/b/"}, position, true, placed}),
      client_answer("write", write_answer{{{}, position, 40, 18, true, false}, placed}),
      client_answer("commit", commit_answer{{position, 40, 2, 1, "/a", ""}, placed}),
      client_answer("session", session_answer{{14, 15}, position}),
      client_answer("watch", watched(true, true, false)),
      client_answer("watch.anew", watched(false, true, true)),
      client_answer("history", history_page{put_and_erase(), 18, position}),
      client_answer("diff", diff_page{{{a, noted_entry("/a", "2")}, {a, {}, noted_entry("", "")}}, 41}),
      client_answer("revert", revert_answer{"items"}),
      client_answer("use_bulk", use_bulk{}),
      client_answer("values", many_values{{a, {}}, placed}),
      client_answer(
          "partition_changes",
          partition_changes{3, put_and_erase(), {a}, true, true, false, {{3, 41}, {1, 0}}, timeline}),
      client_answer("partition_changes.continues", partition_changes{3, {}, {}, true, false, true}),
  };
}

inline std::vector<sample> other_answers() {
  using namespace protocol;
  using turn = turn_answer::state;
  const partitioned_status host{
      node_id(1), true, joint_members(), {}, {{true, role::leader, node_id(2), 18, 19, 20}, {}}, 21, {}};
  const restarted_partition restarted{{node_id(1), position, log_index(39), 18, true, {node_id(4)}}, 3, 19};
  return {
      client_answer("welcome",
                    welcome{2, node_id(1), node_id(2), "shop", "0.3.0", "admin", true, joint_members(), 11,
                            12, 13, 14, 15, 16, cluster_id(17), timeline, "old", true, 64}),
      client_answer("pong", pong{node_id(2), 18, true, {101, 102}, timeline, log_index(19), false, 64}),
      client_answer("lock", lock_answer{25, "/lock/place", 18, 23}),
      client_answer("lock_lease", lease_answer{23}),
      client_answer("status", full_status_answer()),
      client_answer("status.disk", status_with_disk({})),
      client_answer("status.dropped", status_with_disk({"10.0.0.4:7401"})),
      client_answer("cluster", cluster_answer{position, node_id(2), "10.0.0.2:7401"}),
      client_answer("backup_piece", backup_piece{position, 18, 9, "bytes"}),
      client_answer("carried", carried_answer{"bytes"}),
      client_answer("lease_opened", lease_opened{20, 25, position}),
      client_answer("leases_renewed", leases_renewed{{20, 21}}),
      client_answer("turn.first", turn_answer{turn::first, "", position}),
      client_answer("turn.waiting", turn_answer{turn::waiting, "who", position}),
      client_answer("turn.gone", turn_answer{turn::gone, "", position}),
      client_answer("lease_page",
                    lease_page{{{noted_entry("/lock/place", "who"), 25, 23, true}}, position, true}),
      client_answer("control", control_answer{"bytes"}),
      client_answer("hosts", hosts_answer{host, "shards", "health"}),
      client_answer("hosts_changed",
                    hosts_changed{{true, {node_id(4)}, {restarted}, {{"/a", "/b"}}, "a summary"}}),
  };
}

}  // namespace wire
