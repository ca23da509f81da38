#pragma once

#include <algorithm>
#include <thread>
#include <utility>

#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/features/config_map_events.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/node/host/host_node.hpp"
#include "confman/detail/partition/route_texts.hpp"
#include "confman/detail/partition/transaction_records.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/partitioned_map.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_write_result& out) {
  static_cast<apply_result&>(out) = answer.applied;
  out.partition = answer.partition;
  out.time = answer.time;
  out.versions.raise(answer.partition, answer.applied.revision);
}

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_commit_result& out) {
  static_cast<commit_result&>(out) = std::move(answer.committed);
  if (answer.error && out.what.empty()) out.what = std::move(answer.error.what);
  out.partition = answer.partition;
  out.time = answer.time;
  out.versions = std::move(answer.versions);
}

CONFMAN_DECL void make_result(route_answer&& answer, std::optional<map_entry>& out) {
  if (!answer.entries.empty() && answer.entries.front()) out = std::move(answer.entries.front());
}

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_values& out) {
  out.entries.reserve(answer.entries.size());
  for (map_entry& entry : answer.entries)
    out.entries.push_back(entry ? std::optional(std::move(entry)) : std::nullopt);
  out.versions = std::move(answer.versions);
}

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_list& out) {
  out = {std::move(answer.entries), std::move(answer.versions), answer.more};
}

[[nodiscard]] inline std::shared_ptr<owned_context> make_partitioned_calls(
    std::shared_ptr<event_gate> events) {
  return std::make_shared<owned_context>("confman calls", [events = std::move(events)] {
    events->report({errc::bad_value, "a callback threw an exception: " + what_was_thrown()});
  });
}

[[nodiscard]] inline std::shared_ptr<any_host_node> make_host_node(asio::any_io_executor callbacks,
                                                                   bool own_callbacks, const options& o,
                                                                   const partitioning& how) {
  host_node_options all = translate(o, how);
  all.node.own_callbacks = own_callbacks;
  return std::make_shared<host_node>(std::move(callbacks), std::move(all));
}

}  // namespace detail

CONFMAN_DECL void partitioned_watch::cancel() noexcept {
  if (watcher_) watcher_->end();
  watcher_.reset();
}

CONFMAN_DECL void partitioned_watch::cancel_and_wait() noexcept {
  const std::shared_ptr<detail::partitioned_watcher> watcher = std::move(watcher_);
  if (!watcher) return;
  watcher->end();
  watcher->wait();
}

// --- life cycle ---

CONFMAN_DECL partitioned_map::partitioned_map(std::optional<executor_type> executor, options&& o,
                                              const partitioning& how, std::nullptr_t)
    : events_(std::make_shared<detail::event_gate>()),
      options_(detail::event_gate::guard(events_, std::move(o))),
      how_(how),
      owned_(executor ? nullptr : detail::make_partitioned_calls(events_)),
      node_(detail::make_host_node(executor ? *executor : executor_type(owned_->get_executor()), !executor,
                                   options_, how_)),
      replicas_(node_->replicas()) {}

CONFMAN_DECL partitioned_map::partitioned_map(executor_type executor, options o, partitioning how)
    : partitioned_map(std::move(executor), std::move(o), how, nullptr) {}

CONFMAN_DECL partitioned_map::partitioned_map(options o, partitioning how)
    : partitioned_map(std::nullopt, std::move(o), how, nullptr) {}

CONFMAN_DECL partitioned_map::~partitioned_map() {
  if (node_->forked() || (owned_ && owned_->forked())) {
    detail::keep_for_ever(std::move(node_));
    detail::keep_for_ever(owned_);
    return;
  }
  node_->close();
  events_->close();
  if (owned_) owned_->finish();  // A callback that is still running may use the map.
}

CONFMAN_DECL const std::shared_ptr<detail::any_host_node>& partitioned_map::node_that_calls() const {
  if (owned_) (void)owned_->start();
  return node_;
}

CONFMAN_DECL failure partitioned_map::check_blocking() const {
  if (node_->forked()) return failure(errc::process_forked);
  if (node_->on_queue() || (owned_ && owned_->running_in_this_thread()))
    return {errc::would_deadlock,
            "a blocking call was made on one of the partitioned_map's own threads: use the asynchronous form "
            "of the call instead"};
  node_->begin();  // This thread may be the one that runs the program's executor.
  return {};
}

CONFMAN_DECL failure partitioned_map::reason(std::error_code code) const {
  if (!code) return {};
  failure last = node_->last_failure();
  return last ? last : failure(code, "partitioned_map: " + code.message());
}

CONFMAN_DECL failure partitioned_map::start() {
  if (failure error = check_blocking()) return error;
  if (ended_)
    return {errc::stopped, "partitioned_map::start() was already called: create a new map to start again"};
  try {
    if (owned_ && !owned_->start()) return failure(errc::process_forked);
  } catch (const std::system_error&) {
    return detail::no_more_threads();
  }
  ended_ = std::make_shared<detail::blocking_read>();
  const auto started = std::make_shared<detail::blocking_read>();
  node_->run(*ended_, ended_, started);
  return reason(started->answer.wait());
}

