#include "sim/partitions/config.hpp"

#include "confman/detail/map/transaction_plan.hpp"

namespace confman::sim::detail::partitions {
namespace {

constexpr std::string_view contested_lock = "/locks/one";

// These operations delete themselves when they end.
class config_write final : public write_operation {
 public:
  explicit config_write(std::function<void(std::error_code, const apply_result&)> done)
      : done_(std::move(done)) {}
  void complete(std::error_code code, const apply_result& result) override {
    const std::unique_ptr<config_write> own(this);
    done_(code, result);
  }
  void abandon() noexcept override { complete(errc::outcome_unknown, {}); }

 private:
  std::function<void(std::error_code, const apply_result&)> done_;
};

class config_read final : public read_operation {
 public:
  config_read(const host& here, route_operation& of, partition_id space)
      : here_(here), of_(of), space_(space) {}
  void complete(std::error_code code) override {
    const std::unique_ptr<config_read> own(this);
    route_answer answer;
    if (code) answer.error = failure(code, code.message());
    const read_guard state = here_.state(meta_group)->read();
    answer.versions.raise(space_, state.revision());
    for (const std::string& key : of_.request.keys)
      answer.entries.push_back(state.get(key).value_or(map_entry()));
    of_.complete(std::move(answer));
  }
  void abandon() noexcept override {
    of_.abandon();
    delete this;
  }

 private:
  const host& here_;
  route_operation& of_;
  const partition_id space_;
};

}  // namespace

void submit_to_config(host& here, route_operation& operation, partition_id space) {
  const route_request& asked = operation.request;
  if (!asked.writes()) {
    auto* const read = new config_read(here, operation, space);
    read->id = operation.id;
    read->deadline = operation.deadline;
    return here.wake_directory().submit(*read);
  }
  auto* const write = new config_write([&operation, space](std::error_code code, const apply_result& result) {
    route_answer answer;
    if (code) answer.error = failure(code, code.message());
    answer.partition = space;
    answer.applied = result;
    answer.versions.raise(space, result.revision);
    if (operation.request.kind == route_kind::commit)
      answer.committed.branch = transaction_outcome::unpack(result.previous_revision).branch;
    operation.complete(std::move(answer));
  });
  constexpr command_kind single[] = {command_kind::put, command_kind::erase, command_kind::compare_exchange,
                                     command_kind::compare_erase};
  const command_kind kind = asked.kind == route_kind::commit ? command_kind::transaction
                                                             : single[static_cast<std::size_t>(asked.kind)];
  write->id = operation.id;
  write->deadline = operation.deadline;
  write->command =
      encode(command_view{kind, asked.key, asked.value, asked.expected, first_time_of_day, here.self()});
  here.submit_config(*write);
}

void config_users::start() {
  if (!stage_.p.uses_config) return;
  for (int i = 0; i < 2; ++i) think(lock_users_.emplace_back());
  if (stage_.p.fills_config()) fill();
}

void config_users::write(machine& on, const command_view& command, handler done,
                         std::shared_ptr<lease_state> live) const {
  on.input([&] {
    auto* const operation = new config_write(std::move(done));
    operation->deadline = on.own_host().now() + 10 * stage_.p.host.group.raft.election_ticks;
    if (!live) operation->command = encode(command);
    operation->live = live;
    on.own_host().submit_config(*operation);
  });
}

// --- locks

void config_users::think(lock_user& user) {
  stage_.after(dice_.below(stage_.p.timeout()), [this, &user] {
    think(user);
    check_locks();
    if (!user.lease) return open_lease(user);
    const bool stays = user.runs() && clients_.usable(*user.on);
    const bool lost = stays && user.lease->id() != 0 && !user.lease->holds(user.on->boot_time());
    if (lost) stage_.count("leases lost");
    if (lost && stage_.p.gentle())
      stage_.fail(promise::undisturbed, fmt::format("host {} loses its lease", user.on->id().value()));
    if (!stays || lost || !clients_.working() || dice_.chance(user.locked ? 100 : 20)) {
      user.lease->give_up();
      user = {};
    } else if (!user.waits && !user.locked && user.on->takes_calls()) {
      try_lock(user);
    }
  });
}

void config_users::open_lease(lock_user& user) {
  machine* const on = clients_.working() ? clients_.any_host() : nullptr;
  if (!on) return;
  const auto lease = std::make_shared<lease_state>(std::chrono::milliseconds(6 * stage_.p.timeout() / 1000));
  user = {on, on->life(), lease, true, false};
  const auto opened = [&user, lease](std::error_code code, const apply_result& result) {
    code ? lease->give_up() : lease->opened(result.revision, result.previous_revision);
    if (user.lease != lease) return;
    user.waits = false;
    if (code) user = {};
  };
  write(*on, {}, opened, lease);
}

void config_users::try_lock(lock_user& user) {
  transaction t;
  t.owned_by(user.lease->id())
      .expect(contested_lock, 0)
      .put(contested_lock, std::to_string(user.lease->id()));
  user.waits = true;
  write(*user.on, {command_kind::transaction, {}, t.encoded(), 0, first_time_of_day, user.on->id()},
        [this, &user, lease = user.lease](std::error_code code, const apply_result&) {
          if (user.lease != lease) return;
          user.waits = false;
          user.locked = !code;
          if (user.locked) stage_.count("locks taken");
          check_locks();
        });
}

void config_users::check_locks() {
  for (const lock_user& user : lock_users_) {
    if (!user.locked || !user.runs() || !user.lease->holds(user.on->boot_time())) continue;
    if (stage_.referee.config_value(contested_lock) != std::to_string(user.lease->id()))
      stage_.fail(promise::exclusive, fmt::format("host {} relies on lease {}, whose lock is gone",
                                                  user.on->id().value(), user.lease->id()));
  }
}

// --- load

// The space stays full, so that every later change of the shard map happens in a full space.
void config_users::fill() {
  constexpr std::size_t value_bytes = 1000;
  stage_.after(dice_.below(stage_.p.timeout()), [this] {
    machine* const on = clients_.working() ? clients_.any_host() : nullptr;
    if (!on) return fill();
    const std::string key = fmt::format("/fill/{}", filled_), value(value_bytes, 'f');
    write(*on, {command_kind::put, key, value, 0, first_time_of_day, on->id()},
          [this](std::error_code code, const apply_result&) {
            if (code == errc::state_full) stage_.count("writes to a full config space");
            if (!code && ++filled_ * value_bytes > stage_.p.host.max_config_bytes + value_bytes)
              stage_.fail(promise::true_refusal, "the config space grows beyond its limit");
            fill();
          });
  });
}

void config_users::flood(bool on) {
  if (!std::exchange(flooding_, on) && on) continue_flood();
}

void config_users::continue_flood() {
  if (!flooding_) return;
  stage_.after(stage_.p.sync_time / 2, [this] { continue_flood(); });
  machine* const on = clients_.any_host();
  if (!on) return;
  const bool puts = dice_.coin();
  write(*on,
        {puts ? command_kind::put : command_kind::erase, "/flood", puts ? "x" : "", 0, first_time_of_day,
         on->id()},
        [this](std::error_code code, const apply_result&) {
          if (!code) stage_.count(flood_writes);
        });
}

}  // namespace confman::sim::detail::partitions
