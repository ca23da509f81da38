#include "cluster/cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <mutex>

#include "cluster/connection.hpp"
#include "cluster/surveys.hpp"
#include "confman/client.hpp"
#include "confman/detail/client/command_line.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/timeline_label.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "exit_code.hpp"
#include "files/layout_records.hpp"
#include "hosts/spaces.hpp"
#include "keys/entries.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

template <class WatchOptions>
bool hides_records(const WatchOptions& what) {
  const auto names_records = [](const std::string& name) { return is_hidden(name, "/"); };
  return std::ranges::none_of(what.prefixes, names_records) && std::ranges::none_of(what.keys, names_records);
}

std::vector<key_change> shown_changes(const std::vector<change>& all, bool hides) {
  std::vector<key_change> changes = changes_of(all);
  if (hides) std::erase_if(changes, [](const key_change& c) { return is_hidden(c.key, "/"); });
  return changes;
}

// Passes a handler to start(), and calls go_on() until that handler has run.
template <class Result, class Start>
Result interruptibly(client& through, const Start& start, const std::function<void()>& go_on) {
  const auto answer = std::make_shared<std::promise<std::pair<std::error_code, Result>>>();
  auto answered = answer->get_future();
  start([answer](std::error_code code, Result got) { answer->set_value({code, std::move(got)}); });
  while (answered.wait_for(20ms) != std::future_status::ready) go_on();
  std::pair<std::error_code, Result> outcome = answered.get();
  const std::error_code code = outcome.first;
  if (!code) return std::move(outcome.second);
  const failure why = through.last_failure();
  throw command_error(why.code == code ? why : failure(code, code.message()));
}

// Other members don't forward these requests, which matters behind a port-forward.
void require_leaders_success(failure why) {
  if (why.code == errc::unreachable || why.code == errc::not_leader || why.code == errc::no_leader)
    why.what +=
        ". Only the leader accepts this request: check that the cluster has one, and that --address reaches "
        "it";
  require_success(why);
}

// Returns read(). The library tells its caller to wait until the member has caught up, but a member that has
// answered a linearizable read has: nobody has written that revision.
template <class Read>
auto at_revision(client& through, std::uint64_t revision, const Read& read) {
  try {
    return read();
  } catch (const failure_exception& error) {
    if (error.code() != errc::revision_in_future) throw;
    const result<member_status> now = through.status();
    if (!now || now->node.applied.value() >= revision) throw;
    throw command_error(exit_code::no, fmt::format("there is no revision {}: the newest is {}", revision,
                                                   now->node.applied.value()));
  }
}

// A watch would silently skip all changes up to a revision in the future. `now` has the watched partitions.
void require_past_position(const version_vector& after, const version_vector& now, std::uint32_t partitions) {
  for (const auto& [partition, revision] : after.entries())
    if (const std::uint64_t newest = now.changes_of(partition);
        partition >= partitions || (newest != 0 && revision > newest))
      throw command_error(
          exit_code::no,
          fmt::format("this cluster has never had revision {} in partition {}: run `confman ls "
                      "--json`, and start a new watch with its `position` as --after",
                      revision, partition));
}

}  // namespace

// The client's thread stores here what becomes of the announced key.
struct announcement_box {
  void take(const detail::announcement_news& news) {
    using step = detail::announcement_news::step;
    const std::lock_guard lock(mutex);
    if (news.what == step::stored && known.first_revision == 0) known.first_revision = news.revision;
    if (news.what == step::stored || news.what == step::occupied || news.what == step::erased)
      known.exists = news.what == step::stored;
    known.withdrawn = news.what == step::withdrawn;
    known.occupied = news.what == step::occupied;
    known.delay = news.what == step::delayed ? news.why : failure();
    known.refusal = news.what == step::refused ? news.why : failure();
  }

  std::mutex mutex;
  announced_key known;
  std::atomic<bool> tells_problems{false};
};

struct cluster::state {
  state(const invocation& asked, const std::function<void()>& on_unserved)
      : line(asked),
        options(options_of(asked, on_unserved)),
        revision(asked.number("revision")),
        stale(asked.has("stale")),
        freshness(stale ? local : linearizable),
        through(options) {
    detail::command_line::skip_checks(through, skipped_checks_of(asked));
  }