CONFMAN_DECL failure partitioned_map::wait() {
  if (!ended_) return {errc::stopped, "partitioned_map::wait(): the map was not started with start()"};
  if (failure error = check_blocking()) return error;
  const auto ended = ended_;
  const auto node = node_;
  const std::error_code code = ended->answer.wait();
  // Another thread destroys the map, perhaps in exit(): see any_config_map::wait().
  if (node->closing()) std::this_thread::sleep_for(std::chrono::seconds(1));
  const failure last = node->last_failure();
  return !code || last ? last : failure(code, "partitioned_map: " + code.message());
}

CONFMAN_DECL failure partitioned_map::wait_until_ready(std::chrono::milliseconds limit) {
  if (failure error = check_blocking()) return error;
  const auto operation = std::make_shared<detail::blocking_read>();
  operation->id = node_->next_operation();
  operation->keep(operation);
  node_->when_ready(*operation);
  const std::error_code none_yet = errc::timed_out;
  const std::error_code code = operation->answer.wait_for(std::min(limit, detail::longest_wait), none_yet);
  if (code != none_yet) return reason(code);
  node_->stop_waiting(operation->id, none_yet);
  const partitioned_status now = status();
  const auto leaderless = std::count_if(now.partitions.begin(), now.partitions.end(),
                                        [](const partition_status& p) { return p.here && !p.leader; });
  constexpr std::size_t most_named = 8;
  std::size_t missing = 0, awaited = 0;
  std::string names;
  for (partition_id p = 0; p < now.partitions.size(); ++p) {
    const shard_replica* const place = now.shards.shards[p].find(now.id);
    if (!place || place->leaving || (now.partitions[p].here && now.partitions[p].leader)) continue;
    missing += now.partitions[p].here ? 0 : 1;
    if (++awaited <= most_named) names += (awaited == 1 ? "partition " : ", partition ") + std::to_string(p);
  }
  if (awaited > most_named) names += " and " + std::to_string(awaited - most_named) + " more";
  std::string why = "it is catching up; wait longer";
  const shard_host* const listed = now.shards.find(now.id);
  if (listed && listed->state == host_state::leaving && detail::replicas_on(now.shards, now.id) == 0)
    why = "it was removed from the cluster; to rejoin, start it with options.join and an empty directory";
  else if (!listed)
    why =
        "it isn't in the shard map (the cluster's list of hosts and partitions) yet; check that a majority "
        "of the hosts are running and can reach each other (to bootstrap a new cluster, all hosts must be "
        "running)";
  else if (leaderless != 0)
    why = std::to_string(leaderless) +
          " of its partitions have no known leader; check that the other hosts are running";
  else if (missing != 0)
    why = std::to_string(missing) +
          " of its replicas are still being copied from other hosts; wait longer, and check that a majority "
          "of each partition's hosts are running";
  if (awaited != 0)
    why += ". This host is waiting for " + names +
           ". If most of a partition's hosts are down, start them, or use move() to reassign this host's "
           "replica to another host";
  if (const std::string refusal = node_->last_refusal(); !refusal.empty())
    why += ". The cause may be the last rejection of a connection or join request: " + refusal;
  return {none_yet, "host " + std::to_string(options_.self) + " is not ready after " +
                        std::to_string(limit.count()) + " ms: " + why};
}

// --- calls ---

CONFMAN_DECL detail::route_answer partitioned_map::wait_for(request&& what) const {
  const bool changes = what.change || what.route.writes();
  const auto limit = (what.change ? how_.change_timeout : options_.request_timeout) + std::chrono::seconds(1);
  // A callback that reads a key must not begin to fail when the key's partition moves away.
  if (what.route.kind == detail::route_kind::get && what.route.freshness == detail::route_freshness::stale)
    node_->begin();
  else if (!what.refused)
    what.refused = check_blocking();
  const auto call = detail::make_blocking<
      detail::blocking_completion<detail::partitioned_completion<detail::route_answer>>>();
  call->id = node_->next_operation();
  node_->submit(*call, std::move(what));
  // The Raft thread ends the call before this limit, with a more specific error.
  auto done = call->wait_for(limit, changes ? errc::outcome_unknown : errc::timed_out);
  detail::route_answer answer = std::move(done.value);
  answer.error.code = done.error.code;
  if (answer.error && answer.error.what.empty()) answer.error.what = answer.error.code.message();
  return answer;
}

CONFMAN_DECL timeline_id partitioned_map::timeline() const noexcept {
  return replicas_.timeline();
}

CONFMAN_DECL partition_id partitioned_map::partition_of(std::string_view key) const noexcept {
  const std::uint32_t known = replicas_.partitions();
  return confman::detail::partition_of(key, known != 0 ? known : std::max(how_.partitions, 1u));
}

