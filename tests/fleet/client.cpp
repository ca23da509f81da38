// A client's process runs the real client_core, and an application that writes, watches and takes locks.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/client/watch_stream.hpp"
#include "confman/detail/locks/holder_watch.hpp"
#include "fleet/client_side.hpp"

namespace fleet_sim {
namespace {

// No small call may take longer during bulk traffic, which needs 700 ms for its largest value.
constexpr micros longest_small_call = 150 * ms;

struct client_site final : site {
  using site::site;
  [[nodiscard]] std::unique_ptr<process> launch() override;
  void reconfigure() override { members_file.reset(); }

  const bool has_members_file = w.random.coin();
  std::optional<cluster_memory> members_file;
  watched_copy watched;
};

// The consumer takes each batch after a delay, so batches also accumulate.
class slow_stream final : public watch_stream {
 public:
  slow_stream(const std::shared_ptr<client_core>& of, loop& thread,
              std::function<void(const watch_batch&)> take)
      : watch_stream(of), thread_(thread), take_(std::move(take)) {}

 private:
  void notified(guard&) override {
    thread_.later(thread_.net.random.skewed(1, 200 * ms), [this, self = shared_from_this()] {
      if (!batches_.empty()) take_(pop());
    });
  }

  loop& thread_;
  const std::function<void(const watch_batch&)> take_;
};

class client_process final : public process {
 public:
  explicit client_process(client_site& at)
      : home_(at), w_(at.w), thread_(w_.net.add_thread(at.host)), client_(w_, thread_, options_of(at)) {
    threads = {&thread_};
    client_.learned = [this](const cluster_memory& known) { home_.members_file = known; };
    if (at.members_file && !client_.core->recall(*at.members_file))
      w_.judge.count("clients that recalled members");
    watch();
    if (!w_.has_disaster && w_.random.chance(300)) watch_from_now();
    if (w_.random.chance(300)) watch_holder();
    act_later();
  }
  ~client_process() override {
    client_.end();
    drain();
  }

  void add_wanted(tags& all) const override { client_.user.add_wanted(all); }
  [[nodiscard]] shortfall lacks() override {
    if (pending_ == 0 && !w_.current->written.contains(last_tag_)) thread_.post([this] { put(own_key(0)); });
    if (pending_ != 0 || !w_.current->written.contains(last_tag_))
      return {invariant::progress, "cannot write"};
    shortfall found = home_.watched.lacks(w_);
    if (found.what.empty() && derived_) found = derived_->lacks(w_);
    return found.what.empty() ? client_.user.lacks() : found;
  }
  void leave(std::function<void()> done) override {
    leaving_ = true;
    thread_.post([this, done = std::move(done)] { client_.close(done); });
  }

 private:
  [[nodiscard]] static client_options options_of(client_site& at) {
    world& w = at.w;
    client_options o{.addresses = w.addresses, .tls = w.client_certificate()};
    std::swap(o.addresses[0], o.addresses[w.random.below(o.addresses.size())]);
    if (w.random.coin()) o.cluster = w.current->name;
    o.request_timeout = in_ms(w.random.pick(2 * second, 5 * second));
    o.breaker_failures = w.random.pick(2U, 5U);
    o.wait_for_cluster = w.random.coin();
    if (at.has_members_file) o.members_file = "members";
    return o;
  }
  [[nodiscard]] std::string own_key(std::uint64_t which) const {
    return fmt::format("{}{}/{}", watched_prefix, home_.host.address, which);
  }

  void watch() {
    std::make_shared<slow_stream>(client_.core, thread_, [this](const watch_batch& batch) {
      home_.watched.apply(w_, home_.host, batch);
      if (batch.error && !leaving_) thread_.later(w_.random.skewed(50 * ms, second), [this] { watch(); });
    })->begin(home_.watched.resume(w_));
  }

  void watch_holder() {
    const auto place = std::make_shared<std::uint64_t>();
    holder_watch follow(shared_locks[0], [place](const std::optional<map_entry>& first) {
      *place = first ? first->create_revision() : 0;
    });
    watch_options what = follow.begin({}, 0);
    std::make_shared<slow_stream>(
        client_.core, thread_,
        [this, place, follow](const watch_batch& batch) mutable {
          w_.judge.check_resumable_watch(batch);
          follow(batch);
          if (batch.error && !leaving_) thread_.later(second, [this] { watch_holder(); });
          if (batch.error || batch.through == 0 || (batch.from_snapshot && batch.more)) return;
          w_.judge.count("batches for watch_holder()");
          w_.judge.check_holder_watch(home_.host, batch, shared_locks[0], *place);
        })
        ->begin(std::move(what));
  }

  // This is the watch of watch(prefix, across_snapshots), for which the client derives the erases itself.
  void watch_from_now() {
    const auto stream =
        std::make_shared<slow_stream>(client_.core, thread_, [this](const watch_batch& batch) {
          if (batch.error) {
            derived_.reset();
            if (!leaving_) thread_.later(second, [this] { watch_from_now(); });
            return;
          }
          if (!derived_)
            derived_.emplace().start(w_.current->versions.at(*deriving_.lock()->wait_until_begun()));
          derived_->apply(w_, home_.host, batch);
        });
    deriving_ = stream;
    stream->begin({.prefixes = {watched_prefix}}, true);
  }

  void act_later() {
    thread_.later(w_.random.skewed(ms, 4 * second), [this] {
      if (w_.healing || leaving_) return;
      const std::uint64_t choice = w_.random.below(40);
      if (choice == 0)
        revoke();
      else if (w_.has_bulk && choice < (w_.is_calm_since(w_.net.now()) ? 10 : 3))
        send_bulk();
      else if (choice == 39)
        report_progress(30);
      else
        for (std::uint64_t n = w_.random.between(1, 4); n > 0; --n) put(own_key(w_.random.below(2)));
      act_later();
    });
  }