  // The first member that answers says what kind of cluster this is.
  const detail::full_status& kind() {
    if (first_status) return *first_status;
    auto [error, told] = detail::command_line::status(through, {}, {});
    require_success(error);
    return first_status.emplace(std::move(told));
  }
  // A host that is starting does not know the number of partitions, but it does once it has served a key.
  std::uint32_t partitions() {
    if (kind().partitions == 0) first_status.reset();
    return std::max(kind().partitions, 1u);
  }

  const invocation line;
  const std::shared_ptr<announcement_box> announced = std::make_shared<announcement_box>();
  const client_options options;
  const std::optional<std::uint64_t> revision;
  const bool stale;
  const consistency freshness;
  client through;
  client_watch watch;
  client_lock lock;
  std::optional<detail::full_status> first_status;
  std::optional<client> other_space;
  std::map<std::string, result<control::answer>> early_answers;  // The keys are the encoded requests.
};

control::skipped_checks skipped_checks_of(const invocation& asked) {
  using control::skipped_checks;
  if (!asked.command || !asked.command->writes) return skipped_checks::none;
  if (asked.has("force")) return skipped_checks::all;
  const bool unstaged = asked.has("now") || asked.has("stages") || asked.is("rollback");
  return unstaged ? skipped_checks::staging : skipped_checks::none;
}

cluster::cluster(const invocation& asked, const std::function<void()>& on_unserved)
    : state_(std::make_unique<state>(asked, on_unserved)) {}
cluster::~cluster() = default;

void cluster::close() {
  detail::command_line::close(state_->through);
}

bool cluster::is_partitioned() {
  return state_->kind().partitioned;
}

bool cluster::on_partitions() {
  if (state_->options.config_space) return false;
  if (is_partitioned()) return refuse_config_flags(state_->line), true;
  if (state_->line.has("space"))
    wrong_usage("this cluster is not partitioned: leave out --space partitioned, and unset CONFMAN_SPACE");
  return false;
}

std::optional<std::uint32_t> cluster::partition_of(std::string_view key) {
  if (!on_partitions()) return std::nullopt;
  return detail::partition_of(key, state_->partitions());
}

bool cluster::other_space_has(const std::string& name) {
  client_options o = state_->options;
  o.config_space = !o.config_space;
  o.request_timeout = std::min<std::chrono::milliseconds>(o.request_timeout, 3s);  // It is only a hint.
  o.connect_timeout = std::min(o.connect_timeout, o.request_timeout);
  client& other = state_->other_space ? *state_->other_space : state_->other_space.emplace(std::move(o));
  failure ignored;
  if (!name.ends_with('/')) return other.get(name, local, ignored).has_value();
  const list_options first{.prefix = name, .limit = 1, .keys_only = true, .freshness = local};
  return !other.list(first, ignored).entries.empty();
}

// A wiped member answers a stale read too, and its answer must not pass for an empty map.
void cluster::require_data(std::uint64_t revision) {
  if (revision != 0 || !state_->stale || on_partitions()) return;
  throw command_error(exit_code::not_done,
                      "the member that answered has no data yet. Choose another member with --address, or "
                      "print the values that a machine has saved with `confman export --state DIRECTORY`");
}

std::optional<item> cluster::get(const std::string& key) {
  if (!on_partitions() && state_->revision) return get_at(key, *state_->revision);
  std::optional<item> found = item_of(state_->through.get(key, state_->freshness));
  if (found) found->written.partition = partition_of(key);
  if (!found) require_data(state_->through.seen().index.value());
  return found;
}

std::optional<item> cluster::get_at(const std::string& key, std::uint64_t revision) {
  return item_of(
      at_revision(state_->through, revision, [&] { return state_->through.get_at(key, revision); }));
}

