// A reader's process runs the real reader_runtime and its client, and on a relay the real service too.
#pragma once

#include <algorithm>
#include <asio/io_context.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/node/reader/reader_runtime.hpp"
#include "confman/detail/service/feed_server.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/startup/placement.hpp"
#include "confman/detail/watch/watch_source.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "fleet/client_side.hpp"

namespace fleet_sim {

struct reader_site : site {
  reader_site(world& in, machine& on, bool is_relay, std::vector<std::string> given)
      : site(in, on), relay(is_relay), sources(std::move(given)) {
    on.runs_reader = true;
  }
  [[nodiscard]] std::unique_ptr<process> launch() override;
  // The operator follows the reader's advice. The files of a reader that has given none must be deleted.
  void reconfigure() override {
    if (!advises_restart || saving) {
      *files = {};
      return;
    }
    if (saves) w.judge.count("readers restarted with their files");
    keeps_option = names_cluster;
  }

  const bool relay;
  std::vector<std::string> sources;
  const bool saves = w.nodes || w.random.coin();
  std::shared_ptr<memory_file_system> files = std::make_shared<memory_file_system>();
  watched_copy watched;
  bool names_cluster = false, advises_restart = false, saving = false;  // These describe the latest run.
  bool keeps_option = false;  // Only reader_options::cluster may exclude the saved state of the old cluster.
};

class relay_feeds final : public service::feed_server {
 public:
  explicit relay_feeds(reader_runtime& of) : runtime_(of) {}

 private:
  void on_request(readers::link_id link, readers::feed_request&& request) override {
    runtime_.on_request(link, std::move(request));
  }
  void on_gone(readers::link_id link) override { runtime_.on_gone(link); }
  std::optional<gossip::message> on_gossip(const gossip::message& m) override {
    return runtime_.on_gossip(m);
  }

  reader_runtime& runtime_;
};

// This is the library's watch of a reader that is ready. The consumer takes its batches after a delay.
class reader_watch final : public watch_source {
 public:
  reader_watch(loop& thread, reader_runtime& of, const bool& running,
               std::function<void(read_operation&)> submit, std::function<void()> consume)
      : thread_(thread),
        runtime_(of),
        running_(running),
        submit_(std::move(submit)),
        consume_(std::move(consume)) {}
  using watch_source::take;

 private:
  void notified() override { thread_.later(thread_.net.random.skewed(1, 200 * ms), consume_); }
  [[nodiscard]] map_reader* map() noexcept override { return &runtime_.map(); }
  [[nodiscard]] watch_limits limits() const override { return {runtime_.options().watch_buffer_changes}; }
  void when_ready(read_operation& who) override { who.complete({}); }
  [[nodiscard]] std::error_code send(node_request& request) override {
    thread_.post([this, self = shared_from_this(), &read = dynamic_cast<read_operation&>(request)] {
      if (!running_) return read.complete(errc::stopped);
      submit_(read);
      runtime_.settle();
    });
    return {};
  }
  // The simulated thread runs what the caller is about to post.
  [[nodiscard]] asio::any_io_executor application() const noexcept override {
    thread_.post([this, self = shared_from_this()] {
      posted_.restart();
      posted_.poll();
    });
    return posted_.get_executor();
  }

  loop& thread_;
  reader_runtime& runtime_;
  const bool& running_;
  const std::function<void(read_operation&)> submit_;
  const std::function<void()> consume_;
  mutable asio::io_context posted_;
};

class reader_process : public process, private reader_runtime::owner, private service::served_source {
 public:
  explicit reader_process(reader_site& at)
      : home_(at),
        w_(at.w),
        thread_(w_.net.add_thread(at.host)),
        runtime_(options_of(at), *this, thread_.random()),
        client_(w_, thread_,
                {.addresses = runtime_.options().addresses,
                 .cluster = runtime_.options().cluster,
                 .tls = runtime_.options().tls,
                 .request_timeout = runtime_.options().request_timeout}) {
    threads = {&thread_};
    const reader_options& o = runtime_.options();
    at.names_cluster = !o.cluster.empty();
    at.advises_restart = at.saving = false;
    if (at.relay) {
      of_relay_.cluster = o.cluster;
      of_relay_.tls = o.tls;
      of_relay_.clients = o.clients;
      feeds_ = std::make_shared<relay_feeds>(runtime_);
      server_.emplace(thread_, static_cast<served_source&>(*this), feeds_, of_relay_, counters_);
      if (at.host.old) server_->newest_version = 1;
      at.host.listener = &thread_;
      at.host.accept = [this](std::unique_ptr<byte_stream> stream) { server_->accept(std::move(stream)); };
    }
    std::optional<readers::saved_state> saved =
        *readers::load_state(*at.files, "/data", o.prefix, o.max_state_bytes);
    if (saved && !saved->matches(o.cluster)) saved.reset();
    if (w_.nodes) runtime_.expect_member();
    if (w_.nodes) runtime_.expect_list(startup::digest_of(o.addresses));
    runtime_.start(thread_, std::move(saved));
    if (w_.random.coin()) write_later();
    if (w_.random.coin()) read_later();
  }
  ~reader_process() override { end(); }

