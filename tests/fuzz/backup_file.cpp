// The input describes the backup of a partitioned cluster: its keys, including the records of open
// transactions, and changes to its frames. The target computes the checksums.
#include "confman/detail/partition/backup/backup_file.hpp"

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/map/command.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/partition/backup/backup_restore.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

constexpr std::uint32_t backup_partitions = 2;

void store(map_state& map, std::string_view key, std::string_view value) {
  if (validate_key(key)) return;
  command_view put;
  put.kind = command_kind::put;
  put.key = key;
  put.value = value;
  (void)map.apply({term_t(1), map.applied().index + 1, entry_type::command, encode(put), {}});
  map.publish();
}

std::string backup_of(fuzz::input& in) {
  std::array<map_state, 1 + backup_partitions> states;
  for (map_state& state : states) store(state, "/\xff", "");  // A state needs a version.
  for (std::size_t left = in.below(12); left != 0; --left) {
    const std::array<std::string_view, 4> prefixes{"/", "/", intent_prefix, decision_prefix};
    const std::size_t kind = in.below(prefixes.size());
    const std::string key = std::string(prefixes[kind]).append(in.bytes(30));
    const std::size_t partition =
        is_reserved_key(key) ? in.below(backup_partitions) : partition_of(key, backup_partitions);
    store(states[kind == 0 ? 0 : 1 + partition], key, in.bytes());
  }
  backup_manifest manifest{cluster_id(7), {}, 1, {}};
  for (const map_state& state : states)
    manifest.sections.push_back({state.applied(), state.read().replica_hash()});
  backup_encoder encoder;
  std::string file = encoder.begin(manifest);
  for (const map_state& state : states) {
    state_encoder blocks(state.capture());
    for (std::string block; blocks.next(block);) file += encoder.block(block, blocks.done());
  }
  return file + encoder.end();
}

// The frames' layout is in docs/format/backup.md.
void correct_checksums(std::string& file) {
  constexpr std::size_t head = 5, tail = 4;
  std::uint32_t checksum = 0;
  for (std::size_t at = backup_magic.size(); at + head + tail <= file.size();) {
    const std::size_t size = load_integer<std::uint32_t>(file.data() + at + 1);
    if (size > file.size() - at - head - tail) return;
    checksum = crc32c(std::string_view(file).substr(at, head + size), checksum);
    store_integer(file.data() + at + head + size, checksum);
    at += head + size + tail;
  }
}

}  // namespace

FUZZ_TARGET(backup_file) {
  fuzz::input in(bytes);
  restore_plan plan{cluster_id(8), node_id(in.below(2)), {}, static_cast<std::uint32_t>(1 + in.below(3)), 1};
  plan.founders.incoming.push_back({node_id(1), {}, "a:1"});
  std::string file = backup_of(in);
  const bool unchanged = in.empty();
  while (!in.empty()) {
    const std::size_t at = in.below(file.size() + 1);
    const std::string_view replacement = in.bytes(16);
    file.replace(at, in.flip() ? in.below(16) : replacement.size(), replacement);
  }
  correct_checksums(file);
  const result<backup_description> checked = check_backup(backup_in_memory(file));
  fuzz::expect(checked || !unchanged, "an unchanged backup passes the check");
  const result<restored_founder> restored = restore_partitioned(backup_in_memory(file), plan);
  if (!restored) return fuzz::expect(!restored.error().what.empty(), "a refusal says why");
  fuzz::expect(static_cast<bool>(checked), "only a valid backup is restored");
  fuzz::expect(restored->groups.size() == 1 + plan.partitions, "the only founder has every group");
}
