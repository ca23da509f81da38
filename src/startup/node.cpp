#include "confman/node.hpp"

#include <algorithm>
#include <atomic>
#include <exception>
#include <filesystem>
#include <limits>
#include <new>
#include <optional>
#include <system_error>
#include <thread>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/base/throw_if_failed.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/inherited.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/transport/free_port.hpp"
#include "confman/detail/transport/own_addresses.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/local_cluster.hpp"
#include "confman/reader.hpp"
#include "confman/transport/host_addresses.hpp"
#include "development_place.hpp"
#include "fork_warning.hpp"
#include "member_manager.hpp"
#include "stop_signal.hpp"

namespace confman {

namespace {

using detail::readers::saved_state;
using detail::startup::open_choices;
using detail::startup::start_record;
using std::chrono::milliseconds;

// A member refuses a new directory that holds other files. A reader's state is only a cache, so a reader that
// has become a member drops it. The lock protects a reader that is still running.
void drop_reader_state(const std::string& directory) {
  const std::string state = directory + '/' + std::string(detail::readers::state_file_name);
  native_file_system files;
  for (const std::string& path : {state + ".new", state}) {
    std::error_code unknown;
    if (!std::filesystem::exists(*detail::to_path(path), unknown)) continue;
    const auto lock = files.lock(directory + '/' + detail::log_format::lock_name);
    detail::throw_if_failed(lock ? files.remove(path) : lock.error());
  }
}

// Gives a development member its address. For port 0 it chooses one that is free now.
void listen_at(options& member, const std::string& listen) {
  result<host_port> place = parse_address(listen);
  if (!place)
    throw failure_exception({errc::bad_address, detail::worded("[[options.listen]]: ") + place.error().what});
  if (place->port == 0) place->port = *detail::find_free_port();
  member.listen = to_string(*place);
  if (const auto ip = detail::numeric_address(place->host); ip && ip->is_unspecified())
    place->host = "127.0.0.1";
  member.members = {{member.self, to_string(*place)}};
}

// Anyone who reaches such a port can read and change every key. Restricted clients do not prevent that,
// because any process can pose as a member.
failure check_port(const node_config& config) {
  const auto check = [&config](const auto& o, const std::string& listen) -> failure {
    if (!o.process.strict || o.tls || config.allow_open_port) return {};
    if (listen.empty() || detail::startup::is_loopback_address(listen)) return {};
    return {errc::bad_option,
            "any machine could read and change all keys at " + listen +
                ". Run `confman secret`, and give its output to all servers in CONFMAN_SECRET or "
                "CONFMAN_SECRET_FILE. To accept the risk, set CONFMAN_ALLOW_OPEN_PORT=1"};
  };
  if (config.kind == node_kind::none) return {};
  if (config.kind == node_kind::reader) return check(config.reader, config.reader.listen);
  const options& member = config.member;
  const auto own = member.members.find(member.self);
  return check(member, member.listen.empty() && own != member.members.end() ? own->second : member.listen);
}

}  // namespace

class node::running {
 public:
  // `inherited` is the parent's last state, in a forked child. A hidden node has no row in the fleet.
  running(node_config given, settings& attached, std::optional<saved_state> inherited, bool is_hidden = false)
      : kind(given.kind),
        is_hidden_(is_hidden),
        given_(std::move(given)),
        attached_(attached),
        fork_warning_(kind == node_kind::reader ? given_.reader.on_log : given_.member.on_log) {
    detail::throw_if_failed(check_port(given_));
    if (kind == node_kind::none) {
      stay_alone();
      return;
    }
    detail::release_in_children();
    // The process may change its working directory before it calls after_fork().
    for (std::string* const directory : {&given_.member.directory, &given_.reader.directory})
      if (!directory->empty()) *directory = detail::from_here(*directory);
    node_config config = given_;
    // The gate keeps the node's own events from running concurrently with the map's.
    auto& on_log = kind == node_kind::reader ? config.reader.on_log : config.member.on_log;
    on_log = log_ =
        detail::event_gate::guard(std::make_shared<detail::event_gate>(), {.on_log = on_log}).on_log;
    // This throws if the members could not guard the settings.
    if (process().strict && !process().program.empty())
      (void)attached_.catalog(process(), config.settings_prefix);
    if (kind == node_kind::development)
      develop(config);
    else if (kind == node_kind::reader)
      start_reader(config, std::move(inherited));
    else if (config.background_member && config.member.clients.enabled)
      start_in_background(config, std::move(inherited));
    else
      start_member(config);
    (void)lacks_a_value();
    if (given_.ready_timeout.count() > 0 && process().strict)
      detail::reader_access::settings_of(*map).await_start_test(std::chrono::seconds(2));
    detail::report_early_reads(attached_);
    detail::run_deferred(attached_);
  }
  running(const running&) = delete;
  running& operator=(const running&) = delete;
  ~running() {
    if (process_.forked_since()) {
      detail::keep_for_ever(std::move(alias_watch_));
      detail::keep_for_ever(std::move(late_member_));
      detail::keep_for_ever(std::move(manager_));
      if (place_) place_->release_name();
      detail::keep_for_ever(std::move(place_));
      return;
    }
    const bool by_exception = std::uncaught_exceptions() > exceptions_;
    detail::reader_access::settings_of(*map).leave(by_exception);
    // Neither a requested stop nor a short program of release 0.3.0 may look like a crash loop.
    if (counted_in_ && !by_exception && (!process().strict || detail::startup::has_got_stop_signal()))
      counted_in_->uncount_start();
    if (member_ && given_.member.snapshot_on_stop) {
      map->stop();
      (void)map->wait();  // A failure is in the log.
    }
  }