  void add_wanted(tags& all) const override { client_.user.add_wanted(all); }
  [[nodiscard]] shortfall lacks() override {
    const map_snapshot& truth = w_.current->versions.rbegin()->second;
    if (copy_of(state().read(), watched_prefix) != copy_of(truth, watched_prefix) || problem_)
      return {invariant::progress, "the reader is not current: " + problem_.what};
    const shortfall found = home_.watched.lacks(w_);
    return found.what.empty() ? client_.user.lacks() : found;
  }
  void leave(std::function<void()> done) override {
    running_ = false;
    left_ = std::move(done);
    thread_.post([this] { runtime_.leave(); });
  }

 protected:
  // A node chooses between its member and its reader here.
  virtual void submit(write_operation& write) { runtime_.accept(write); }
  virtual void submit(read_operation& read) { runtime_.accept(read); }
  [[nodiscard]] virtual bool may_save() const { return true; }

  void end() {
    if (std::exchange(ended_, true)) return;
    running_ = false;
    if (server_) server_->finish();
    runtime_.close();
    client_.end();
    drain();
  }

  [[nodiscard]] static reader_options options_of(const reader_site& at) {
    world& w = at.w;
    reader_options o{.addresses = at.sources.empty() ? w.addresses : at.sources, .prefix = watched_prefix};
    if (w.random.coin() || at.keeps_option) o.cluster = w.current->name;
    if (at.saves) o.directory = "/data";
    if (at.relay) o.listen = at.host.address;
    o.tls = w.client_certificate(at.relay && w.has_false_relay ? "monitor" : "app");
    o.clients = w.settings.clients;
    if (w.has_false_relay && !at.relay) {
      o.clients.roles.at("monitor").relay = false;
      if (!at.sources.empty()) o.addresses.insert(o.addresses.end(), w.addresses.begin(), w.addresses.end());
    }
    o.request_timeout = in_ms(w.random.pick(2 * second, 10 * second));
    o.save_interval = in_ms(second);
    o.watch_history_changes = w.settings.watch_history_changes;
    o.watch_buffer_changes = w.random.pick(2, 1000);
    if (!w.nodes) return o;
    o.cluster = w.current->name;
    o.prefix = "/";
    o.request_timeout = w.settings.request_timeout;
    o.start_timeout = in_ms(500 * ms);
    return o;
  }

  void watch() {
    watch_ = std::make_shared<reader_watch>(
        thread_, runtime_, running_, [this](read_operation& read) { submit(read); },
        [this] { take_batches(); });
    watch_->begin(home_.watched.resume(w_));
  }
  void take_batches() {
    const std::uint64_t lagged = state().watches().measure().lagged;
    if (std::exchange(lagged_, lagged) != lagged) w_.judge.count("overflows of readers' watches");
    for (bool more = true; more && watch_ && running_;) {
      const watch_batch batch = watch_->take();
      home_.watched.apply(w_, home_.host, batch);
      more = batch.more;
      if (!batch.error) continue;
      // watched_copy has checked these two errors.
      if (w_.nodes && batch.error.code != errc::compacted && batch.error.code != errc::watch_lagged)
        w_.judge.fail(invariant::watch_copy, "a node's watch has ended: " + batch.error.what);
      std::exchange(watch_, nullptr)->end();
      thread_.later(300 * ms, [this] { watch(); });
    }
  }

  void write_later() {
    thread_.later(w_.random.skewed(ms, 5 * second), [this] {
      if (w_.healing || !running_) return;
      for (std::uint64_t n = w_.random.between(1, 2); n > 0; --n) put();
      runtime_.settle();
      write_later();
    });
  }
  void put() {
    const std::string key = watched_prefix + home_.host.address, tag = w_.tag("put");
    w_.net.trace(home_.host, "puts {} = {}", key, tag);
    auto* const job = new write_job([this, tag, order = w_.next_number(), had_state = revision_ != 0](
                                        std::error_code code, const apply_result& outcome,
                                        const std::string&) {
      if (thread_.ended()) return;
      w_.judge.write_ended(name_, order, tag, code, outcome.revision);
      if (code || !had_state) return;
      w_.judge.count("writes of readers");
      const auto has_it = [&](const history* in) { return in->written.contains(tag); };
      if (state().revision() < outcome.revision || std::none_of(possible_.begin(), possible_.end(), has_it))
        w_.judge.fail(invariant::reader_state, tag + " has succeeded, but its reader's state lacks it");
    });
    command_view command;
    command.key = key;
    command.value = tag;
    job->command = encode(command);
    submit(*job);
  }

