// Serves the clients that connect to a member's port. It adapts the map to the client service, whose thread
// also runs the member's control.
#pragma once

#include <asio/bind_executor.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/config_map/config_map_node.hpp"
#include "confman/detail/config_map/config_map_settings.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/control/forced_note.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/process/process_agent.hpp"
#include "confman/detail/service/connection_limiter.hpp"
#include "confman/detail/service/service.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/detail/transport/socket_calls.hpp"

#if !defined(CONFMAN_COMPILED)
// This header provides the definition of lock_for_client(). If it was included first, that follows this file.
#include "confman/lock.hpp"
#endif

namespace confman {

namespace detail {

// Runs the client service and the control of a map. It has no thread or descriptor until the first client
// connects, or until a member that names its program, or whose cluster writes format 3, is ready.
class client_service final : public member_service,
                             public control_listener,
                             private service::served_map,
                             public std::enable_shared_from_this<client_service> {
 public:
  // The map must outlive finish(). `directory` is as for service::server.
  client_service(any_config_map& map, std::string directory, std::shared_ptr<connection_counters> counters)
      : map_(map),
        directory_(std::move(directory)),
        limiter_(map.options_.clients.max_connections, std::move(counters)) {}

  // Takes ownership of a client's socket. It runs on the accepting thread.
  void take(native_socket descriptor) noexcept {
    try {
      service::connection_ticket ticket = limiter_.enter(descriptor);
      if (ticket.place && post_connection(descriptor, ticket)) return;
      if (!ticket.place) reject(descriptor, ticket.refusal);
    } catch (const std::exception&) {  // Memory or threads ran out. The next client causes another attempt.
      limiter_.counters().count_refusal(errc::busy);
    }
    close_descriptor(descriptor);
  }

  [[nodiscard]] bool forked() const noexcept override { return context_.forked(); }
  void end() override {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
      if (!started_) return;
    }
    std::promise<void> ended;
    asio::post(context_.get_executor(), [&] {
      if (server_) server_->end();
      ended.set_value();
    });
    ended.get_future().wait();
  }
  void finish() override {
    {
      const std::lock_guard lock(mutex_);
      finished_ = true;
      if (!started_) return;
    }
    asio::post(context_.get_executor(), [this] {
      if (server_) server_->finish();
    });
    context_.finish();
    server_.reset();
  }

  // --- the member's control; any thread may call these functions

  void add_to(metrics& m) const override {
    m.format = written_format(map_.map_->read());
    m.awaits_upgrade = bridge().awaits_upgrade();
    m.refused_writes = refused_writes_;
    const std::lock_guard lock(shown_mutex_);
    m.live_processes = shown_.live;
    m.lost_processes = shown_.lost;
    m.unknown_processes = shown_.unknown;
    m.unhealthy_processes = shown_.unhealthy;
    m.refusing_processes = shown_.refusing;
    m.split_keys = shown_.split_keys;
    m.catalogs = shown_.catalogs;
    m.running_rollouts = shown_.running_rollouts;
    m.holding_rollouts = shown_.holding_rollouts;
    m.rollbacks = shown_.rollbacks;
  }

  // The agent stops using the result when the map's settings end, which precedes finish().
  [[nodiscard]] process_host as_process_host() {
    return {
        map_.options_.self,
        [this](fleet::process_row row, std::shared_ptr<const std::string> catalog, row_delivery delivery) {
          const auto sent = std::make_shared<row_delivery>(std::move(delivery));
          post_control([own = std::move(row), body = std::move(catalog), sent](service::control_host& host) {
            host.on_own_row(own, body);
            sent->confirm();
          });
        },
        [this] { return ready() ? std::optional(bridge().age()) : std::nullopt; },
        [this] { return status().role == role::leader; }};
  }