key_list cluster::list(const list_request& what) {
  key_list all;
  const bool partitioned = on_partitions();
  const std::optional<std::uint64_t> at = what.revision ? what.revision : state_->revision;
  const list_options how{.prefix = what.prefix,
                         .limit = what.limit,
                         .keys_only = !what.values,
                         .one_level = what.one_level,
                         .revision = at,
                         .freshness = state_->freshness};
  version_vector versions;
  const auto take = [&](const listing& page, const version_vector& read_at) {
    versions = read_at;
    if (what.progress && !all.items.empty()) what.progress(all.items.size());
    all.revision = page.at.index.value();
    for (std::size_t i = 0; i < page.entries.size(); ++i) {
      all.items.push_back(item_of(page.entries[i]));
      if (i < page.value_bytes.size()) all.items.back().size = page.value_bytes[i];
    }
    for (const std::string& name : page.directories) all.items.push_back({.key = name, .directory = true});
    return true;
  };
  const auto read = [&] {
    if (failure error = detail::command_line::list_pages(state_->through, how, take))
      throw failure_exception(std::move(error));
  };
  if (at && !state_->stale)
    at_revision(state_->through, *at, read);
  else
    read();
  require_data(all.revision);
  std::erase_if(all.items, [&](const item& one) { return is_hidden(one.key, what.prefix); });
  if (partitioned) {
    all.position = {std::move(versions), partitioned_client(state_->through).timeline()};
    for (item& one : all.items)
      if (!one.directory) one.written.partition = partition_of(one.key);
  }
  if (what.one_level)
    std::sort(all.items.begin(), all.items.end(), [](const item& a, const item& b) { return a.key < b.key; });
  return all;
}

bool cluster::has_keys_below(const std::string& directory) {
  failure ignored;
  const list_options first{.prefix = directory, .limit = 1, .keys_only = true, .freshness = local};
  return !state_->through.list(first, ignored).entries.empty();
}

std::vector<key_change> cluster::history(const std::string& key) {
  return changes_of(value_of(state_->through.history(key)));
}

std::vector<key_change> cluster::diff(const std::string& what, std::uint64_t from, std::uint64_t to) {
  std::vector<key_change> all;
  client& c = state_->through;
  const auto read_directory = [&] {
    auto found = c.diff(from, to, what);
    if (!found) throw failure_exception(found.error());
    return *std::move(found);
  };
  if (what.ends_with('/')) {
    for (const difference& d : at_revision(c, std::max(from, to), read_directory))
      if (!is_hidden(d.key(), what)) all.push_back(change_of(d));
    return all;
  }
  // As a prefix the key would name its neighbours, too, which the client's role may not allow.
  const auto at = [&](std::uint64_t revision) {
    return at_revision(c, revision, [&] { return c.get_at(what, revision); }).value_or(map_entry());
  };
  const difference d{at(from), at(to)};
  const auto revision_of = [](const map_entry& e) { return e ? e.modify_revision() : 0; };
  if (revision_of(d.before) != revision_of(d.after)) all.push_back(change_of(d));
  return all;
}

std::vector<transaction> cluster::revert(const std::string& what, std::uint64_t to) {
  std::vector<transaction> pages;
  for (std::string last;;) {
    auto page = detail::command_line::revert_page(state_->through, what, to, last);
    require_success(page.error);
    const std::string items = page.value.encoded(), previous = last;
    detail::transaction_reader reader(items);
    for (detail::transaction_item one; reader.next(one);) last = one.key;
    if (last <= previous) return pages;
    pages.push_back(std::move(page.value));
  }
}

bool cluster::is_upgraded() {
  return state_->kind().metrics.format >= detail::system_keys_format;
}

bool cluster::holds_now(const std::function<bool()>& holds) {
  if (holds()) return true;
  forget_early_answers();
  // Every role may send this request, and it begins with a linearizable read. Release 0.2.0 refuses it.
  // The second waits while a new cluster raises its format and stores the member's catalog.
  if (ask(control::list_rollouts{})) (void)ask(control::list_catalogs{});
  state_->first_status.reset();
  return holds();
}

result<control::answer> cluster::ask_any(const control::request& request, bool needs_leader) {
  if (!state_->early_answers.empty())
    if (auto early = state_->early_answers.extract(control::encode(request)))
      return std::move(early.mapped());
  return detail::command_line::ask_any(state_->through, request, needs_leader && !state_->stale);
}

void cluster::forget_early_answers() {
  state_->early_answers.clear();
}

