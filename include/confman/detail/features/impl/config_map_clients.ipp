// Serves the clients that connect to a member's port. It adapts the map to the client service.
#pragma once

#include <asio/bind_executor.hpp>
#include <asio/post.hpp>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/features/config_map_node.hpp"
#include "confman/detail/platform/this_thread.hpp"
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

// Runs the client service of a map. It has no thread or descriptor until the first client connects.
class client_service final : public part_of_map,
                             private service::served_map,
                             public std::enable_shared_from_this<client_service> {
 public:
  // The map must outlive finish().
  client_service(any_config_map& map, std::shared_ptr<connection_counters> counters)
      : map_(map),
        directory_(from_here(map.options_.directory)),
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
    if (!started_) return;
    asio::post(context_.get_executor(), [this] {
      if (server_) server_->finish();
    });
    context_.finish();
    server_.reset();
  }

 private:
  // Runs a function on the Raft thread.
  class posted_task final : public node_request {
   public:
    explicit posted_task(std::function<void()> work) : work_(std::move(work)) {}
    void deliver(request_receiver&) override { std::unique_ptr<posted_task>(this)->work_(); }
    void discard() noexcept override { delete this; }

   private:
    std::function<void()> work_;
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

  [[nodiscard]] bool post_connection(native_socket descriptor, service::connection_ticket& ticket) {
    const std::lock_guard lock(mutex_);
    if (ended_) return false;
    if (!started_) started_ = context_.start([this](asio::io_context& loop) { serve(loop); });
    asio::post(context_.get_executor(), [this, descriptor, given = std::move(ticket)]() mutable {
      try {
        if (!server_)
          server_.emplace(loop_, static_cast<service::served_map&>(*this), map_.options_, directory_,
                          limiter_.counters());
        // Setting up the socket costs system calls, so a storm of connections must wait for its share.
        server_->share.defer(
            service::work_class::handshake, [this, descriptor, kept = std::move(given)]() mutable {
              server_->accept(loop_.adopt(descriptor, server_->dead_after()), std::move(kept));
            });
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
  template <class Result, class Done>
  void refuse_as_unsupported(Done done) {
    asio::post(context_.get_executor(),
               [call = std::move(done)] { call(make_error_code(errc::format_unsupported), Result()); });
  }
  void ask_cluster(cluster_request request, std::string path, cluster_done done) {
    map_.cluster<void(failure, version)>(std::move(request),
                                         finish_with_message{map_.node_.get(), std::move(path)},
                                         on_service_thread(std::move(done)));
  }

  // --- served_map

  map_reader& state() override { return map_.node_->map(); }
  bool ready() const override { return map_.ready(); }
  node_status status() const override { return map_.status(); }
  cluster_id cluster() const override { return map_.node_->cluster(); }
  timeline_id timeline() const override { return map_.node_->timeline(); }
  std::string replaces() const override { return map_.node_->replaces(); }
  bool hosts_write() const noexcept override { return false; }
  metrics measure() const override { return map_.metrics(); }
  void report(event what) override { map_.node_->report(std::move(what)); }
  void count_refused_write(std::error_code why) override { map_.node_->count_refused_write(why); }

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
    if (after != 0) return refuse_as_unsupported<apply_result>(std::move(done));
    map_.write(kind, key, value, expected, token, on_service_thread(std::move(done)));
  }
  void commit(const transaction& t, const once& token, std::uint64_t after, commit_done done) override {
    if (after != 0) return refuse_as_unsupported<commit_result>(std::move(done));
    map_.async_commit(t, token, on_service_thread(std::move(done)));
  }
  void session(command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
               write_done done) override {
    map_.session(kind, id, time_to_live, on_service_thread(std::move(done)));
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

  bool offers_leases() const override { return false; }
  std::size_t client_leases() const override { return 0; }
  result<service::lease_row> find_lease(std::uint64_t) const override {
    return failure(errc::format_unsupported);
  }
  failure check_time_to_live(std::chrono::milliseconds time_to_live) const override {
    return map_.check_time_to_live(time_to_live);
  }
  void open_lease(std::uint64_t, std::chrono::milliseconds, write_done done) override {
    refuse_as_unsupported<apply_result>(std::move(done));
  }
  void renew_leases(std::vector<service::lease_key>, renewal_done done) override {
    refuse_as_unsupported<std::vector<std::uint64_t>>(std::move(done));
  }
  void close_lease(std::uint64_t, write_done done) override {
    refuse_as_unsupported<apply_result>(std::move(done));
  }
  void revoke_lease(std::uint64_t id, write_done done) override {
    map_.async_revoke_live(id, on_service_thread(std::move(done)));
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
  std::mutex mutex_;      // guards the two flags
  bool started_ = false;  // doesn't change after end()
  bool ended_ = false;
  owned_context context_{"confman clients"};
  asio_loop loop_{context_.get_executor()};
  std::optional<service::server> server_;  // used only by the service's thread while that runs
};

}  // namespace detail

CONFMAN_DECL tcp_options any_config_map::options_of_tcp() {
  tcp_options tcp = detail::translate_tcp(options_);
  tcp.tls = options_.tls;
  tcp.warn_without_tls = options_.clients.enabled;
  tcp.counters = connections_ = std::make_shared<detail::connection_counters>();
  const auto clients = std::make_shared<detail::client_service>(*this, connections_);
  clients_ = clients;
  // The raw pointer is safe, because the transport stops before the map releases the service.
  tcp.on_client = [service = clients.get()](detail::native_socket descriptor) { service->take(descriptor); };
  return tcp;
}

}  // namespace confman
