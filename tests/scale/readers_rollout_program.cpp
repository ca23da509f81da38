// A program stands in for the threads of process_agent and of attached settings, and suffers what its values
// do.
#include <stdexcept>

#include "confman/detail/process/process_reporter.hpp"
#include "confman/detail/settings/map_source.hpp"
#include "confman/setting.hpp"
#include "scale/readers_rollout_hosts.hpp"

namespace readers_sim {

namespace {

// A `check` function has no state, so it leaves a value that would have crashed it here.
int value_that_crashes_check = 0;

template <build Of>
std::string check_of_build(const int& value) {
  if (effect_in(value) == effect::crashes_check) value_that_crashes_check = value;
  return refuses(Of, effect_in(value)) ? "the check refuses it" : "";
}

setting_rules<int> rules_of(build of) {
  return {
      .min = 0,
      .check = of == build::billing_2 ? check_of_build<build::billing_2> : check_of_build<build::billing_1>};
}

process_options options_of(const host& h, build of) {
  process_options made{of == build::search ? "search" : "billing",
                       of == build::billing_2 ? "2" : "1",
                       h.node.address,
                       {{"zone", h.zone}}};
  made.strict = h.stage.oracle.strict;
  if (h.has_health)
    made.health = [] { return std::string(); };  // The reporter only asks whether there is one.
  return made;
}

}  // namespace

struct program_clock final : callback_clock {
  explicit program_clock(const process& p) : of(p) {}
  [[nodiscard]] time_point now() const override { return time_point(of.clock() - backdated); }
  void wait(std::unique_lock<std::recursive_mutex>&, time_point) override {}
  void wake() noexcept override {}

  const process& of;
  fleet::duration backdated{};
};

class program final : map_source {
 public:
  program(host& h, process_life& life)
      : map_source(h.local_map(), "/"),
        host_(h),
        node_(h.node),
        map_(h.local_map()),
        w_(h.stage),
        life_(life),
        first_(all_, "/a/x", 0, rules_of(life.runs)),
        second_(life.runs == build::search ? setting<int>(all_, "/c/z", 0, rules_of(life.runs))
                                           : setting<int>(all_, "/a/y", 0, rules_of(life.runs))),
        identity_{life.id, h.member_id(), "", h.node.clock()},
        reporter_(options_of(h, life.runs), identity_, h.local_map()) {
    if (life.overrides) override_.emplace(second_, overriding_value);
    follows_[0] = first_.follow([this](int value) { on_callback(0, value); });
    follows_[1] = second_.follow([this](int value) { on_callback(1, value); });
    if (const failure failed = binding_.attach(all_, *this)) throw broken("simulation", failed.what);
    binding_.begin_reports();
    reporter_.add(binding_);
    candidates_ = h.local_map().system_changes().listen({key_tag::candidate, key_tag::last_good},
                                                        [this] { woken_ = true; });
  }
  ~program() override {
    if (watch_) map_.watches().remove(*watch_);
  }

  [[nodiscard]] instant next_time() const {
    return watch_ && !life_.ended ? std::min(reporter_.next_time(), next_health_) : instant::max();
  }

  void run() {
    if (life_.ended || (!watch_ && !host_.is_ready())) return;
    if (!watch_) begin();
    suffer();
    const bool advanced = map_.revision() != life_.revision;
    if (life_.ended || (!advanced && !woken_ && !settings_changed_ && node_.clock() < next_time())) return;
    life_.revision = map_.revision();
    // The reporter and the watch have threads of their own, so either may see a change first.
    if (advanced && woken_ && w_.dice.coin()) step();
    if (advanced) deliver();
    if (node_.clock() >= next_health_) ask_health();
    if (woken_ || settings_changed_ || node_.clock() >= reporter_.next_time()) step();
    if (life_.ended) return;
    if (std::exchange(observed_, false) || advanced)
      w_.oracle.check_values(life_, life_.fresh_since.has_value());
    check_leader();
    schedule_callbacks();
  }

