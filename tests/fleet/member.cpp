// A member's process runs the real client service and lock_core on a replica, and an application.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/detail/locks/lock_core.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "fleet/replica.hpp"
#include "fleet/users.hpp"

namespace fleet_sim {
namespace {

// Returns a handler that posts `done` to `thread`.
template <class Done>
auto on(loop& thread, Done done) {
  return [&thread, done = std::move(done)](const auto&... outcome) {
    thread.post([done, outcome...] { done(outcome...); });
  };
}

// The member holds this lock for a client of protocol 1.
class lent_lock final : public service::client_lock {
 public:
  lent_lock(loop& thread, const std::shared_ptr<lock_core>& core, std::uint64_t number, lock_grant got)
      : thread_(thread), core_(core), number_(number), got_(std::move(got)) {
    got_.lease->begin_work();
  }
  ~lent_lock() override {
    got_.lease->end_work();
    thread_.post([core = core_, number = number_] { core->release(number); });
  }

  [[nodiscard]] std::uint64_t fence() const noexcept override {
    return got_.lease->fence_base() + revision();
  }
  [[nodiscard]] std::string_view place() const noexcept override { return got_.place; }
  [[nodiscard]] std::uint64_t revision() const noexcept override { return got_.revision; }
  [[nodiscard]] std::chrono::nanoseconds time_to_live() const noexcept override {
    return got_.lease->time_to_live();
  }
  [[nodiscard]] std::chrono::nanoseconds left() const noexcept override {
    return got_.lease->holds(thread_.boot_now()) ? got_.lease->until() - thread_.boot_now() : boot_time();
  }

