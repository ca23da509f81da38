#pragma once

#include <algorithm>
#include <asio/post.hpp>
#include <random>
#include <utility>

#include "confman/client/engine.hpp"
#include "confman/impl/reader_node.hpp"
#include "confman/platform/remedies.hpp"
#include "confman/runtime/caught.hpp"
#include "confman/runtime/child_executor.hpp"
#include "confman/runtime/host_post.hpp"
#include "confman/runtime/longest_wait.hpp"
#include "confman/service/reader_desk.hpp"
#include "confman/storage/log_format.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

[[nodiscard]] inline readers::core_options core_options_of(const reader_options& o) {
  readers::core_options core;
  core.sources = o.addresses;
  core.cluster = o.cluster;
  core.prefix = o.prefix;
  core.start_patience = o.start_timeout;
  if (!o.directory.empty()) core.save_every = o.save_interval;
  core.history = {o.watch_history_changes, o.watch_history_bytes, o.history_bytes};
  core.max_state_bytes = o.max_state_bytes;
  core.address = o.listen;  // until it listens
  core.relay = service::source_options_of(o.clients);
  return core;
}

[[nodiscard]] inline client_options client_options_of(const reader_options& o, const options& of_map) {
  client_options members;
  members.addresses = o.addresses;
  members.cluster = o.cluster;
  members.tls = o.tls;
  members.request_timeout = o.request_timeout;
  members.max_pending_requests = o.max_pending_requests;
  members.on_log = of_map.on_log;
  return members;
}

CONFMAN_DECL reader_with_core::reader_with_core(const reader_options& o)
    : core_(core_options_of(o), *this, service::draw_seed()) {}

// A relay, as the service at its port sees it.
class reader_node::relay final : public service::reader_desk, public service::served_source {
 public:
  explicit relay(reader_node& of) : reader_desk(of.queue_.get_executor()), node_(of) {}

 private:
  void on_request(readers::link_id link, readers::feed_request&& request) override {
    node_.core_.on_request(link, std::move(request), service::feed_time());
    node_.settle();
  }
  void on_gone(readers::link_id link) override {
    node_.core_.on_gone(link);
    node_.settle();
  }
  std::optional<confman::gossip::message> on_gossip(const confman::gossip::message& m) override {
    std::optional<confman::gossip::message> reply = node_.core_.on_gossip(m, service::feed_time());
    node_.settle();
    return reply;
  }

  map_reader& state() override { return node_.map(); }
  bool ready() const override { return node_.ready(); }
  node_status status() const override { return node_.status(); }
  void report(event what) override { node_.report(std::move(what)); }

  reader_node& node_;
};

class reader_node::fresh_letter final : public mail {
 public:
  fresh_letter(read_operation& who, std::chrono::milliseconds max_age) : who_(who), max_age_(max_age) {}
  void deliver(mail_receiver& to) override {
    const std::unique_ptr<fresh_letter> own(this);
    reader_node& node = static_cast<reader_node&>(to);
    node.state_ == state::running ? node.waiting_.accept(who_, max_age_) : who_.complete(errc::stopped);
  }
  void discard() noexcept override { std::unique_ptr<fresh_letter>(this)->who_.abandon(); }

 private:
  read_operation& who_;
  const std::chrono::milliseconds max_age_;
};

CONFMAN_DECL reader_node::reader_node(asio::any_io_executor host, bool own_callbacks, reader_options o,
                                      const options& of_map, failure invalid)
    : reader_with_core(o),
      any_node(core_.map(), {o.watch_buffer_changes, o.watch_buffer_bytes}),
      host_(std::move(host)),
      own_callbacks_(own_callbacks),
      options_(std::move(o)),
      invalid_(std::move(invalid)),
      of_relay_(of_map),
      reports_({}, host_, of_map.on_event, of_map.on_log),
      mail_(options_.max_pending_requests),
      client_(std::make_unique<client>(host_, client_options_of(options_, of_map))),
      waiting_(
          queue_.get_executor(), *client_, map(), options_, [this] { settle(); },
          [this](const failure& why) {
            if (std::exchange(last_refusal_, why.what) != why.what) reports_.failed(event_source::host, why);
          }) {}

