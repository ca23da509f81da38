#include "cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <thread>

#include "confman/client.hpp"
#include "confman/detail/client/command_line.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/timeline_label.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/transport/address.hpp"
#include "entries.hpp"
#include "exit_code.hpp"
#include "layout_records.hpp"
#include "terminal.hpp"
#include "text.hpp"
#include "views.hpp"
#include "wording.hpp"
#if defined(CONFMAN_CLI_TLS)
#include "confman/tls.hpp"
#endif

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

std::shared_ptr<security> security_of(const invocation& asked) {
  if (!asked.has("ca") && !asked.has("cert") && !asked.has("key")) return nullptr;
#if defined(CONFMAN_CLI_TLS)
  if (!asked.has("ca") || !asked.has("cert"))
    wrong_usage(
        "TLS needs --ca and --cert. It also needs --key, unless the key is in the certificate's file");
  return value_of(load_tls({.certificate = asked.text("cert"),
                            .key = asked.text(asked.has("key") ? "key" : "cert"),
                            .authority = asked.text("ca")}));
#else
  wrong_usage(
      "this confman was built without TLS, so it can't use --ca, --cert and --key or the corresponding "
      "environment variables: build confman with -DCONFMAN_TLS=ON");
#endif
}

// Replaces each name that seems to stand for several members, such as a headless service, with its numeric
// addresses. A request to the name reaches only one of those members, and that one may hang.
std::set<std::string> each_host(const std::vector<std::string>& given, std::chrono::milliseconds limit) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  std::set<std::string> all(given.begin(), given.end());
  std::map<std::string, std::future<result<host_addresses>>> look_ups;
  for (const std::string& address : all) {
    const result<host_port> named = parse_address(address);
    if (!named || detail::numeric_address(named->host)) continue;
    std::packaged_task<result<host_addresses>()> task(
        [host = named->host] { return detail::look_up_host(host); });
    look_ups.emplace(address, task.get_future());
    std::thread(std::move(task)).detach();  // A look-up can't be cancelled.
  }
  for (auto& [address, look_up] : look_ups) {
    if (look_up.wait_until(deadline) != std::future_status::ready) continue;
    const result<host_addresses> found = look_up.get();
    // One address of each family is one machine, such as localhost.
    if (!found || found->size() < 2 ||
        (found->size() == 2 && found->front().is_v4() != found->back().is_v4()))
      continue;
    all.erase(address);
    const std::string port = address.substr(address.rfind(':'));
    for (const asio::ip::address& ip : *found)
      all.insert((ip.is_v4() ? ip.to_string() : '[' + ip.to_string() + ']') + port);
  }
  return all;
}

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

client_options options_of(const invocation& asked) {
  client_options o;
  o.addresses = asked.addresses();
  o.wait_for_cluster = asked.waits_for_cluster;
  o.cluster = asked.text("cluster");
  o.tls = security_of(asked);
  o.request_timeout = asked.time("timeout").value_or(o.request_timeout);
  if (o.request_timeout < 10ms || o.request_timeout > 1h)
    wrong_usage("--timeout must be between 10ms and 1h");
  o.connect_timeout = std::min(o.connect_timeout, o.request_timeout);
  o.session_time_to_live = std::max(o.session_time_to_live, 2 * o.request_timeout);
  // Without these lines a watch looks the same during an outage as while nothing changes.
  if (asked.is("watch"))
    o.on_log = [](const event& e) {
      if (e.kind == event_kind::lag) tell("confman: " + e.what);
    };
  require_success(validate(o));
  return o;
}

std::vector<member_report> ask_each(client& through, const std::set<std::string>& addresses,
                                    std::optional<std::uint64_t> hash_at = {}) {
  std::vector<std::future<member_report>> waiting;
  for (const std::string& address : addresses)
    waiting.push_back(std::async(std::launch::async, [&through, address, hash_at]() -> member_report {
      const auto [error, s] = detail::command_line::status(through, address, hash_at);
      if (error) return {address, failure(error.code, in_terms_of_flags(error.what))};
      member_report r{address, {}, s.node, s.cluster, s.build, s.state_hash, s.hash_revision, s.metrics};
      r.hides_hash = s.state_hash == 0 && s.keys != 0;
      r.plain_beyond_loopback = s.plain_beyond_loopback;
      r.timeline = s.timeline;
      r.client_leases = s.client_leases;
      r.renewed_here = s.renewed_here;
      r.certificate_issued = std::chrono::seconds(s.certificate_issued);
      r.authority_issued = std::chrono::seconds(s.authority_issued);
      r.authority_id = s.authority_id;
      r.holders_on_other_authority = s.holders_on_other_authority;
      return r;
    }));
  std::vector<member_report> reports;
  for (auto& one : waiting) reports.push_back(one.get());
  return reports;
}

