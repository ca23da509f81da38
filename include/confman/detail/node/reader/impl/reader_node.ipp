#pragma once

#include <algorithm>
#include <asio/bind_executor.hpp>
#include <asio/error.hpp>
#include <utility>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/client/client_locks.hpp"
#include "confman/detail/client/engine.hpp"
#include "confman/detail/monitor/event_kinds.hpp"
#include "confman/detail/node/reader/reader_locks.hpp"
#include "confman/detail/node/reader/reader_node.hpp"
#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/service/feed_server.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

[[nodiscard]] inline client_options client_options_of(const reader_options& o, const options& of_map) {
  client_options members;
  members.addresses = o.addresses;
  members.cluster = o.cluster;
  members.tls = o.tls;
  members.request_timeout = o.request_timeout;
  members.max_pending_requests = o.max_pending_requests;
  members.on_log = of_map.on_log;
  members.config_space = true;  // In a partitioned cluster, a reader writes to the space that it reads.
  return members;
}

CONFMAN_DECL reader_with_runtime::reader_with_runtime(const reader_options& o)
    : runtime_(o, *this, service::draw_seed(), service::draw_seed()) {}

// The service at a relay's port uses the node through this class.
class reader_node::relay final : public service::feed_server, public service::served_source {
 public:
  explicit relay(reader_node& of) : node_(of) {}

 private:
  void on_request(readers::link_id link, readers::feed_request&& request) override {
    node_.runtime_.on_request(link, std::move(request));
  }
  void on_gone(readers::link_id link) override { node_.runtime_.on_gone(link); }
  std::optional<gossip::message> on_gossip(const gossip::message& m) override {
    return node_.runtime_.on_gossip(m);
  }

  map_reader& state() override { return node_.map(); }
  bool ready() const override { return node_.ready(); }
  node_status status() const override { return node_.status(); }
  void report(event what) override { node_.report(std::move(what)); }
  timeline_id timeline() const override { return node_.timeline(); }
  std::string replaces() const override { return node_.replaces(); }

  reader_node& node_;
};

class reader_node::freshness_request final : public node_request {
 public:
  freshness_request(read_operation& who, std::chrono::milliseconds max_age) : who_(who), max_age_(max_age) {}
  void deliver(request_receiver& to) override {
    const std::unique_ptr<freshness_request> own(this);
    reader_node& node = static_cast<reader_node&>(to);
    node.running() ? node.runtime_.accept(who_, max_age_) : who_.complete(errc::stopped);
  }
  void discard() noexcept override { std::unique_ptr<freshness_request>(this)->who_.abandon(); }

 private:
  read_operation& who_;
  const std::chrono::milliseconds max_age_;
};

CONFMAN_DECL reader_node::reader_node(asio::any_io_executor callbacks, bool own_callbacks,
                                      const reader_options& o, const options& of_map, failure invalid)
    : reader_with_runtime(o),
      any_node({std::move(callbacks), own_callbacks, std::move(invalid), of_map.on_event, of_map.on_log,
                "confman reader"},
               runtime_.map(), {o.watch_buffer_changes, o.watch_buffer_bytes}),
      of_relay_(of_map),
      loop_(queue()),
      incoming_(options_.max_pending_requests),
      client_(std::make_unique<client>(executor(), client_options_of(options_, of_map))),
      locks_(std::make_shared<reader_locks>(*this, client_->locks_)) {
  client_->locks_->also_report_to(of_map.on_event);
}

CONFMAN_DECL std::shared_ptr<lock_manager> reader_node::locks() {
  // A reader whose start has failed must not announce anything.
  std::call_once(locks_used_, [this] { locks_->start_when_ready(*this, false); });
  locks_->start_if_overdue();
  return locks_;
}

CONFMAN_DECL reader_node::~reader_node() {
  runtime_.destroy_timer();
  incoming_.take([](node_request& request) { request.discard(); });
}

// --- any thread