 private:
  loop& thread_;
  const std::shared_ptr<lock_core> core_;
  const std::uint64_t number_;
  const lock_grant got_;
};

class member_process final : public process,
                             private service::served_map,
                             private lock_port,
                             private control_listener {
 public:
  explicit member_process(member_site& at)
      : home_(at),
        w_(at.w),
        raft_(std::make_shared<replica>(at)),
        serving_(w_.net.add_thread(at.host)),
        application_(w_.net.add_thread(at.host)),
        turns_(raft_->map(),
               [thread = &application_](std::function<void()> work) { thread->post(std::move(work)); }),
        core_(
            std::make_shared<lock_core>(application_, static_cast<lock_port&>(*this), [](const failure&) {})),
        server_(serving_, *this, at.settings, "", counters_) {
    threads = {&raft_->thread, &serving_, &application_};
    if (at.host.old) server_.newest_version = 1;
    raft_->bridge().listen(listener_);
    at.host.listener = &serving_;
    at.host.accept = [this](std::unique_ptr<byte_stream> stream) {
      server_.admit([kept = std::make_shared<std::unique_ptr<byte_stream>>(std::move(stream))](bool wanted) {
        if (!wanted) (*kept)->close();
        return wanted ? std::move(*kept) : nullptr;
      });
    };
    if (w_.nodes) return;  // The application uses the node's reader.
    if (w_.random.chance(400) && &at.of != w_.judge.stranger) user_.emplace(w_, application_, *core_, true);
    if (at.settings.self == 1 || w_.random.coin()) write_later(0);
  }
  ~member_process() override {
    server_.end();
    core_->stop();
    raft_->stop();
    drain();
    server_.finish();
    drain();
  }

  void add_wanted(tags& all) const override {
    if (user_) user_->add_wanted(all);
  }
  [[nodiscard]] shortfall lacks() override {
    const std::size_t members = raft_->core().members().ids().size();
    if (raft_->map().format() >= system_keys_format && (shown_.live != members || shown_.catalogs != 1))
      return {invariant::progress, fmt::format("it knows {} live processes of {}, and {} catalogs",
                                               shown_.live, members, shown_.catalogs)};
    return user_ ? user_->lacks() : shortfall();
  }
  // config_map::stop() ends only the node. The destructor first ends the service, and then the locks.
  void leave(std::function<void()> done) override {
    const bool destroys = w_.random.coin();
    const auto stop = [this, destroys, done = std::move(done)] {
      if (user_) user_->stop();
      if (destroys) core_->stop();
      if (!application_.ended()) raft_->leave(done);
    };
    serving_.post([this, destroys, stop] {
      if (destroys) server_.end();
      application_.post(stop);
    });
  }

 private:
  // The host application changes the keys that everybody watches. A long burst throttles the clients.
  void write_later(unsigned burst) {
    application_.later(burst != 0 ? 10 * ms : w_.random.skewed(10 * ms, 3 * second), [this, burst] {
      if (w_.healing) return;
      transaction t;
      for (std::uint64_t n = w_.random.between(1, 2); n > 0; --n) {
        const std::string key = fmt::format("{}{}", watched_prefix, w_.random.below(6));
        w_.random.chance(600) ? t.put(key, w_.tag("host")) : t.erase(key);
      }
      submit(t, {}, 0, false, application_, [](std::error_code, const commit_result&) {});
      write_later(burst != 0 ? burst - 1 : w_.random.chance(5) ? 60 : 0);
    });
  }

  void submit(const transaction& t, const once& token, std::uint64_t after, bool by_client, loop& thread,
              commit_done done) {
    prepared_commit prepared = *prepare_commit(home_.settings, t, token);
    prepared.write.client = by_client;
    prepared.write.after = after;
    raft_->propose(std::move(prepared.write),
                   [this, items = prepared.items, then = on(thread, std::move(done))](
                       std::error_code code, const apply_result& outcome, const std::string& why) {
                     then(code, explain_commit(items.view(), code, outcome, why, &raft_->map()));
                   });
  }
  void submit(result<prepared_write> prepared, std::uint64_t after, write_done done) {
    serving_.compute(20);
    if (prepared) {
      prepared->client = true;
      prepared->after = after;
    }
    raft_->propose(std::move(prepared),
                   [then = on(serving_, std::move(done))](std::error_code code, const apply_result& outcome,
                                                          const std::string&) { then(code, outcome); });
  }
  void submit(lease_call call, write_done done) {
    raft_->call(std::move(call), on(serving_, [done = std::move(done)](const lease_outcome& got) {
                  done(got.error.code, {got.error.code, got.at, got.id, got.fence_base});
                }));
  }

  // --- control_listener
  void on_change() noexcept override {
    serving_.post([this] {
      if (w_.names_program && row_.sequence == 0) publish_row();
      server_.control->on_change();
    });
  }
  void on_peer(node_id from, shared_bytes bytes) noexcept override {
    w_.judge.count("control messages");
    serving_.post([this, from, body = std::move(bytes)] { server_.control->on_peer(from, body.view()); });
  }
  void validate(own_writes::question, std::function<void(own_writes::verdict)>) noexcept override {}
  void on_leaving() noexcept override {
    serving_.post([this] {
      row_.left = true;
      publish_row();
      server_.control->when_flushed([this] { raft_->bridge().said_goodbye(); });
    });
  }
  void publish_row() {
    const auto json = std::make_shared<const std::string>(catalog_json({"shop"}));
    if (row_.sequence++ == 0) row_.id = serving_.random() | 1;
    row_.member = home_.settings.self;
    row_.catalog = hash_of_catalog(*json);
    server_.control->on_own_row(row_, json);
  }

  // --- served_map
  map_reader& state() override { return raft_->map(); }
  bool ready() const override { return raft_->ready(); }
  node_status status() const override {
    node_status now = raft_->status();
    now.members = service::without_avoided(std::move(now.members), home_.settings.claim.get());
    return now;
  }
  void report(event what) override { w_.net.trace(home_.host, "service: {}", what.what); }
  timeline_id timeline() const override { return raft_->map().timeline(); }
  std::string replaces() const override { return raft_->raft().metadata().replaces; }
  cluster_id cluster() const override { return raft_->core().options().cluster; }
  metrics measure() const override { return {}; }
  void count_refused_write(std::error_code) override {}
  bool hosts_write() const noexcept override { return raft_->raft().hosts_write(); }

  void read_barrier(consistency freshness, std::function<void(std::error_code)> done) override {
    raft_->read(freshness, on(serving_, std::move(done)));
  }
  void write(command_kind kind, std::string_view key, std::string_view value, std::uint64_t expected,
             const once& token, std::uint64_t after, write_done done) override {
    if (after != 0) w_.judge.count("writes that name a predecessor");
    submit(prepare(home_.settings, kind, key, value, expected, token), after, std::move(done));
  }
  void commit(const transaction& t, const once& token, std::uint64_t after, commit_done done) override {
    submit(t, token, after, true, serving_, std::move(done));
  }
  void session(command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
               write_done done) override {
    submit(prepare_session(home_.settings, kind, id, time_to_live), 0, std::move(done));
  }
  void lock(std::shared_ptr<service::lock_request> request) override {
    application_.post([this, request, number = w_.next_number()] {
      const lock_options how{request->time_to_live, request->wait, request->who};
      core_->lock(number, {request->key, how, lock_use::client, 0,
                           [this, request, number](const failure& why, lock_grant got) {
                             if (why) return request->done(why, nullptr);
                             request->done({}, std::make_shared<lent_lock>(application_, core_, number,
                                                                           std::move(got)));
                           }});
      request->on_cancel([this, number] {
        application_.post([this, number] { core_->cancel(number, failure(errc::stopped)); });
      });
    });
  }

  bool offers_leases() const override { return raft_->raft().offers_leases(); }
  std::size_t client_leases() const override { return raft_->leases().rows().of_clients(); }
  result<service::lease_row> find_lease(std::uint64_t id) const override {
    const live_session_row* const row = raft_->leases().rows().find(id);
    if (!row) return failure(errc::session_expired);
    return service::lease_row{row->is_of_client() ? row->incarnation.value() : 0,
                              std::chrono::milliseconds(row->time_to_live_ms), raft_->leases().fence_base(),
                              row->revoked};
  }
  failure check_time_to_live(std::chrono::milliseconds time_to_live) const override {
    return detail::check_time_to_live(time_to_live, home_.settings.election_timeout);
  }
  void open_lease(std::uint64_t verifier, std::chrono::milliseconds time_to_live, write_done done) override {
    submit(lease_call::open(verifier, static_cast<std::uint64_t>(time_to_live.count()),
                            home_.settings.clients.max_leases),
           std::move(done));
  }
  void renew_leases(std::vector<service::lease_key> leases, renewal_done done) override {
    std::vector<lease_proof> proofs;
    proofs.reserve(leases.size());
    for (const service::lease_key& each : leases) proofs.push_back({each.id, each.verifier});
    raft_->call(lease_call::renew(std::move(proofs)),
                on(serving_,
                   [done = std::move(done)](const lease_outcome& got) { done(got.error.code, got.alive); }));
  }
  void close_lease(std::uint64_t id, write_done done) override {
    const result<service::lease_row> row = find_lease(id);
    submit(lease_call::close({id, row ? row->verifier : 0}), std::move(done));
  }
  void revoke_lease(std::uint64_t id, write_done done) override {
    submit(lease_call::revoke(id), std::move(done));
  }

  std::int64_t wall_time() const override { return raft_->wall_time(); }
  bool is_old(node_id peer, format_number format) const override {
    return raft_->bridge().is_old(peer, format);
  }
  void send_control(node_id peer, std::string bytes) override { raft_->send_control(peer, bytes); }
  void show(const control::figures& figures) override { shown_ = figures; }

  // No simulated client sends these requests.
  result<std::vector<change>> history(std::string_view) const override { std::abort(); }
  result<std::vector<difference>> diff(std::uint64_t, std::uint64_t, std::string_view) const override {
    std::abort();
  }
  result<transaction> revert(std::string_view, std::uint64_t) const override { std::abort(); }
  void change_members(std::vector<member_change>, bool, cluster_done) override { std::abort(); }
  void transfer_leadership(node_id, cluster_done) override { std::abort(); }
  void take_snapshot(std::string, cluster_done) override { std::abort(); }

  // The catalog declares no key, so no write is refused.
  void is_decided(const once&, std::function<void(std::error_code, bool)>) override { std::abort(); }

  // --- lock_port
  void open_lease(std::chrono::milliseconds time_to_live, lease_holder used_by, open_handler done) override {
    const auto lease = std::make_shared<lease_state>(time_to_live, used_by);
    raft_->propose(
        prepared_write(),
        [lease, then = on(application_, std::move(done))](std::error_code code, const apply_result& outcome,
                                                          const std::string& why) {
          code ? lease->give_up() : lease->opened(outcome.revision, outcome.previous_revision);
          then(failure(code, why), code ? nullptr : lease);
        },
        lease);
  }
  void close_lease(const lease_state&) override {
    raft_->input(0, [] {});
  }
  void commit(const lease_state&, const transaction& changes, commit_handler done) override {
    submit(changes, {}, 0, false, application_,
           [done = std::move(done)](std::error_code code, const commit_result& outcome) {
             done(failure(code, outcome.what), outcome.revision);
           });
  }
  [[nodiscard]] std::shared_ptr<void> await_turn(const lease_state&, const std::string& key,
                                                 const std::string& place, std::uint64_t revision, bool wait,
                                                 turn_handler done) override {
    return turns_.await(key, place, revision, wait, std::move(done));
  }
  [[nodiscard]] failure explain_timeout(std::string_view, std::string_view,
                                        std::chrono::milliseconds) override {
    return failure(errc::lock_taken);
  }

  member_site& home_;
  world& w_;
  const std::shared_ptr<replica> raft_;
  loop& serving_;
  loop& application_;
  lock_turns turns_;
  const std::shared_ptr<lock_core> core_;
  connection_counters counters_;
  service::server server_;
  std::optional<lock_user> user_;
  const std::shared_ptr<control_listener> listener_{static_cast<control_listener*>(this),
                                                    [](control_listener*) {}};
  detail::fleet::process_row row_;
  control::figures shown_;
};

}  // namespace

std::unique_ptr<process> member_site::launch() {
  if (w.nodes) incarnation_ = incarnation_id(w.random.next() | 1);
  return std::make_unique<member_process>(*this);
}

}  // namespace fleet_sim