  // Each read must see the latest revision that any member has applied.
  void read_later() {
    thread_.later(w_.random.skewed(ms, 5 * second), [this] {
      if (w_.healing || !running_) return;
      if (!w_.current->versions.empty()) read(w_.current->versions.rbegin()->first);
      runtime_.settle();
      read_later();
    });
  }
  void read(std::uint64_t committed) {
    auto* const job = new read_job([this, committed](std::error_code code) {
      // After a disaster, the reader may still follow another history than the current one.
      if (code || thread_.ended() || w_.has_disaster) return;
      w_.judge.count("fresh reads of readers");
      if (state().revision() < committed)
        w_.judge.fail(invariant::reader_state, "a read at " + home_.host.address + " has missed a write");
    });
    job->mode = w_.random.coin() ? read_mode::read_index : read_mode::applied_version;
    job->token.index = log_index(committed);
    submit(*job);
  }

  void check_state(std::string_view source) {
    const std::uint64_t shown = state().revision();
    w_.net.trace(home_.host, "shows revision {} from {}", shown, source);
    if (std::exchange(revision_, shown) > shown)
      w_.judge.fail(invariant::reader_state, "the reader at " + home_.host.address + " has gone back");
    w_.judge.check_reader(home_.host, possible_, state().read(), watched_prefix);
  }

  // --- reader_runtime::owner
  void publish(readers::core_status&& seen, bool is_ready) override {
    problem_ = seen.problem;
    if (thread_.ended()) return;
    // A foreign cluster may have caused wrong_cluster, which then says nothing about a wipe.
    home_.advises_restart = problem_.code == errc::history_lost ||
                            (problem_.code == errc::wrong_cluster && seen.cluster.name != w_.current->name);
    if (!std::exchange(ready_, is_ready) && is_ready) thread_.later(1, [this] { watch(); });
    replaces_ = seen.cluster.replaces;
    if (seen.revision != 0) of_relay_.cluster = seen.cluster.name;
    if (seen.revision == revision_) return;
    check_state(seen.source);
    if (home_.host.old) w_.judge.count("states of 0.2.0 readers");
    if (seen.depth > 1) w_.judge.count("readers fed by a relay");
    if (seen.depth > 1 && w_.has_false_relay)
      w_.judge.fail(invariant::reader_state, home_.host.address + " is fed by a role that is no relay");
  }
  void report(readers::reader_event what, severity, const failure& why) override {
    w_.net.trace(home_.host, "reader: {}", why.what);
    if (why.what.find("is not a relay") != std::string::npos)
      w_.judge.count("sources refused for their role");
    if (what == readers::reader_event::from_disk) w_.judge.count("readers that started from disk");
    if (what == readers::reader_event::followed) w_.judge.count("readers that followed a successor");
  }
  void report_refusal(const failure&) override {}
  void save(readers::state_to_save&& what) override {
    home_.saving = true;
    thread_.later(5 * ms, [this, kept = std::move(what)] {
      home_.saving = false;
      runtime_.on_saved(may_save() ? readers::save_state(*home_.files, "/data", kept)
                                   : failure(errc::directory_in_use));
    });
  }
  void on_left() override { client_.close(left_); }
  void pin_client(const readers::cluster_identity& cluster) override {
    client_.core->pin(cluster.name, cluster.id, cluster.timeline);
  }
  void tell_client(const std::vector<std::string>& members) override { client_.core->hear_of(members); }
  void answer(readers::link_id reader, readers::feed_answer&& what) override {
    feeds_->deliver(reader, what);
  }
  void hang_up(readers::link_id reader) override { feeds_->dismiss(reader); }
  void send_write(const command_view& command, write_handler done) override {
    client_.call(call_kind::write,
                 protocol::write{command.kind, std::string(command.key), std::string(command.value)},
                 [done = std::move(done)](protocol::answer&& got) { done(got.error.code, outcome_of(got)); });
  }
  void send_commit(const transaction&, commit_handler) override { std::abort(); }
  [[nodiscard]] failure last_client_failure() const override { return {}; }

  // --- served_source
  map_reader& state() override { return runtime_.map(); }
  bool ready() const override { return ready_; }
  node_status status() const override {
    node_status now;
    now.running = running_;
    return now;
  }
  void report(event what) override { w_.net.trace(home_.host, "relay: {}", what.what); }
  timeline_id timeline() const override { return map_.timeline(); }
  std::string replaces() const override { return replaces_; }

  reader_site& home_;
  world& w_;
  loop& thread_;
  reader_runtime runtime_;
  const map_reader& map_ = runtime_.map();
  client_side client_;
  const std::string name_ = w_.tag("reader");
  options of_relay_;
  connection_counters counters_;
  std::shared_ptr<relay_feeds> feeds_;
  std::optional<service::server> server_;
  std::string replaces_;
  std::vector<const history*> possible_;
  std::uint64_t revision_ = 0;
  failure problem_;
  std::shared_ptr<reader_watch> watch_;
  std::uint64_t lagged_ = 0;
  bool ready_ = false;
  bool running_ = true;
  bool ended_ = false;
  std::function<void()> left_;
};

}  // namespace fleet_sim
