#include "web/client_store.hpp"

#include <algorithm>
#include <array>
#include <asio/bind_executor.hpp>
#include <asio/post.hpp>
#include <asio/thread_pool.hpp>
#include <asio/use_future.hpp>
#include <mutex>
#include <random>
#include <utility>

#include "../../confmand/problem.hpp"
#include "changes/secrets.hpp"
#include "confman/detail/client/command_line.hpp"
#include "exit_code.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;
using confmand::found_value;
using detail::command_line;
using detail::control::skipped_checks;
namespace catalog = detail::catalog;
namespace control = detail::control;

void refuse_on(const failure& error) {
  if (error) throw confmand::problem_with_text(error);
}

class client_store final : public confmand::store {
 public:
  client_store(asio::io_context& io, const client_options& o)
      : io_(io), clients_{client(o), client(o), client(o)} {
    for (const skipped_checks skipped : {skipped_checks::staging, skipped_checks::all})
      command_line::skip_checks(writer(skipped), skipped);
    require_success(load_status());
    require_success(load_catalogs());
  }
  ~client_store() override {
    for (client& each : clients_) command_line::close(each);
    waiters_.join();
  }

  config_map* member() override { return nullptr; }
  void refresh(std::function<void(const failure&)> done) override {
    in_background([this] { return load_status(); }, std::move(done));
  }
  [[nodiscard]] node_status status() const override { return known()->node; }
  [[nodiscard]] confmand::store_facts facts() const override {
    const auto now = known();
    return {now->cluster, at(), now->keys, now->metrics.map_bytes, now->state_hash};
  }
  [[nodiscard]] bool ready() const override { return known()->ready; }
  [[nodiscard]] version at() const override {
    version newest{known()->node.term, log_index(known()->hash_revision)};
    for (const client& each : clients_)
      if (const version seen = each.seen(); seen.index > newest.index) newest = seen;
    return newest;
  }
  [[nodiscard]] timeline_id timeline() const override { return known()->timeline; }
  [[nodiscard]] std::uint64_t oldest_revision() const override { return known()->oldest_revision; }
  result<metrics> metrics_of_leader() override {
    const node_id leader = status().leader;
    return leader ? reads_.metrics(leader) : failure(errc::no_leader);
  }