// Throws unless at least one of the addresses answers.
survey first_answers(client& through, const client_options& o) {
  const auto deadline = std::chrono::steady_clock::now() + (o.wait_for_cluster ? o.request_timeout : 0ms);
  for (;; std::this_thread::sleep_for(100ms)) {
    survey all{ask_each(through, each_host(o.addresses, o.connect_timeout))};
    if (!all.best().silent) return all;
    for (const member_report& r : all.reports)
      if (exit_code_of(r.silent.code) != exit_code::not_done) throw command_error(r.silent);
    if (std::chrono::steady_clock::now() < deadline) continue;
    failure why(errc::unreachable, "no member answers");  // the constructor would escape the line ends
    for (const member_report& r : all.reports) why.what += "\n  " + r.silent.what;
    throw command_error(why);
  }
}

// While a member that hangs was waited for, the others may have noticed it, or have elected another leader.
void refresh(client& through, survey& all) {
  std::set<std::string> addresses;
  for (const member_report& r : all.reports)
    if (!r.silent) addresses.insert(r.address);
  for (const member_report& again : ask_each(through, addresses))
    for (member_report& r : all.reports)
      if (r.address == again.address && !again.silent) r = again;
}

// Hashes that differ say something only if they are of one revision. Members with a history can tell an
// earlier one; the others may be at the same revision a moment later.
void align_hashes(client& through, survey& all) {
  for (int round = 0; round < 4; ++round) {
    std::set<std::string> addresses;
    std::set<std::uint64_t> hashes, revisions;
    for (const member_report* r : all.holders())
      addresses.insert(r->address), hashes.insert(r->state_hash), revisions.insert(r->hash_revision);
    if (hashes.size() <= 1 || revisions.size() == 1) return;
    const auto hash_at = round == 0 ? std::optional(*revisions.begin()) : std::nullopt;
    for (const member_report& again : ask_each(through, addresses, hash_at))
      for (member_report& r : all.reports)
        if (r.address == again.address && !again.silent)
          r.state_hash = again.state_hash, r.hash_revision = again.hash_revision;
  }
}

// A member counts its syncs from its start, so a disk that was slow once would stay a problem. If one looks
// slow, the members are asked again, and those that are well now keep only the syncs in between.
void forget_past_slowness(client& through, survey& all) {
  const std::vector<finding> found = examine(all);
  const auto slow = [](const finding& f) { return f.check == "disk" && f.is == finding::result::problem; };
  if (std::none_of(found.begin(), found.end(), slow)) return;
  std::this_thread::sleep_for(1s);
  std::set<std::string> addresses;
  for (const member_report& r : all.reports)
    if (!r.silent) addresses.insert(r.address);
  for (const member_report& again : ask_each(through, addresses)) {
    for (member_report& r : all.reports) {
      if (r.address != again.address || again.silent) continue;
      histogram& before = r.figures.disk_sync_duration;
      histogram since = again.figures.disk_sync_duration;
      for (std::size_t i = 0; i < since.buckets.size(); ++i)
        since.buckets[i] -= std::min(since.buckets[i], before.buckets[i]);
      // Without a sync the disk is idle or stalled, and only the member knows which.
      if (since.count() == 0 ? !again.figures.disk_is_slow : since.quantile(0.99) <= 100ms) before = since;
    }
  }
}

// A member of 0.2.0 doesn't say where it listens. The address at which it has answered, and its address in
// the cluster, are what can be known.
bool seems_beyond_loopback(const member_report& r) {
  const auto beyond = [](const asio::ip::address& ip) { return !detail::unmapped(ip).is_loopback(); };
  if (const result<host_port> reached = parse_address(r.address))
    if (const result<host_addresses> found = detail::look_up_host(reached->host))
      if (std::any_of(found->begin(), found->end(), beyond)) return true;
  const member* const self = r.node.members.find_member(r.node.id);
  const result<host_port> own = parse_address(self ? self->address : r.address);
  if (!own || !self || self->address == r.address) return false;
  // This name isn't looked up: it may be known in the cluster's network alone.
  const std::optional<asio::ip::address> ip = detail::numeric_address(own->host);
  return ip ? beyond(*ip) : own->host != "localhost";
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
  if (why.code == errc::unreachable || why.what.find("ask the leader") != std::string::npos)
    why.what += ". Only the leader accepts this request: include an address that reaches it in --address";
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

}  // namespace

struct cluster::state {
  explicit state(const invocation& asked)
      : options(options_of(asked)),
        revision(asked.number("revision")),
        stale(asked.has("stale")),
        uses_tls(asked.has("ca")),
        freshness(stale ? local : linearizable),
        through(options) {
    detail::command_line::skip_checks(through, skipped_checks_of(asked));
  }

  const std::shared_ptr<announcement_box> announced = std::make_shared<announcement_box>();
  const client_options options;
  const std::optional<std::uint64_t> revision;
  const bool stale;
  const bool uses_tls;
  const consistency freshness;
  client through;
  client_watch watch;
  client_lock lock;
  std::optional<bool> upgraded;
};

control::skipped_checks skipped_checks_of(const invocation& asked) {
  using control::skipped_checks;
  if (!asked.command || !asked.command->writes) return skipped_checks::none;
  if (asked.has("force")) return skipped_checks::all;
  const bool unstaged = asked.has("now") || asked.has("stages") || asked.is("rollback");
  return unstaged ? skipped_checks::staging : skipped_checks::none;
}

