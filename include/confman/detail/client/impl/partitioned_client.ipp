#pragma once

#include <string>
#include <utility>
#include <variant>

#include "confman/detail/client/call_requests.hpp"
#include "confman/detail/client/impl/paged_calls.ipp"
#include "confman/detail/client/watch_consumers.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/partitioned_client.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL client_plan<partitioned_write_result> plan_partitioned_write(command_kind kind,
                                                                          std::string_view key,
                                                                          std::string_view value,
                                                                          std::uint64_t expected) {
  single_request asked = write_request(kind, key, value, expected);
  std::get<protocol::write>(asked.body).partitioned = true;
  return plan_single<partitioned_write_result,
                     protocol::write_answer>(std::move(asked), [](protocol::write_answer& done,
                                                                  const failure& error) {
    done.result.code = error.code;
    protocol::placement placed = std::move(done.placed).value_or(protocol::placement());
    return partitioned_write_result{done.result, placed.partition, placed.time, std::move(placed.versions)};
  });
}

CONFMAN_DECL client_plan<partitioned_commit_result> plan_partitioned_commit(const transaction& t) {
  single_request asked = commit_request(t);
  std::get<protocol::commit>(asked.body).partitioned = true;
  return plan_single<partitioned_commit_result, protocol::commit_answer>(
      std::move(asked), [](protocol::commit_answer& done, const failure& error) {
        done.result.what = error.what;
        protocol::placement placed = std::move(done.placed).value_or(protocol::placement());
        return partitioned_commit_result{std::move(done.result), placed.partition, placed.time,
                                         std::move(placed.versions)};
      });
}

[[nodiscard]] inline consistency level_of(const partitioned_consistency& freshness) noexcept {
  return freshness.wait_for && !freshness.versions ? linearizable : local;
}

[[nodiscard]] inline failure check_versions(const partitioned_consistency& freshness) {
  return freshness.versions ? protocol::check_versions(*freshness.versions) : check_freshness(freshness);
}

CONFMAN_DECL entry_plan plan_partitioned_get(std::string_view key, const partitioned_consistency& freshness) {
  const consistency level = level_of(freshness);
  failure wrong = validate_key(key);
  if (!wrong) wrong = check_versions(freshness);
  return plan_entry({kind_of(level),
                     protocol::get{std::string(key), freshness_of(level), std::nullopt,
                                   freshness.versions.value_or(version_vector())},
                     {},
                     std::move(wrong)});
}

CONFMAN_DECL client_plan<partitioned_values> plan_get_many(std::vector<std::string> keys) {
  const std::size_t count = keys.size();
  const std::string name = "the read of " + std::to_string(count) + " keys";
  failure wrong;
  if (count > max_keys_read_together)
    wrong = {errc::bad_option, name + " exceeds the limit of " + std::to_string(max_keys_read_together) +
                                   ": split it into several reads"};
  for (const std::string& key : keys)
    if (!wrong) wrong = validate_key(key);
  return plan_single<partitioned_values, protocol::many_values>(
      {call_kind::read, protocol::get_many{std::move(keys)}, name, std::move(wrong)},
      [count](protocol::many_values& found, failure& error) {
        partitioned_values all;
        if (!error && found.entries.size() != count)
          error = {errc::bad_frame, "the response has the wrong number of entries: check the host's version"};
        if (error) return all;
        for (map_entry& entry : found.entries)
          all.entries.push_back(entry ? std::optional(std::move(entry)) : std::nullopt);
        if (found.placed) all.versions = std::move(found.placed->versions);
        return all;
      });
}

inline std::size_t add_partitioned_page(partitioned_list& all, protocol::list_page& page) {
  if (page.placed) all.versions = std::move(page.placed->versions);
  all.more = page.truncated;
  return add_entries(all.entries, page);
}

CONFMAN_DECL client_plan<partitioned_list> plan_partitioned_list(std::string_view prefix,
                                                                 const list_page& page,
                                                                 const partitioned_consistency& freshness) {
  single_request asked = list_request({.prefix = std::string(prefix),
                                       .start_after = page.start_after,
                                       .limit = page.limit,
                                       .freshness = level_of(freshness)});
  if (!asked.wrong) asked.wrong = check_versions(freshness);
  std::get<protocol::list>(asked.body).partitioned = freshness.versions.value_or(version_vector());
  return plan_collecting(std::move(asked), add_partitioned_page);
}

