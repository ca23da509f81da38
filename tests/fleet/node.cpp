// A node's process runs the real membership_rules and write_router beside its reader. This file replaces
// member_manager and linked_node, which connect them with threads.
#include "fleet/node.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/startup/resumed_read.hpp"
#include "confman/detail/startup/write_router.hpp"
#include "unit/map/replicas.hpp"

namespace fleet_sim {
namespace {

using startup::membership_rules;
using startup::rejoin;

// read_node_config() makes this plan.
startup::member_plan first_plan(node_machine& at) {
  const startup::directory_facts stored = at.inspect();
  const std::string& own = at.is_listed()            ? at.member.host.address
                           : !stored.address.empty() ? stored.address
                                                     : at.list.begin()->second;
  startup::member_plan plan{
      {},
      startup::number_entries(at.list, stored.has_joined ? stored.members : startup::member_list(), own,
                              stored.node),
      at.member.of.name};
  for (const auto& [id, address] : plan.members)
    if (address == own) plan.self = node_id(id);
  return plan;
}

class node_process final : public reader_process,
                           private startup::membership_owner,
                           private startup::write_router::routes,
                           private state_follower {
 public:
  explicit node_process(node_site& at) : reader_process(at), site_(at), at_(at.at), member_(at.at.member) {
    at.has_started = at.is_ready = false;
    at.revision = 0;
    member_.host.powered = true;
    step_later(1);
  }
  ~node_process() override {
    running_ = site_.needs_restart = false;
    if (at_.runner == &site_) end_member();
    if (at_.holder == &site_) {
      at_.holder = nullptr;
      at_.sealed = {};
    }
    router_.end();
    end();
  }

  void leave(std::function<void()> done) override {
    router_.end();
    // The member stops last, because it may be needed to end the locks.
    reader_process::leave([&own = site_, done = std::move(done)] {
      own.leaving&& own.at.runner == &own ? own.at.member.stop(done) : done();
    });
  }

 private:
  struct own_member {
    std::uint64_t number = 0;
    startup::member_facts facts{};
    std::uint64_t failed_syncs_before = 0;
    readers::instant fresh_as_of{}, confirm_at{};
  };

  [[nodiscard]] readers::instant now() const { return reader_time(thread_); }
  [[nodiscard]] replica* raft() const {
    return own_ && own_->facts.is_open && !own_->facts.ended ? member_.raft : nullptr;
  }
  [[nodiscard]] bool is_own(std::uint64_t number) const { return running_ && own_ && own_->number == number; }
  [[nodiscard]] std::uint64_t failed_syncs() const {
    return member_.disk.counted().failed_syncs + member_.disk.counted().failed_name_syncs;
  }
  void fail(invariant which, std::string_view what) {
    w_.judge.fail(which, fmt::format("{} on {} {}", site_.host.address, member_.host.address, what));
  }

  // --- the manager's steps

  void step_later(micros delay) {
    thread_.later(delay, [this, turn = ++turn_] {
      if (running_ && turn == turn_) step();
    });
  }
  void step() {
    std::optional<startup::member_facts> facts;
    if (raft()) look_at_member(*raft());
    if (own_) facts = own_->facts;
    const startup::reader_facts reader = look_at_reader();
    rules_.step(facts, reader, now());
    if (thread_.ended()) return;
    if (raft() && !own_->facts.is_ready && (raft()->ready() || rules_.should_link(now()))) link(*raft());
    const member_state state = rules_.status().state;
    readers::member_news news{raft() != nullptr, rules_.member_is_fresh(), rules_.member_is_expected(now())};
    if (raft() && (state == member_state::voting || state == member_state::learner))
      news.fresh_as_of = own_->fresh_as_of;
    tell(news);
    show(reader.values);
    step_later(site_.has_started ? 225 * ms : 50 * ms);
  }

  // The member confirms its state once a second, as control_bridge does with the real clock.
  void look_at_member(replica& of) {
    own_->facts.list.reset();
    if (const read_guard map = of.map().read(); written_format(map) >= system_keys_format) {
      const record* const stored = find_system(map, startup::list_record_key);
      own_->facts.list = stored
                             ? startup::stored_list{stored->modify_revision(), std::string(stored->value())}
                             : startup::stored_list();
    }
    own_->facts.status = of.status();
    if (own_->facts.is_ready) at_.notes.members = startup::addresses_of(own_->facts.status.members);
    own_->facts.is_fresh = own_->facts.is_ready && now() - own_->fresh_as_of < in_ms(2500 * ms);
    if (!of.ready() || now() < own_->confirm_at) return;
    own_->confirm_at = now() + in_ms(second);
    of.submit(*new read_job([this, number = own_->number, asked = now()](std::error_code code) {
      if (!code && is_own(number)) own_->fresh_as_of = std::max(own_->fresh_as_of, asked);
    }));
  }
  [[nodiscard]] startup::reader_facts look_at_reader() {
    const std::uint64_t revision = map_.revision();
    const bool is_partial = raft() && rules_.member_is_partial() && raft()->map().revision() >= revision;
    has_stored_ = has_stored_ || (revision != 0 && !is_partial);
    using startup::value_state;
    const value_state values = ready_        ? value_state::current
                               : has_stored_ ? value_state::stored
                                             : value_state::none;
    return {values, revision, map_.timeline(), fresh_as_of_};
  }

  void show(startup::value_state values) {
    const membership_status& status = rules_.status();
    site_.revision = map_.revision();
    if (std::exchange(site_.state, status.state) != status.state) {
      w_.net.trace(site_.host, "its member is {} {}", to_string(status.state), status.cause.what);
      if (status.state == member_state::removed) {
        w_.judge.count("noticed removals");
        knew_directory_ = false;  // An operator may add the machine again with an empty one.
      }
    }
    if (!std::exchange(site_.is_ready, rules_.is_ready()) && site_.is_ready) {
      if (site_.revision == 0) fail(invariant::deployment, "is ready without values");
      if (status.state == member_state::standby && at_.holder && at_.holder->has_failed_member())
        fail(invariant::deployment, "is ready as a standby, although its machine's member has failed");
      if (values == startup::value_state::stored)
        w_.judge.count("processes that were ready with stored values");
    }
    const membership_rules::start_verdict verdict = rules_.verdict(now());
    if (site_.has_started || verdict == membership_rules::start_verdict::wait) return;
    if (verdict == membership_rules::start_verdict::fail) {
      if (w_.gentle && started_ > at_.outage_until) fail(invariant::node_service, "fails to start");
      thread_.end();
      return w_.net.after(0, [&own = site_] { own.crash(false); });
    }
    site_.has_started = true;
  }

  // --- the link

  void link(replica& of) {
    theirs_ = {member_.of.name, of.core().options().cluster};
    if (!own_->facts.is_linked) runtime_.begin_with_member(of.map(), theirs_);
    of.input(0, [this, &of, number = own_->number] {
      if (!is_own(number) || !of.running()) return;
      of.map().set_follower(*this);
      const bool follows = runtime_.follow_member(of.map(), theirs_, of.map().revision(), {});
      runtime_.extend_history(of.map());
      own_->facts.is_ready = follows && of.ready();
      if (!std::exchange(own_->facts.is_linked, true) || own_->facts.is_ready) step_later(1);
    });
  }
  void on_version(map_state& map, std::uint64_t after, std::span<const kept_change> latest) override {
    (void)runtime_.follow_member(map, theirs_, after, latest);
    if (map_.revision() != revision_) check_state("its member");
  }
  void tell(const readers::member_news& news) {
    const bool prefers = runtime_.on_member(news) && news.runs;
    // Writes are most at risk around a change of their route.
    const bool changes = std::exchange(was_fresh_, news.is_fresh) != news.is_fresh;
    if (changes || prefers != router_.prefers_member()) write_burst(w_.random.below(8));
    router_.prefer_member(prefers);
    if (news.is_fresh && raft()) (void)runtime_.share_with_member(raft()->map());
    route();
  }
  void route() {
    router_.send_due();
    runtime_.settle();
  }
  void write_burst(std::uint64_t left) {
    if (left == 0 || w_.healing || !running_) return;
    put();
    thread_.later(w_.random.skewed(ms, 400 * ms), [this, left] {
      write_burst(left - 1);
      runtime_.settle();
    });
  }

  // --- reader_process, write_router::routes

  void submit(write_operation& write) override {
    if (router_.may_bypass() && to_member(write)) return router_.on_bypass();
    router_.add(write);
    if (router_.has_waiting()) w_.judge.count("writes that waited for their route");
  }
  void submit(read_operation& read) override {
    if (!router_.prefers_member() || !raft()) return runtime_.accept(read);
    raft()->submit(*new startup::resumed_read(read, [this](read_operation& again) {
      w_.judge.count("reads that the reader resumed");
      running_ ? runtime_.accept(again) : again.complete(errc::stopped);
    }));
  }
  [[nodiscard]] bool may_save() const override { return at_.holder == &site_; }
  void publish(readers::core_status&& seen, bool is_ready) override {
    if (seen.fresh_as_of) fresh_as_of_ = seen.fresh_as_of;
    reader_process::publish(std::move(seen), is_ready);
    if (std::exchange(was_writing_, runtime_.is_writing()) && !was_writing_ && router_.prefers_member())
      thread_.post([this] {
        if (running_) route();
      });
  }
  [[nodiscard]] bool to_member(write_operation& write) override {
    if (!raft()) return false;
    w_.judge.count("writes through the own member");
    raft()->submit(write);
    return true;
  }
  void to_client(write_operation& write) override {
    w_.judge.count("writes through the client");
    runtime_.accept(write);
  }
  void await_member_timeout(std::uint64_t number) override {
    if (!raft()) return router_.on_member_timeout(number);
    auto* const read = new read_job([this, number](std::error_code) { router_.on_member_timeout(number); });
    read->mode = read_mode::applied_version;
    read->token = startup::write_router::never_applied;
    raft()->submit(*read);
  }
  [[nodiscard]] bool client_is_writing() const override { return runtime_.is_writing(); }

  // --- membership_owner

  [[nodiscard]] result<startup::directory_facts> inspect() override {
    const startup::directory_facts facts = at_.inspect();
    knew_directory_ = knew_directory_ || (facts.has_joined && facts.timeline);
    return facts;
  }
  [[nodiscard]] failure lock() override {
    if (at_.holder && at_.holder != &site_) return failure(errc::directory_in_use);
    if (site_.state == member_state::standby && !at_.holder) w_.judge.count("takeovers by a standby");
    if (std::exchange(at_.holder, &site_) != &site_) at_.shows_ready = false;
    return at_.resume_set_aside();
  }

  [[nodiscard]] startup::own_place place() override {
    const bool is_here = is_listed_ || at_.notes.address == member_.host.address;
    return {is_here ? member_.host.address : "", is_listed_};
  }
  template <class Then>
  void ask_status(const which_member& whom, const Then& then) {
    const auto answered = [this, then](protocol::answer&& got) {
      if (!running_) return;
      const auto* const said = std::get_if<protocol::status_answer>(&got.body);
      then(got.error ? result<startup::probe_answer>(got.error)
                     : startup::probe_answer{said->node, said->cluster, said->dropped});
      step_later(1);
    };
    client_.call(call_kind::local_read, protocol::status{}, answered, whom);
  }
  void probe(const std::string& address) override {
    ask_status(address, [this, address](const auto& answer) { rules_.on_probe(address, answer); });
  }
  // Where the list never changes, the first plan is right.
  [[nodiscard]] failure discard(rejoin how) override {
    if (!w_.lists) fail(invariant::directory_kept, "discards a directory that has the right id");
    knew_directory_ = false;
    return at_.set_aside(how);
  }
  void mark_copy(incarnation_id directory, const std::string& original) override {
    if (!at_.has_copy) fail(invariant::directory_kept, "takes its directory for a copy");
    w_.judge.count("detected copies");
    at_.notes.copy = directory;
    at_.notes.original = original;
  }
  [[nodiscard]] failure mark_moving(bool is_moving) override {
    if (is_moving && at_.has_copy) w_.judge.count("copies that started as a move");
    at_.notes.is_moving = is_moving;
    return {};
  }
  [[nodiscard]] std::uint64_t draw_token() override { return thread_.random(); }

  void store_list(const startup::stored_list& expected) override {
    transaction change;
    put_system(expect_system(change, startup::list_record_key, expected.revision), startup::list_record_key,
               expected.bytes);
    raft()->propose(prepare_commit(member_.settings, change, {})->write,
                    [](std::error_code, const apply_result&, const std::string&) {});
  }
  void remove_member(const member& who) override {
    w_.net.trace(site_.host, "removes {}", name_of(who));
    w_.judge.count(who.id.value() == member_.settings.self ? "removals of the leader"
                                                           : "removals of unlisted members");
    raft()->operate(cluster_operation::action::change_members, {{member_change::action::remove, who}});
  }
  void on_delayed_removal(const std::string& why) override { w_.net.trace(site_.host, "{}", why); }
  [[nodiscard]] std::set<node_id> healthy_peers() override {
    std::set<node_id> healthy;
    const raft_core& core = raft()->core();
    for (const node_id id : core.members().ids())
      if (const progress* const peer = core.progress_of(id);
          peer && peer->heard && peer->unheard_ticks <= 4 * core.options().election_ticks && peer->match)
        healthy.insert(id);
    return healthy;
  }

  void start_member(const startup::member_plan& plan, rejoin how,
                    std::shared_ptr<machine_claim> claim) override {
    if (!w_.lists && (plan.self.value() != member_.settings.self || plan.members != member_.settings.members))
      fail(invariant::directory_kept, "starts its member with other ids");
    member_.settings.self = plan.self.value();
    member_.settings.members = plan.members;
    member_.settings.claim = std::move(claim);
    if (!at_.sealed.empty())
      fail(invariant::directory_kept, fmt::format("reopens the log after {}", at_.sealed));
    if (const startup::directory_facts found = at_.inspect(); !found.has_data && how == rejoin::no) {
      if (knew_directory_ || found.mark != rejoin::no)
        fail(invariant::directory_kept, "replaces its directory with one that may bootstrap a cluster");
      at_.change = operator_change::none;  // This process cannot tell its machine from a new one.
    }
    member_.settings.join = how != rejoin::no;
    member_.settings.join_as_learner = how == rejoin::as_learner;
    member_.on_failed = [this](const failure& why) { on_member_failed(why); };
    at_.runner = &site_;
    refused_.reset();
    own_ = {w_.next_number(), {}, failed_syncs(), now()};
    thread_.later(w_.random.skewed(ms, 400 * ms), [this, number = own_->number] {
      if (is_own(number) && !own_->facts.ended) open_member();
    });
  }
  void open_member() {
    if (at_.denies_access) return on_member_failed({errc::storage_failed, "permission denied"});
    try {
      member_.start();
    } catch (const failure_exception& refused) {
      return on_member_failed({refused.code(), refused.what()});
    }
    own_->facts.is_open = true;
    at_.notes.address = member_.host.address;
    step_later(1);
  }
  void on_member_failed(const failure& why) {
    if (own_->facts.ended) return;
    if (raft() && why.code == errc::log_damaged) {
      refused_ = std::make_unique<map_state>();
      refused_->adopt(*map_test::load(map_test::save(raft()->map())));
    }
    own_->facts.ended = why;
    own_->facts.sync_failed = failed_syncs() != own_->failed_syncs_before;
    if (why.what.find("no space") != std::string::npos) w_.judge.count("members that ran out of space");
    if (own_->facts.sync_failed || why.code == errc::history_lost) {
      site_.needs_restart = true;
      at_.sealed = own_->facts.sync_failed ? "a failed sync" : "a lost history";
      w_.judge.count(own_->facts.sync_failed ? "failed syncs" : "lost histories");
    }
    step_later(1);
  }
  void end_member() {
    member_.crash(false);
    member_.disk.power_off(sim::survival::cached);
    at_.runner = nullptr;
  }
  void stop_member() override {
    tell({});
    if (at_.runner == &site_) end_member();
    own_.reset();
    router_.on_member_ended();
    tell({});
  }

  void ask_peer(std::uint64_t question) override {
    std::vector<which_member> peers(1);
    for (const auto& [id, address] : rules_.plan().members)
      if (id != rules_.plan().self.value()) peers.emplace_back(address);
    ask_status(peers[peers_asked_++ % peers.size()],
               [this, question](const auto& answer) { rules_.on_peer(question, answer, now()); });
  }
  [[nodiscard]] bool member_precedes_reader() override {
    const std::unique_ptr<map_state> stopped = std::move(refused_);
    const map_state* const last = raft() ? &raft()->map() : stopped.get();
    return !last || readers::may_precede(*last, runtime_.map());
  }
  [[nodiscard]] failure set_aside(rejoin how) override {
    const failure& cause = rules_.status().cause;
    w_.net.trace(site_.host, "sets the directory aside, because {}", cause.what);
    if (!at_.sealed.empty()) fail(invariant::directory_kept, fmt::format("repairs after {}", at_.sealed));
    if (w_.net.now() < at_.outage_until) fail(invariant::directory_kept, "repairs without a majority");
    if (how == rejoin::no) {
      if (!w_.lists) fail(invariant::directory_kept, "treats its machine as new");
      if (at_.change != operator_change::none)
        fail(invariant::change_stands, "takes an operator's removal for the list's");
      if (!std::exchange(at_.has_copy, false)) w_.judge.count("returns of removed machines");
      knew_directory_ = false;
      return at_.set_aside(how);
    }
    w_.judge.count(cause.code == errc::directory_lost                    ? "repairs of lost directories"
                   : cause.what.find("an old copy") != std::string::npos ? "repairs of replaced directories"
                                                                         : "repairs of damaged directories");
    if (how == rejoin::as_learner) w_.judge.count("repairs as a learner");
    return at_.set_aside(how);
  }
  void on_joined() override {
    knew_directory_ = true;
    if (at_.runner == &site_) at_.remove_marks();
  }
  void show_readiness(bool is_ready) override {
    if (at_.holder == &site_) at_.shows_ready = is_ready;
  }
  [[nodiscard]] bool holder_is_ready() override { return at_.shows_ready; }

  node_site& site_;
  node_machine& at_;
  member_site& member_;
  const micros started_ = w_.net.now();
  const bool is_listed_ = at_.is_listed();
  membership_rules rules_{{.plan = first_plan(at_),
                           .list = {.entries = at_.list, .cluster = member_.of.name},
                           .stored_timeout = in_ms(w_.random.pick(second, 4 * second))},
                          *this,
                          now()};
  startup::write_router router_{*this, member_.settings.max_pending_requests};
  std::optional<own_member> own_;
  std::unique_ptr<map_state> refused_;  // The leader has refused the member that had this state.
  readers::cluster_identity theirs_;
  std::optional<readers::instant> fresh_as_of_;
  std::uint64_t turn_ = 0;  // Only the latest step_later() counts.
  std::size_t peers_asked_ = 0;
  bool has_stored_ = false, was_fresh_ = false, was_writing_ = false;
  bool knew_directory_ = false;  // This process has seen the directory as that of a cluster's member.
};

}  // namespace

std::unique_ptr<process> node_site::launch() {
  sources = startup::sorted_addresses(at.list);
  return std::make_unique<node_process>(*this);
}

}  // namespace fleet_sim
