#pragma once

#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <memory>
#include <thread>
#include <utility>

#include "confman/client.hpp"
#include "confman/detail/client/client_locks.hpp"
#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/impl/plans.ipp"
#include "confman/detail/client/replies.hpp"
#include "confman/detail/client/watch_consumers.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/settings/setting_value.hpp"

namespace confman {

namespace detail {

inline void drain_and_stop(asio::io_context& context) {
  for (;;) {
    try {
      context.poll();
      return context.stop();
    } catch (...) {
      continue;  // The remaining callbacks must run even if one of them throws.
    }
  }
}

}  // namespace detail

// --- life

CONFMAN_DECL client::client(executor_type executor, client_options o)
    : executor_(std::move(executor)),
      engine_(std::make_shared<detail::client_engine>(std::move(o), detail::idle(executor_), nullptr)),
      locks_(std::make_shared<detail::client_locks>(engine_, detail::idle(executor_), nullptr)) {
  locks_->attach();
}

CONFMAN_DECL client::client(client_options o) {
  // A callback that throws must not end the process; last_failure() tells of it.
  const auto engine = std::make_shared<std::weak_ptr<detail::client_engine>>();
  owned_ = std::make_shared<detail::owned_context>("confman calls", [engine] {
    if (const auto there = engine->lock())
      there->noted(
          {errc::bad_value, "a callback that the client invoked threw: " + detail::what_was_thrown()});
  });
  executor_ = owned_->get_executor();
  engine_ = std::make_shared<detail::client_engine>(std::move(o), executor_, owned_);
  locks_ = std::make_shared<detail::client_locks>(engine_, executor_, owned_);
  locks_->attach();
  *engine = engine_;
}

CONFMAN_DECL client::~client() {
  if (engine_->forked() || (owned_ && owned_->forked())) {
    detail::keep_for_ever(std::move(locks_));
    detail::keep_for_ever(std::move(engine_));
    detail::keep_for_ever(std::move(owned_));
    return;
  }
  if (!engine_->closed()) engine_->close();  // A reader closes its client before it destroys it.
  if (!owned_) return;
  // The context must not wait until it runs out of work. An operation counts as work while its handler is
  // pending on another executor, which may need this very thread.
  asio::post(owned_->get_executor(), [&context = *owned_->keep_alive()] { detail::drain_and_stop(context); });
  owned_->finish();
}

CONFMAN_DECL detail::initiate_call client::calling() const {
  if (owned_) (void)owned_->start();
  return {engine_, executor_};
}

CONFMAN_DECL std::chrono::milliseconds client::request_timeout() const {
  return std::min<std::chrono::milliseconds>(engine_->options().request_timeout, std::chrono::hours(24));
}

CONFMAN_DECL version client::seen() const {
  return engine_->seen();
}

CONFMAN_DECL failure client::last_failure() const {
  return engine_->last_failure();
}

// --- writes

CONFMAN_DECL write_result client::put(std::string_view key, std::string_view value, error_out error) {
  return detail::blocking(engine_, detail::plan_write(detail::command_kind::put, key, value), error);
}

CONFMAN_DECL write_result client::erase(std::string_view key, error_out error) {
  return detail::blocking(engine_, detail::plan_write(detail::command_kind::erase, key, {}), error);
}

CONFMAN_DECL write_result client::compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                                   std::string_view value, error_out error) {
  return detail::blocking(
      engine_, detail::plan_write(detail::command_kind::compare_exchange, key, value, expected_revision),
      error);
}

CONFMAN_DECL write_result client::compare_erase(std::string_view key, std::uint64_t expected_revision,
                                                error_out error) {
  return detail::blocking(
      engine_, detail::plan_write(detail::command_kind::compare_erase, key, {}, expected_revision), error);
}

CONFMAN_DECL commit_result client::commit(const transaction& t, error_out error) {
  return detail::blocking(engine_, detail::plan_commit(t), error);
}