cluster::cluster(const invocation& asked) : state_(std::make_unique<state>(asked)) {}
cluster::~cluster() = default;

std::optional<item> cluster::get(const std::string& key) {
  return state_->revision ? get_at(key, *state_->revision)
                          : item_of(state_->through.get(key, state_->freshness));
}

std::optional<item> cluster::get_at(const std::string& key, std::uint64_t revision) {
  return item_of(
      at_revision(state_->through, revision, [&] { return state_->through.get_at(key, revision); }));
}

key_list cluster::list(const list_request& what) {
  key_list all;
  const std::optional<std::uint64_t> at = what.revision ? what.revision : state_->revision;
  const list_options how{.prefix = what.prefix,
                         .limit = what.limit,
                         .keys_only = !what.values,
                         .one_level = what.one_level,
                         .revision = at,
                         .freshness = state_->freshness};
  const auto take = [&](const listing& page) {
    if (what.progress && !all.items.empty()) what.progress(all.items.size());
    all.revision = page.at.index.value();
    for (std::size_t i = 0; i < page.entries.size(); ++i) {
      all.items.push_back(item_of(page.entries[i]));
      if (i < page.value_bytes.size()) all.items.back().size = page.value_bytes[i];
    }
    for (const std::string& name : page.directories) all.items.push_back({.key = name, .directory = true});
    return true;
  };
  const auto read = [&] { state_->through.list_pages(how, take); };
  if (at && !state_->stale)
    at_revision(state_->through, *at, read);
  else
    read();
  std::erase_if(all.items, [&](const item& one) { return is_hidden(one.key, what.prefix); });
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

transaction cluster::revert(const std::string& what, std::uint64_t to) {
  return value_of(state_->through.revert(what, to));
}

bool cluster::is_upgraded() {
  if (const std::optional<bool> known = state_->upgraded) return *known;
  const result<member_status> now = state_->through.status();
  // The user has not asked for the status.
  if (constexpr std::string_view call = "status: "; now.error().what.starts_with(call))
    throw command_error(failure(now.error().code, now.error().what.substr(call.size())));
  return state_->upgraded.emplace(value_of(now).metrics.format >= detail::system_keys_format);
}

result<control::answer> cluster::ask_any(const control::request& request) {
  return detail::command_line::ask_any(state_->through, request);
}

bool cluster::sees_everything() {
  return value_of(state_->through.status()).state_hash != 0;
}

std::uint64_t cluster::oldest_revision() {
  return value_of(state_->through.oldest_revision());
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

commit_result cluster::commit(const transaction& t, failure& error) {
  return state_->through.commit(t, error);
}

resume_point cluster::watch(watch_options what, watch_listener listener) {
  const timeline_id given = what.timeline;
  what.every_change = true;  // a script could not tell a difference from the changes themselves
  const auto names_records = [](const std::string& name) { return name.starts_with(layout_root); };
  const bool hides =
      std::ranges::none_of(what.prefixes, names_records) && std::ranges::none_of(what.keys, names_records);
  state_->watch = state_->through.watch(
      std::move(what), [listener = std::move(listener), hides](const watch_batch& batch) {
        std::vector<key_change> changes = changes_of(batch.changes);
        if (hides) std::erase_if(changes, [](const key_change& c) { return is_hidden(c.key, "/"); });
        listener.on_changes(changes, batch.timeline);
        if (batch.error) listener.on_end(batch.error);
      });
  const std::uint64_t after = value_of(state_->watch.wait_until_begun());
  if (given) return {after, given};
  // If the timeline has changed meanwhile, the watch fails.
  const auto [error, told] = detail::command_line::status(state_->through, {}, {});
  return {after, error ? timeline_id() : detail::timeline_label(told.timeline)};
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
  const node_status any = value_of(state_->through.status()).node;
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
  const auto began = std::chrono::steady_clock::now();
  survey all = first_answers(state_->through, state_->options);
  // The first answers name the members; theirs may know of newer ones.
  for (int round = 0; round < 2; ++round) {
    std::set<std::string> next;
    for (const node_id id : all.members().ids())
      if (!all.answer_of(id)) next.insert(all.members().find_member(id)->address);
    for (const member_report& r : all.reports) next.erase(r.address);
    for (member_report& r : ask_each(state_->through, next)) all.reports.push_back(std::move(r));
  }
  if (std::chrono::steady_clock::now() - began > 500ms) refresh(state_->through, all);
  return all;
}

survey cluster::ask_all() {
  survey all = ask_members();
  for (member_report& r : all.reports)
    if (!r.silent && !r.plain_beyond_loopback)
      r.plain_beyond_loopback = !state_->uses_tls && seems_beyond_loopback(r);
  align_hashes(state_->through, all);
  all.now =
      std::chrono::duration_cast<std::chrono::seconds>(std::chrono::system_clock::now().time_since_epoch());
  forget_past_slowness(state_->through, all);
  return all;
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