  void ask(control::request asked, control::rights caller, control_access::handler done) {
    const auto reply = std::make_shared<pending_reply>(map_.node_that_calls()->executor(), std::move(done));
    if (map_.node_->forked()) return (*reply)(failure(errc::process_forked));
    // The server must not touch a data directory that the member has not locked.
    if (!status().running) return;
    post_control([reply, what = std::move(asked), who = std::move(caller)](service::control_host& host) {
      host.handle(what, who, [reply](result<control::answer> got) { (*reply)(std::move(got)); });
    });
  }

  template <class Done>
  static void read_decided(any_config_map& map, const once& token, Done done) {
    initiate_read<any_node>(map.node_that_calls())(std::move(done), read_mode::read_index, {},
                                                   finish_decided{map.node_.get(), token});
  }

  [[nodiscard]] static const any_node& node_of(const any_config_map& map) noexcept { return *map.node_; }

  // Returns check(validator, state).
  template <class Check>
  [[nodiscard]] static failure validate(const any_config_map& map, Check check) {
    if (map.node_->forked()) return failure(errc::process_forked);
    if (!map.clients_)
      return {errc::not_a_member,
              "check() needs the catalogs, which a reader does not have: commit the transaction instead, "
              "because members validate a reader's writes"};
    auto& self = static_cast<client_service&>(*map.clients_);
    const std::lock_guard lock(self.validator_mutex_);
    if (!self.validator_) self.validator_.emplace();
    // The flag is read first, so that the snapshot has the catalog whose arrival has cleared it.
    const bool starting = self.bridge().holds_writes();
    const map_snapshot now = map.map_->snapshot();
    if (failure refused = check(*self.validator_, now)) return refused;
    const process_options& own = map.options_.process;
    if (!starting || self.validator_->knows(now, own.program, own.version)) return {};
    return {errc::busy,
            "the change cannot be checked yet, because this member has not stored its program's catalog: "
            "try again once the member has been ready for a second"};
  }

  // Of two calls, at most one has begun, so the other one will see this change.
  void on_change() noexcept override {
    post_limited(queued_changes_, 2, [](service::control_host& host) { host.on_change(); });
  }
  // Messages may be lost, so the Raft thread drops them instead of queueing them without a limit.
  void on_peer(node_id from, shared_bytes bytes) noexcept override {
    post_limited(
        queued_messages_, max_queued_messages,
        [from, body = std::move(bytes)](service::control_host& host) { host.on_peer(from, body.view()); });
  }
  void validate(own_writes::question asked, std::function<void(own_writes::verdict)> done) noexcept override {
    post_control([this, what = std::move(asked), then = std::move(done)](service::control_host& host) {
      const map_snapshot now = state().snapshot();
      own_writes::verdict got{
          what.number,
          {},
          system_hash(now, key_tag::catalog),
          [all = host.validator.catalogs(now)](std::string_view key) { return all->may_cover(key); }};
      if (!host.validator.check_items(now, what.items, {}, {}) && !host.validator.is_covered)
        return then(std::move(got));
      host.validate({what.items, {what.session, what.sequence}}, [this, got, then](failure refused) mutable {
        if (refused.code == errc::bad_value) ++refused_writes_;
        got.refused = std::move(refused);
        then(std::move(got));
      });
    });
  }
  void on_leaving() noexcept override {
    const auto leave = [this](service::control_host& host) {
      map_.settings_->leave();
      // This is posted again, so that it follows the last row.
      loop_.post([this, &host] { host.when_flushed([this] { bridge().said_goodbye(); }); });
    };
    if (!post_control(leave)) bridge().said_goodbye();
  }

 private:
  static constexpr std::size_t max_queued_messages = 256;

  struct count_down {
    void operator()(std::atomic<std::size_t>* count) const noexcept { --*count; }
  };

  // Posts a request's answer to the application once. Without an answer, the destructor posts `stopped`.
  class pending_reply {
   public:
    pending_reply(asio::any_io_executor application, control_access::handler done)
        : application_(std::move(application)), done_(std::move(done)) {}
    pending_reply(pending_reply&&) = delete;
    ~pending_reply() {
      try {
        if (done_)
          (*this)(failure(errc::stopped, worded("the member is not running, or has run out of threads: see "
                                                "[[last_failure()]], and check the limits of the process")));
      } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): there is no memory for any answer
      }
    }
    void operator()(result<control::answer> got) {
      (void)post_to_application(application_,
                                [then = std::exchange(done_, nullptr), outcome = std::move(got)]() mutable {
                                  then(std::move(outcome));
                                });
    }