CONFMAN_DECL write_result client::update_by(std::string_view key, const edit_function& edit_of,
                                            error_out error) {
  const std::shared_ptr<detail::client_engine> engine = engine_;
  auto done = detail::run_update<write_result>(
      false, request_timeout(), edit_of,
      [&](bool) { return detail::wait_for(engine, detail::plan_get(key, linearizable)); },
      [&](const detail::planned_update& plan) {
        return detail::wait_for(engine, detail::plan_edit(key, plan));
      });
  if (done.error.code == errc::compare_failed)
    done.error.what =
        "update of " + detail::quoted(key) +
        detail::worded(
            ": every attempt conflicted with another write until [[client_options.request_timeout]] expired; "
            "retry, or reduce the number of concurrent writers");
  error.set(std::move(done.error));
  return done.value;
}

// --- reads

CONFMAN_DECL std::optional<map_entry> client::get(std::string_view key, consistency freshness,
                                                  error_out error) {
  return detail::blocking(engine_, detail::plan_get(key, freshness), error);
}

CONFMAN_DECL std::vector<map_entry> client::list(key_prefix prefix, error_out error) {
  return list_entries(prefix, linearizable, error);
}

CONFMAN_DECL std::vector<map_entry> client::list_entries(std::string_view prefix, consistency freshness,
                                                         error_out error) {
  return detail::blocking(engine_, detail::plan_entries(prefix, freshness), error);
}

CONFMAN_DECL listing client::list(const list_options& what, error_out error) {
  return detail::blocking(engine_, detail::plan_list(what), error);
}

CONFMAN_DECL void client::list_pages(const list_options& what,
                                     const std::function<bool(const listing&)>& on_page, error_out error) {
  error.set(detail::list_in_pages(
      engine_, what, [&on_page](const listing& page, const version_vector&) { return on_page(page); }));
}

CONFMAN_DECL std::optional<map_entry> client::get_at(std::string_view key, std::uint64_t revision,
                                                     error_out error) {
  return detail::blocking(engine_, detail::plan_get(key, linearizable, revision), error);
}

CONFMAN_DECL result<std::vector<change>> client::history(std::string_view key) {
  return detail::blocking(engine_, detail::plan_history(key));
}

CONFMAN_DECL result<std::vector<difference>> client::diff(std::uint64_t from, std::optional<std::uint64_t> to,
                                                          key_prefix prefix) {
  return detail::blocking(engine_, detail::plan_diff(from, to, prefix));
}

CONFMAN_DECL result<transaction> client::revert(key_prefix what, std::uint64_t to) {
  return detail::blocking(engine_, detail::plan_revert(what, to));
}

CONFMAN_DECL result<std::uint64_t> client::oldest_revision() {
  const std::shared_ptr<detail::client_engine> engine = engine_;
  const result<member_status> now = detail::blocking(engine, detail::plan_status({}, {}));
  if (!now) return now.error();
  // Only a host of a partitioned cluster has the cluster's metrics.
  if (now->metrics.cluster && !engine->options().config_space)
    return engine->noted(detail::protocol::no_history());
  return now->oldest_revision;
}

// --- watches and locks

CONFMAN_DECL watch_options client::below(std::string_view prefix, std::optional<std::uint64_t> after,
                                         bool every_change) {
  return {{}, {std::string(prefix.empty() ? "/" : prefix)}, after, every_change};
}

CONFMAN_DECL client_watch client::begin_watch(watch_options what,
                                              std::unique_ptr<detail::watch_delivery<watch_batch>> delivery,
                                              bool derives_erases, bool of_config) {
  if (owned_) (void)owned_->start();
  return client_watch(detail::start_callback_stream(engine_, std::move(what), std::move(delivery),
                                                    derives_erases, of_config));
}

CONFMAN_DECL watch_reader client::watch(const watch_options& what) {
  return {detail::start_pulled_stream(engine_, what, executor_), owned_};
}

