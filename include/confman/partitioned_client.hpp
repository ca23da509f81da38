// A partitioned_client gives a client the calls of a partitioned_map that take or return version vectors.
//
//   confman::client client({.addresses = {"10.0.0.1:7401"}});
//   confman::partitioned_client keys(client);
//   const confman::partitioned_list carts = keys.list("/carts/");
//   const auto watch = keys.watch({.prefixes = {"/carts/"}, .after = carts.versions,
//                                  .timeline = keys.timeline()}, on_change);
#pragma once

// This header must come before Asio's, because it configures them.
#include "confman/config.hpp"
#include "confman/detail/transport/boost_clash.hpp"

#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/client.hpp"
#include "confman/detail/client/partitioned_plans.hpp"

namespace confman {

// This class is a view of a client, and shares its connections, sessions and limits. It always addresses the
// partitioned keys, even if client_options::config_space is set. Results mean what they do in
// partitioned_map. Completion, retries and errors are those of the client. In the cluster of a config_map,
// every call fails with bad_option. Cancellation: it works as for the client, and a cancelled write may still
// take effect.
//
// Thread safety: any threads may call it concurrently. Lifetime: the client must outlive each call of a
// member function. Operations and watches do not need the view.
class partitioned_client {
 public:
  // Creates a view of the client. It connects to nothing by itself.
  explicit partitioned_client(client& through) noexcept : client_(&through) {}

  // Returns the timeline that the versions of the client's latest result belong to, or 0 before the first
  // result. Store it with the versions, for partitioned_watch_options::timeline.
  [[nodiscard]] CONFMAN_DECL timeline_id timeline() const noexcept;

  // --- writes ---

  // Sets the key to `value`, and creates the key if it does not exist. Signature: void(std::error_code,
  // partitioned_write_result). Errors: those of client::async_put().
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, CompletionToken&& token) const {
    return client_->start(detail::plan_partitioned_write(detail::command_kind::put, key, value),
                          std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL partitioned_write_result put(std::string_view key, std::string_view value,
                                            error_out error = {}) const;
  // Erases the key. A missing key is not an error: the result's `existed` is then false. Signature:
  // void(std::error_code, partitioned_write_result). Errors: those of client::async_erase().
  template <class CompletionToken>
  auto async_erase(std::string_view key, CompletionToken&& token) const {
    return client_->start(detail::plan_partitioned_write(detail::command_kind::erase, key, {}),
                          std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL partitioned_write_result erase(std::string_view key, error_out error = {}) const;
  // Sets the key to `value` if its modify revision is `expected_revision`, and otherwise fails with
  // compare_failed. Revision 0 means that the key must not exist. Signature: void(std::error_code,
  // partitioned_write_result). Errors: those of client::async_compare_exchange().
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              CompletionToken&& token) const {
    return client_->start(
        detail::plan_partitioned_write(detail::command_kind::compare_exchange, key, value, expected_revision),
        std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL partitioned_write_result compare_exchange(std::string_view key,
                                                         std::uint64_t expected_revision,
                                                         std::string_view value, error_out error = {}) const;
  // Erases the key if its modify revision is `expected_revision`, and otherwise fails with compare_failed.
  // Signature: void(std::error_code, partitioned_write_result). Errors: those of
  // client::async_compare_erase().
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision,
                           CompletionToken&& token) const {
    return client_->start(
        detail::plan_partitioned_write(detail::command_kind::compare_erase, key, {}, expected_revision),
        std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL partitioned_write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                                      error_out error = {}) const;

  // Applies all changes of the transaction, or none. The client resends a commit only if its keys share a
  // partition; otherwise a lost response gives outcome_unknown. Signature: void(std::error_code,
  // partitioned_commit_result). Further errors: bad_option for a transaction that expects a lock.
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) const {
    return client_->start(detail::plan_partitioned_commit(t), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL partitioned_commit_result commit(const transaction& t, error_out error = {}) const;

  // --- reads, which never miss a change that this client has written or read ---

  // Reads the key's entry, which is std::nullopt if the key does not exist. at_least(versions) sees the
  // writes with those versions. Signature: void(std::error_code, std::optional<map_entry>). Errors: those of
  // client::async_get(); bad_option for at_least() of a single version.
  template <class CompletionToken>
  auto async_get(std::string_view key, const partitioned_consistency& freshness,
                 CompletionToken&& token) const {
    return client_->start(detail::plan_partitioned_get(key, freshness), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(
      std::string_view key, const partitioned_consistency& freshness = linearizable,
      error_out error = {}) const;
  // Reads up to 4,000 keys as they all were at one moment during the call. Signature: void(std::error_code,
  // partitioned_values). Further errors: value_too_large (over 16 MiB of values in one partition, or over
  // 256 MiB in all).
  template <class CompletionToken>
  auto async_get_many(std::vector<std::string> keys, CompletionToken&& token) const {
    return client_->start(detail::plan_get_many(std::move(keys)), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL partitioned_values get_many(std::vector<std::string> keys,
                                                         error_out error = {}) const;
  // Lists the entries whose keys begin with `prefix`, or one page of them. Each partition is read separately.
  // A watch after the result's versions misses no later change, but may repeat changes that the list has
  // seen. Signature: void(std::error_code, partitioned_list). Further errors: value_too_large
  // (max_result_bytes).
  template <class CompletionToken>
  auto async_list(key_prefix prefix, const partitioned_consistency& freshness,
                  CompletionToken&& token) const {
    return async_list(prefix, {}, freshness, std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_list(key_prefix prefix, const list_page& page, const partitioned_consistency& freshness,
                  CompletionToken&& token) const {
    return client_->start(detail::plan_partitioned_list(prefix, page, freshness),
                          std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL partitioned_list list(key_prefix prefix, const list_page& page = {},
                                                   const partitioned_consistency& freshness = linearizable,
                                                   error_out error = {}) const;
  [[nodiscard]] partitioned_list list(key_prefix prefix, const partitioned_consistency& freshness,
                                      error_out error = {}) const {
    return list(prefix, {}, freshness, error);
  }

  // --- watches and the cluster ---

  // Calls on_change(const partitioned_batch&) with the changes that `what` selects. The batches, and the
  // resyncs of single partitions, are those of partitioned_map::watch(). The watch continues on another host
  // without gaps or duplicates. The other rules are those of client::watch(), and wait_until_begun() returns
  // 0.
  template <class OnChange, std::same_as<partitioned_watch_options> What = partitioned_watch_options>
  [[nodiscard]] client_watch watch(What what, OnChange on_change) const {
    return begin_watch(std::move(what), detail::make_delivery<partitioned_batch>(std::move(on_change),
                                                                                 client_->get_executor()));
  }
  // Watches `prefix` from now on, or after the given versions. To resume from stored versions, use
  // partitioned_watch_options with their timeline, which detects a wipe.
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, OnChange on_change) const {
    return watch(detail::watch_below(prefix, std::nullopt), std::move(on_change));
  }
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, version_vector after, OnChange on_change) const {
    return watch(detail::watch_below(prefix, std::move(after)), std::move(on_change));
  }

  // Returns partitioned_map::status() of one host, and needs no leader. The incarnations are 0 unless the
  // client may administer. It chooses the host and fails like client::status().
  [[nodiscard]] CONFMAN_DECL result<partitioned_status> status(which_member of = {}) const;

 private:
  [[nodiscard]] CONFMAN_DECL client_watch
  begin_watch(partitioned_watch_options what,
              std::unique_ptr<detail::watch_delivery<partitioned_batch>> delivery) const;

  client* client_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/partitioned_client.ipp"
#endif