  [[nodiscard]] bool is_inherited() const noexcept { return process_.forked_since(); }

  [[nodiscard]] bool has_values() const {
    if (kind == node_kind::none) return true;
    return runs() && (link_ ? link_->ready() || link_->uses_stored_values : map->ready());
  }

  [[nodiscard]] bool ready() const {
    if (kind == node_kind::none) return true;
    if (!runs() || lacks_a_value()) return false;
    if (has_late_member_) return map->ready() && late_member_->ready();
    return link_ ? link_->may_proceed.load() : map->ready() || (as_reader && given_.ready_on_defaults);
  }

  [[nodiscard]] membership_status membership() const {
    if (kind == node_kind::none) return {};
    if (link_) return link_->membership();
    if (as_reader) return has_late_member_ ? late_member_->membership() : membership_status();
    if (failure why = map->last_failure()) return {member_state::suspended, std::move(why)};
    node_status now = map->status();
    if (!map->ready()) return {member_state::joining, std::move(now.problem)};
    return {now.members.is_voter(now.id)   ? member_state::voting
            : now.members.contains(now.id) ? member_state::learner
                                           : member_state::removed};
  }

  // Starts the node of a forked child, which takes over the settings.
  [[nodiscard]] std::unique_ptr<running> succeed() {
    fork_warning_.withdraw();
    if (place_) place_->release_name();
    detail::reader_access::settings_of(*map).detach_after_fork();
    node_config config = given_;
    config.background_member = true;  // The parent may still run the member.
    config.stored_timeout =
        std::min(config.stored_timeout.value_or(config.ready_timeout), milliseconds(1000));
    return std::make_unique<running>(std::move(config), attached_, last_state());
  }

  const node_kind kind;
  any_config_map* map = nullptr;

 private:
  [[nodiscard]] bool runs() const { return !is_inherited() && !map->last_failure(); }
  [[nodiscard]] const process_options& process() const noexcept {
    return kind == node_kind::reader ? given_.reader.process : given_.member.process;
  }
  // A secret has no last known good value, so a start would replace a refused one by the default. A refusal
  // in a running process must not end its readiness.
  [[nodiscard]] bool lacks_a_value() const {
    if (!process().strict || has_all_values_) return false;
    if (detail::reader_access::settings_of(*map).refused() != 0)
      for (const auto& [key, how] : attached_.explain())
        if (!how.refused.empty() && how.layer == setting_layer::initial) return true;
    has_all_values_ = has_values();
    return false;
  }
  [[nodiscard]] detail::reader_node& own_reader() const {
    return static_cast<detail::reader_node&>(*detail::reader_access::node_of(*map));
  }

