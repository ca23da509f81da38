// Simulates the clients of a partitioned map, which use registers, and transfer and audit account balances.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/partitions/machine.hpp"

namespace confman::sim::detail::partitions {

class host_clients {
 public:
  // `usable`: whether a host belongs to the cluster and is to stay.
  host_clients(stage& on, machines& hosts, std::function<bool(const machine&)> usable);

  // They begin calls for so long. A call that fails from now on breaks the promise, if one is named.
  void work(micros length, std::optional<promise> never_failing);
  // Writes each register once, through the hosts in turn, and reads all.
  void use_all_keys();
  // Writes the key through this host, if the clients are at work. Each answer is followed by the next write.
  void put_through(machine& on, const std::string& key, unsigned times = 1);
  // Begins many writes and transactions at once, through any hosts.
  void rush();
  [[nodiscard]] bool working() const noexcept { return stage_.now() < until_; }
  [[nodiscard]] bool usable(const machine& m) const { return usable_(m); }
  // Returns a usable host that takes calls, or null.
  [[nodiscard]] machine* any_host();
  [[nodiscard]] bool waiting() const noexcept { return !under_way_.empty(); }

 private:
  struct client {
    std::uint64_t id = 0;
    node_id host;
    bool busy = false;
    version_vector versions;
    hybrid_time time;
    std::map<std::string, seen_key> known;
    std::vector<std::string> transfer;  // its two accounts
    std::size_t accounts_read = 0;
    std::string just_written;  // it reads this key at once, through any host
  };
  class operation final : public route_operation {
   public:
    operation(host_clients& all, client& by, machine& on, call asked);
    void complete(route_answer&& answer) override { all_.finish(*this, &answer); }
    void abandon() noexcept override { all_.finish(*this, nullptr); }

    client& who;
    machine& where;
    call what;
    std::optional<promise> never_failing;
    unsigned repeats = 0;  // Its caller writes the key so many more times.

   private:
    host_clients& all_;
    std::string key_, value_;  // the request points to them
  };

  void send_crowd();
  void think(client& c);
  void act(client& c);
  [[nodiscard]] machine* choose_host(client& c);
  [[nodiscard]] call draw_call(client& c);
  [[nodiscard]] call draw_config_call(client& c);
  [[nodiscard]] call draw_put(const std::string& key);
  [[nodiscard]] call draw_single_write(client& c, const std::string& key);
  [[nodiscard]] call draw_transaction(client& c, const std::vector<std::string>& keys);
  [[nodiscard]] call draw_read(const client& c, route_kind kind, std::vector<std::string> keys);
  [[nodiscard]] call continue_transfer(client& c);
  [[nodiscard]] std::string next_value(std::size_t branch, std::int64_t number = 0);
  void begin(client& c, machine& on, call asked, unsigned repeats = 0);
  void submit(operation& op);
  void finish(operation& op, const route_answer* answer);
  void take_answer(call& c, const route_answer& answer);
  void learn(client& c, const call& ended);

  stage& stage_;
  machines& hosts_;
  std::function<bool(const machine&)> usable_;
  dice dice_;
  std::deque<client> clients_;
  std::vector<std::vector<std::string>> families_;  // of registers: a transaction stays in one
  std::vector<std::string> accounts_;
  std::vector<std::string> config_keys_;
  client extra_;  // It makes the calls of put_through().
  std::map<std::uint64_t, std::unique_ptr<operation>> under_way_;
  micros until_ = 0;
  std::optional<promise> never_failing_;
};

}  // namespace confman::sim::detail::partitions