void cluster::ask_before_write(const std::vector<control::request>& requests) {
  const auto [error, serving] = detail::command_line::prepare_write(state_->through);
  require_success(error);
  // The command may not need these answers, and must then not wait for a leader that it does not need.
  if (!serving.leader || !serving.ready || (serving.partitioned && !state_->options.config_space)) return;
  std::vector<result<control::answer>> answers =
      detail::command_line::ask_all(state_->through, requests, [this] { return is_upgraded(); });
  for (std::size_t i = 0; i < answers.size(); ++i)
    if (answers[i].error().code != errc::format_unsupported)  // The upgrade may have preceded the status.
      state_->early_answers.insert_or_assign(control::encode(requests[i]), std::move(answers[i]));
}

bool cluster::sees_everything() {
  return value_of(state_->through.status()).state_hash != 0;
}

std::uint64_t cluster::oldest_revision() {
  return value_of(state_->through.oldest_revision());
}

std::string cluster::certified_actor() const {
  const tls_identity own = state_->options.tls ? state_->options.tls->self() : tls_identity();
  if (own.may_be_member()) return {};
  return own.name.empty() ? own.role : own.role + '/' + own.name;
}

std::uint64_t cluster::revision(const std::string& key) {
  (void)state_->through.get(key);
  return state_->through.seen().index.value();
}

written cluster::write(const std::string& key, const std::optional<std::string>& value,
                       std::optional<std::uint64_t> if_revision) {
  client& c = state_->through;
  failure error;
  const write_result done = !if_revision ? (value ? c.put(key, *value, error) : c.erase(key, error))
                            : value      ? c.compare_exchange(key, *if_revision, *value, error)
                                         : c.compare_erase(key, *if_revision, error);
  return {error, done.revision, done.existed};
}

committed cluster::commit(const transaction& t, failure& error) {
  if (!on_partitions()) return {state_->through.commit(t, error)};
  const partitioned_commit_result done = partitioned_client(state_->through).commit(t, error);
  committed made{static_cast<const commit_result&>(done), done.partition};
  if (done.versions.entries().size() > 1) made.revision = 0, made.partition.reset();
  return made;
}

resume_point cluster::watch(watch_options what, watch_listener listener) {
  const timeline_id given = what.timeline;
  what.every_change = true;  // a script could not tell a difference from the changes themselves
  const bool hides = hides_records(what);
  state_->watch = state_->through.watch(
      std::move(what), [listener = std::move(listener), hides](const watch_batch& batch) {
        listener.on_changes(shown_changes(batch.changes, hides), batch.timeline);
        if (batch.error) listener.on_end(batch.error);
      });
  const std::uint64_t after = value_of(state_->watch.wait_until_begun());
  if (given) return {after, given};
  // If the timeline has changed meanwhile, the watch fails.
  const auto [error, told] = detail::command_line::status(state_->through, {}, {});
  return {after, error ? timeline_id() : detail::timeline_label(told.timeline)};
}

partition_position cluster::watch(partitioned_watch_options what, watch_listener listener) {
  const partitioned_client keys(state_->through);
  version_vector now;
  if (!what.after || !what.timeline) {  // These reads find the current position and the timeline.
    for (const std::string& prefix : what.prefixes) now.merge(keys.list(prefix, {.limit = 1}).versions);
    if (!what.keys.empty()) now.merge(keys.get_many(what.keys).versions);
    what.timeline = keys.timeline();
    if (what.after) require_past_position(*what.after, now, state_->partitions());
  }
  partition_position after{what.after.value_or(now), what.timeline};
  what.after = after.versions;
  const bool hides = hides_records(what);
  state_->watch =
      keys.watch(std::move(what), [listener = std::move(listener), hides](const partitioned_batch& batch) {
        if (batch.error) return listener.on_end(batch.error);
        partition_changes shown{batch.partition,
                                shown_changes(batch.changes, hides),
                                {batch.through, batch.timeline},
                                batch.anew,
                                batch.from_snapshot};
        for (key_change& c : shown.changes) c.made.partition = batch.partition;
        listener.on_partition(shown);
      });
  (void)value_of(state_->watch.wait_until_begun());
  return after;
}