  // A development cluster may have ended with the parent.
  [[nodiscard]] std::optional<saved_state> last_state() const {
    const map_snapshot now = map->snapshot();
    if (kind == node_kind::development || now.revision() == 0) return std::nullopt;
    detail::readers::state_builder built;
    const auto add = [&built](const record& r) {
      built.add(r);
      return true;
    };
    now.for_each_prefix("", add);
    detail::scan_system(now, detail::system_key(detail::key_tag::last_good, "/"), add);
    const bool reads = kind == node_kind::reader;
    return saved_state{{reads ? given_.reader.cluster : given_.member.cluster,
                        {},
                        detail::control_access::state(*map).timeline()},
                       reads ? given_.reader.prefix : "/",
                       built.finish(now.at())};
  }

  // A reader that is stopped before its start has no socket, and fails every call.
  void stay_alone() {
    fork_warning_.withdraw();
    reader_options never_dialed;
    never_dialed.addresses = {"127.0.0.1:" + std::to_string(detail::startup::default_port)};
    map = &as_reader.emplace(std::move(never_dialed)).as_map();
    map->stop();
  }

  // The mask reaches the callback thread before any callback of a setting does.
  void share_signals() const {
    if (given_.callback_signals)
      (void)detail::post_to_application(map->get_executor(),
                                        [mask = detail::signal_mask()] { mask.give_to_this_thread(); });
  }

  void start_reader(node_config& config, std::optional<saved_state> inherited) {
    reader_options& o = config.reader;
    // A reader uses its saved state only after start_timeout, which must therefore end within the wait.
    if (config.ready_timeout.count() > 0)
      o.start_timeout = std::min(o.start_timeout, config.ready_timeout - config.ready_timeout / 2);
    if (config.stored_timeout)
      o.start_timeout =
          std::clamp(*config.stored_timeout, milliseconds(1), std::max(o.start_timeout, milliseconds(1)));
    const auto directory = std::make_shared<detail::startup::machine_directory>(
        o.directory, false, o.prefix, o.max_state_bytes, std::move(inherited));
    if (config.open) directory->expect_members(detail::startup::sorted_addresses(config.open->list.entries));
    if (config.open && config.open->is_shared)
      warn(
          "the only entry of CONFMAN_MEMBERS leads to several machines, so this one runs no member: list "
          "each member under a name of its own",
          errc::bad_address);
    const auto start = [&] {
      map = &as_reader.emplace(o).as_map();
      own_reader().use_store(directory);
      run(*as_reader, config, config.ready_timeout);
    };
    try {
      start();
    } catch (const failure_exception& refused) {
      if (refused.code() != errc::address_in_use || o.listen.empty()) throw;
      warn("another process listens on " + o.listen + ", so this one reads without relaying", refused.code());
      o.listen = o.advertise = {};
      start();
    }
  }

  // The application already has its reader, so the member of an alias that appears later runs beside that.
  void watch_alias(const node_config& config) {
    const auto looked_up = [this, config](const detail::startup::own_place& place) {
      const bool may_start = place.is_listed && !has_late_member_ && !own_reader().stops();
      if (may_start && !is_served_by_another(place, config.member.directory)) {
        node_config late = config;
        open_choices open = *config.open;
        open.place = place;
        become_member(late, open);
        const failure refused = check_port(late);
        warn("the listed address " + place.address + " now leads to this machine, " +
                 (refused ? "but its member does not start: " + refused.what : "so its member starts"),
             refused.code);
        if (refused) return std::chrono::seconds(600);
        late.ready_timeout = {};
        late_member_ = std::make_unique<running>(std::move(late), late_settings_, std::nullopt, true);
        has_late_member_ = true;
        own_reader().also_stop(detail::reader_access::node_of(*late_member_->map));
      }
      return std::chrono::seconds(map->ready() || has_late_member_ ? 60 : 2);
    };
    alias_watch_ = std::make_unique<detail::startup::place_watch>(*config.open, looked_up);
  }