  // Every read is linearizable while there is a leader.
  void read_barrier(consistency, std::function<void(std::error_code)> done) override {
    const std::error_code error = status().leader ? std::error_code() : errc::no_leader;
    asio::post(io_, [error, then = std::move(done)] { then(error); });
  }
  found_value get(const std::string& key) override {
    failure error;
    std::optional<map_entry> entry = reads_.get(key, freshness(), error);
    refuse_on(error);
    return {std::move(entry), at()};
  }
  std::vector<std::optional<map_entry>> get_all(const std::vector<std::string_view>& keys) override {
    constexpr std::size_t at_once = 128;  // A member limits the requests of a connection.
    std::vector<std::future<std::optional<map_entry>>> answers;
    std::vector<std::optional<map_entry>> found;
    try {
      while (found.size() < keys.size())
        if (answers.size() < std::min(keys.size(), found.size() + at_once))
          answers.push_back(reads_.async_get(keys[answers.size()], freshness(), asio::use_future));
        else
          found.push_back(answers[found.size()].get());
    } catch (const std::system_error& error) {
      refuse_on(explained(reads_, error.code()));
    }
    return found;
  }
  found_value get_at(const std::string& key, std::uint64_t revision) override {
    failure error;
    std::optional<map_entry> entry = reads_.get_at(key, revision, error);
    refuse_on(error);
    return {std::move(entry), {at().term, log_index(revision)}};
  }
  version scan(const confmand::key_range& range, const visitor& visit) override {
    const list_options what{range.prefix, range.after, 0, range.keys_only, range.one_level, {}, freshness()};
    version read_at;
    failure error;
    const auto take = [&](const listing& page) {
      read_at = page.at;
      return visit_page(page, visit);
    };
    reads_.list_pages(what, take, error);
    refuse_on(error);
    return read_at;
  }
  result<std::vector<change>> history(const std::string& key) override { return reads_.history(key); }
  result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                       const std::string& prefix) override {
    return reads_.diff(from, to, prefix);
  }
  result<transaction> revert(const std::string& prefix, std::uint64_t to) override {
    return reads_.revert(prefix, to);
  }
  watch_reader watch(const watch_options& what) override { return reads_.watch(what); }

  std::shared_ptr<const catalog::catalog_set> catalogs() override { return declared()->catalogs; }
  bool is_upgraded() override { return declared()->is_upgraded; }
  bool is_declared_secret(std::string_view key) override { return declared()->secrets.covers(key); }
  catalog::verdict check(const transaction& t, const catalog::check_options& options) override {
    if (!is_upgraded()) return {};
    const skipped_checks skipped = options.allow_staged ? skipped_checks::staging : skipped_checks::none;
    const result<control::verdict> got =
        command_line::ask(reads_, control::check_change{t.encoded(), skipped});
    refuse_on(got.error());
    catalog::verdict found{
        .unlisted = got->unlisted, .declared = got->declared, .needs_trial = got->needs_trial};
    for (const control::finding& one : got->refusals) found.refusals.push_back({{}, one.key, one.message});
    for (const control::finding& one : got->warnings) found.warnings.push_back({{}, one.key, one.message});
    return found;
  }
  void ask(control::request asked, control::rights,
           std::function<void(result<control::answer>)> done) override {
    // The client repeats a request whose answer is lost.
    if (auto* const start = std::get_if<control::start_rollout>(&asked))
      start->token = std::uniform_int_distribution<std::uint64_t>(1)(random_);
    const bool needs_leader = static_cast<bool>(status().leader);
    in_background([this, what = std::move(asked),
                   needs_leader] { return command_line::ask_any(reads_, what, needs_leader); },
                  std::move(done));
  }

  void write(const confmand::key_write& w, skipped_checks skipped,
             std::function<void(std::error_code, write_result)> done) override {
    client& through = writer(skipped);
    auto then = asio::bind_executor(io_, std::move(done));
    if (w.value && w.expected) return through.async_compare_exchange(w.key, *w.expected, *w.value, then);
    if (w.value) return through.async_put(w.key, *w.value, then);
    if (w.expected) return through.async_compare_erase(w.key, *w.expected, then);
    through.async_erase(w.key, then);
  }
  void commit(const transaction& t, skipped_checks skipped,
              std::function<void(std::error_code, commit_result)> done) override {
    client& through = writer(skipped);
    through.async_commit(t, asio::bind_executor(io_, [&through, then = std::move(done)](std::error_code code,
                                                                                        commit_result got) {
                           if (code && got.what.empty()) got.what = explained(through, code).what;
                           then(code, std::move(got));
                         }));
  }

 private:
  struct declarations {
    bool is_upgraded = false;
    std::shared_ptr<const catalog::catalog_set> catalogs;
    secret_keys secrets;
  };

  static failure explained(const client& through, std::error_code code) {
    const failure why = through.last_failure();
    return why.code == code ? why : failure(code, code.message());
  }

  // Merges the page's keys and directories, which are sorted separately.
  static bool visit_page(const listing& page, const visitor& visit) {
    auto directory = page.directories.begin();
    for (std::size_t i = 0; i <= page.entries.size(); ++i) {
      const record* const entry = i < page.entries.size() ? &*page.entries[i] : nullptr;
      for (; directory != page.directories.end() && (!entry || *directory < entry->key()); ++directory)
        if (!visit(*directory, nullptr, 0)) return false;
      if (entry && !visit(entry->key(), entry,
                          i < page.value_bytes.size() ? page.value_bytes[i] : entry->value().size()))
        return false;
    }
    return true;
  }

  client& writer(skipped_checks skipped) { return clients_.at(static_cast<std::size_t>(skipped)); }
  [[nodiscard]] consistency freshness() const { return status().leader ? linearizable : local; }
  [[nodiscard]] std::shared_ptr<const detail::full_status> known() const {
    const std::lock_guard lock(mutex_);
    return status_;
  }
  [[nodiscard]] std::shared_ptr<const declarations> declared() const {
    const std::lock_guard lock(mutex_);
    return declared_;
  }

  template <class Work, class Done>
  void in_background(Work work, Done done) {
    asio::post(waiters_, [this, call = std::move(work), then = std::move(done)]() mutable {
      asio::post(io_, [got = call(), finish = std::move(then)] { finish(got); });
    });
  }

  // The page makes several requests at once, and they share one answer.
  failure load_status() {
    const std::lock_guard one_at_a_time(loading_);
    if (std::chrono::steady_clock::now() < loaded_at_ + 200ms) return last_error_;
    auto [error, told] = command_line::status(reads_, {}, {});
    if (!error) {
      const std::lock_guard lock(mutex_);
      status_ = std::make_shared<const detail::full_status>(std::move(told));
    }
    last_error_ = error || !declared() ? error : load_catalogs();
    loaded_at_ = std::chrono::steady_clock::now();
    return last_error_;
  }

  failure load_catalogs() {
    declarations next{known()->metrics.format >= detail::system_keys_format, {}, {}};
    const auto before = declared();
    std::vector<catalog::entry> entries;
    if (next.is_upgraded) {
      const auto listed = ask_locally(control::list_catalogs{});
      const auto secrets = ask_locally(control::list_secrets{});
      if (!listed || !secrets) return listed ? secrets.error() : listed.error();
      next.secrets = secret_keys(secrets->keys);
      for (const control::catalog_summary& one : listed->catalogs) {
        const catalog::entry* const kept = before ? before->catalogs->find(one.hash) : nullptr;
        result<catalog::entry> entry = kept ? *kept : fetch_catalog(one.hash);
        if (entry.error().code == errc::bad_option) continue;  // It has been erased meanwhile.
        if (!entry) return entry.error();
        entry->hash = one.hash;  // The text lacks the settings that the role may not read.
        entry->binding = one.binding;
        entries.push_back(*std::move(entry));
      }
    }
    const auto is_same = [](const auto& a, const auto& b) {
      return a.hash == b.hash && a.binding == b.binding;
    };
    next.catalogs = before && std::ranges::equal(entries, before->catalogs->entries(), is_same)
                        ? before->catalogs
                        : std::make_shared<const catalog::catalog_set>(entries);
    const std::lock_guard lock(mutex_);
    declared_ = std::make_shared<const declarations>(std::move(next));
    return {};
  }

  result<catalog::entry> fetch_catalog(catalog::catalog_hash hash) {
    const result<control::catalog_text> text = ask_locally(control::get_catalog{hash});
    return text ? catalog::parse_entry(text->json) : text.error();
  }

  // The page also shows a cluster that has no leader.
  template <class Request>
  result<typename Request::answer> ask_locally(Request asked) {
    return control::answer_to<Request>(command_line::ask_any(reads_, std::move(asked), false));
  }

  asio::io_context& io_;
  std::array<client, 3> clients_;  // A connection skips checks for all of its writes, so each kind has one.
  client& reads_ = clients_[0];
  std::random_device random_;
  std::mutex loading_;  // It guards the next two fields.
  std::chrono::steady_clock::time_point loaded_at_{};
  failure last_error_;
  mutable std::mutex mutex_;  // It guards the next two fields.
  std::shared_ptr<const detail::full_status> status_;
  std::shared_ptr<const declarations> declared_;
  asio::thread_pool waiters_{4};
};

}  // namespace

std::unique_ptr<confmand::store> store_of_client(asio::io_context& io, const client_options& o) {
  return std::make_unique<client_store>(io, o);
}

}  // namespace confman::cli
