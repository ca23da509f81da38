// Two real hosts exchange health reports, surveys, backup messages and shared rounds. The input changes those
// messages in transit, because random bytes would not match the hosts' current terms, ids and serial numbers.
#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/partition/backup/backup_file.hpp"
#include "confman/detail/partition/backup/backup_service.hpp"
#include "confman/detail/partition/health/health_monitor.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/partition/placement/shard_survey.hpp"
#include "confman/detail/partition/shared_round.hpp"
#include "fuzz/lone_host.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

class serving_host final : public host_listener {
 public:
  explicit serving_host(std::uint64_t id) : own(id, 2) {
    fuzz::expect(!own.start(), "a host starts");
    backups.emplace(backup_options{}, *own.groups, own.clock);
    own.routes->set_listener(this);
  }
  serving_host(const serving_host&) = delete;
  serving_host& operator=(const serving_host&) = delete;
  ~serving_host() { own.routes->set_listener(nullptr); }

  void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override {
    if (service == health_service_number) health.receive(from, bytes.view());
    if (service == backup_service_number) backups->receive(from, std::move(bytes));
  }
  void tick() {
    own.pass(1);
    while (backups->pump()) (void)own.routes->pump();
    (void)health.poll(*own.groups);
  }

  fuzz::lone_host own;
  std::optional<backup_service> backups;
  health_monitor health{std::chrono::milliseconds(10), [](const event&) {}};
};

// A change of the cluster's shape makes the hosts survey each other.
struct ignored_change final : shard_operation {
  void complete(const failure&) override {}
};

class host_pair {
 public:
  explicit host_pair(fuzz::input& in) : in_(in) {}

  void run() {
    for (int ticks = 0; ticks < 200 && !(ready(0) && ready(1)); ++ticks) tick();
    fuzz::expect(ready(0) && ready(1), "two hosts bootstrap their cluster");
    target_ = static_cast<std::uint8_t>(backup_service_number + in_.below(4));
    rebalance_.deadline = hosts_[0].own.groups->now() + 100;
    hosts_[0].own.groups->submit(rebalance_);
    const result<std::uint64_t> stream = hosts_[0].backups->open();
    fuzz::expect(static_cast<bool>(stream), "a backup begins");
    pull(*stream);
    for (int ticks = 0; ticks < 40; ++ticks) tick();
    for (serving_host& h : hosts_)
      fuzz::expect(static_cast<bool>(decode_health(encode_health(h.health.read()))),
                   "a client can read a host's view of the health");
  }

 private:
  [[nodiscard]] bool ready(std::size_t i) const { return hosts_[i].own.groups->ready(); }

  void pull(std::uint64_t stream) {
    hosts_[0].backups->pull(stream, [this, stream](const result<backup_chunk>& chunk) {
      if (!chunk) return;
      file_ += chunk->bytes;
      if (!chunk->last) return pull(stream);
      fuzz::expect(changed_ || check_backup(backup_in_memory(file_)), "an undisturbed backup is valid");
    });
  }

  void change(host_message& m) {
    if (m.service != target_ || !in_.flip()) return;
    std::string bytes(m.bytes.view());
    do {
      const std::size_t at = in_.below(bytes.size() + 1);
      const std::string_view replacement = in_.bytes(40);
      bytes.replace(at, in_.flip() ? in_.below(40) : replacement.size(), replacement);
    } while (in_.flip());
    m.bytes = shared_bytes::copy(bytes);
    changed_ = changed_ || target_ == backup_service_number || target_ == round_service_number;
  }

  void tick() {
    for (std::size_t from = 0; from < hosts_.size(); ++from) {
      hosts_[from].tick();
      for (message& m : std::exchange(hosts_[from].own.sent, {})) {
        if (auto* const body = std::get_if<host_message>(&m.body); body && target_ != 0) change(*body);
        (void)hosts_[1 - from].own.groups->receive(std::move(m));
      }
    }
  }

  fuzz::input& in_;
  std::uint8_t target_ = 0;  // The input changes the messages of this service.
  bool changed_ = false;     // A change may have affected the backup.
  std::string file_;
  ignored_change rebalance_;
  std::array<serving_host, 2> hosts_{serving_host(1), serving_host(2)};
};

}  // namespace

FUZZ_TARGET(host_services) {
  fuzz::input in(bytes);
  host_pair(in).run();
}
