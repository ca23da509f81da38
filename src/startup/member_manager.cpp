#include "member_manager.hpp"

#include <chrono>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/base/rejoin_advice.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/node/boot_clock.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail::startup {

namespace {

using std::chrono::milliseconds;

// A member confirms its state once a second.
constexpr milliseconds fresh_for{2500};

membership_rules::instant manager_time() noexcept {
  return std::chrono::duration_cast<membership_rules::instant>(boot_now());
}

// An operator who followed the first remedy of rejoin_advice() would remove a member that repairs itself.
failure with_own_remedy(failure why) {
  const std::string advice = rejoin_advice(), by_hand = advice.substr(0, advice.find(". "));
  if (const std::size_t at = why.what.find(by_hand); at != std::string::npos)
    why.what.replace(at, by_hand.size(), "let this node rejoin by itself");
  return why;
}

result<probe_answer> as_probe(std::error_code code, const member_status& answer) {
  if (code) return failure(code, {});
  const bool has_own_id = !answer.cluster.empty() && answer.id_of_cluster != cluster_of_name(answer.cluster);
  return probe_answer{answer.node, answer.cluster, answer.dropped,
                      has_own_id ? answer.id_of_cluster : cluster_id()};
}

std::string explain(const membership_status& now) {
  const std::string& cause = now.cause.what;
  switch (now.state) {
    case member_state::standby:
      if (now.cause) return cause;
      return "another process of this machine runs the member. This process reads from the cluster, and "
             "takes over when that one ends";
    case member_state::unlisted:
      return (now.cause ? cause : "no entry of CONFMAN_MEMBERS leads to this machine") +
             ". This process is a reader";
    case member_state::removed:
      return cause +
             ". This process continues as a reader. Its member starts again after `confman members add`";
    case member_state::retrying:
      return "this machine does not vote: " + cause +
             ". This process reads from the other members meanwhile, and starts its member again by itself, "
             "so it needs no restart";
    case member_state::damaged:
      return "this machine does not vote: " + cause +
             ". This process reads from the other members meanwhile. When they prove that they have a "
             "majority, it rejoins with a new directory by itself";
    case member_state::suspended:
      return "this machine does not vote until this process is restarted: " + cause +
             ". This process reads from the other members meanwhile";
    default:
      return cause;
  }
}

}  // namespace

// Other threads wake the manager through this object, which they may keep after the manager has ended.
struct member_manager::inbox {
  void wake() {
    const std::lock_guard lock(mutex);
    is_woken = true;
    changed.notify_all();
  }

  std::mutex mutex;
  std::condition_variable changed;
  bool is_woken = false;
  std::vector<std::pair<std::uint64_t, result<probe_answer>>> answers;
  std::vector<std::pair<std::string, result<probe_answer>>> probes;
  membership_rules::start_verdict verdict = membership_rules::start_verdict::wait;
  std::shared_ptr<const std::vector<std::string>> setting_keys;
};

// This operation wakes the manager when it completes.
class member_manager::signal final : public read_operation {
 public:
  explicit signal(std::shared_ptr<inbox> to) noexcept : to_(std::move(to)) {}

  // Returns an operation that deletes itself.
  [[nodiscard]] static read_operation& once(std::shared_ptr<inbox> to) {
    auto* const made = new signal(std::move(to));
    made->is_owner_ = true;
    return *made;
  }

  void complete(std::error_code code) override {
    const std::unique_ptr<signal> self(is_owner_ ? this : nullptr);
    const std::shared_ptr<inbox> to = to_;
    succeeded = !code;
    is_complete = true;
    to->wake();
  }

  std::atomic<bool> succeeded{false}, is_complete{false};

 private:
  const std::shared_ptr<inbox> to_;
  bool is_owner_ = false;
};

// Suppresses repeated startup events when the member restarts. Once it is ready, all events are reported.
struct member_manager::member_log {
  [[nodiscard]] bool is_new(const std::string& text) {
    const std::lock_guard lock(mutex);
    if (is_ready) return true;
    const bool was_seen = seen.contains(text);
    if (seen.size() < 64) seen.insert(text);
    return !was_seen || !is_repeated;
  }