CONFMAN_DECL reader_node::~reader_node() {
  mail_.take([](mail& letter) { letter.discard(); });
  if (run_) run_->abandon();
}

// --- any thread

CONFMAN_DECL std::optional<std::chrono::milliseconds> reader_node::age() const noexcept {
  const std::int64_t then = fresh_as_of_.load(std::memory_order_acquire);
  if (then == never) return std::nullopt;
  return std::chrono::ceil<std::chrono::milliseconds>(service::feed_time() - readers::instant(then));
}

CONFMAN_DECL reader_status reader_node::own_status() const {
  reader_status now;
  if (forked()) {
    now.problem = failure(errc::process_forked);
  } else {
    // First: a state that is ready is marked already.
    const bool is_ready = ready();
    const std::lock_guard lock(mutex_);
    now = shown_;
    now.running = state_ == state::running;
    now.ready = is_ready;
  }
  now.age = age();
  return now;
}

CONFMAN_DECL void reader_node::when_fresh(read_operation& who, std::chrono::milliseconds max_age) {
  auto letter = std::make_unique<fresh_letter>(who, std::clamp(max_age, {}, longest_wait));
  if (const std::error_code refused = send(*letter)) return who.complete(refused);
  (void)letter.release();
}

CONFMAN_DECL asio::any_io_executor reader_node::executor() const noexcept {
  return own_callbacks_ && forked() ? executor_of_child() : host_;
}

CONFMAN_DECL void reader_node::run(read_operation& finished, std::shared_ptr<void> owner,
                                   std::shared_ptr<read_operation> started) {
  state expected = state::idle;
  if (!state_.compare_exchange_strong(expected, state::opening)) {
    const std::error_code refused = forked() ? errc::process_forked : errc::stopped;
    if (started) started->complete(refused);
    return finished.complete(refused);
  }
  const bool blocks = started != nullptr;
  run_ = &finished;
  run_owner_ = std::move(owner);
  started_ = std::move(started);
  asio::post(queue_.get_executor(), [this] { open(); });
  prepared_ = true;
  const auto begin_later = [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->begin();
  };
  if (blocks || own_callbacks_ || wanted_ || !post_to_host(host_, begin_later)) begin();
}

CONFMAN_DECL void reader_node::begin() {
  if (state_ == state::idle) return;
  wanted_ = true;  // run() may be under way on another thread
  if (prepared_) begin_once(state::opening);
}

CONFMAN_DECL void reader_node::begin_once(state with) {
  std::call_once(begun_, [&] {
    state_ = with;
    try {
      queue_.start([self = std::static_pointer_cast<reader_node>(shared_from_this())](
                       asio::io_context& queue) { self->live(queue); });
    } catch (const std::system_error&) {
      finish(no_more_threads());  // on this thread: there is no other
    }
  });
}

CONFMAN_DECL void reader_node::stop() {
  if (state_ == state::idle || forked()) return;
  asked_to_stop_ = true;
  asio::post(queue_.get_executor(), [this] { leave(); });
}

CONFMAN_DECL void reader_node::close() {
  reports_.begin_closing(own_callbacks_);
  if (state idle = state::idle; state_.compare_exchange_strong(idle, state::stopped)) {
    map().watches().close();
    ready_.end(errc::stopped);
  } else {
    begin_once(state::leaving);  // what has never begun opens nothing any more
    asio::post(queue_.get_executor(), [this] {
      closing_ = true;
      state_ == state::stopped ? queue_.stop() : leave();
    });
    queue_.join();
  }
  // The client object stays, because a callback that is still running may call reader::client().
  client_->engine_->close();
  // Handlers of the client that came too late, and those of closed sockets: each refers to this node.
  if (const auto context = queue_.keep_alive(); state_ == state::stopped) {
    do context->restart();
    while (context->poll() != 0);
    refuse_late_calls();
  }
  reports_.end_closing();
}