CONFMAN_DECL client& reader_node::prepare_client(std::unique_ptr<client>& other) const {
  if (!other) other = std::make_unique<client>(executor(), client_options_of(options_, {}));
  const std::lock_guard lock(mutex_);
  if (pinned_) other->engine_->pin(pinned_->name, pinned_->id, pinned_->timeline);
  other->engine_->hear_of(known_members_);
  return *other;
}

CONFMAN_DECL void reader_node::also_stop(const std::shared_ptr<any_node>& other) {
  {
    const std::lock_guard lock(mutex_);
    also_stopped_ = other;
  }
  if (stops()) other->stop();
}

CONFMAN_DECL std::optional<std::chrono::milliseconds> reader_node::age() const noexcept {
  const std::int64_t then = fresh_as_of_.load(std::memory_order_acquire);
  if (then == never) return std::nullopt;
  return std::chrono::ceil<std::chrono::milliseconds>(reader_time(loop_) - readers::instant(then));
}

CONFMAN_DECL reader_status reader_node::own_status() const {
  reader_status now;
  if (forked()) {
    now.problem = failure(errc::process_forked);
  } else {
    // This comes first, because publish() updates shown_ before it sets the readiness.
    const bool is_ready = ready();
    const std::lock_guard lock(mutex_);
    now = shown_;
    now.running = running();
    now.ready = is_ready;
  }
  now.age = age();
  return now;
}

CONFMAN_DECL void reader_node::when_fresh(read_operation& who, std::chrono::milliseconds max_age) {
  auto request = std::make_unique<freshness_request>(who, std::clamp(max_age, {}, longest_wait));
  if (const std::error_code refused = send(*request)) return who.complete(refused);
  (void)request.release();
}

CONFMAN_DECL process_host reader_node::as_process_host() {
  process_host host;
  host.publish = [this](fleet::process_row row, std::shared_ptr<const std::string> catalog,
                        row_delivery delivery) {
    post([this, latest = std::move(row), body = std::move(catalog), sent = std::move(delivery)]() mutable {
      runtime_.set_row(std::move(latest), std::move(body));
      sent.confirm();
    });
  };
  host.age = [this] { return age(); };
  return host;
}

CONFMAN_DECL std::error_code reader_node::send(node_request& request) {
  if (const std::error_code refused = refusal()) return refused;
  const auto outcome = incoming_.push(request);
  if (outcome == mailbox<node_request>::pushed::full) return errc::busy;
  wake(outcome);
  after_enqueue();
  return {};
}

CONFMAN_DECL void reader_node::send_always(node_request& request) {
  forked() ? request.discard() : wake(incoming_.push_always(request));
}

CONFMAN_DECL void reader_node::wake(mailbox<node_request>::pushed outcome) {
  if (outcome == mailbox<node_request>::pushed::first) post([this] { drain(); });
}

CONFMAN_DECL node_status reader_node::status() const {
  node_status now;
  if (forked()) return now;
  const std::lock_guard lock(mutex_);
  now.running = running();
  now.commit = now.applied = log_index(shown_.revision);
  return now;
}

CONFMAN_DECL std::string reader_node::replaces() const {
  if (forked()) return {};
  const std::lock_guard lock(mutex_);
  return replaces_;
}

CONFMAN_DECL confman::metrics reader_node::metrics() const {
  confman::metrics m;
  m.is_reader = true;
  if (forked()) return m;
  const reader_status now = own_status();
  m.reader_is_current = now.running && now.ready && !now.from_disk && !now.source.empty() && !now.problem;
  m.reader_age = now.age;
  m.running = now.running;
  m.applied_index = log_index(now.revision);
  count_events(m);
  return m;
}

// --- the life cycle

CONFMAN_DECL void reader_node::open() {
  if (const failure refused = options_.listen.empty() ? failure() : open_port()) return begin_stop(refused);
  result<std::optional<readers::saved_state>> saved = open_directory();
  if (!saved) return begin_stop(saved.error());
  if (options_.tls)
    observes_certificate_ = options_.tls->observe([this](const event& what) { report(what); });
  state_ = state::running;
  runtime_.start(loop_, *std::move(saved));
  complete_start();
  drain();
}