granted_lock cluster::lock(const std::string& key, const std::string& who,
                           std::optional<std::chrono::milliseconds> wait,
                           std::chrono::milliseconds time_to_live, const std::function<void()>& go_on) {
  client& c = state_->through;
  const lock_options how{.time_to_live = time_to_live, .wait = wait, .who = who};
  state_->lock = interruptibly<client_lock>(
      c, [&](auto done) { c.async_lock(key, how, std::move(done)); }, go_on);
  return {state_->lock.fence(), std::string(state_->lock.key()), state_->lock.revision()};
}

bool cluster::lock_is_held(std::chrono::milliseconds margin) const {
  return state_->lock.still_held(margin);
}

failure cluster::unlock() {
  return state_->lock.release_and_wait();
}

std::optional<item> cluster::holder(const std::string& key) {
  return item_of(state_->through.holder(key));
}

std::optional<item> cluster::get(const std::string& key, const std::function<void()>& go_on) {
  client& c = state_->through;
  return item_of(interruptibly<std::optional<map_entry>>(
      c, [&](auto done) { c.async_get(key, std::move(done)); }, go_on));
}

void cluster::announce(const std::string& key, const std::string& value,
                       std::chrono::milliseconds time_to_live) {
  detail::command_line::follow_announcements(
      state_->through,
      [box = state_->announced](const std::string&, const detail::announcement_news& news) {
        box->take(news);
      },
      [box = state_->announced](const failure& problem) {
        if (box->tells_problems) tell("confman: " + problem.what);
      });
  require_success(state_->through.announce(key, value, time_to_live));
}

void cluster::withdraw(const std::string& key) {
  state_->through.withdraw(key);
}

void cluster::tell_problems() {
  state_->announced->tells_problems = true;
}

announced_key cluster::announcement() const {
  const std::lock_guard lock(state_->announced->mutex);
  return state_->announced->known;
}

std::vector<leased_key> cluster::leases(const std::string& prefix) {
  std::vector<leased_key> keys;
  for (const lease_info& one : value_of(state_->through.leases(prefix)))
    keys.push_back({item_of(one.entry), one.entry.owner(), one.fence, one.time_to_live, one.revoked});
  return in_queue_order(std::move(keys));
}

failure cluster::revoke(const std::string& lock, std::uint64_t fence) {
  return state_->through.revoke(lock, fence);
}

node_status cluster::overview() {
  node_status any = value_of(state_->through.status()).node;
  // This member may be cut off, or removed, while the others have a leader.
  if (!any.leader) return ask_members().best().node;
  if (any.leader == any.id) return any;
  const result<member_status> leader = state_->through.status(any.leader);
  return leader ? leader->node : any;
}

node_id cluster::node_at(const std::string& address) {
  const result<member_status> there = state_->through.status(address);
  return there ? there->node.id : node_id();
}

survey cluster::ask_members() {
  return survey_members(state_->through, state_->options);
}

survey cluster::ask_all() {
  return survey_in_depth(state_->through, state_->options);
}

member_report cluster::ask_one(const std::string& address) {
  return report_of(state_->through, address);
}

result<host_recovery_report> cluster::change_hosts(const detail::shard_change& change) {
  auto [error, report] = detail::command_line::change_hosts(state_->through, change);
  if (error) return std::move(error);
  return std::move(report);
}

std::uint64_t cluster::authority_id() const {
  return state_->options.tls ? state_->options.tls->authority_id() : 0;
}

void cluster::change_members(const member_change& change, bool force) {
  require_leaders_success(force ? state_->through.change_members({change}, forced)
                                : state_->through.change_members({change}));
}

void cluster::transfer_leadership(std::uint64_t to) {
  require_leaders_success(state_->through.transfer_leadership(to));
}

void cluster::backup(const std::string& path,
                     const std::function<void(std::uint64_t, std::uint64_t)>& progress,
                     const std::function<void()>& go_on) {
  std::promise<void> begun;
  const std::future<void> has_begun = begun.get_future();
  std::future<failure> done = std::async(std::launch::async, [&, &through = state_->through] {
    begun.set_value();
    return through.backup(path, progress);
  });
  has_begun.wait();
  try {
    while (done.wait_for(100ms) != std::future_status::ready) go_on();
  } catch (...) {
    state_.reset();  // the client's end ends the call, which removes its unfinished file
    throw;
  }
  require_success(done.get());
}

}  // namespace confman::cli