CONFMAN_DECL std::error_code reader_node::send(mail& letter) {
  const state now = state_;
  if (now == state::idle || now == state::stopped) return errc::stopped;
  if (forked()) return errc::process_forked;
  if (asked_to_stop_) return errc::stopped;
  const auto outcome = mail_.push(letter);
  if (outcome == mailbox<mail>::pushed::full) return errc::busy;
  wake(outcome);
  if (closed_) refuse_late_calls();
  return {};
}

// A callback may send a call just as the queue ends. The reader's destructor waits for its handler.
CONFMAN_DECL void reader_node::refuse_late_calls() {
  const std::lock_guard lock(late_mutex_);
  closed_ = true;
  drain();
}

CONFMAN_DECL void reader_node::send_always(mail& letter) {
  forked() ? letter.discard() : wake(mail_.push_always(letter));
}

CONFMAN_DECL void reader_node::wake(mailbox<mail>::pushed outcome) {
  if (outcome == mailbox<mail>::pushed::first) asio::post(queue_.get_executor(), [this] { drain(); });
}

CONFMAN_DECL void reader_node::when_ready(read_operation& who) {
  state_ == state::idle ? who.complete(errc::stopped) : when_run_and_ready(who);
}

CONFMAN_DECL void reader_node::when_run_and_ready(read_operation& who) {
  forked() ? who.complete(errc::process_forked) : ready_.wait(who);
}

CONFMAN_DECL void reader_node::stop_waiting(std::uint64_t operation, std::error_code why) {
  if (!forked()) ready_.cancel(operation, why);
}

CONFMAN_DECL node_status reader_node::status() const {
  node_status now;
  if (forked()) return now;
  const std::lock_guard lock(mutex_);
  now.running = state_ == state::running;
  now.commit = now.applied = log_index(shown_.revision);
  return now;
}

CONFMAN_DECL failure reader_node::last_failure() const {
  return forked() ? failure(errc::process_forked) : reports_.last_failure();
}

CONFMAN_DECL confman::metrics reader_node::metrics() const {
  confman::metrics m;
  if (forked()) return m;
  const node_status now = status();
  m.running = now.running;
  m.applied_index = now.applied;
  reports_.add_to(m);
  return m;
}

CONFMAN_DECL void reader_node::report(event what) {
  if (!forked()) reports_.log(std::move(what));
}

// --- life, on the queue

CONFMAN_DECL void reader_node::live(asio::io_context& queue) {
  for (;;) {
    try {
      queue.run();
      return;
    } catch (const std::exception& thrown) {
      // In the middle of something: the reader can only end. If that throws, too, it ends the process.
      if (std::exchange(broken_, true)) throw;
      const auto* const of_system = dynamic_cast<const std::system_error*>(&thrown);
      finish({of_system ? of_system->code() : std::make_error_code(std::errc::not_enough_memory),
              std::string("this reader has stopped: ") + thrown.what() +
                  "; raise the limits of the process (" + remedy.process_limits + "), and start it again"});
    }
  }
}

CONFMAN_DECL void reader_node::open() {
  if (state_ != state::opening) return finish({});
  if (invalid_) return finish(invalid_);
  timer_.emplace(queue_.get_executor());
  links_ = std::make_shared<reader_links>(queue_.get_executor(), options_, static_cast<receiver&>(*this));
  if (const failure refused = options_.listen.empty() ? failure() : open_port()) return finish(refused);
  result<std::optional<readers::saved_state>> saved = open_directory();
  if (!saved) return finish(saved.error());
  if (options_.tls)
    observes_certificate_ = options_.tls->observe([this](const event& what) { report(what); });
  state_ = state::running;
  started_at_ = service::feed_time();
  core_.start(started_at_, *std::move(saved));
  settle();
  if (const auto started = std::exchange(started_, nullptr)) started->complete({});
  drain();
}

CONFMAN_DECL failure reader_node::open_port() {
  relay_ = std::make_shared<relay>(*this);
  port_.emplace(queue_.get_executor(), *relay_, relay_, of_relay_);
  if (failure refused = port_->listen(options_.listen)) return refused;
  host_port told = *parse_address(options_.advertise.empty() ? options_.listen : options_.advertise);
  if (told.port == 0) told.port = port_->port();
  core_.listen_at(to_string(told));
  const std::lock_guard lock(mutex_);
  shown_.address = to_string(told);
  return {};
}