  // Each of these writes of a key may be under way before the previous one has its answer.
  void report_progress(unsigned times) {
    if (times == 0 || w_.healing || leaving_) return;
    put(own_key(0));
    thread_.later(w_.random.skewed(ms, 200 * ms), [this, times] { report_progress(times - 1); });
  }

  // Starts a call, and checks invariants 9 and 10 at its end.
  std::uint64_t call(call_kind kind, protocol::request_body request, client_core::done_function done) {
    ++pending_;
    const client_options& o = client_.core->options();
    // Large values can queue beyond their deadlines without any fault.
    const bool must_succeed = w_.only_renewals && !w_.has_bulk;
    return client_.call(kind, std::move(request),
                        [this, &o, deadline = thread_.now() + o.request_timeout, must_succeed,
                         done = std::move(done)](protocol::answer&& got) {
                          --pending_;
                          const std::error_code code = got.error.code;
                          if (code) w_.net.trace(home_.host, "{}", got.error.what);
                          if (must_succeed && code && code != std::errc::operation_canceled)
                            w_.judge.fail(invariant::renewal, "a call has failed: " + got.error.what);
                          if (o.wait_for_cluster && (code == errc::unreachable || code == errc::no_leader ||
                                                     code == errc::timed_out)) {
                            if (thread_.now() < deadline)
                              w_.judge.fail(invariant::waiting, "before its deadline, " + got.error.what);
                            w_.judge.count("patient calls that reached their deadline");
                          }
                          done(std::move(got));
                        });
  }

  void put(const std::string& key, std::size_t bytes = 0, std::function<void()> then = {}) {
    const std::string tag = last_tag_ = w_.tag("put");
    w_.net.trace(home_.host, "puts {} = {}", key, tag);
    const bool cancels = !then && !w_.healing && w_.random.chance(50);
    const std::uint64_t number = call(
        call_kind::write, protocol::write{command_kind::put, key, tag + std::string(bytes, ' ')},
        [this, writer = name_ + key, tag, order = ++calls_, then = std::move(then)](protocol::answer&& got) {
          w_.judge.write_ended(writer, order, tag, got.error.code, outcome_of(got).revision);
          if (!got.error) w_.judge.check_client(wrote_to_, tag);
          if (then) then();
        });
    if (cancels) thread_.later(w_.random.below(5 * ms), [this, number] { client_.core->cancel(number); });
  }

  // A large value is written, perhaps read, and replaced. Small calls on other keys follow each step.
  void send_bulk() {
    const std::string key = "/big/" + home_.host.address;
    const std::size_t bytes = w_.random.pick(100 << 10, 280 << 10);
    if (w_.random.coin()) {
      put(key, bytes);
      put(key);
    } else {
      put(key, bytes, [this, key] {
        if (leaving_) return;
        call(call_kind::local_read, protocol::get{key}, [this, key](protocol::answer&&) { put(key); });
        time_small_call();
      });
    }
    time_small_call();
  }
  // Checks invariant 8. A client of protocol 1 gets large answers on its only connection.
  void time_small_call() {
    thread_.later(w_.random.skewed(ms, 200 * ms), [this] {
      if (leaving_) return;
      put(own_key(2), 0, [this, began = w_.net.now()] {
        if (!w_.is_calm_since(began) || began < started_ + second || home_.host.old) return;
        w_.judge.count("small calls beside bulk");
        if (const micros took = w_.net.now() - began; took > longest_small_call)
          w_.judge.fail(invariant::bulk_delay, fmt::format("a small write took {} ms", took / ms));
      });
    });
  }

  // The operator revokes a lock. With an outdated fence that must have no effect.
  void revoke() {
    const char* const lock = shared_locks[w_.random.below(shared_locks.size())];
    const std::shared_ptr<holder> who = w_.judge.holder_of(lock);
    if (!who || home_.host.old || w_.old_members || w_.only_renewals) return;
    const bool outdated = w_.random.chance(300);
    // A member may still apply the revocation after the call's deadline.
    if (!outdated) w_.judge.excuse(w_.net.now() + 10 * second, who->on);
    w_.net.trace(home_.host, "revokes {}{}", lock, outdated ? " with an outdated fence" : "");
    call(call_kind::change, protocol::revoke_lock{lock, who->fence - (outdated ? 1 : 0)},
         [this, weak = std::weak_ptr(who), outdated](protocol::answer&& got) {
           const std::shared_ptr<holder> revoked = weak.lock();
           if (got.error || outdated || !revoked) return;
           w_.judge.count("revoked locks");
           if (!revoked->revoked) revoked->revoked = w_.net.now();
         });
  }

  client_site& home_;
  world& w_;
  loop& thread_;
  client_side client_;
  const micros started_ = w_.net.now();
  const std::string name_ = w_.tag("client");
  std::weak_ptr<watch_stream> deriving_;
  std::optional<watched_copy> derived_;
  const history* wrote_to_ = nullptr;
  std::string last_tag_;
  std::uint64_t calls_ = 0;
  std::uint64_t pending_ = 0;
  bool leaving_ = false;
};

std::unique_ptr<process> client_site::launch() {
  return std::make_unique<client_process>(*this);
}

}  // namespace

std::unique_ptr<site> make_client(world& w, machine& on) {
  return std::make_unique<client_site>(w, on);
}

}  // namespace fleet_sim
