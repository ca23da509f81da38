// The routes reach the cluster through this interface. confmand has a member, and `confman ui` a client.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/control/answer_to.hpp"
#include "confman/detail/control/rights.hpp"

namespace confmand {

// Both programs are released with the library, so they may use these internals.
namespace catalog = confman::detail::catalog;
namespace control = confman::detail::control;

struct found_value {
  std::optional<confman::map_entry> entry;
  confman::version at;
};

struct key_range {
  std::string prefix, after{};
  bool keys_only = false;  // The entries may lack their values.
  bool one_level = false;  // Keys with another '/' after the prefix become directories.
};

struct key_write {
  std::string_view key;
  std::optional<std::string_view> value;  // Without it, the key is erased.
  std::optional<std::uint64_t> expected;
  confman::once token;
};

// A member reports these facts about itself.
struct store_facts {
  std::string cluster;
  confman::version at;
  std::uint64_t keys = 0, bytes = 0, state_hash = 0;
};

// Any thread may call a function unless it takes a handler, which then runs on the io_context. A client's
// other functions may wait for the network, and throw a `problem`.
class store {
 public:
  // `entry` is null for a directory. The visitor returns whether the scan continues.
  using visitor =
      std::function<bool(std::string_view key, const confman::record* entry, std::uint64_t bytes)>;

  virtual ~store() = default;

  // Returns null for a client.
  [[nodiscard]] virtual confman::config_map* member() = 0;
  // Brings the results of the next six functions up to date. Those never wait.
  virtual void refresh(std::function<void(const confman::failure&)> done) = 0;
  [[nodiscard]] virtual confman::node_status status() const = 0;
  [[nodiscard]] virtual store_facts facts() const = 0;
  [[nodiscard]] virtual bool ready() const = 0;
  [[nodiscard]] virtual confman::version at() const = 0;
  [[nodiscard]] virtual confman::timeline_id timeline() const = 0;
  [[nodiscard]] virtual std::uint64_t oldest_revision() const = 0;
  // A member knows only its own metrics, and returns those.
  [[nodiscard]] virtual confman::result<confman::metrics> metrics_of_leader() = 0;

  // --- reads
  virtual void read_barrier(confman::consistency wanted, std::function<void(std::error_code)> done) = 0;
  [[nodiscard]] virtual found_value get(const std::string& key) = 0;
  [[nodiscard]] virtual std::vector<std::optional<confman::map_entry>> get_all(
      const std::vector<std::string_view>& keys) = 0;
  [[nodiscard]] virtual found_value get_at(const std::string& key, std::uint64_t revision) = 0;
  virtual confman::version scan(const key_range& range, const visitor& visit) = 0;
  [[nodiscard]] virtual confman::result<std::vector<confman::change>> history(const std::string& key) = 0;
  [[nodiscard]] virtual confman::result<std::vector<confman::difference>> diff(std::uint64_t from,
                                                                               std::uint64_t to,
                                                                               const std::string& prefix) = 0;
  [[nodiscard]] virtual confman::result<confman::transaction> revert(const std::string& prefix,
                                                                     std::uint64_t to) = 0;
  [[nodiscard]] virtual confman::watch_reader watch(const confman::watch_options& what) = 0;

  // --- settings. The first three functions never throw.
  [[nodiscard]] virtual std::shared_ptr<const catalog::catalog_set> catalogs() = 0;
  [[nodiscard]] virtual bool is_upgraded() = 0;
  // A stored secret counts even if no catalog declares it any more.
  [[nodiscard]] virtual bool is_declared_secret(std::string_view key) = 0;
  [[nodiscard]] virtual catalog::verdict check(const confman::transaction& t,
                                               const catalog::check_options& options) = 0;
  // A client has the permissions of its certificate instead of `who`.
  virtual void ask(control::request asked, control::rights who,
                   std::function<void(confman::result<control::answer>)> done) = 0;

  // --- writes, which the caller has validated apart from `skipped`. A worker may begin them.
  virtual void write(const key_write& what, control::skipped_checks skipped,
                     std::function<void(std::error_code, confman::write_result)> done) = 0;
  virtual void commit(const confman::transaction& t, control::skipped_checks skipped,
                      std::function<void(std::error_code, confman::commit_result)> done) = 0;
};

// Works like store::ask(), but calls done(result<Request::answer>).
template <class Request, class Done>
void ask_store(store& in, Request asked, control::rights who, Done done) {
  in.ask(control::request(std::move(asked)), std::move(who),
         [then = std::move(done)](confman::result<control::answer> got) {
           then(control::answer_to<Request>(std::move(got)));
         });
}

// `map` must outlive the result. Its executor is the server's io_context.
[[nodiscard]] std::unique_ptr<store> store_of_member(confman::config_map& map, std::string cluster);

}  // namespace confmand