   private:
    const asio::any_io_executor application_;
    control_access::handler done_;
  };
  // Completes a linearizable read with whether a session's write is decided.
  struct finish_decided {
    any_node* node;  // alive, because it completes the operation
    once token;

    template <class Bound>
    void operator()(Bound bound, std::error_code code) const {
      Bound::post(std::move(bound), code,
                  !code && token.session != 0 && !node->awaits_write(token.session, token.sequence));
    }
  };
  // Completes a cluster operation with a failure, because an operator needs the message as well as the code.
  struct finish_with_message {
    any_node* node;    // alive, because it completes the operation
    std::string path;  // the file of a backup, or empty

    template <class Bound>
    void operator()(Bound bound, const failure& error, version at) {
      if (error || path.empty()) return Bound::post(std::move(bound), error, at);
      node->copy_snapshot(at, path, [bound = std::move(bound), at](const result<version>& copied) mutable {
        Bound::post(std::move(bound), copied.error(), copied ? *copied : at);
      });
    }
  };

  [[nodiscard]] control_bridge& bridge() const noexcept { return *map_.node_->bridge(); }
  // The caller holds mutex_.
  void start_thread() {
    if (!started_) started_ = context_.start([this](asio::io_context& loop) { serve(loop); });
  }
  // Only the service's thread may call this.
  service::server& server() {
    if (server_) return *server_;
    return server_.emplace(loop_, static_cast<service::served_map&>(*this), map_.options_, directory_,
                           limiter_.counters());
  }

  // Runs work(control_host&) on the service's thread, unless it returns false. That also works after end(),
  // because a member says goodbye while it stops.
  template <class Work>
  bool post_control(Work work) noexcept {
    try {
      const std::lock_guard lock(mutex_);
      if (finished_ || (ended_ && !started_)) return false;
      start_thread();
      asio::post(context_.get_executor(), [this, job = std::move(work), ended = ended_] {
        if (server_ || !ended) job(*server().control);
      });
      return true;
    } catch (const std::exception&) {  // Memory or threads ran out. The next input causes another attempt.
      return false;
    }
  }

  // Works like post_control(), but drops `work` if `queued` has reached `most`. The count also falls if the
  // work never runs, such as when there is no descriptor for the server.
  template <class Work>
  void post_limited(std::atomic<std::size_t>& queued, std::size_t most, Work work) noexcept {
    std::unique_ptr<std::atomic<std::size_t>, count_down> place(&queued);
    if (queued++ >= most) return;
    post_control(
        [kept = std::move(place), job = std::move(work)](service::control_host& host) { job(host); });
  }

  [[nodiscard]] bool post_connection(native_socket descriptor, service::connection_ticket& ticket) {
    const std::lock_guard lock(mutex_);
    if (ended_) return false;
    start_thread();
    asio::post(context_.get_executor(), [this, descriptor, given = std::move(ticket)]() mutable {
      try {
        server().admit(
            [this, descriptor](bool wanted) -> std::unique_ptr<byte_stream> {
              if (wanted) return loop_.adopt(descriptor, server_->dead_after());
              close_descriptor(descriptor);
              return nullptr;
            },
            std::move(given));
      } catch (const std::exception&) {
        close_descriptor(descriptor);
        throw;
      }
    });
    return true;
  }

  // Refuses a connection without the service's thread. A TLS client gets no message, which it would misread.
  void reject(native_socket descriptor, const failure& why) const {
    limiter_.counters().count_refusal(why.code);
    if (map_.options_.tls) return;
    std::string bytes;
    protocol::append_answer(bytes, {0, true, why, {}});
    send_before_close(descriptor, bytes);
  }

  void serve(asio::io_context& loop) {
    lower_priority_of_this_thread();  // only slightly, because it shares mutexes with the Raft thread
    for (;;) {
      try {
        loop.run();
        return;
      } catch (const std::exception&) {  // One connection was lost for lack of memory or descriptors.
        limiter_.counters().count_refusal(errc::busy);
      }
    }
  }

  template <class Done>
  [[nodiscard]] auto on_service_thread(Done done) {
    return asio::bind_executor(context_.get_executor(), std::move(done));
  }
  static void mark_as_clients(prepared_write& write, std::uint64_t after) noexcept {
    write.client = true;
    write.after = after;
  }
  void submit(result<prepared_write> write, std::uint64_t after, write_done done) {
    if (write) mark_as_clients(*write, after);
    initiate_write<any_node>(map_.node_that_calls())(on_service_thread(std::move(done)), std::move(write));
  }
  [[nodiscard]] static lease_handler as_write(write_done done) {
    return [call = std::move(done)](const lease_outcome& got) {
      call(got.error.code, {got.error.code, got.at, got.id, got.fence_base});
    };
  }
  void submit(lease_call call, lease_handler done) {
    // The tracked executor keeps the service's thread running until the member has answered.
    auto executor = asio::require(context_.get_executor(), asio::execution::outstanding_work.tracked);
    map_.node_that_calls()->submit_lease_call(
        std::move(call), [executor, kept = std::move(done)](lease_outcome outcome) mutable {
          (void)post_to_application(executor, [then = std::move(kept), got = std::move(outcome)]() mutable {
            then(std::move(got));
          });
        });
  }
  void ask_cluster(cluster_request request, std::string path, cluster_done done) {
    map_.cluster<void(failure, version)>(std::move(request),
                                         finish_with_message{map_.node_.get(), std::move(path)},
                                         on_service_thread(std::move(done)));
  }

  // --- served_map

  map_reader& state() override { return map_.node_->map(); }
  bool ready() const override { return map_.ready(); }
  node_status status() const override {
    node_status now = map_.status();
    now.members = service::without_avoided(std::move(now.members), map_.given_options().claim.get());
    return now;
  }
  cluster_id cluster() const override { return map_.node_->cluster(); }
  std::shared_ptr<service::served_partitions> partitions() override { return map_.node_->serve_partitions(); }
  failure check_write_key(std::string_view key) const override { return map_.node_->check_write_key(key); }
  timeline_id timeline() const override { return map_.node_->timeline(); }
  std::string replaces() const override { return map_.node_->replaces(); }
  std::vector<former_member> former_members() const override { return map_.node_->former_members(); }
  bool hosts_write() const noexcept override { return map_.node_->hosts_write(); }
  metrics measure() const override { return map_.metrics(); }
  void report(event what) override { map_.node_->report(std::move(what)); }
  void count_refused_write(std::error_code why) override {
    if (why == errc::bad_value) ++refused_writes_;
    map_.node_->count_refused_write(why);
  }

  result<std::vector<change>> history(std::string_view key) const override { return map_.history(key); }
  result<std::vector<difference>> diff(std::uint64_t from, std::uint64_t to,
                                       std::string_view prefix) const override {
    return map_.diff(from, to, prefix);
  }
  result<transaction> revert(std::string_view what, std::uint64_t to) const override {
    return map_.revert(what, to);
  }

  void read_barrier(consistency freshness, std::function<void(std::error_code)> done) override {
    map_.async_read_barrier(freshness, on_service_thread(std::move(done)));
  }
  void write(command_kind kind, std::string_view key, std::string_view value, std::uint64_t expected,
             const once& token, std::uint64_t after, write_done done) override {
    submit(prepare(map_.options_, kind, key, value, expected, token), after, std::move(done));
  }
  void commit(const transaction& t, const once& token, std::uint64_t after, commit_done done) override {
    result<prepared_commit> prepared = prepare_commit(map_.options_, t, token);
    if (prepared) mark_as_clients(prepared->write, after);
    initiate_commit<any_node>(map_.node_that_calls())(on_service_thread(std::move(done)),
                                                      std::move(prepared));
  }
  void session(command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
               write_done done) override {
    submit(prepare_session(map_.options_, kind, id, time_to_live), 0, std::move(done));
  }
  // Goes through the Raft thread, because the first lock starts the lock thread. That thread would otherwise
  // inherit this one's low priority, and pass it on to the application's work after an election.
  void lock(std::shared_ptr<service::lock_request> request) override {
    map_.node_->send_always(*new posted_task([weak = weak_from_this(), request = std::move(request)] {
      const std::shared_ptr<client_service> self = weak.lock();
      if (!self) return;
      const std::lock_guard held(self->mutex_);
      if (self->ended_) return;
      try {
        lock_for_client(self->map_.locks(), request);
      } catch (const std::system_error&) {
        request->done(no_more_threads(), nullptr);
      }
    }));
  }

  bool offers_leases() const override { return map_.node_->offers_leases(); }
  std::size_t client_leases() const override { return map_.node_->leases().rows().of_clients(); }
  result<service::lease_row> find_lease(std::uint64_t id) const override {
    const lease_view all = map_.node_->leases();
    const live_session_row* const row = all.rows().find(id);
    if (!row) return failure(errc::session_expired);
    return service::lease_row{row->is_of_client() ? row->incarnation.value() : 0,
                              std::chrono::milliseconds(row->time_to_live_ms),
                              row->is_from_backup() ? 0 : all.fence_base(), row->revoked};
  }
  failure check_time_to_live(std::chrono::milliseconds time_to_live) const override {
    return map_.check_time_to_live(time_to_live);
  }
  void open_lease(std::uint64_t verifier, std::chrono::milliseconds time_to_live, write_done done) override {
    submit(lease_call::open(verifier, static_cast<std::uint64_t>(time_to_live.count()),
                            map_.options_.clients.max_leases),
           as_write(std::move(done)));
  }
  void renew_leases(std::vector<service::lease_key> leases, renewal_done done) override {
    std::vector<lease_proof> proofs;
    proofs.reserve(leases.size());
    for (const service::lease_key& lease : leases) proofs.push_back({lease.id, lease.verifier});
    submit(lease_call::renew(std::move(proofs)),
           [call = std::move(done)](lease_outcome got) { call(got.error.code, std::move(got.alive)); });
  }
  void close_lease(std::uint64_t id, write_done done) override {
    const result<service::lease_row> row = find_lease(id);
    submit(lease_call::close({id, row ? row->verifier : 0}), as_write(std::move(done)));
  }
  void revoke_lease(std::uint64_t id, write_done done) override {
    submit(lease_call::revoke(id), as_write(std::move(done)));
  }

  std::int64_t wall_time() const override {
    const auto since = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::microseconds>(since).count();
  }
  bool is_old(node_id peer, format_number format) const override { return bridge().is_old(peer, format); }
  void send_control(node_id peer, std::string bytes) override {
    map_.node_->send_control(peer, shared_bytes::copy(bytes));
  }
  void catalog_settled() override {
    bridge().catalog_settled();
    map_.node_->send_always(*new posted_task([] {}));  // This wakes the Raft thread.
  }
  void show(const control::figures& figures) override {
    const std::lock_guard lock(shown_mutex_);
    shown_ = figures;
  }
  void is_decided(const once& token, std::function<void(std::error_code, bool)> done) override {
    read_decided(map_, token, on_service_thread(std::move(done)));
  }

  void change_members(std::vector<member_change> changes, bool by_force, cluster_done done) override {
    ask_cluster({cluster_operation::action::change_members, std::move(changes), {}, by_force}, {},
                std::move(done));
  }
  void transfer_leadership(node_id to, cluster_done done) override {
    ask_cluster({cluster_operation::action::transfer, {}, to}, {}, std::move(done));
  }
  void take_snapshot(std::string path, cluster_done done) override {
    ask_cluster({cluster_operation::action::snapshot, {}, {}}, std::move(path), std::move(done));
  }

  any_config_map& map_;
  const std::string directory_;
  service::connection_limiter limiter_;
  std::atomic<std::size_t> queued_changes_{0}, queued_messages_{0};
  std::atomic<std::uint64_t> refused_writes_{0};
  mutable std::mutex shown_mutex_;  // guards shown_
  control::figures shown_;
  std::mutex validator_mutex_;  // guards validator_, which serves the application's threads
  std::optional<control::write_validator> validator_;
  std::mutex mutex_;      // guards the three flags
  bool started_ = false;  // doesn't change after end()
  bool ended_ = false;
  bool finished_ = false;
  owned_context context_{"confman clients"};
  asio_loop loop_{context_.get_executor()};
  std::optional<service::server> server_;  // used only by the service's thread while that runs
};