  std::mutex mutex;
  std::set<std::string> seen;
  bool is_ready = false, is_repeated = false, has_started = false;
  std::weak_ptr<any_node> member;
  failure disk_problem;  // It keeps a member from catching up without stopping it.
};

struct member_manager::running_member {
  std::shared_ptr<config_map> map;
  std::shared_ptr<any_node> node;
  std::shared_ptr<signal> opened, ended;
  bool is_offered = false;
  membership_rules::instant next_check{0};
  failure no_access{};
};

member_manager::member_manager(linked_map& map, options of_member, membership_options rules,
                               open_choices open, std::shared_ptr<machine_directory> directory)
    : map_(map),
      node_(*map.link()),
      options_(std::move(of_member)),
      directory_(std::move(directory)),
      inbox_(std::make_shared<inbox>()),
      log_(std::make_shared<member_log>()),
      place_(std::move(open), [](const own_place&) { return std::chrono::seconds(5); }),
      rules_(std::move(rules), *this, manager_time()) {
  node_.when_ready(signal::once(inbox_));
  node_.begin_management([to = inbox_] { to->wake(); });
  try {
    thread_ = start_quiet_thread([this] { run(); });
  } catch (const std::exception&) {
    node_.on_manager_ended();
    throw failure_exception(no_more_threads());
  }
}

member_manager::~member_manager() {
  map_.stop();
  // A setting's `check` function may call exit() on the manager's thread.
  if (thread_.get_id() == std::this_thread::get_id()) {
    detach_thread(std::move(thread_));
    finish();
  } else {
    thread_.join();
  }
}

membership_rules::start_verdict member_manager::wait_for_start() {
  std::unique_lock lock(inbox_->mutex);
  inbox_->changed.wait(lock, [this] { return inbox_->verdict != membership_rules::start_verdict::wait; });
  return inbox_->verdict;
}

void member_manager::note_survival_of(std::vector<std::string> keys) {
  const std::lock_guard lock(inbox_->mutex);
  inbox_->setting_keys = std::make_shared<const std::vector<std::string>>(std::move(keys));
}

// --- the thread

void member_manager::run() noexcept {
  name_this_thread("confman manager");
  while (!node_.is_released()) {
    try {
      step();
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the next step has memory again, or not
    }
    const bool hurries = !has_started_ || node_.is_sharing();
    std::unique_lock lock(inbox_->mutex);
    (void)inbox_->changed.wait_for(lock, hurries ? milliseconds(20) : membership_rules::poll_interval,
                                   [this] { return inbox_->is_woken; });
    inbox_->is_woken = false;
  }
  finish();
}

// The locks and the row end first, because this member may be needed to commit or pass on their end.
void member_manager::finish() noexcept {
  try {
    directory_->show_readiness(false);
    reader_access::settings_of(map_).leave();
    node_.close_client();
    stop_member();
  } catch (const std::exception&) {
    member_.reset();
  }
  prober_.reset();
  refused_.reset();
  directory_->unlock();
  node_.on_manager_ended();
  const std::lock_guard lock(inbox_->mutex);
  if (!has_started_) inbox_->verdict = membership_rules::start_verdict::fail;
  inbox_->changed.notify_all();
}