CONFMAN_DECL failure reader_node::open_port() {
  relay_ = std::make_shared<relay>(*this);
  port_.emplace(queue(), *relay_, relay_, of_relay_);
  if (failure refused = port_->listen(options_.listen)) return refused;
  host_port told = *parse_address(options_.advertise.empty() ? options_.listen : options_.advertise);
  if (told.port == 0) told.port = port_->port();
  runtime_.listen_at(to_string(told));
  const std::lock_guard lock(mutex_);
  shown_.address = to_string(told);
  return {};
}

CONFMAN_DECL result<std::optional<readers::saved_state>> reader_node::open_directory() {
  using nothing = std::optional<readers::saved_state>;
  if (!store_) {
    if (options_.directory.empty()) return nothing();
    if (failure refused = files_.make_directory(options_.directory)) return refused;
    // A member locks the same file, so a reader and a member cannot share a directory either.
    result<native_file_system::file> lock =
        files_.lock(options_.directory + '/' + std::string(log_format::lock_name));
    if (!lock) return lock.error();
    lock_ = *std::move(lock);
  }

  auto saved =
      store_ ? store_->load()
             : readers::load_state(files_, options_.directory, options_.prefix, options_.max_state_bytes);
  if (saved && *saved && !(*saved)->matches(options_.cluster))
    saved = failure(errc::wrong_cluster, "'" + options_.directory +
                                             "' holds the state of another cluster, not of '" +
                                             options_.cluster + worded("' ([[reader_options.cluster]])"));
  if (saved) return saved;
  report_failure(event_source::disk,
                 {saved.error().code, "this reader starts without its saved state: " + saved.error().what});
  return nothing();
}

CONFMAN_DECL void reader_node::leave() {
  if (!running()) return;
  state_ = state::leaving;
  if (port_) port_->close();
  runtime_.leave();
}

CONFMAN_DECL bool reader_node::release() {
  runtime_.close();
  if (port_) port_->close();
  loop_.stop();
  observes_certificate_.reset();
  saver_.close();
  lock_.reset();
  store_.reset();
  const failure why = last_failure();
  const std::lock_guard lock(mutex_);
  shown_.source.clear();
  shown_.depth = 0;
  shown_.readers = 0;
  shown_.problem = why ? why : failure(errc::stopped);
  return true;
}

CONFMAN_DECL void reader_node::on_stopped() {
  locks_->end_soon();
  map().watches().close();
  std::unique_lock lock(mutex_);
  const std::shared_ptr<any_node> other = also_stopped_.lock();
  lock.unlock();
  if (other) other->stop();
}

CONFMAN_DECL void reader_node::close_client() {
  locks_->end_soon();  // On its own thread, the node has not stopped yet.
  // The client object stays, because a callback that is still running may call reader::client().
  client_->engine_->close();
}

CONFMAN_DECL void reader_node::on_closed() {
  close_client();
  if (state_ != state::stopped) return;
  // Late handlers of the client and of closed sockets refer to this node, so they must run now.
  const auto context = queue_.keep_alive();
  do context->restart();
  while (context->poll() != 0);
}

CONFMAN_DECL failure reader_node::explain_exception() const {
  try {
    throw;
  } catch (const std::exception& thrown) {
    const auto* const of_system = dynamic_cast<const std::system_error*>(&thrown);
    if (of_system && of_system->code() == std::errc::resource_unavailable_try_again) return no_more_threads();
    return {of_system ? of_system->code() : std::make_error_code(std::errc::not_enough_memory),
            std::string("this reader has stopped: ") + thrown.what() + "; raise the limits of the process (" +
                remedy.process_limits + "), and start it again"};
  }
}

// --- the event loop

CONFMAN_DECL void reader_node::drain() {
  if (state_ == state::opening) return;
  take_requests();
  runtime_.settle();
}

CONFMAN_DECL std::size_t reader_node::take_requests() {
  return incoming_.take([this](node_request& request) { request.deliver(*this); });
}

// --- users' requests

CONFMAN_DECL void reader_node::copy(version, std::string, std::function<void(result<version>)> done) {
  done(only_for_members("snapshots"));
}

