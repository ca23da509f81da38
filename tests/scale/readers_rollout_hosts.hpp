// These members and readers run the library's whole logic of safe changes: member_control on each member, and
// real settings with a process_reporter in each process. Only their threads and the consensus are models.
#pragma once

#include "confman/detail/control/member_control.hpp"
#include "scale/readers_rollout_oracle.hpp"

namespace readers_sim {

class rollout_world;
class program;

// A host runs a program on a member or a reader. Its options take effect at the next start.
class host {
 public:
  host(rollout_world& w, process& p);
  virtual ~host();

  [[nodiscard]] virtual map_reader& local_map() = 0;
  [[nodiscard]] virtual std::optional<instant> fresh_as_of() const = 0;
  [[nodiscard]] virtual bool is_ready() const = 0;
  [[nodiscard]] virtual bool leads() const { return false; }
  [[nodiscard]] virtual std::uint64_t member_id() const { return 0; }

  rollout_world& stage;
  process& node;
  std::optional<build> runs;  // Without a build, the process does not name its program.
  std::string zone;
  bool has_health = true;
  bool ill = false;  // It is unhealthy whatever values it has.
  bool overrides = false;

 protected:
  void begin_program();
  void leave_program();
  void end_program();
  void run_program();  // Call this after each input.
  [[nodiscard]] instant program_time() const;

 private:
  std::unique_ptr<program> program_;
};

struct hosting_reader final : reader, host {
  hosting_reader(world& w, std::string name);

  void begin() override;
  bool leave() override;
  void end() override;
  void check() override;
  void on_time() override;
  [[nodiscard]] instant next_time() const override { return std::min(reader::next_time(), program_time()); }

  [[nodiscard]] map_reader& local_map() override { return core->map(); }
  [[nodiscard]] std::optional<instant> fresh_as_of() const override { return core->fresh_as_of(); }
  [[nodiscard]] bool is_ready() const override { return core->revision() != 0; }
};

struct hosting_member final : member, host, control::control_owner {
  hosting_member(world& w, std::string name);
  ~hosting_member() override;

  void begin_fleet() override;
  bool leave() override;
  void end() override;
  void check() override;
  void on_time() override;
  [[nodiscard]] instant next_time() const override;
  void on_request(link_id link, readers::feed_request request) override;
  void on_peer(node_id from, std::string_view bytes) override { logic->on_peer(from, bytes); }
  void publish(const fleet::process_row& latest, std::shared_ptr<const std::string> catalog) override {
    logic->on_own_row(latest, std::move(catalog));
  }

  [[nodiscard]] map_reader& local_map() override { return *map; }
  [[nodiscard]] std::optional<instant> fresh_as_of() const override { return confirmed_; }
  [[nodiscard]] bool is_ready() const override { return confirmed_.has_value(); }
  [[nodiscard]] bool leads() const override { return belief.leader == this; }
  [[nodiscard]] std::uint64_t member_id() const override { return id.value(); }

  [[nodiscard]] instant now() const override { return clock(); }
  [[nodiscard]] std::int64_t wall_time() const override { return clock().count(); }
  [[nodiscard]] map_snapshot snapshot() const override { return map->snapshot(); }
  [[nodiscard]] node_status status() const override;
  [[nodiscard]] cluster_id cluster() const override { return cluster_id(7); }
  [[nodiscard]] timeline_id timeline() const override { return timeline_id(8); }
  [[nodiscard]] bool sends_rows(node_id) const override { return true; }
  void commit(const transaction& t, completion then) override;
  void barrier(std::uint64_t revision, completion then) override;
  void send(node_id peer, std::string bytes) override { home.send_to_member(*this, peer, bytes); }
  void report(event) override {}

  // Calls `then` with `outcome` when the member has applied the revision, or fails at the deadline.
  void await(std::uint64_t revision, const failure& outcome, micros deadline, const completion& then,
             micros delay);

  std::unique_ptr<control::member_control> logic;
  proposer belief;        // The member takes this for the leader. It may be deposed, or null.
  bool isolated = false;  // It reaches its readers, but no other member.

 private:
  void confirm_state();

  std::optional<instant> confirmed_;
  std::uint64_t told_revision_ = 0, told_rows_ = 0;
  bool driving_ = false;  // The controller is at work.
};

// An entry is committed, and a member's state is confirmed, only while a majority is connected.
class rollout_world : public world {
 public:
  explicit rollout_world(std::uint64_t seed);

  hosting_member& add_hosting_member();
  hosting_reader& add_hosting_reader(bool relay, std::string prefix);
  // The proposal may be committed until its deadline, even if the member has ended or is deposed by then.
  void propose(hosting_member& from, const std::string& items, const std::optional<proposer>& by,
               const control::control_owner::completion& then);
  void depose() { vacant_ = true; }
  // Ends the process, and has its supervisor start it again after `downtime`.
  void restart(process& p, ending how, micros downtime);
  void pass(micros time);

  rollout_oracle oracle;
  std::vector<host*> hosts;
  std::vector<hosting_member*> voters;
  std::uint64_t departures_per_mille =
      0;  // This many canaries are restarted just after they take a candidate.
  // It sees each proposal, and returns by how much to delay it.
  std::function<micros(std::string_view items)> interfere;

 private:
  struct proposal;
  void deliver_proposal(const std::shared_ptr<const proposal>& what);
  void keep_consensus();
  void update_beliefs();

  proposer current_;
  bool vacant_ = true;
  micros next_check_ = 0;
};

}  // namespace readers_sim