void member_manager::step() {
  decltype(inbox::answers) answers;
  decltype(inbox::probes) probes;
  {
    const std::lock_guard lock(inbox_->mutex);
    answers.swap(inbox_->answers);
    probes.swap(inbox_->probes);
  }
  for (const auto& [address, answer] : probes) rules_.on_probe(address, answer);
  for (const auto& [question, answer] : answers) rules_.on_peer(question, answer, manager_time());
  const std::optional<member_facts> member = look_at_member();
  const reader_facts reader = look_at_reader();
  const membership_rules::instant now = manager_time();
  rules_.step(member, reader, now);
  if (rules_.member_is_fresh()) prober_.reset();
  tell_reader(now);
  log_change();
  note_survival(now);
  node_.may_proceed = rules_.is_ready();
  if (reader.values == value_state::current && rules_.status().state != member_state::joining)
    node_.end_joining();

  const membership_rules::start_verdict verdict = rules_.verdict(now);
  if (has_started_ || verdict == membership_rules::start_verdict::wait) return;
  has_started_ = true;
  const std::lock_guard lock(inbox_->mutex);
  inbox_->verdict = verdict;
  inbox_->changed.notify_all();
}

std::optional<member_facts> member_manager::look_at_member() {
  if (!member_) return std::nullopt;
  member_facts facts;
  any_node& member = *member_->node;
  if (member_->ended->is_complete) {
    facts.ended =
        rules_.plan().members.size() == 1 ? member.last_failure() : with_own_remedy(member.last_failure());
    facts.sync_failed = directory_->has_failed_sync();
    return facts;
  }
  facts.is_open = member_->opened->succeeded;
  if (!facts.is_open) return facts;
  if (!std::exchange(member_->is_offered, true)) node_.set_member(member_->map, rules_.plan().cluster);
  facts.is_linked = node_.is_linked();
  facts.is_ready = node_.is_in_step();
  facts.is_fresh = facts.is_ready && !member.stops() && member.bridge()->age() < fresh_for;
  if (const read_guard now = member.map().read();
      facts.is_fresh && written_format(now) >= system_keys_format) {
    const record* const stored = find_system(now, list_record_key);
    facts.list =
        stored ? stored_list{stored->modify_revision(), std::string(stored->value())} : stored_list();
  }
  facts.status = member.status();
  if (member_list known = addresses_of(facts.status.members); facts.is_ready && known != stored_members_)
    directory_->store_members(stored_members_ = std::move(known));
  if (!facts.status.problem && member.ready() && !facts.is_ready)
    facts.status.problem = node_.own_status().problem;
  if (!facts.status.problem && !facts.is_ready) {
    const std::lock_guard lock(log_->mutex);
    facts.status.problem = log_->disk_problem;
  }
  if (const membership_rules::instant now = manager_time(); now >= member_->next_check) {
    member_->no_access = directory_->check_access();
    member_->next_check = now + std::chrono::seconds(1);
  }
  facts.warning = member_->no_access;
  return facts;
}

reader_facts member_manager::look_at_reader() {
  reader_facts facts;
  // The freshness is read first, because it must hold for the revision.
  facts.fresh_as_of = node_.fresh_as_of();
  facts.revision = node_.map().revision();
  facts.timeline = node_.timeline();
  if (node_.ready()) {
    facts.values = value_state::current;
    return facts;
  }
  const bool is_partial =
      member_ && rules_.member_is_partial() && member_->node->map().revision() >= facts.revision;
  if (facts.revision > stored_revision_ && !is_partial) {
    control_access::take_stored_settings(map_);
    stored_revision_ = facts.revision;
    node_.uses_stored_values = true;
  }
  if (stored_revision_ != 0) facts.values = value_state::stored;
  return facts;
}

// The row comes first, so that the process reports as a member from the moment that it is ready.
void member_manager::tell_reader(membership_rules::instant now) {
  const bool is_open = member_ && member_->is_offered;
  if (is_open && !node_.is_in_step() && (member_->node->ready() || rules_.should_link(now))) node_.link();
  const member_state state = rules_.status().state;
  const bool is_member = is_open && (state == member_state::voting || state == member_state::learner);
  if (node_.show(rules_.status(), rules_.plan().self, is_member))
    reader_access::settings_of(map_).report_again();

  readers::member_news news{is_open, rules_.member_is_fresh(), rules_.member_is_expected(now)};
  if (is_member)
    news.fresh_as_of = std::chrono::duration_cast<readers::instant>(member_->node->bridge()->fresh_as_of());
  node_.tell(news);
}

