// Other messages carry these as bytes: control requests, the feed of readers, and the services of hosts.
// The greetings of members are here too, because the public codec does not cover them.
#pragma once

#include <confman/api/core/chain.hpp>
#include <confman/detail/control/messages.hpp>
#include <confman/detail/partition/backup_messages.hpp>
#include <confman/detail/partition/health_codec.hpp>
#include <confman/detail/partition/health_report.hpp>
#include <confman/detail/partition/route_messages.hpp>
#include <confman/detail/partition/shared_round.hpp>
#include <confman/detail/partition/watch_messages.hpp>
#include <confman/detail/reader/feed_items.hpp>
#include <confman/detail/reader/feed_messages.hpp>
#include <confman/detail/rollout/plan.hpp>
#include <confman/detail/transport/framing.hpp>

#include "samples.hpp"

namespace wire {

template <class Message, class Encode>
sample sample_of(const std::string& name, const Message& message, Encode encode,
                 result<Message> (*decode)(std::string_view), growth may_grow) {
  return {name, encode(message),
          [encode, decode](std::string_view bytes) {
            const result<Message> decoded = decode(bytes);
            return decoded ? encode(*decoded) : decoded.error().what;
          },
          may_grow};
}

// --- docs/format/control.md

inline rollout::plan rollout_plan(bool trial_only) {
  using kind = rollout::stage_kind;
  return {{{kind::trial, 0}, {kind::count, 1}, {kind::label, 0, "zone", "eu"}, {kind::share, 10'000}},
          11,
          12,
          trial_only,
          !trial_only};
}

inline std::vector<sample> control_requests() {
  using namespace control;
  const auto one = [](const std::string& name, const request& message) {
    return sample_of(
        "control.request." + name, message, [](const request& m) { return encode(m); },
        control::decode_request, growth::none);
  };
  return {
      one("list_catalogs", list_catalogs{}),
      one("get_catalog", get_catalog{52}),
      one("add_catalog", add_catalog{"{}"}),
      one("forget_catalogs", forget_catalogs{"billing", "2.4.1"}),
      one("check_change", control::check_change{"items", skipped_checks::staging}),
      one("summarize_fleet", summarize_fleet{"/a/", {"/a/b"}, "/a/a", 18, 19, true}),
      one("list_processes", list_processes{"/a", 50}),
      one("start_rollout", start_rollout{"items", rollout_plan(true), 13, true}),
      one("list_rollouts", list_rollouts{57}),
      one("end_rollout", end_rollout{57, true, "ann"}),
      one("upgrade", upgrade{}),
      one("purge_history", control::purge_history{"/a"}),
      one("list_secrets", list_secrets{"/a/"}),
      one("list_erased", list_erased{"/a/"}),
      one("try_change", try_change{"items"}),
      one("continue_rollout", continue_rollout{57, 2}),
      one("start_rollout.pause", start_rollout{"items", {{rollout::stage::pause()}, 11, 12}, 13, false}),
  };
}

inline std::vector<sample> control_answers() {
  using namespace control;
  const auto one = [](const std::string& name, const answer& message) {
    return sample_of(
        "control.answer." + name, message, [](const answer& m) { return encode(m); }, control::decode_answer,
        growth::at_the_end);
  };
  using source = value_source;
  const process_group refusing{source::refused, 18, "5s", "too large", 19, {"host-7"}};
  key_usage usage{"/a", true, {refusing}};
  for (const source from : {source::key, source::pending, source::candidate, source::environment,
                            source::overridden, source::failed, source::unlisted, source::unreachable})
    usage.groups.push_back({from});
  using rollout::phase;
  rollout_list rollouts{{{57,
                          "ann",
                          "a reason",
                          rollout_plan(false),
                          {{"/a", "1", 18}, {"/b", {}, 19}},
                          phase::holding,
                          2,
                          "it waits",
                          20,
                          21,
                          22,
                          {23, 24, 25, 26, 27, 28, 29},
                          30}},
                        true};
  for (const phase state : {phase::running, phase::promoted, phase::accepted, phase::refused,
                            phase::unanswered, phase::rolled_back, phase::aborted})
    rollouts.rollouts.push_back({.state = state});
  // A client recognizes a paused rollout by the text of its reason.
  const rollout::status paused{.planned = {{rollout::stage::pause()}, 11, 12},
                               .state = phase::running,
                               .reason = std::string(rollout::paused_text)};
  return {
      one("done", done{18}),
      one("catalog_list", catalog_list{true, false, {{52, "billing", "2.4.1", true, false, 19}}}),
      one("catalog_text", catalog_text{"{}"}),
      one("verdict", verdict{{{"/a", "a refusal"}}, {{"/b", "a warning"}}, {"/c"}, true, 19}),
      one("fleet_summary", fleet_summary{true, 11, 12, 13, 14, 15, 16, {usage}, false, true, {"a problem"}}),
      one("process_page",
          process_page{{{{process_row(), fleet::presence::lost, 19, true}, "billing", "2.4.1", refusing}},
                       true,
                       false}),
      one("rollout_list", rollouts),
      one("key_names", key_names{{"/a", "/b"}}),
      one("key_names.strict", key_names{{"/a", "/b"}, {"/b"}}),
      one("fleet_summary.remarks", fleet_summary{.remarks = {"a remark"}, .violations = {"a violation"}}),
      one("rollout_list.paused", rollout_list{{paused}}),
  };
}

// --- docs/format/readers.md

inline std::string feed_items_of(std::vector<change> changes) {
  std::string page;
  (void)readers::page_writer(std::move(changes)).write(page, readers::max_page_bytes);
  return page;
}

inline std::string recode_feed_items(std::string_view bytes) {
  std::vector<change> changes;
  std::size_t budget = 1 << 20;
  const failure bad = readers::page_reader().read(bytes, budget, changes);
  return bad ? bad.what : feed_items_of(std::move(changes));
}

inline std::vector<sample> feed_messages() {
  using namespace readers;
  const auto encoded = [](const auto& m) { return readers::encode(m); };
  const auto request = [&](const std::string& name, const feed_request& m) {
    return sample_of("feed.request." + name, m, encoded, readers::decode_request, growth::at_the_end);
  };
  const auto answer = [&](const std::string& name, const feed_answer& m) {
    return sample_of("feed.answer." + name, m, encoded, readers::decode_answer, growth::at_the_end);
  };
  const std::uint64_t digest = 0x0102030405060708;
  const gossip::source relay{"10.0.0.9:7401", "/app/", 2, 11};
  const feed_request plain{6,   {"shop", cluster_id(17)}, "/app/", 18, 3,
                           200, urgency::insisting,       true,    19, relay};
  feed_request full = plain, closing = plain;
  full.cluster.timeline = timeline;
  full.system_hash = 20;
  full.rows = fleet_report();
  full.demand = {21, 22};
  full.amends = true;
  closing.need = urgency::last_resort;
  closing.closing = true;
  feed_request listing = plain;
  listing.held = {digest, timeline, 27, "shop"};

  const feed_page page{delivery_kind::changes, 18, position, 23, 3, true, 24, "items"};
  const feed_answer simple{6, verdict::feeding, plain.cluster, 25, 40, 26, true, false, {19}, {relay}, page};
  feed_answer complete = simple, waiting = simple;
  complete.cluster = {"shop", cluster_id(17), timeline, "old"};
  complete.page.kind = delivery_kind::difference;
  complete.page.erasures = "erasures";
  complete.page.system = system_page{20, true, "system items"};
  complete.page.proved = 21;
  complete.rows = fleet_receipt();
  complete.has_system_keys = true;
  waiting.page.kind = delivery_kind::everything;
  waiting.awaits_upgrade = true;
  feed_answer listed = simple;
  listed.list = digest;
  listed.is_empty = true;
  std::vector<sample> all{request("plain", plain),
                          request("full", full),
                          request("closing", closing),
                          request("list", listing),
                          answer("list", listed),
                          answer("plain", simple),
                          answer("full", complete),
                          answer("awaits_upgrade", waiting),
                          {"feed.items", feed_items_of(put_and_erase()), recode_feed_items}};
  for (const auto& [name, said] : {std::pair("full", verdict::full),
                                   {"leads", verdict::leads},
                                   {"behind", verdict::behind},
                                   {"other_cluster", verdict::other_cluster},
                                   {"too_narrow", verdict::too_narrow},
                                   {"descendant", verdict::descendant}}) {
    feed_answer refusal;
    refusal.said = said;
    all.push_back(answer(std::string("refusal.") + name, refusal));
  }
  return all;
}

// --- docs/format/fleet.md

inline std::string encode_peer_message(const fleet::peer_message& m) {
  std::string bytes;
  bounded_writer{bytes}(m);
  return bytes;
}

inline result<fleet::peer_message> decode_peer_message(std::string_view bytes) {
  bounded_reader in(bytes);
  fleet::peer_message m;
  if (!in(m).ok()) return in.error(errc::bad_frame, "the message");
  return m;
}

inline std::vector<sample> fleet_messages() {
  const fleet::peer_message m{.epoch = 84,
                              .sent = fleet_report(),
                              .urgent = true,
                              .confirmed_epoch = 85,
                              .confirmed = fleet_receipt()};
  const auto one = [](const std::string& name, const fleet::peer_message& message) {
    return sample_of("fleet." + name, message, encode_peer_message, decode_peer_message, growth::at_the_end);
  };
  const auto with_row = [](const fleet::process_row& row) {
    return fleet::peer_message{.epoch = 84, .sent = {70, fleet::batch{.rows = {{.row = row}}}}};
  };
  // Departures and member reports travel as candidates, so the library's own functions must build them.
  fleet::process_row row{.id = 50, .sequence = 51, .labels = {{fleet::pid_label, "86"}}};
  std::vector<sample> all{one("peer_message", m)};
  for (const auto& [name, how] : {std::pair("stop", fleet::ending::stop),
                                  {"exit", fleet::ending::exit},
                                  {"exception", fleet::ending::exception}}) {
    const fleet::departure end{how, std::chrono::microseconds(87), true, false};
    all.push_back(one(std::string("departure.") + name, with_row(fleet::last_row(row, end))));
  }
  fleet::add_member_report(row, {88, true, "a cause"});
  all.push_back(one("member_report", with_row(row)));
  return all;
}

// --- docs/format/protocol.md

inline std::string encode_hello(const detail::hello& h) {
  gather_buffer frame;
  append_hello_frame(frame_kind::hello, h, frame);
  return frame.str().substr(frame_header_bytes);
}

inline std::string encode_refusal(const detail::refusal& r) {
  gather_buffer frame;
  append_refusal_frame({r.code, r.text}, frame);
  return frame.str().substr(frame_header_bytes);
}

inline std::vector<sample> member_greetings() {
  const detail::hello of_node{4,
                              3,
                              cluster_id(17),
                              group_id(1),
                              node_id(2),
                              node_id(3),
                              incarnation_id(102),
                              "10.0.0.2:7401",
                              false,
                              18,
                              true};
  return {sample_of("members.hello.token", of_node, encode_hello, decode_hello, growth::at_the_end),
          sample_of("members.refusal.same_directory", detail::refusal{errc::already_a_member, "a reason"},
                    encode_refusal, decode_refusal, growth::none)};
}

// --- docs/format/routes.md and partition_watches.md

// This receiver appends each request or reply to a new batch.
struct batch_copier final : route_receiver {
  std::string batch;

  void receive(node_id, routed_write&& request) override { append_routed(batch, request); }
  void receive(node_id, write_reply&& reply) override { append_routed(batch, reply); }
  void receive(node_id, routed_query&& request) override { append_routed(batch, request); }
  void receive(node_id, query_reply&& reply) override { append_routed(batch, reply); }
};

inline std::string recode_route_batch(std::string_view bytes) {
  const shared_bytes batch = shared_bytes::copy(bytes);
  batch_copier copier;
  begin_batch(copier.batch, batch_number(batch));
  return read_batch(node_id(1), batch, copier) ? copier.batch : "the batch is malformed";
}

inline std::vector<sample> route_messages() {
  const auto one = [](const std::string& name, const auto& message) {
    std::string batch;
    begin_batch(batch, 10);
    append_routed(batch, message);
    return sample{"routes." + name, batch, recode_route_batch};
  };
  const request_head head{11, 3, 12};
  write_reply written{11, node_id(2), true, {}};
  written.result.code = errc::compare_failed;
  written.result.at = position;
  written.result.previous_revision = 13;
  written.result.stamp = 14;
  const partition_query read{query_kind::read, true, 15, 16, {"/a", "/b"}, "", "", 0, 17};
  const partition_query list{query_kind::list, false, 15, 16, {}, "/a/", "/a/b", 18, 17};
  const query_reply whole{
      11, node_id(2), {}, position, 14, true, true, {19, 20, 21}, {noted_entry("/a", "1")}};
  query_reply withholding = whole;
  withholding.entries.push_back(noted_entry("/b", ""));
  withholding.withheld = {0, 22};
  return {one("write", routed_write{head, shared_bytes::copy("a command")}),
          one("write_reply", written),
          one("read_with_budget", routed_query{head, read}),
          one("list_with_budget", routed_query{head, list}),
          one("query_reply", whole),
          one("withholding_reply", withholding)};
}

inline std::vector<sample> partition_watch_messages() {
  const auto one = [](const std::string& name, const watch_message& message) {
    return sample_of(
        "partition_watch." + name, message,
        [](const watch_message& m) { return std::string(encode_watch_message(m).view()); },
        decode_watch_message, growth::none);
  };
  watch_question opening{11, 0, false, 3};
  opening.what.keys = {"/a"};
  opening.what.prefixes = {"/b/"};
  opening.what.after = 12;
  opening.what.every_change = true;
  watch_answer answer{11, 0, stream_fate::in_part, true};
  answer.batch.changes = put_and_erase();
  answer.batch.before = {noted_entry("/a", "old"), noted_entry("/b", "old")};
  answer.batch.through = 41;
  answer.batch.from_snapshot = true;
  watch_question confirming{11, 1};
  confirming.what.after = receipt_for(answer.batch);
  return {one("opening", opening), one("answer", answer), one("receipt", confirming)};
}

// --- docs/format/health.md, backup.md and hosts.md

inline health_message health_of_a_leader() {
  const reported_lag lag{health_time(11), 12};
  const reported_group led{
      group_id(2),
      term_t(5),
      {{node_id(1), true, true}, {node_id(2), false, true, lag, reported_fill{true, 13, 14}}}};
  return {15, 16, health_time(17), true,
          health_report{
              health_time(10), {led}, {{group_id(3), lag}}, {node_id(4)}, true, {{group_id(4), node_id(2)}}}};
}

inline cluster_health health_for_clients() {
  using std::chrono::milliseconds;
  cluster_health h;
  h.observer = node_id(1);
  h.known = true;
  h.hosts = {{node_id(1), host_liveness::live, true, milliseconds(11), 3, true, false, 12, 13, 14, 15, 16,
              milliseconds(17), true, 18}};
  h.partition_counts = {19, 20, 21, 22, 23};
  h.move_counts = {24, 25, 26, 27, 28};
  h.failure_tolerance = -1;
  h.usage = {29, 30, 31, 32};
  h.directory = {group_condition::under_replicated,
                 node_id(1),
                 true,
                 {{node_id(1), true, replica_state::behind, 33}},
                 4,
                 3,
                 2,
                 5};
  h.partitions = {h.directory};
  h.moves = {{0, node_id(1), node_id(2), move_phase::copying, 34, 35, milliseconds(36), true}};
  h.reserved_stop = node_id(2);
  h.reservation_revision = 37;
  return h;
}

// A partition that restarts makes this version 2 of the shard map.
inline shard_map restarting_shard_map() {
  const shard restarting{{{node_id(1), 0, true}, {node_id(2), 7, false}}, node_id(2), 7, true, true, 0};
  const shard restarted{{{node_id(1), 0, true}, {node_id(2), 8, false}}, node_id(2), 9, true, false, 8};
  return {1,
          {{node_id(1), host_state::leaving}, {node_id(2), host_state::active}},
          {restarting, restarted},
          {{node_id(1), incarnation_id(101)}}};
}

inline std::string encode_backup_step(const backup_message& m) {
  std::string bytes;
  bounded_writer{bytes}(backup_message::current_version, m);
  return bytes;
}

inline result<backup_message> decode_backup_step(std::string_view bytes) {
  bounded_reader in(bytes);
  std::uint8_t version = 0;
  backup_message m;
  if (!in(version, m).complete()) return in.error(errc::bad_frame, "the message");
  return m;
}

inline std::string encode_round(const std::vector<message>& messages) {
  round_writer round;
  for (const message& m : messages)
    if (!round.add(m)) return "the round refuses a message";
  return std::string(round.take().view());
}

inline result<std::vector<message>> decode_round(std::string_view bytes) {
  std::vector<message> messages;
  round_reader round(bytes);
  while (round.next_route() && round.read(messages.emplace_back(), nullptr)) continue;
  if (!round.complete()) return failure(errc::bad_frame, "the round is malformed");
  return messages;
}

inline std::vector<sample> host_messages() {
  entry e{term_t(6), log_index(41), entry_type::command, shared_bytes::copy("a command"), {}};
  e.hash = extend_chain(chain_hash(9), e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
  const auto of_group = [](message_body body) {
    return message{{}, group_id(3), {}, {}, {}, term_t(7), std::move(body)};
  };
  const std::vector<message> round{of_group(append_request{position, chain_hash(9), log_index(39), {e}}),
                                   of_group(append_ok{log_index(41)}),
                                   of_group(commit_notice{log_index(42)})};
  const backup_message block{backup_step::block,           11, 12, 13, 14, {position, 15}, true,
                             shared_bytes::copy("a block")};
  const auto encode_report = [](const health_message& m) {
    return std::string(encode_health_message(m).view());
  };
  return {
      sample_of("hosts.health_report", health_of_a_leader(), encode_report, decode_health_message,
                growth::at_the_end),
      sample_of("hosts.health_view", health_for_clients(), encode_health, decode_health, growth::at_the_end),
      sample_of("hosts.shard_map", restarting_shard_map(), encode_shard_map, decode_shard_map, growth::none),
      sample_of("hosts.backup", block, encode_backup_step, decode_backup_step, growth::none),
      sample_of("hosts.shared_round", round, encode_round, decode_round, growth::none),
  };
}

}  // namespace wire