CONFMAN_DECL void control_access::ask_any(any_config_map& map, control::request asked, control::rights who,
                                          handler done) {
  CONFMAN_ASSERT(map.clients_, "only a member has a control");
  static_cast<client_service&>(*map.clients_).ask(std::move(asked), std::move(who), std::move(done));
}

CONFMAN_DECL failure control_access::check(const any_config_map& map, const transaction& t,
                                           control::skipped_checks skipped) {
  if (const auto member = map.node_->own_member()) return check(*member, t, skipped);
  if (failure wrong = t.problem()) return wrong;
  if (failure wrong = client_service::node_of(map).check_transaction(t.encoded())) return wrong;
  return client_service::validate(map, [&](control::write_validator& validator, const map_view& now) {
    return validator.check_items(now, t.encoded(), skipped, {});
  });
}

CONFMAN_DECL result<transaction> control_access::forced(const transaction& t) {
  return control::with_forced_note(t);
}

CONFMAN_DECL void control_access::is_decided(any_config_map& map, const once& token,
                                             std::function<void(std::error_code, bool)> done) {
  client_service::read_decided(map, token, std::move(done));
}

CONFMAN_DECL process_host control_access::host_of(any_config_map& map) {
  return static_cast<client_service&>(*map.clients_).as_process_host();
}