void member_manager::note_survival(membership_rules::instant now) {
  if (now < survives_at_) return;
  std::unique_lock lock(inbox_->mutex);
  const std::shared_ptr<const std::vector<std::string>> keys = inbox_->setting_keys;
  lock.unlock();
  if (!keys) return;
  survives_at_ = now + start_record::survival_time;
  if (surviving_ && (!survived_ || survived_->digest != surviving_->digest) && directory_->store(*surviving_))
    survived_ = surviving_;
  const map_snapshot state = node_.map().snapshot();
  if (!surviving_ || surviving_->revision != state.revision())
    surviving_ = {0, state.revision(), revisions_of(state, *keys, state.revision()).digest};
}

void member_manager::log_change() {
  const membership_status& now = rules_.status();
  // The member itself says what it waits for, unless the rules hold it back.
  if (now.state == member_state::joining && now.cause.code != errc::history_lost) return;
  if (now.state == logged_.state && now.cause.what == logged_.cause.what) return;
  logged_ = now;
  if (now.cause || now.state == member_state::standby || now.state == member_state::unlisted) {
    const severity level = now.lacks_vote() ? severity::error
                           : now.cause      ? severity::warning
                                            : severity::info;
    has_warned_ = has_warned_ || now.cause;
    node_.report({level, event_kind::life, now.cause.code, explain(now)});
  } else if (std::exchange(has_warned_, false)) {
    node_.report(
        {severity::warning,
         event_kind::life,
         {},
         now.state == member_state::voting ? "this machine votes again" : "this machine is a learner again"});
  }
}

// --- the member

void member_manager::start_member(const member_plan& plan, rejoin how, std::shared_ptr<machine_claim> claim) {
  refused_.reset();
  stored_members_.clear();
  options o = options_;
  o.self = plan.self.value();
  o.members = plan.members;
  o.cluster = plan.cluster;
  o.listen = plan.listen;
  o.claim = std::move(claim);
  std::erase_if(o.priorities, [&](const auto& each) {
    return options_.members.contains(each.first) && !o.members.contains(each.first);
  });
  if (how != rejoin::no) {
    o.join = true;
    o.join_as_learner = o.join_as_learner || how == rejoin::as_learner;
    o.auto_join = !o.cluster.empty();
    o.first_election_by_majority = false;
  }
  // The member's callbacks run none of the application's code, because its destructor waits for them.
  o.on_log = [log = log_, to = std::weak_ptr(map_.link())](event what) {
    std::unique_lock lock(log->mutex);
    if (what.kind == event_kind::disk && what.code) {
      const std::size_t cause = what.what.find("Cause: ");  // The process's row has room only for that part.
      log->disk_problem = {what.code, what.what.substr(cause == std::string::npos ? 0 : cause + 7)};
    }
    const std::shared_ptr<any_node> member = log->member.lock();
    lock.unlock();
    // log_change() reports the failure that has stopped the member, with what happens next.
    if (what.severity == severity::error && (!member || member->last_failure().code == what.code) &&
        what.code)
      return;
    if (const auto node = to.lock(); node && log->is_new(what.what)) node->report(std::move(what));
  };
  if (o.on_event)
    o.on_event = [executor = map_.get_executor(), tell = map_.given_options().on_event](const failure& what) {
      (void)post_to_application(executor, [tell, what] { tell(what); });
    };

  auto made = std::make_unique<running_member>();
  made->map = std::make_shared<config_map>(map_.get_executor(), std::move(o));
  made->node = reader_access::node_that_calls(*made->map);
  made->opened = std::make_shared<signal>(inbox_);
  made->ended = std::make_shared<signal>(inbox_);
  reader_access::settings_of(*made->map).end();  // The linked map reports this process.
  made->node->serve_for(node_);
  made->node->bridge()->keep_age();
  {
    const std::lock_guard lock(log_->mutex);
    log_->member = made->node;
    log_->is_ready = false;
    log_->disk_problem = {};
    log_->is_repeated = std::exchange(log_->has_started, true);
  }
  member_ = std::move(made);
  member_->node->run(*member_->ended, member_->ended, member_->opened);
  member_->node->when_ready(signal::once(inbox_));
}