CONFMAN_DECL result<std::optional<readers::saved_state>> reader_node::open_directory() {
  using nothing = std::optional<readers::saved_state>;
  if (options_.directory.empty()) return nothing();
  if (failure refused = files_.make_directory(options_.directory)) return refused;
  // The name of a member's lock: the two must not share a directory either.
  result<native_file_system::file> lock =
      files_.lock(options_.directory + '/' + std::string(log_format::lock_name));
  if (!lock) return lock.error();
  lock_ = *std::move(lock);
  auto saved = readers::load_state(files_, options_.directory, options_.prefix, options_.max_state_bytes);
  if (saved && *saved && !options_.cluster.empty() && (*saved)->cluster.name != options_.cluster)
    saved = failure(errc::wrong_cluster, "'" + options_.directory +
                                             "' holds the state of another cluster, not of '" +
                                             options_.cluster + "' (reader_options.cluster)");
  if (saved) return saved;
  reports_.failed(event_source::disk,
                  {saved.error().code, "this reader starts without its saved state: " + saved.error().what});
  return nothing();
}

CONFMAN_DECL void reader_node::leave() {
  if (state_ == state::opening) return finish({});
  if (state_ != state::running) return;
  state_ = state::leaving;
  waiting_.end();
  if (port_) port_->close();
  if (std::optional<readers::state_to_save> last = core_.stop()) save(*std::move(last));
  leaves_by_ = service::feed_time() + std::chrono::milliseconds(100);
  settle();
}

CONFMAN_DECL void reader_node::finish(const failure& why) {
  if (state_.exchange(state::stopped) == state::stopped) return closing_ ? queue_.stop() : void();
  if (why) reports_.ended(why);
  waiting_.end();
  if (port_) port_->close();
  if (links_) links_->stop();
  if (timer_) timer_->cancel();
  observes_certificate_.reset();
  saver_.close();
  lock_.reset();
  drain();
  {
    const std::lock_guard lock(mutex_);
    shown_.source.clear();
    shown_.depth = 0;
    shown_.readers = 0;
    shown_.problem = why ? why : failure(errc::stopped);
  }
  ready_.end(errc::stopped);
  map().watches().close();
  if (const auto started = std::exchange(started_, nullptr))
    started->complete(why ? why.code : make_error_code(errc::stopped));
  if (read_operation* const finished = std::exchange(run_, nullptr)) finished->complete(why.code);
  // Until close() the queue goes on, and late letters are answered.
  if (closing_) asio::post(queue_.get_executor(), [this] { queue_.stop(); });
}

// --- turns

CONFMAN_DECL void reader_node::drain() {
  if (state_ == state::opening) return;
  mail_.take([this](mail& letter) { letter.deliver(*this); });
  settle();
}

CONFMAN_DECL void reader_node::settle() {
  const readers::instant now = service::feed_time();
  if (state_ == state::leaving && links_)
    return links_->gossips() && now < leaves_by_ ? wake_by(leaves_by_, now) : finish({});
  if (state_ != state::running) return;
  pin_client();
  readers::core_status seen = core_.status();
  if (seen.fresh_as_of) fresh_as_of_.store(seen.fresh_as_of->count(), std::memory_order_release);
  {
    const std::lock_guard lock(mutex_);
    shown_.from_disk = seen.from_disk;
    shown_.revision = seen.revision;
    shown_.source = std::move(seen.source);
    shown_.depth = seen.depth;
    shown_.problem = std::move(seen.problem);
    shown_.readers = seen.readers;
  }
  if (relay_ && of_relay_.cluster.empty() && seen.revision != 0) of_relay_.cluster = seen.cluster.name;
  const readers::instant anything_from = started_at_ + options_.start_timeout;
  const bool will_do = seen.fresh_as_of >= started_at_ || (now >= anything_from && seen.revision != 0);
  if (read_operation* const catching_up = will_do ? ready_.next_read(0, true) : nullptr)
    catching_up->complete({});
  if (!ready() && now < anything_from) wake_by(anything_from, now);
  wake_by(waiting_.look(ready() ? seen.fresh_as_of : std::nullopt, now), now);
  wake_by(core_.next_time(), now);
}