  void leave(fleet::ending how = fleet::ending::stop) {
    if (life_.ended) return;
    life_.left = true;
    if (!life_.rows.empty())
      publish(identity_.exposure->last_row(life_.rows.back(), how, identity_.started, node_.clock()));
    end();
  }

  void end() {
    if (!life_.ended) life_.ended = w_.now();
    for (episode& e : life_.episodes) e.until = e.until.value_or(w_.now());
  }

 private:
  // A callback blocks for this long if its value hangs it. A retry has two bakes.
  [[nodiscard]] micros hang_of(const episode& e) const {
    return 2 * w_.oracle.change_of(e.serial).planned.bake_ms * ms + 300 * ms;
  }

  void tell(const std::string&) const override {}
  void changed() const noexcept override { settings_changed_ = true; }
  [[nodiscard]] callback_clock* clock() const noexcept override { return &clock_; }

  void begin() {
    watch_ = *map_.watches().add(
        node_.prefix(), std::nullopt, {}, [] {}, true);
    life_.revision = map_.revision();
    queue(binding_.take_all());
    next_health_ = host_.has_health ? node_.clock() : instant::max();
    woken_ = observed_ = true;
  }

  void deliver() {
    for (bool more = true; more;) {
      const change_batch batch = map_.watches().take(*watch_);
      if (batch.error) throw broken("watch", batch.error.what);
      more = batch.more;
      queue(binding_.take(keys_of(batch), batch.through));
    }
    observe();
  }

  void step() {
    if (life_.ended) return;
    woken_ = false;
    process_reporter::situation at{.now = node_.clock(),
                                   .leads = host_.leads(),
                                   .settings_changed = std::exchange(settings_changed_, false),
                                   .health = health_};
    if (const std::optional<instant> fresh = host_.fresh_as_of()) {
      at.age = at.now - *fresh;
      life_.fresh_since = life_.fresh_since.value_or(w_.now());
    }
    const process_reporter::outcome done = reporter_.step(at);
    if (!done.problem.empty()) throw broken("simulation", done.problem);
    queue(done.due);
    observe();
    if (done.row_changed && !life_.ended) publish(reporter_.row());
  }

  void publish(const fleet::process_row& latest) {
    const std::uint64_t before = life_.rows.empty() ? 0 : life_.rows.back().handled;
    for (std::size_t slot = 0; slot < slots && latest.handled > before; ++slot) {
      const std::span<const truth::effect> past =
          w_.cluster.past_of(key_of(life_.runs, slot), life_.revision);
      const bool claims =
          !past.empty() && past.back().revision > before && past.back().revision <= latest.handled;
      const bool waits = claims && past.back().value == std::to_string(life_.values[slot]) &&
                         called_[slot] != life_.values[slot];
      if (waits || latest.handled > life_.revision)
        throw broken("rows", fmt::format("{} reports revision {} before it has handled {}", node_.address,
                                         latest.handled, life_.values[slot]));
    }
    life_.rows.push_back(latest);
    node_.publish(latest, reporter_.catalog());
  }

  // --- what values do

  [[nodiscard]] episode* episode_of(int value) {
    for (episode& e : life_.episodes)
      if (!e.until && e.serial == value / 100) return &e;
    return nullptr;
  }

  // Returns whether the episode's value has this effect on the process.
  [[nodiscard]] bool has(const episode& e, effect what) const {
    const intended_change& one = w_.oracle.change_of(e.serial);
    return !e.until && one.does == what && one.affects(life_);
  }

