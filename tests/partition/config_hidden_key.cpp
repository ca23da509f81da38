// The directory group's map hides the shard map's key, but its log and snapshots are those of a plain map.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/partition/host/config_space.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

std::error_code apply_to_directory(map_state& map, command_kind kind, std::string_view key,
                                   std::string_view value, std::uint64_t expected = 0) {
  command_view command;
  command.kind = kind;
  command.key = key;
  command.value = value;
  command.expected_revision = expected;
  command.author = node_id(1);
  const entry e{term_t(1), map.applied().index + 1, entry_type::command, encode(command), {}};
  const std::error_code code = map.apply(e).code;
  map.publish();
  return code;
}

std::vector<std::string> blocks_of_directory(const map_state& map) {
  std::vector<std::string> blocks;
  state_encoder encoder(map.capture());
  for (std::string block; encoder.next(block);) blocks.push_back(block);
  return blocks;
}

}  // namespace

TEST_CASE("a directory's map has the snapshots and the hash of a plain map, wherever its key sorts") {
  for (const std::vector<std::string>& others :
       {std::vector<std::string>{}, {"/a"}, {"/z"}, {"/shard", "/shards/1", "/shardsx", "/\xc3\xa4"}}) {
    map_state plain;
    const std::shared_ptr<map_state> hiding = make_directory_map();
    for (map_state* const map : {&plain, hiding.get()}) {
      CHECK_FALSE(apply_to_directory(*map, command_kind::compare_exchange, reserved_config_key, "first"));
      for (const std::string& key : others)
        CHECK_FALSE(apply_to_directory(*map, command_kind::put, key, key));
      CHECK(apply_to_directory(*map, command_kind::compare_exchange, reserved_config_key, "stale") ==
            errc::compare_failed);
      CHECK_FALSE(apply_to_directory(*map, command_kind::compare_exchange, reserved_config_key, "last", 1));
    }
    const std::vector<std::string> blocks = blocks_of_directory(plain);
    CHECK(blocks_of_directory(*hiding) == blocks);

    state_loader loader;
    for (const std::string& block : blocks) REQUIRE_FALSE(loader.append(block));
    const std::shared_ptr<map_state> loaded = make_directory_map();
    loaded->adopt(*loader.finish());
    for (const map_state* const map : {hiding.get(), loaded.get()}) {
      CHECK(map->read().replica_hash() == plain.read().replica_hash());
      CHECK(map->read().state_hash() == hiding->read().state_hash());
      CHECK(map->read().size() == others.size());
      CHECK_FALSE(map->get(reserved_config_key));
      CHECK(stored_shard_map(*map).value_or(map_entry()).value() == "last");
    }
    CHECK(blocks_of_directory(*loaded) == blocks);
  }
}

TEST_CASE("no entry that has passed the guard by mistake erases the shard map") {
  const std::shared_ptr<map_state> map = make_directory_map();
  CHECK_FALSE(apply_to_directory(*map, command_kind::compare_exchange, reserved_config_key, "map"));
  CHECK(apply_to_directory(*map, command_kind::erase, reserved_config_key, {}) == errc::bad_command);
  transaction replacing, clearing;
  replacing.put("/a", "1").put(reserved_config_key, "x");
  clearing.erase_below("/");
  CHECK(apply_to_directory(*map, command_kind::transaction, {}, replacing.encoded()) == errc::bad_command);
  CHECK_FALSE(apply_to_directory(*map, command_kind::transaction, {}, clearing.encoded()));
  CHECK(map->read().size() == 0);
  CHECK(stored_shard_map(*map).value_or(map_entry()).value() == "map");
}

TEST_CASE("the guard of the config space refuses a rollout of the shard map's key, but not its declaration") {
  transaction candidate, trial, declaration;
  put_system(candidate, system_key(key_tag::candidate, reserved_config_key), "x");
  put_system(trial, trial_key(reserved_config_key, 7), "x");
  put_system(declaration, system_key(key_tag::declared, reserved_config_key), declared_plain);
  CHECK(check_config_transaction(candidate.encoded()).code == errc::bad_option);
  CHECK(check_config_transaction(trial.encoded()).code == errc::bad_option);
  CHECK_FALSE(check_config_transaction(declaration.encoded()));
}
