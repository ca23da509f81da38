// Members and readers on a simulated network, each with a clock of its own. All that they decide is the
// library's code: member_feed and reader_core with their mirrors, gossip and files, and the tables of rows.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/reader/member_feed.hpp"
#include "confman/detail/reader/reader_core.hpp"
#include "scale/readers_truth.hpp"

namespace readers_sim {

using readers::instant;
using readers::link_id;

class world;
struct process;

// Like TCP: what is sent arrives, perhaps only after a partition, unless the connection ends.
struct connection {
  process *reader, *source;
  std::uint64_t reader_life, source_life;
  link_id readers_name, sources_name;
  micros ready;  // the handshakes are over
  bool open_at_reader = true, open_at_source = true;
};

// Counts a process's work for others.
struct work {
  std::uint64_t requests = 0, proofs = 0, gossip = 0, peer_messages = 0, peer_bytes = 0;
};

struct process {
  process(world& w, std::string name) : home(w), address(std::move(name)) {}
  virtual ~process() = default;

  [[nodiscard]] instant clock() const;
  // The first moment of the world at which the clock shows this.
  [[nodiscard]] std::int64_t moment_of(instant reading) const;

  virtual void on_request(link_id link, readers::feed_request request) = 0;
  virtual void on_gone(link_id link) = 0;
  virtual std::optional<gossip::message> on_gossip(const gossip::message& m) = 0;
  virtual void on_time() = 0;
  [[nodiscard]] virtual instant next_time() const = 0;
  virtual void check() {}  // after each input
  virtual void begin() = 0;
  virtual void end() = 0;
  // Begins an orderly stop. Returns true if the process must run on until its goodbye is confirmed.
  virtual bool leave() = 0;

  // report_state() stands in for the process's agent: it calls publish() whenever the row changes.
  void report_state();
  virtual void publish(const fleet::process_row& latest, std::shared_ptr<const std::string> catalog) = 0;
  [[nodiscard]] virtual bool has_state() const = 0;
  [[nodiscard]] virtual std::uint64_t revision() const = 0;
  [[nodiscard]] virtual std::string prefix() const { return "/"; }

  world& home;
  const std::string address;
  bool up = false;
  bool machine_down = false;  // nothing answers at its address, not even with a reset
  std::uint64_t life = 0;
  micros frozen_until = 0;
  int side = 0;            // of a partition
  bool unplugged = false;  // No message leaves or reaches it.
  std::int64_t drift_ppm = 0, clock_origin = 0;
  instant timer = instant::max();
  unsigned idle_wakes = 0;
  std::map<link_id, std::shared_ptr<connection>> fed, sources;
  work done;

  bool opts_in = true;       // It names its program, and so has a row.
  bool declares = true;      // Its role has that permission.
  bool old_release = false;  // Like release 0.2.0, it neither sends nor reads rows and system keys.
  bool leaving = false;
  fleet::process_row row;  // Its id is 0 until the first report after a start.
};

struct member : process, readers::member_owner {
  using process::process;

  // Applies the log up to there, in one batch.
  void apply(std::uint64_t revision);
  void install_snapshot();
  void describe();

  void answer(link_id reader, readers::feed_answer&& what) override;
  void hang_up(link_id reader) override;
  void prove() override;
  void finish_proof(std::uint64_t revision, micros began);
  void on_request(link_id link, readers::feed_request request) override {
    feed->on_request(link, std::move(request), clock());
  }
  void on_gone(link_id link) override { feed->on_gone(link); }
  std::optional<gossip::message> on_gossip(const gossip::message& m) override {
    return feed->on_gossip(m, clock());
  }
  void on_time() override {
    feed->on_time(clock());
    peers->on_time(clock());
  }
  [[nodiscard]] instant next_time() const override { return std::min(feed->next_time(), peers->next_time()); }
  void begin() override;
  void end() override;
  bool leave() override;