  void start_member(node_config& config) {
    detail::throw_if_failed(validate(config.member));
    drop_reader_state(config.member.directory);
    map = &member_.emplace(std::move(config.member));
    run(*member_, config, config.ready_timeout);
  }

  template <class Map>
  void run(Map& own, const node_config& config, milliseconds limit) {
    share_signals();
    detail::throw_if_failed(own.attach(attached_, config.settings_prefix));
    failure refused = own.start();
    if (kind == node_kind::member && refused.code == errc::address_in_use)
      refused.what += ". If this member is already running on this machine, set CONFMAN_KIND=reader";
    detail::throw_if_failed(refused);
    // The values may not exist until this machine has become a member.
    if (as_reader && config.open && config.open->needs_alias) watch_alias(config);
    if (member_ && config.stored_timeout && map->snapshot().revision() != 0)
      limit = std::min(limit, *config.stored_timeout);
    // A member's own timer for the stored values may be longer than the wait.
    if (limit.count() <= 0) return detail::control_access::take_stored_settings(*map);
    const failure late = own.wait_until_ready(limit);
    if (late.code != errc::timed_out) return detail::throw_if_failed(late);
    // A listed machine continues, because a new cluster needs all its members running at once.
    if (as_reader && !has_late_member_ && process().strict && !config.ready_on_defaults &&
        map->snapshot().revision() == 0)
      throw failure_exception(
          {late.code, late.what + ". A strict reader does not start without values: to let it run "
                                  "on its defaults, set CONFMAN_READY_ON_DEFAULTS=1"});
    detail::control_access::take_stored_settings(*map);
    warn(late.what + ". The program continues, and its settings keep their stored or default values for now",
         late.code);
  }

  void start_in_background(const node_config& config, std::optional<saved_state> inherited) {
    using verdict = detail::startup::membership_rules::start_verdict;
    const options& member = config.member;
    detail::throw_if_failed(validate(member));
    const open_choices open = config.open && kind == node_kind::member ? *config.open : open_choices();
    detail::startup::membership_options rules{
        {node_id(member.self), member.members, member.cluster, member.listen}, member.directory, open.list};
    rules.ready_timeout = std::clamp<milliseconds>(config.ready_timeout, {}, std::chrono::hours(24 * 365));
    rules.stored_timeout =
        std::clamp(config.stored_timeout.value_or(rules.ready_timeout), {}, rules.ready_timeout);
    rules.ready_on_defaults = config.ready_on_defaults;
    rules.is_development = kind == node_kind::development;
    // A worker's address may still belong to a worker that is ending.
    if (rules.is_development && place_->listen_address().empty()) rules.failure_timeout = {};

    const auto directory = std::make_shared<detail::startup::machine_directory>(
        member.directory, true, "/", std::numeric_limits<std::size_t>::max() / 4, std::move(inherited));
    options of_reader = member;
    if (!open.list.entries.empty()) {
      directory->expect_members(detail::startup::sorted_addresses(open.list.entries));
      if (!open.place.is_listed) of_reader.members = open.list.entries;
      if (!open.list.has_cluster) of_reader.cluster.clear();
    }
    if (is_hidden_) of_reader.process = {};
    map = &linked_.emplace(of_reader, directory);
    link_ = linked_->link().get();
    share_signals();
    detail::throw_if_failed(map->attach(attached_, config.settings_prefix));
    const bool counts_starts = kind == node_kind::member && !is_hidden_;
    const start_record starts = counts_starts ? directory->count_start() : start_record();
    const bool pauses = starts.short_runs >= start_record::max_short_runs;
    if (pauses) {
      detail::reader_access::settings_of(*map).pause();
      rules.stored_timeout = rules.ready_timeout;  // The stored values may lack the fatal one.
    }
    if (counts_starts) counted_in_ = directory;
    detail::throw_if_failed(map->start());
    const auto began = std::chrono::steady_clock::now();
    manager_ = std::make_unique<detail::startup::member_manager>(*linked_, member, rules, open, directory);

    const verdict outcome = manager_->wait_for_start();
    const membership_status now = membership();
    if (outcome == verdict::fail)
      throw failure_exception(map->last_failure() ? map->last_failure() : now.cause);
    std::vector<std::string> keys;
    for (const auto& [key, how] : attached_.explain()) keys.push_back(config.settings_prefix + key.substr(1));
    if (pauses) pause_for_correction(starts, keys, began + rules.ready_timeout);
    const bool is_current = link_->ready();
    if (is_current) detail::reader_access::settings_of(*map).follow();
    if (counts_starts) manager_->note_survival_of(std::move(keys));
    if (outcome == verdict::proceed || rules.ready_timeout.count() == 0) return;
    const milliseconds waited = std::chrono::steady_clock::now() - began < rules.ready_timeout && has_values()
                                    ? rules.stored_timeout
                                    : rules.ready_timeout;
    warn("node " + std::to_string(map->status().id.value()) + " is not ready after " +
             std::to_string(waited.count()) + " ms: " + what_is_awaited(now) + ". The program continues" +
             (is_current ? " with the cluster's values"
                         : ", and its settings keep their stored or default values for now"),
         errc::timed_out);
  }

