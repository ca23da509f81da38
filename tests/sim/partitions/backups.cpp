#include "sim/partitions/backups.hpp"

#include "confman/detail/map/intents.hpp"

namespace confman::sim::detail::partitions {

restored_founder restore_backup(const std::string& bytes, const plan& into, node_id self) {
  const restore_plan how{into.cluster, self, founders_of(into), into.host.partitions, into.host.replicas};
  result<restored_founder> restored = restore_partitioned(backup_in_memory(bytes), how);
  if (!restored)
    throw invariant_violation(promise::backed_up, "a backup can't be restored: " + restored.error().what);
  return *std::move(restored);
}

void host_backups::start() {
  if (stage_.p.backs_up) think();
}

void host_backups::think() {
  stage_.after(dice_.below(10 * stage_.p.timeout()), [this] {
    if (finished_) return;
    think();
    if (machine* const on = clients_.working() ? clients_.any_host() : nullptr) begin(*on);
  });
}

void host_backups::begin(machine& on) {
  stage_.say("a backup begins on host {}", on.id().value());
  attempt& a = attempts_.emplace_back();
  a.seen.begun = stage_.now();
  on.input([&] {
    const result<std::uint64_t> stream = on.backups().open();
    if (stream) return pull(a, on, *stream);
    a.error = stream.error();
  });
}

void host_backups::pull(attempt& a, machine& on, std::uint64_t stream) {
  on.backups().pull(stream, [this, &a, &on, stream](result<backup_chunk> chunk) {
    if (!chunk) {
      stage_.say("the backup of {} us fails: {}", a.seen.begun, chunk.error().what);
      stage_.count("backups that failed");
      a.error = chunk.error();
      return;
    }
    if (chunk->offset != a.bytes.size()) stage_.fail(promise::backed_up, "a chunk has a wrong offset");
    a.bytes += chunk->bytes;
    a.complete = chunk->last;
    a.seen.summary = chunk->summary;
    if (a.complete) return stage_.say("the backup of {} us is complete", a.seen.begun);
    const bool cancels = !finished_ && dice_.chance(10);
    on.later(dice_.skewed(0, stage_.p.timeout() / 2), [this, &a, &on, stream, cancels] {
      cancels ? on.backups().close(stream) : pull(a, on, stream);
    });
  });
}

void host_backups::check(attempt& a) {
  for (const restored_group& each : restore_backup(a.bytes, restored_plan(stage_.p), {}).groups) {
    each.state->read().for_each_prefix(each.group == meta_group ? config_prefix : "", [&](const record& r) {
      const std::string key(r.key());
      a.seen.keys[key] = {key, r.modify_revision(), std::string(r.value()), r.timestamp()};
      return true;
    });
  }
  check_backup(stage_.referee, a.seen);
  stage_.count("backups");
  const result<backup_description> found = confman::detail::check_backup(backup_in_memory(a.bytes));
  if (!found) throw invariant_violation(promise::backed_up, "a backup is damaged: " + found.error().what);
  if (found->open_transactions != 0) stage_.count("backups with open transactions");
}

std::string host_backups::finish() {
  finished_ = true;
  if (!stage_.p.backs_up) return {};
  begin(*clients_.any_host());
  const attempt& last = attempts_.back();
  for (int waited = 0; !last.complete && !last.error && waited < 60; ++waited)
    stage_.pass(stage_.p.timeout());
  if (!last.complete) throw invariant_violation(promise::served, "a backup fails: " + last.error.what);
  std::vector<const attempt*> complete;
  for (attempt& a : attempts_) {
    if (!a.complete) continue;
    check(a);
    complete.push_back(&a);
  }
  return complete[dice_.below(complete.size())]->bytes;
}

}  // namespace confman::sim::detail::partitions