  // These functions are in readers_fleet.cpp. check() does the work of a member_control after each input.
  virtual void begin_fleet();
  virtual void on_peer(node_id from, std::string_view bytes) { peers->on_message(from, bytes, clock()); }
  void check() override;
  void publish(const fleet::process_row& latest, std::shared_ptr<const std::string> catalog) override;
  [[nodiscard]] bool has_state() const override { return true; }
  [[nodiscard]] std::uint64_t revision() const override { return map->revision(); }

  node_id id;
  readers::source_options options;
  history_limits history;
  micros lag = 0;        // from a commit until it applies the entry
  bool cut_off = false;  // from the other members: it applies nothing and proves nothing
  std::unique_ptr<map_state> map;
  std::unique_ptr<fleet::table> rows;
  std::unique_ptr<fleet::peer_links> peers;
  std::unique_ptr<readers::member_feed> feed;
  std::set<fleet::catalog_hash> catalogs;  // It has got their bodies.
};

struct reader : process, readers::reader_owner {
  using process::process;

  [[nodiscard]] bool is_relay() const { return !options.address.empty(); }

  void answer(link_id link, readers::feed_answer&& what) override;
  void hang_up(link_id link) override;
  void dial(link_id link, const std::string& to) override;
  void ask(link_id link, readers::feed_request&& what) override;
  void close(link_id link) override;
  void gossip(gossip::envelope&& what) override;
  void save(readers::state_to_save&& what) override;
  void report(readers::reader_event what, severity level, const failure& why) override;
  void on_request(link_id link, readers::feed_request request) override {
    core->on_request(link, std::move(request), clock());
  }
  void on_gone(link_id link) override { core->on_gone(link); }
  std::optional<gossip::message> on_gossip(const gossip::message& m) override {
    return core->on_gossip(m, clock());
  }
  void on_time() override { core->on_time(clock()); }
  [[nodiscard]] instant next_time() const override { return core->next_time(); }
  void begin() override;
  void end() override;
  bool leave() override;
  void publish(const fleet::process_row& latest, std::shared_ptr<const std::string> catalog) override;
  [[nodiscard]] bool has_state() const override { return core->fresh_as_of() && !leaving; }
  [[nodiscard]] std::uint64_t revision() const override { return core->revision(); }
  [[nodiscard]] std::string prefix() const override { return options.prefix; }

  // The invariants of one reader: readers_checks.cpp.
  void check() override;
  void check_state();
  void check_watch();
  void check_system_keys();
  void check_age(instant fresh_as_of);

  readers::core_options options;
  std::unique_ptr<readers::reader_core> core;
  std::string file;

  // The checks' notes of this life.
  struct observations {
    std::uint64_t revision = 0, hash = 0, system_hash = 0;
    micros reached = 0;  // when it got this revision
    std::optional<instant> fresh_as_of;
    watch_id watch;
    std::uint64_t watched_through = 0;
    truth::state watched;
    const process* last_fed_by = nullptr;
    micros last_fed = 0;
    std::optional<micros> in_cycle_since;
  } seen;
};

// Ways in which the world cheats, to show that each invariant can fail.
enum class sabotage {
  none,
  members_skip_an_entry,
  restart_goes_unnoticed,
  watch_loses_a_change,
  watch_repeats_a_change,
  proof_without_majority,
  time_in_transit_counts_as_held,
  paths_are_hidden,
  partition_never_heals,
  gossip_ends,
  members_skip_candidates,
  rows_run_ahead,
  members_keep_their_rows,
};

class world {
 public:
  explicit world(std::uint64_t seed) : dice(seed) {}

  [[nodiscard]] micros now() const { return time_.now(); }
  [[nodiscard]] std::uint64_t events() const { return time_.taken(); }
  void after(micros delay, std::function<void()> what);
  // The same as an input of this life of the process: it waits while the process is frozen.
  void input(process& to, micros delay, std::function<void()> what);
  void run(micros time);