  // The settings then take the current values, so a process that has ended for another reason only loses
  // time.
  void pause_for_correction(const start_record& starts, const std::vector<std::string>& keys,
                            std::chrono::steady_clock::time_point limit) {
    using clock = std::chrono::steady_clock;
    const auto look = [&] { return detail::startup::revisions_of(map->snapshot(), keys, starts.revision); };
    const detail::startup::setting_revisions first = look();
    if (first.digest != starts.digest && clock::now() < limit) {
      const std::string key = first.newer.empty() ? std::string() : first.newer.front();
      warn(
          "the last " + std::to_string(starts.short_runs) + " runs have each ended within " +
          std::to_string(start_record::survival_time.count()) + " s, and " +
          (key.empty() ? "a setting has been erased" : detail::quoted(key, 1024) + " has changed") +
          (first.newer.size() > 1 ? " together with " + std::to_string(first.newer.size() - 1) + " more"
                                  : "") +
          " since the last longer one. The member serves now, and the settings wait, so that you can correct "
          "the value with `confman put`, or with `confman rollback KEY " +
          (starts.revision != 0 ? std::to_string(starts.revision) : "REVISION") + "`");
      for (clock::time_point leaderless = clock::now();
           clock::now() < std::min(limit, leaderless + start_record::pause_with_leader) &&
           look().digest == first.digest && !map->last_failure();
           std::this_thread::sleep_for(milliseconds(50)))
        if (!link_->ready() || !map->status().leader) leaderless = clock::now();
    }
    detail::reader_access::settings_of(*map).resume(*link_);
  }

  [[nodiscard]] std::string what_is_awaited(const membership_status& now) const {
    if (now.cause) return now.cause.what;
    if (const node_id leader = map->status().leader)
      return "it is catching up with the leader, node " + std::to_string(leader.value());
    return "no leader is known; check that a majority of the voters are running and can reach each other (to "
           "bootstrap a new cluster, all members must be running)";
  }

  // At the default address, the command line needs no flag. Any other port serves if that one is taken.
  void develop(node_config& config) {
    if (config.member.clients.enabled) place_ = detail::startup::development_place::enter();
    const std::string of_workers = place_ ? place_->listen_address() : std::string();
    const std::string wanted = of_workers.empty() ? config.member.listen : of_workers;
    config.member.on_log = [log = log_](const event& e) {
      // The start fails or recovers if the address is in use, and a slow disk cannot cost a leadership.
      const bool is_slow_disk = e.kind == event_kind::disk && e.code == errc::timed_out;
      if (log && e.code != errc::address_in_use && !is_slow_disk) log(e);
    };
    try {
      develop_at(config,
                 wanted.empty() ? "127.0.0.1:" + std::to_string(detail::startup::default_port) : wanted);
    } catch (const failure_exception& refused) {
      if (refused.code() != errc::address_in_use || !wanted.empty()) throw;
      manager_.reset();
      linked_.reset();
      develop_at(config, "127.0.0.1:0");
    }
  }