  // Records the values in force, and begins and ends episodes.
  void observe() {
    if (life_.ended) return;
    if (const int fatal = std::exchange(value_that_crashes_check, 0);
        fatal != 0 && w_.oracle.change_of(fatal / 100).affects(life_))
      return die(w_.oracle.change_of(fatal / 100));
    const std::array<int, slots> values{*first_, *second_};
    observed_ = std::exchange(life_.values, values) != values || observed_;
    for (episode& e : life_.episodes) {
      const intended_change& one = w_.oracle.change_of(e.serial);
      const bool in_force = std::find(values.begin(), values.end(), one.value()) != values.end();
      if (e.until || (in_force && w_.oracle.is_candidate(one.value(), life_))) continue;
      e.until = w_.now();
      if (!in_force) check_flap(one);
      if (!in_force && (one.is_running() || life_.revision < one.ended_revision))
        ++w_.met["candidate dropped unaided"];
    }
    for (const int value : values) {
      if (!w_.oracle.is_candidate(value, life_) || episode_of(value) != nullptr) continue;
      life_.episodes.push_back({value / 100, w_.now(), {}, reporter_.row().unhealthy.empty()});
      if (!life_.episodes.back().healthy_before) ++w_.met["canary was unhealthy before"];
      w_.input(node_, w_.oracle.change_of(value / 100).delay, [] {});
      if (!w_.healing && w_.dice.chance(w_.departures_per_mille))
        w_.after(w_.dice.below(200 * ms),
                 [&w = w_, &p = node_] { w.restart(p, world::ending::orderly, 1100 * ms); });
    }
    suffer();
  }

  // Returns whether the process uses a candidate for `key` whose base is the value that `earlier` promoted.
  [[nodiscard]] bool uses_successor(const intended_change& earlier, const std::string& key) const {
    return std::any_of(life_.values.begin(), life_.values.end(), [&](int value) {
      if (!w_.oracle.is_candidate(value, life_)) return false;
      const intended_change& later = w_.oracle.change_of(value / 100);
      const auto base = later.bases.find(key);
      return base != later.bases.end() && base->second >= earlier.ended_revision;
    });
  }

  // A process that lags may see a promotion together with a stage of the key's next rollout. It then goes
  // directly from one candidate to the next, and check_values() decides whether it may have that one.
  void check_flap(const intended_change& one) const {
    for (std::size_t slot = 0; slot < slots; ++slot) {
      const std::string key = key_of(life_.runs, slot);
      if (!(slot == 1 && life_.overrides) &&
          w_.oracle.expected(life_.runs, key, life_.revision) == one.value() && !uses_successor(one, key))
        throw broken("agreement", node_.address + " has given up a candidate at its promotion");
    }
  }

  void suffer() {
    node_.unplugged = false;
    for (episode& e : life_.episodes) {
      if (e.until) continue;
      intended_change& one = w_.oracle.change_of(e.serial);
      e.struck = e.struck || (one.affects(life_) && w_.now() >= e.from + one.delay);
      if (!e.struck) continue;
      const bool ends = one.does == effect::kills || one.does == effect::raises || ends_in_order(one.does);
      if (ends || one.does == effect::cuts) e.harmed = true;
      if (one.does == effect::cuts) node_.unplugged = true;
      if (ends) return die(one);
    }
  }

  void die(intended_change& by) {
    if (w_.tracing) fmt::print("{:>9} value {} kills {}\n", w_.now(), by.value(), node_.address);
    const bool stops = by.does == effect::raises || by.does == effect::returns;
    if (stops) leave(by.does == effect::raises ? fleet::ending::exception : fleet::ending::stop);
    if (by.does == effect::exits) leave(fleet::ending::exit);
    end();
    w_.oracle.on_death(life_, by);
    w_.after(by.does == effect::exits ? 500 * ms : 0, [&w = w_, &p = node_, ended = node_.life, stops] {
      const auto how = stops
                           ? world::ending::orderly
                           : w.dice.pick(world::ending::killed, world::ending::killed, world::ending::silent);
      if (p.life == ended) w.restart(p, how, w.dice.skewed(50 * ms, 4 * second));
    });
  }