CONFMAN_DECL void control_access::take_stored_settings(any_config_map& map) {
  map.settings_->fall_back();
}

CONFMAN_DECL const map_reader& control_access::state(const any_config_map& map) noexcept {
  return *map.map_;
}

}  // namespace detail

CONFMAN_DECL failure any_config_map::check(const transaction& t) const {
  if (failure wrong = t.problem()) return wrong;
  const std::string items = t.encoded();
  std::optional<failure> verdict = node_->check_remotely(items);
  if (!verdict) verdict = detail::control_access::check(*this, t, detail::control::skipped_checks::none);
  return *verdict ? *std::move(verdict) : settings_->check(items);
}

CONFMAN_DECL void any_config_map::live_as_member(std::shared_ptr<detail::any_node> node) {
  live_in(std::move(node));
  // A custom transport accepts no clients, so the service needs no directory for their backups.
  if (!clients_)
    clients_ =
        std::make_shared<detail::client_service>(*this, "", std::make_shared<detail::connection_counters>());
  const auto own = std::static_pointer_cast<detail::client_service>(clients_);
  node_->bridge()->listen(own);
  settings_->report_process(options_.process, own->as_process_host(), node_,
                            owned_ ? owned_->keep_alive() : nullptr);
}

CONFMAN_DECL tcp_options any_config_map::options_of_tcp() {
  tcp_options tcp = detail::translate_tcp(options_);
  tcp.tls = options_.tls;
  tcp.warn_without_tls = options_.clients.enabled;
  tcp.counters = connections_ = std::make_shared<detail::connection_counters>();
  const auto clients =
      std::make_shared<detail::client_service>(*this, detail::from_here(options_.directory), connections_);
  clients_ = clients;
  // The raw pointer is safe, because the transport stops before the map releases the service.
  tcp.on_client = [service = clients.get()](detail::native_socket descriptor) { service->take(descriptor); };
  return tcp;
}

}  // namespace confman