  void develop_at(node_config config, const std::string& listen) {
    options& member = config.member;
    std::string address;
    if (place_) {
      member.self = 1;
      member.directory = place_->data_directory();
      if (member.cluster.empty()) member.cluster = "local";
      if (member.process.program.empty()) member.process.program = "local";
      listen_at(member, listen);
      address = member.members.at(1);
      config.ready_timeout = std::chrono::minutes(1);
      config.stored_timeout.reset();
      start_in_background(config, std::nullopt);
      place_->end_start(member.listen);
    } else {  // Without a directory, or without clients, each process has a map of its own.
      member.listen = listen;
      map = &local_.emplace(attached_, std::move(member), config.settings_prefix);
      share_signals();
      address = local_->address();
    }
    warn(
        "development mode: one member without TLS, whose data ends with this process. Reach it with "
        "CONFMAN_ADDRESS=" +
        address);
  }

  void warn(std::string what, std::error_code code = {}) const {
    if (log_) log_({severity::warning, event_kind::life, code, std::move(what)});
  }

  std::shared_ptr<detail::startup::machine_directory> counted_in_;  // It has counted this start.
  const bool is_hidden_;
  const int exceptions_ = std::uncaught_exceptions();
  mutable std::atomic<bool> has_all_values_{false};
  const detail::fork_mark process_;
  node_config given_;
  settings& attached_;
  detail::startup::fork_warning fork_warning_;
  std::function<void(const event&)> log_;
  std::unique_ptr<detail::startup::development_place> place_;
  std::optional<config_map> member_;
  std::optional<local_map> local_;
  detail::startup::linked_node* link_ =
      nullptr;  // It stays valid while the map's destructor awaits callbacks.
  std::optional<detail::startup::linked_map> linked_;
  std::unique_ptr<detail::startup::member_manager> manager_;

 public:
  std::optional<reader> as_reader;

 private:
  settings late_settings_;
  std::unique_ptr<running> late_member_;  // The thread of alias_watch_ sets it once.
  std::atomic<bool> has_late_member_{false};
  std::unique_ptr<detail::startup::place_watch> alias_watch_;
};

node::node(node_config config, settings& attached) {
  const detail::vocabulary_scope words(detail::startup::host_vocabulary());
  const detail::startup::stoppable_start while_it_waits;
  running_ =
      std::make_unique<running>(detail::startup::with_own_place(std::move(config)), attached, std::nullopt);
}

result<node> node::start(result<node_config> config, settings& attached) {
  if (!config) return config.error();
  try {
    return node(*std::move(config), attached);
  } catch (const std::system_error& refused) {
    return failure(refused.code(), refused.what());
  } catch (const std::bad_alloc&) {
    return failure(std::make_error_code(std::errc::not_enough_memory), "out of memory");
  }
}

node::node(node&& other) noexcept = default;
node& node::operator=(node&& other) noexcept = default;
node::~node() = default;

// References to the inherited map stay valid, because that map is never destroyed.
void node::after_fork() {
  if (!running_->is_inherited()) return;
  const detail::vocabulary_scope words(detail::startup::host_vocabulary());
  detail::keep_for_ever(std::exchange(running_, running_->succeed()));
}

node_kind node::kind() const noexcept {
  return running_->kind;
}

bool node::has_values() const {
  return running_->has_values();
}

bool node::ready() const {
  return running_->ready();
}

membership_status node::membership() const {
  return running_->membership();
}

any_config_map& node::map() const noexcept {
  return *running_->map;
}

reader* node::as_reader() const noexcept {
  return running_->as_reader && kind() != node_kind::none ? &*running_->as_reader : nullptr;
}

}  // namespace confman