CONFMAN_DECL client_plan<partitioned_status> plan_hosts_status(which_member of) {
  const failure wrong = validate_target(of);
  return plan_single<partitioned_status, protocol::hosts_answer>(
      {call_kind::local_read, protocol::inspect_hosts{}, "status", wrong, std::move(of)},
      [](protocol::hosts_answer& said, failure& error) {
        if (error) return partitioned_status();
        result<shard_map> shards =
            said.shards.empty() ? result<shard_map>(shard_map()) : decode_shard_map(said.shards);
        result<cluster_health> health = decode_health(said.health);
        error = shards ? health.error() : shards.error();
        if (error) return partitioned_status();
        partitioned_status all = std::move(said.status);
        all.shards = *std::move(shards);
        all.partitions.resize(all.shards.shards.size());
        // The host may have learned the shard map between reading the two.
        if (!health->known || health->partitions.size() == all.partitions.size())
          all.health = *std::move(health);
        return all;
      });
}

CONFMAN_DECL client_plan<host_recovery_report> plan_change_hosts(shard_change change) {
  return plan_single<host_recovery_report, protocol::hosts_changed>(
      {call_kind::change, protocol::change_hosts{std::move(change)}, "the change to the shard map"},
      [](protocol::hosts_changed& done, const failure&) { return std::move(done.report); });
}

}  // namespace detail

CONFMAN_DECL timeline_id partitioned_client::timeline() const noexcept {
  return client_->engine_->core()->partitions_timeline();
}

CONFMAN_DECL partitioned_write_result partitioned_client::put(std::string_view key, std::string_view value,
                                                              error_out error) const {
  return detail::blocking(client_->engine_,
                          detail::plan_partitioned_write(detail::command_kind::put, key, value), error);
}

CONFMAN_DECL partitioned_write_result partitioned_client::erase(std::string_view key, error_out error) const {
  return detail::blocking(client_->engine_,
                          detail::plan_partitioned_write(detail::command_kind::erase, key, {}), error);
}

CONFMAN_DECL partitioned_write_result partitioned_client::compare_exchange(std::string_view key,
                                                                           std::uint64_t expected_revision,
                                                                           std::string_view value,
                                                                           error_out error) const {
  return detail::blocking(
      client_->engine_,
      detail::plan_partitioned_write(detail::command_kind::compare_exchange, key, value, expected_revision),
      error);
}

CONFMAN_DECL partitioned_write_result partitioned_client::compare_erase(std::string_view key,
                                                                        std::uint64_t expected_revision,
                                                                        error_out error) const {
  return detail::blocking(
      client_->engine_,
      detail::plan_partitioned_write(detail::command_kind::compare_erase, key, {}, expected_revision), error);
}

CONFMAN_DECL partitioned_commit_result partitioned_client::commit(const transaction& t,
                                                                  error_out error) const {
  return detail::blocking(client_->engine_, detail::plan_partitioned_commit(t), error);
}

CONFMAN_DECL std::optional<map_entry> partitioned_client::get(std::string_view key,
                                                              const partitioned_consistency& freshness,
                                                              error_out error) const {
  return detail::blocking(client_->engine_, detail::plan_partitioned_get(key, freshness), error);
}

CONFMAN_DECL partitioned_values partitioned_client::get_many(std::vector<std::string> keys,
                                                             error_out error) const {
  return detail::blocking(client_->engine_, detail::plan_get_many(std::move(keys)), error);
}

CONFMAN_DECL partitioned_list partitioned_client::list(key_prefix prefix, const list_page& page,
                                                       const partitioned_consistency& freshness,
                                                       error_out error) const {
  return detail::blocking(client_->engine_, detail::plan_partitioned_list(prefix, page, freshness), error);
}

CONFMAN_DECL client_watch
partitioned_client::begin_watch(partitioned_watch_options what,
                                std::unique_ptr<detail::watch_delivery<partitioned_batch>> delivery) const {
  return client_watch(
      detail::start_partitioned_stream(client_->calling().dispatcher, std::move(what), std::move(delivery)));
}

CONFMAN_DECL result<partitioned_status> partitioned_client::status(which_member of) const {
  return detail::blocking(client_->engine_, detail::plan_hosts_status(std::move(of)));
}

}  // namespace confman