  void ask_health() {
    bool sick = host_.ill;
    for (episode& e : life_.episodes) {
      if (!e.struck || !has(e, effect::sickens)) continue;
      sick = true;
      e.harmed = e.unhealthy = e.healthy_before;
    }
    health_.begin_call(node_.clock());
    health_.end_call(node_.clock(), sick ? "over 5% errors" : "");
    next_health_ = node_.clock() + health_interval;
    woken_ = true;
  }

  // A member that has become the leader must give up a candidate at its next step.
  void check_leader() {
    if (!host_.leads() || node_.frozen_until + second > w_.now()) last_following_ = w_.now();
    for (const episode& e : life_.episodes) {
      const intended_change& one = w_.oracle.change_of(e.serial);
      if (!e.until && one.attempts.back().chosen.rule.share < rollout::whole_fleet &&
          w_.now() > std::max(last_following_, e.from) + 2 * second)
        throw broken("majority", node_.address + " leads with a candidate before the last stage");
    }
  }

  // --- callbacks

  void queue(const setting_calls& more) { due_.insert(due_.end(), more.begin(), more.end()); }

  void schedule_callbacks() {
    if (due_.empty() || std::exchange(scheduled_, true)) return;
    w_.input(node_, w_.dice.skewed(0, 40 * ms), [this] { run_callbacks(); });
  }

  // One thread cannot wait in a callback. So a callback that hangs is entered late, with the clock of its
  // true beginning, and the reporter takes a step from within it.
  void run_callbacks() {
    micros hang = 0;
    for (const episode& e : life_.episodes) {
      if (!has(e, effect::hangs)) continue;
      hang = hang_of(e);
      if (w_.now() < e.from + hang)
        return w_.input(node_, e.from + hang - w_.now(), [this] { run_callbacks(); });
    }
    scheduled_ = false;
    for (const std::shared_ptr<followed_call>& call : std::exchange(due_, {})) {
      clock_.backdated = fleet::duration(hang);
      if (!life_.ended) settings_binding::call({call});
    }
    clock_.backdated = {};
    woken_ = true;
  }

  void on_callback(std::size_t slot, int value) {
    clock_.backdated = {};
    called_[slot] = value;
    episode* const e = episode_of(value);
    if (e == nullptr || !(has(*e, effect::throws) || has(*e, effect::hangs))) return;
    e->harmed = true;
    if (has(*e, effect::throws)) throw std::runtime_error("the callback cannot use it");
    step();
  }

  host& host_;
  process& node_;
  map_reader& map_;
  rollout_world& w_;
  process_life& life_;
  mutable bool settings_changed_ = false;
  bool woken_ = false, observed_ = false, scheduled_ = false;
  mutable program_clock clock_{node_};
  std::array<int, slots> called_{};
  micros last_following_ = 0;
  instant next_health_ = instant::max();
  health_record health_;
  std::optional<watch_id> watch_;

  settings all_;
  setting<int> first_, second_;
  std::optional<setting_override<int>> override_;
  std::array<subscription, slots> follows_;
  setting_calls due_;
  settings_binding binding_;
  const process_reporter::identity identity_;
  process_reporter reporter_;
  system_change_log::subscription candidates_;
};

// --- the host

host::host(rollout_world& w, process& p) : stage(w), node(p) {}
host::~host() = default;

void host::begin_program() {
  if (!runs) return;
  const fleet::process_id id = stage.dice.next() | 1;
  process_life& life = stage.oracle.lives[id];
  life = {&node, id, *runs, member_id() != 0, overrides, {{"zone", zone}}, stage.now()};
  program_ = std::make_unique<program>(*this, life);
}

void host::leave_program() {
  if (program_) program_->leave();
}

void host::end_program() {
  if (program_) program_->end();
  program_.reset();
  node.unplugged = false;
}

void host::run_program() {
  if (program_) program_->run();
}

instant host::program_time() const {
  return program_ ? program_->next_time() : instant::max();
}

}  // namespace readers_sim