CONFMAN_DECL void reader_node::accept(write_operation& operation) {
  if (!running()) return operation.complete(errc::stopped, {});
  runtime_.accept(operation);
}

CONFMAN_DECL void reader_node::accept(read_operation& operation) {
  running() ? runtime_.accept(operation) : operation.complete(errc::stopped);
}

CONFMAN_DECL void reader_node::accept(cluster_operation& operation) {
  operation.complete(only_for_members("membership changes, leadership transfers or snapshots"), {});
}

CONFMAN_DECL void reader_node::accept_cancel(std::uint64_t operation) {
  runtime_.cancel(operation, asio::error::operation_aborted);
}

// --- the runtime's output

CONFMAN_DECL void reader_node::send_write(const command_view& command, write_handler done) {
  auto bound = asio::bind_executor(queue(), std::move(done));
  if (command.kind == command_kind::put)
    client_->async_put(command.key, command.value, std::move(bound));
  else if (command.kind == command_kind::erase)
    client_->async_erase(command.key, std::move(bound));
  else if (command.kind == command_kind::compare_exchange)
    client_->async_compare_exchange(command.key, command.expected_revision, command.value, std::move(bound));
  else
    client_->async_compare_erase(command.key, command.expected_revision, std::move(bound));
}

CONFMAN_DECL void reader_node::send_commit(const transaction& items, commit_handler done) {
  client_->async_commit(items, asio::bind_executor(queue(), std::move(done)));
}

CONFMAN_DECL void reader_node::pin_client(const readers::cluster_identity& cluster) {
  client_->engine_->pin(cluster.name, cluster.id, cluster.timeline);
  const std::lock_guard lock(mutex_);
  pinned_ = cluster;
}

CONFMAN_DECL void reader_node::tell_client(const std::vector<std::string>& addresses) {
  client_->engine_->hear_of(addresses);
  const std::lock_guard lock(mutex_);
  known_members_ = addresses;
}

CONFMAN_DECL void reader_node::publish(readers::core_status&& seen, bool is_ready) {
  if (seen.fresh_as_of) fresh_as_of_.store(seen.fresh_as_of->count(), std::memory_order_release);
  {
    const std::lock_guard lock(mutex_);
    shown_.from_disk = seen.from_disk;
    shown_.revision = seen.revision;
    shown_.source = std::move(seen.source);
    shown_.depth = seen.depth;
    shown_.problem = std::move(seen.problem);
    shown_.readers = seen.readers;
    replaces_ = std::move(seen.cluster.replaces);
  }
  if (relay_ && seen.revision != 0) of_relay_.cluster = seen.cluster.name;
  if (is_ready && !ready()) ready_.set_ready();
}

CONFMAN_DECL void reader_node::report_refusal(const failure& why) {
  report_failure(event_source::application, why);
}

CONFMAN_DECL void reader_node::answer(readers::link_id reader, readers::feed_answer&& what) {
  relay_->deliver(reader, what);
}

CONFMAN_DECL void reader_node::hang_up(readers::link_id reader) {
  relay_->dismiss(reader);
}

CONFMAN_DECL void reader_node::save(readers::state_to_save&& what) {
  const auto write = [this, last = std::move(what)] {
    return caught("to save a reader's state", [&] {
      return store_ ? store_->save(last) : readers::save_state(files_, options_.directory, last);
    });
  };
  (void)saver_.run(queue(), write, [this](const failure& outcome) { runtime_.on_saved(outcome); });
}

CONFMAN_DECL void reader_node::report(readers::reader_event what, severity level, const failure& why) {
  using kind = readers::reader_event;
  const bool of_disk = what == kind::from_disk || what == kind::save_failed;
  if (!why) return report({level, of_disk ? event_kind::disk : event_kind::peer, {}, why.what});
  if (what == kind::not_upgraded) return report_failure(event_source::application, why);
  report_failure(level == severity::error ? event_source::end
                 : of_disk                ? event_source::disk
                                          : event_source::transport,
                 why);
}

}  // namespace confman::detail