CONFMAN_DECL void reader_node::pin_client() {
  if (cluster_of_client_ == core_.cluster()) return;
  cluster_of_client_ = core_.cluster();
  client_->engine_->pin(cluster_of_client_.name, cluster_of_client_.id);
}

// The timer is only ever brought forward: most deadlines move on before they are reached.
CONFMAN_DECL void reader_node::wake_by(readers::instant due, readers::instant now) {
  if (due >= timer_due_) return;
  timer_due_ = due;
  timer_->expires_after(std::max(due, now) - now);
  timer_->async_wait([this](std::error_code replaced) {
    if (replaced || state_ == state::stopped) return;
    timer_due_ = readers::instant::max();
    if (state_ == state::running) core_.on_time(service::feed_time());
    links_->tidy();
    settle();
  });
}

// --- what users ask for

CONFMAN_DECL void reader_node::copy(version, std::string, std::function<void(result<version>)> done) {
  done(only_for_members("snapshots"));
}

CONFMAN_DECL void reader_node::accept(write_operation& operation) {
  if (state_ != state::running) return operation.complete(errc::stopped, {});
  waiting_.accept(operation, numbers_.was_cancelled(operation.id), core_.status().problem);
}

CONFMAN_DECL void reader_node::accept(read_operation& operation) {
  state_ == state::running ? waiting_.accept(operation) : operation.complete(errc::stopped);
}

CONFMAN_DECL void reader_node::accept(cluster_operation& operation) {
  operation.complete(only_for_members("membership changes, leadership transfers or snapshots"), {});
}

CONFMAN_DECL void reader_node::accept_cancel(std::uint64_t operation) {
  numbers_.cancelled(operation);
  waiting_.cancel(operation);
}

// --- what sources say

CONFMAN_DECL void reader_node::on_feed(readers::link_id source, const readers::feed_answer& answer) {
  core_.on_answer(source, answer, service::feed_time());
  pin_client();  // before the client hears of any address
  // The first write may come when all members of reader_options.addresses have been replaced.
  if (!answer.others.empty()) client_->engine_->hear_of(core_.members());
  settle();
}

CONFMAN_DECL void reader_node::on_lost(readers::link_id source, const failure& why) {
  core_.on_lost(source, why, service::feed_time());
  settle();
}

CONFMAN_DECL void reader_node::on_gossip_answer(const confman::gossip::message* answer) {
  if (answer) (void)core_.on_gossip(*answer, service::feed_time());
  settle();
}

// --- what the core asks for

CONFMAN_DECL void reader_node::answer(readers::link_id reader, readers::feed_answer&& what) {
  relay_->deliver(reader, what);
}

CONFMAN_DECL void reader_node::hang_up(readers::link_id reader) {
  relay_->dismiss(reader);
}

CONFMAN_DECL void reader_node::save(readers::state_to_save&& what) {
  const auto write = [this, last = std::move(what)] {
    return caught("to save a reader's state",
                  [&] { return readers::save_state(files_, options_.directory, last); });
  };
  (void)saver_.run(queue_.get_executor(), write, [this](const failure& outcome) {
    if (state_ != state::running) return outcome ? reports_.failed(event_source::disk, outcome) : void();
    core_.on_saved(outcome, service::feed_time());
    settle();
  });
}

CONFMAN_DECL void reader_node::report(readers::reader_event what, severity level, const failure& why) {
  using kind = readers::reader_event;
  const bool of_disk = what == kind::from_disk || what == kind::save_failed;
  if (!why) return reports_.log({level, of_disk ? event_kind::disk : event_kind::peer, {}, why.what});
  reports_.failed(level == severity::error ? event_source::end
                  : of_disk                ? event_source::disk
                                           : event_source::transport,
                  why);
}

}  // namespace confman::detail