  template <class Derived, class Base = Derived>
  static std::unique_ptr<Base> make(world& w, std::string address) {
    return std::make_unique<Derived>(w, std::move(address));
  }
  member& add_member(std::unique_ptr<member> (*made)(world&, std::string) = make<member>);
  // `sources`: all members.
  reader& add_reader(bool relay, std::string prefix = "/",
                     std::unique_ptr<reader> (*made)(world&, std::string) = make<reader>);
  void start(process& p);
  enum class ending { orderly, killed, silent };
  void stop(process& p, ending how);

  void write(const std::map<std::string, std::optional<std::string>>& changes);
  void elect(member& next);
  // The member gets what is committed, after its lag.
  void replicate(member& m);

  // --- the network
  [[nodiscard]] std::shared_ptr<connection> connect(reader& from, link_id link, const std::string& address);
  void send_request(const std::shared_ptr<connection>& c, readers::feed_request&& what);
  void send_answer(process& from, link_id link, readers::feed_answer&& what);
  void close_at_reader(const std::shared_ptr<connection>& c);
  void close_at_source(std::shared_ptr<connection> c);
  void send_gossip(process& from, process& to, gossip::message m, bool is_answer);
  // The message may be lost, duplicated or overtaken.
  void send_to_member(member& from, node_id to, const std::string& bytes);
  [[nodiscard]] process& find(const std::string& address) { return *by_address_.at(address); }

  // --- the invariants of the whole: readers_checks.cpp
  void check_cycles();
  // Empty if it holds, else what is missing.
  [[nodiscard]] std::string who_is_not_current() const;
  [[nodiscard]] std::string what_gossip_has_wrong() const;
  // These are in readers_fleet.cpp.
  void check_rows() const;
  [[nodiscard]] bool is_below_new_relays(const reader& r) const;
  [[nodiscard]] std::string what_tables_have_wrong() const;
  [[nodiscard]] std::string who_does_not_see(fleet::process_id id, fleet::presence state) const;
  [[nodiscard]] std::string who_lacks_system_keys() const;

  // This is the truth about one start of a process that has a row.
  struct life_record {
    const process* of = nullptr;
    std::vector<std::uint64_t> handled;  // The row with sequence n had element n - 1.
    bool left = false;
  };
  std::map<fleet::process_id, life_record> lives;

  sim::detail::dice dice;
  truth cluster;
  std::vector<std::unique_ptr<member>> members;
  std::vector<std::unique_ptr<reader>> readers;
  member* leader = nullptr;
  gossip::swim_options gossip_options;
  std::optional<micros> proven;  // when the latest linearizable read began that has succeeded

  micros least_delay = 1 * ms, most_delay = 10 * ms;  // of a hop
  std::uint64_t stalls_per_mille = 0;                 // of messages: lost, and on a connection sent again
  std::optional<int> deaf_side;  // if set, the partition only stops what goes to this side
  bool thorough = true;  // messages are encoded, decoded and counted; the map is read after each input
  sabotage cheat = sabotage::none;
  bool healing = false;
  bool tracing = false;
  std::map<std::string, std::uint64_t> met;  // how often each kind of situation came about

 private:
  [[nodiscard]] bool cut(const process& from, const process& to) const;
  [[nodiscard]] micros hop();
  // Runs `arrive` when the machine of `to` is reached.
  template <class Arrive>
  void carry(process& from, process& to, micros delay, Arrive arrive, unsigned tries = 0);
  template <class What>
  void deliver(process& to, std::uint64_t life, What&& what);
  void arm(process& p);
  void tamper(readers::feed_answer& what) const;

  sim::timeline<std::size_t> time_;  // places in pending_, which are cheaper to sort than functions
  std::vector<std::function<void()>> pending_;
  std::vector<std::size_t> free_;
  std::map<std::string, process*> by_address_;
  link_id last_link_ = 0;
};

}  // namespace readers_sim