CONFMAN_DECL client_lock client::lock(std::string_view key, const lock_options& how, error_out error) {
  const std::shared_ptr<detail::lock_manager> manager = locks_;  // Another thread may destroy the client.
  const auto call = detail::make_blocking<detail::blocking_completion<detail::completion<client_lock>>>();
  detail::plan_lock(key, how, std::this_thread::get_id()).start(*manager, manager->next_number(), *call);
  detail::call_outcome<client_lock> outcome = call->wait();
  error.set(std::move(outcome.error));
  return std::move(outcome.value);
}

CONFMAN_DECL std::optional<map_entry> client::holder(std::string_view key, error_out error) {
  return detail::blocking(engine_, detail::plan_holder(key), error);
}

CONFMAN_DECL listing client::list_queue(std::string_view lock_key) {
  if (const failure wrong = detail::check_lock_key(lock_key)) throw failure_exception(wrong);
  detail::single_request queue = detail::list_request({.prefix = std::string(lock_key) + "/"});
  queue.of_config = true;
  return detail::blocking(engine_, detail::plan_collecting(std::move(queue), detail::add_page), {});
}

CONFMAN_DECL std::shared_ptr<detail::lock_manager> client::locks() const {
  return locks_;
}

// --- leases

CONFMAN_DECL failure client::announce(std::string_view key, std::string_view value,
                                      std::chrono::milliseconds time_to_live) {
  failure wrong = validate(engine_->options());
  if (!wrong) wrong = engine_->start_thread();
  if (!wrong) wrong = locks_->announce(key, value, time_to_live);
  // Few callers look at the result.
  if (wrong && wrong.code != errc::stopped) locks_->report(wrong);
  return engine_->noted(std::move(wrong));
}

CONFMAN_DECL void client::withdraw(std::string_view key) {
  if (const failure wrong = locks_->withdraw(key)) locks_->report(wrong);
}

CONFMAN_DECL result<std::vector<lease_info>> client::leases(key_prefix prefix) {
  return detail::blocking(engine_, detail::plan_leases(prefix));
}

CONFMAN_DECL failure client::revoke(std::string_view lock_key, std::uint64_t fence) {
  return detail::wait_for(engine_, detail::plan_revoke(lock_key, fence)).error;
}

CONFMAN_DECL elected::elected(client& through, std::string_view key, std::chrono::milliseconds time_to_live,
                              work_function work, std::string who)
    : elected(through.locks(), key, time_to_live, std::move(work), std::move(who)) {
  through.locks_->start();
}

// --- the cluster

CONFMAN_DECL result<member_status> client::status(which_member of, std::optional<std::uint64_t> hash_at) {
  return detail::blocking(engine_, detail::plan_status(std::move(of), hash_at));
}

CONFMAN_DECL result<metrics> client::metrics(which_member of) {
  result<member_status> now = status(std::move(of));
  if (!now) return now.error();
  return std::move(now->metrics);
}

CONFMAN_DECL result<configuration> client::members() {
  result<member_status> now = status();
  if (!now) return now.error();
  return std::move(now->node.members);
}

CONFMAN_DECL failure client::change_members(std::vector<member_change> changes) {
  return detail::wait_for(engine_, detail::plan_change(std::move(changes), false)).error;
}

CONFMAN_DECL failure client::change_members(std::vector<member_change> changes, forced_t) {
  return detail::wait_for(engine_, detail::plan_change(std::move(changes), true)).error;
}

CONFMAN_DECL failure client::transfer_leadership(std::uint64_t to) {
  return detail::wait_for(engine_, detail::plan_transfer(to)).error;
}

CONFMAN_DECL result<version> client::take_snapshot(which_member of) {
  return detail::blocking(engine_, detail::plan_snapshot(std::move(of)));
}

CONFMAN_DECL failure client::backup(const std::string& path, const backup_progress& progress) {
  return detail::backup_file(engine_, engine_->next_number(), path).receive(progress).error();
}

}  // namespace confman
