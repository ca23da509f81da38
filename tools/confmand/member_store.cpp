// This store answers from the memory of confmand's own member.
#include <algorithm>
#include <mutex>
#include <utility>

#include "confman/detail/catalog/store.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/map/system_state.hpp"
#include "problem.hpp"
#include "store.hpp"

namespace confmand {

namespace {

using confman::detail::control_access;

// Takes one search for each directory, however many keys are in it.
void scan_level(const confman::map_snapshot& now, const key_range& range, const store::visitor& visit) {
  std::string after = range.after;
  for (bool found_directory = true; found_directory;) {
    if (after.size() > range.prefix.size() && after.ends_with('/'))
      after.resize(std::max(after.size(), confman::max_key_bytes), '\xff');  // behind all that is in it
    found_directory = false;
    now.for_each_prefix(range.prefix, std::string(after), [&](const confman::record& r) {
      const std::size_t slash = r.key().find('/', range.prefix.size());
      if (slash == std::string_view::npos) return visit(r.key(), &r, r.value().size());
      after = r.key().substr(0, slash + 1);
      found_directory = visit(after, nullptr, 0);
      return false;
    });
  }
}

class member_store final : public store {
 public:
  member_store(confman::config_map& map, std::string cluster) : map_(map), cluster_(std::move(cluster)) {}

  confman::config_map* member() override { return &map_; }
  void refresh(std::function<void(const confman::failure&)> done) override { done({}); }
  [[nodiscard]] confman::node_status status() const override { return map_.status(); }
  [[nodiscard]] store_facts facts() const override {
    const confman::map_snapshot now = map_.snapshot();
    return {cluster_, now.at(), now.size(), now.approximate_bytes(), now.state_hash()};
  }
  [[nodiscard]] bool ready() const override { return map_.ready(); }
  [[nodiscard]] confman::version at() const override { return map_.read().at(); }
  [[nodiscard]] confman::timeline_id timeline() const override { return map_.timeline(); }
  [[nodiscard]] std::uint64_t oldest_revision() const override { return map_.oldest_revision(); }
  confman::result<confman::metrics> metrics_of_leader() override { return map_.metrics(); }

  void read_barrier(confman::consistency wanted, std::function<void(std::error_code)> done) override {
    map_.async_read_barrier(wanted, std::move(done));
  }
  found_value get(const std::string& key) override {
    const confman::read_guard now = map_.read();
    return {now.get(key), now.at()};
  }
  std::vector<std::optional<confman::map_entry>> get_all(const std::vector<std::string_view>& keys) override {
    const confman::map_snapshot now = map_.snapshot();
    std::vector<std::optional<confman::map_entry>> found;
    found.reserve(keys.size());
    for (const std::string_view key : keys) found.push_back(now.get(key));
    return found;
  }
  found_value get_at(const std::string& key, std::uint64_t revision) override {
    const auto then = confman::detail::read_at(control_access::state(map_), key, revision);
    if (!then) throw problem_with_text(then.error());
    return {then->entry ? std::optional(then->entry) : std::nullopt, then->at};
  }
  confman::version scan(const key_range& range, const visitor& visit) override {
    const confman::map_snapshot now = map_.snapshot();
    if (range.one_level)
      scan_level(now, range, visit);
    else
      now.for_each_prefix(range.prefix, range.after, [&visit](const confman::record& r) {
        return visit(r.key(), &r, r.value().size());
      });
    return now.at();
  }
  confman::result<std::vector<confman::change>> history(const std::string& key) override {
    return map_.history(key);
  }
  confman::result<std::vector<confman::difference>> diff(std::uint64_t from, std::uint64_t to,
                                                         const std::string& prefix) override {
    return map_.diff(from, to, prefix);
  }
  confman::result<confman::transaction> revert(const std::string& prefix, std::uint64_t to) override {
    return map_.revert(prefix, to);
  }
  confman::watch_reader watch(const confman::watch_options& what) override { return map_.watch(what); }

  std::shared_ptr<const catalog::catalog_set> catalogs() override {
    const std::lock_guard lock(mutex_);
    return catalogs_.refresh(map_.read());
  }
  bool is_upgraded() override {
    return confman::detail::written_format(map_.read()) >= confman::detail::system_keys_format;
  }
  bool is_declared_secret(std::string_view key) override {
    return confman::detail::is_declared_secret(map_.read(), key);
  }
  catalog::verdict check(const confman::transaction& t, const catalog::check_options& options) override {
    const auto all = catalogs();
    return catalog::check_transaction(*all, t.encoded(), map_.snapshot(), options);
  }
  void ask(control::request asked, control::rights who,
           std::function<void(confman::result<control::answer>)> done) override {
    control_access::ask_any(map_, std::move(asked), std::move(who), std::move(done));
  }

  void write(const key_write& w, control::skipped_checks,
             std::function<void(std::error_code, confman::write_result)> done) override {
    if (w.value && w.expected)
      return map_.async_compare_exchange(w.key, *w.expected, *w.value, w.token, std::move(done));
    if (w.value) return map_.async_put(w.key, *w.value, w.token, std::move(done));
    if (w.expected) return map_.async_compare_erase(w.key, *w.expected, w.token, std::move(done));
    map_.async_erase(w.key, w.token, std::move(done));
  }
  void commit(const confman::transaction& t, control::skipped_checks skipped,
              std::function<void(std::error_code, confman::commit_result)> done) override {
    if (skipped != control::skipped_checks::all) return map_.async_commit(t, std::move(done));
    const confman::result<confman::transaction> marked = control_access::forced(t);
    if (!marked) throw problem_with_text(marked.error());
    map_.async_commit(*marked, std::move(done));
  }

 private:
  confman::config_map& map_;
  const std::string cluster_;
  std::mutex mutex_;  // It guards catalogs_.
  catalog::store catalogs_;
};

}  // namespace

std::unique_ptr<store> store_of_member(confman::config_map& map, std::string cluster) {
  return std::make_unique<member_store>(map, std::move(cluster));
}

}  // namespace confmand