CONFMAN_DECL bool partitioned_map::is_local(std::string_view key) const noexcept {
  try {
    std::optional<map_entry> unused;
    return replicas_.get(key, unused);
  } catch (const std::bad_alloc&) {  // A thread's first read allocates.
    return false;
  }
}

CONFMAN_DECL std::optional<map_entry> partitioned_map::get(std::string_view key) const {
  std::optional<map_entry> found;
  if (detail::is_reserved_key(key) || replicas_.get(key, found) || !detail::is_valid_key(key)) return found;
  return block<std::optional<map_entry>>(reading(detail::route_kind::get, key, local), nullptr);
}

CONFMAN_DECL partitioned_map::request partitioned_map::writing(std::size_t max_value_bytes,
                                                               detail::route_kind kind, std::string_view key,
                                                               std::string_view value,
                                                               std::uint64_t expected) {
  request r;
  r.refused = detail::check_partitioned_key(key);
  if (!r.refused) r.refused = validate_value(key, value.size(), max_value_bytes);
  if (!r.refused && value.size() > detail::max_partitioned_value_bytes) {  // This check avoids the copy.
    detail::route_request large;
    large.key = key;
    large.value = value;
    r.refused = detail::check_request(large);
  }
  if (r.refused) return r;
  r.route.kind = kind;
  r.route.expected = expected;
  r.bytes.reserve(key.size() + value.size());
  r.bytes.append(key).append(value);
  r.key_bytes = key.size();
  return r;
}

CONFMAN_DECL partitioned_map::request partitioned_map::committing(const transaction& t) const {
  request r;
  r.route.kind = detail::route_kind::commit;
  r.refused = t.problem();
  if (r.refused) return r;
  r.bytes = t.encoded();
  detail::transaction_item item;
  for (detail::transaction_reader items(r.bytes); !r.refused && items.next(item);)
    if (!item.describes()) r.refused = validate_value(item.key, item.value.size(), options_.max_value_bytes);
  return r;
}

CONFMAN_DECL partitioned_map::request partitioned_map::reading(detail::route_kind kind, std::string_view key,
                                                               partitioned_consistency freshness,
                                                               const list_page& page) {
  request r;
  r.route.kind = kind;
  r.route.limit = page.limit;
  r.bytes.append(key).append(page.start_after);
  r.key_bytes = key.size();
  if (kind == detail::route_kind::get) r.refused = detail::check_partitioned_key(key);
  if (freshness.wait_for == detail::read_mode::read_index) {
    r.route.freshness = detail::route_freshness::read_index;
  } else if (freshness.versions) {
    r.route.freshness = detail::route_freshness::at_least;
    r.route.versions = *std::move(freshness.versions);
  } else if (freshness.wait_for) {
    r.refused = {errc::bad_option,
                 "at_least() needs a version for each partition, but was given a single version: pass the "
                 "`versions` field from the result of an earlier call instead"};
  }
  return r;
}

CONFMAN_DECL partitioned_map::request partitioned_map::reading_many(std::vector<std::string> keys) {
  request r;
  r.route.kind = detail::route_kind::get_many;
  r.route.freshness = detail::route_freshness::read_index;
  r.route.keys = std::move(keys);
  return r;
}

CONFMAN_DECL partitioned_map::request partitioned_map::changing(action what, std::uint64_t host_id,
                                                                partition_id partition, std::uint64_t to) {
  request r;
  r.change = detail::shard_change{what, partition, node_id(host_id), node_id(to)};
  return r;
}

// --- watches ---

CONFMAN_DECL partitioned_watch_options partitioned_map::below(std::string_view prefix,
                                                              std::optional<version_vector> after) {
  return {{}, {std::string(prefix.empty() ? "/" : prefix)}, std::move(after)};
}

CONFMAN_DECL partitioned_watch
partitioned_map::begin_watch(partitioned_watch_options what,
                             std::unique_ptr<detail::watch_delivery<partitioned_batch>> delivery) const {
  partitioned_batch refusal;
  refusal.through = what.after.value_or(version_vector());
  refusal.timeline = what.timeline;
  refusal.error = node_that_calls()->forked() ? failure(errc::process_forked)
                                              : detail::watch_selection::check({what.keys, what.prefixes});
  const std::shared_ptr<detail::watch_service> service = refusal.error ? nullptr : node_->watches();
  if (refusal.error && !node_->forked())
    (void)detail::post_to_application(
        node_->executor(),
        [events = events_, why = detail::ended_watch(refusal.error)] { events->report_mistake(why); });
  partitioned_watch handle;
  handle.watcher_ = std::make_shared<detail::partitioned_watcher>(owned_ ? owned_->keep_alive() : nullptr,
                                                                  std::move(delivery), service);
  if (service)
    service->add(handle.watcher_, std::move(what));
  else
    handle.watcher_->deliver(std::move(refusal));
  return handle;
}

}  // namespace confman