void member_manager::stop_member() {
  if (!member_) return;
  node_.tell({});
  member_->map->stop();
  {
    std::unique_lock lock(inbox_->mutex);
    inbox_->changed.wait(lock, [this] { return member_->ended->is_complete.load(); });
  }
  node_.clear_member();
  if (member_->opened->succeeded && member_->node->last_failure().code == errc::log_damaged)
    refused_ = std::move(member_);
  member_.reset();
}

// Each question goes to the next listed member, because one of them may be cut off or lag behind.
void member_manager::ask_peer(std::uint64_t question) {
  std::vector<std::string> others;
  for (const auto& [id, address] : rules_.plan().members)
    if (id != rules_.plan().self.value()) others.push_back(address);
  const std::size_t turn = peers_asked_++ % (others.size() + 1);
  const auto answered = [to = inbox_, question](std::error_code code, const member_status& answer) {
    const std::lock_guard lock(to->mutex);
    to->answers.emplace_back(question, as_probe(code, answer));
    to->is_woken = true;
    to->changed.notify_all();
  };
  // The answer must not wait for the application's callbacks.
  node_.prepare_client(prober_).async_status(turn == 0 ? which_member() : which_member(others[turn - 1]),
                                             asio::bind_executor(node_.own_queue(), answered));
}

void member_manager::probe(const std::string& address) {
  const auto answered = [to = inbox_, address](std::error_code code, const member_status& answer) {
    const std::lock_guard lock(to->mutex);
    to->probes.emplace_back(address, as_probe(code, answer));
    to->is_woken = true;
    to->changed.notify_all();
  };
  node_.prepare_client(prober_).async_status(which_member(address),
                                             asio::bind_executor(node_.own_queue(), answered));
}

std::uint64_t member_manager::draw_token() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

void member_manager::store_list(const stored_list& expected) {
  transaction change;
  put_system(expect_system(change, list_record_key, expected.revision), list_record_key, expected.bytes);
  member_->map->async_commit(
      change, asio::bind_executor(node_.own_queue(), [](std::error_code, const commit_result&) {}));
}

void member_manager::remove_member(const member& who) {
  if (std::exchange(removed_last_, who.address) != who.address)
    node_.report(
        {severity::warning,
         event_kind::members,
         {},
         "no member has " + name_of(who) + " in its CONFMAN_MEMBERS any more, so the leader is removing it"});
  member_->map->async_change_members({{member_change::action::remove, who}},
                                     asio::bind_executor(node_.own_queue(), [](std::error_code, version) {}));
}

void member_manager::on_delayed_removal(const std::string& why) {
  node_.report({severity::warning, event_kind::members, {}, why});
}

std::set<node_id> member_manager::healthy_peers() {
  std::set<node_id> healthy;
  for (const peer_metrics& peer : member_->map->metrics().peers)
    if (peer.healthy) healthy.insert(peer.id);
  return healthy;
}

bool member_manager::member_precedes_reader() {
  const std::unique_ptr<running_member> stopped = std::move(refused_);
  const running_member* const last = member_ ? member_.get() : stopped.get();
  return !last || readers::may_precede(last->node->map(), node_.map());
}

failure member_manager::set_aside(rejoin how) {
  if (failure refused = directory_->classify(directory_->set_aside(how, true))) return refused;
  node_.report({severity::warning,
                event_kind::disk,
                {},
                "the other members have a majority, so this machine rejoins with a new directory. Any files "
                "of the old one are now in " +
                    detail::quoted(directory_->damaged_path(), 1024) + ", which you may delete"});
  return {};
}

void member_manager::on_joined() {
  directory_->on_joined();
  const std::lock_guard lock(log_->mutex);
  log_->is_ready = true;
}

}  // namespace confman::detail::startup
