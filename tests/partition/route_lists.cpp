// Tests the pages of the router's lists, and the hints of local reads.
#include "confman/detail/partition/routing/replica_table.hpp"
#include "partition/route_world.hpp"

namespace route_test {
namespace {

struct paged_keys {
  std::vector<std::string> keys;
  std::size_t pages = 0;
  std::size_t bytes_sent = 0;
};

// Host 5 has no replica, so every entry that it considers has crossed the network.
paged_keys list_in_pages(world& w, std::size_t limit, std::size_t max_bytes = 0) {
  paged_keys all;
  w.copies = [&](node_id, node_id) { return all.bytes_sent += w.last_message.size(), 1; };
  for (bool more = true; more; ++all.pages) {
    const std::string after = all.keys.empty() ? "" : all.keys.back();
    asked& page = w.read(route_kind::list, "/l/");
    page.request.start_after = after;
    page.request.limit = limit;
    page.request.max_bytes = max_bytes;
    const route_answer& got = *w.run(5, page).answer;
    REQUIRE(!got.error);
    REQUIRE(!got.entries.empty());
    more = got.more;
    if (more && max_bytes == 0) CHECK(got.entries.size() == limit);
    CHECK(got.versions.entries().size() == world::partitions);
    for (const map_entry& e : got.entries) all.keys.emplace_back(e.key());
  }
  w.copies = [](node_id, node_id) { return 1; };
  return all;
}

std::vector<std::string> fill_for_pages(world& w, const std::string& prefix, int count) {
  std::vector<std::string> keys;
  keys.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) keys.push_back(prefix + std::to_string(1000 + i));
  for (const std::string& key : keys) w.begin(1, w.put(key, std::string(200, 'x')));
  w.settle();
  return keys;
}

std::pair<route_answer, std::size_t> answer_and_bytes(world& w, asked& read) {
  std::size_t sent = 0;
  w.copies = [&](node_id, node_id) { return sent += w.last_message.size(), 1; };
  w.run(5, read);
  w.copies = [](node_id, node_id) { return 1; };
  return {read.answer.value_or(route_answer()), sent};
}

constexpr std::size_t large_listed_value = 300'000;

// Puts two large values into each partition, and returns their keys in order.
std::vector<std::string> fill_with_large_values(world& w) {
  std::vector<std::string> keys;
  for (partition_id p = 0; p < world::partitions; ++p)
    for (const int n : {0, 1}) keys.push_back(world::key(p, n));
  for (const std::string& key : keys) w.begin(1, w.put(key, std::string(large_listed_value, 'x')));
  w.settle();
  std::sort(keys.begin(), keys.end());
  return keys;
}

}  // namespace

TEST_CASE("router: a read transfers only the large values that it returns") {
  world w;
  const std::vector<std::string> keys = fill_with_large_values(w);
  asked& bare = w.read(route_kind::list, "/k/");
  bare.request.keys_only = true;
  const auto names = answer_and_bytes(w, bare);
  CHECK(names.first.withheld == std::vector<std::uint32_t>(8, large_listed_value));
  CHECK(names.second < 5000);

  for (const std::size_t limit : {1u, 100u}) {
    asked& page = w.read(route_kind::list, "/k/");
    page.request.limit = limit;
    page.request.max_bytes = limit == 1 ? 0 : large_listed_value + 1000;
    const auto one = answer_and_bytes(w, page);
    REQUIRE(one.first.entries.size() == 1);
    CHECK((one.first.more && one.first.entries[0].key() == keys[0]));
    CHECK(one.first.entries[0].value().size() == large_listed_value);
    CHECK(one.second < large_listed_value + 5000);
  }

  for (asked* const read : {&w.read(route_kind::get, keys[0]), &w.get_many(keys)}) {
    read->request.max_bytes = 1000;
    const auto refused = answer_and_bytes(w, *read);
    CHECK(refused.first.error.code == errc::value_too_large);
    CHECK(refused.first.needed_bytes == large_listed_value * (read->request.keys.empty() ? 1 : 8));
    CHECK(refused.second < 5000);
  }
}

TEST_CASE("router: a page stays full if its keys change before their values are fetched") {
  world w;
  const std::vector<std::string> keys = fill_with_large_values(w);
  asked& page = w.read(route_kind::list, "/k/");
  page.request.limit = 2;
  w.hold_messages(5);
  w.begin(5, page);
  w.pass(2);
  REQUIRE(w.run(1, w.make(route_kind::erase, keys[0])).succeeded());
  REQUIRE(w.run(1, w.put(keys[1], std::string(2 * large_listed_value, 'y'))).succeeded());
  w.pass(2);
  w.hold_messages(0);
  const route_answer got = w.wait(page).answer.value_or(route_answer());
  REQUIRE(got.entries.size() == 2);
  CHECK(got.entries[0].value().size() == 2 * large_listed_value);
  CHECK((got.more && got.entries[1].key() == keys[2]));
  CHECK(got.entries[1].value().size() == large_listed_value);
}

TEST_CASE("router: the pages of a list transfer little more than one whole list") {
  world w;
  const std::vector<std::string> keys = fill_for_pages(w, "/l/", 600);
  const paged_keys whole = list_in_pages(w, 0), paged = list_in_pages(w, 100);
  CHECK(whole.keys == keys);
  CHECK(paged.keys == keys);
  CHECK(paged.pages == 6);
  CHECK(paged.bytes_sent < whole.bytes_sent * 3 / 2);
}

TEST_CASE("router: a page is complete also where one partition has all of its keys") {
  world w;
  std::vector<std::string> keys = fill_for_pages(w, "/l/a", 20);
  for (const char* prefix : {"/l/b{x}", "/l/c", "/l/d{y}"})
    for (std::string& key : fill_for_pages(w, prefix, 45)) keys.push_back(std::move(key));
  for (const std::size_t limit : {1u, 7u, 31u, 154u, 155u, 156u}) {
    const paged_keys paged = list_in_pages(w, limit);
    CHECK(paged.keys == keys);
    CHECK(paged.pages == (keys.size() + limit - 1) / limit);
  }
}

TEST_CASE("router: a page ends at its limit of bytes, or says how many its first entry needs") {
  world w;
  const std::vector<std::string> keys = fill_for_pages(w, "/l/", 40);
  const std::size_t each = listed_bytes(w.entry_of(keys[0]).value_or(map_entry()));
  for (const std::size_t limit : {0u, 30u}) {
    const paged_keys paged = list_in_pages(w, limit, 5 * each);
    CHECK(paged.keys == keys);
    CHECK(paged.pages == 8);
  }
  CHECK(list_in_pages(w, 0, each).pages == 40);
  asked& tiny = w.read(route_kind::list, "/l/");
  tiny.request.max_bytes = each - 1;
  CHECK(answer_and_bytes(w, tiny).first.needed_bytes == each);
  CHECK(list_in_pages(w, 4, 5 * each).pages == 10);
}

TEST_CASE("replica table: a wrong or outdated hint never changes the result of a read") {
  // These keys share their hint and its tag, but not their partition.
  std::map<std::uint64_t, std::string> seen;
  std::string keys[2];
  for (int i = 0; keys[0].empty(); ++i) {
    const std::string key = "/h/" + std::to_string(i);
    const std::uint64_t hash = record_index::hash_of(key);
    const std::string& other = seen.emplace(hash & 0xffff00000000ff00u, key).first->second;
    if (partition_of(key, 2) == partition_of(other, 2)) continue;
    keys[partition_of(key, 2)] = key;
    keys[partition_of(other, 2)] = other;
  }
  const auto table = std::make_unique<replica_table>();
  shard_map shards;
  shards.shards.resize(2);
  table->set_shards(shards);
  const auto serve = [&](partition_id partition, command_kind kind) {
    const auto state = std::make_shared<map_state>();
    command_view c;
    c.kind = kind;
    c.key = keys[partition];
    (void)state->apply({term_t(1), log_index(1), entry_type::command, encode(c), {}});
    state->publish();
    table->serve(partition, state);
  };
  const auto read = [&](const std::string& key) {
    std::optional<map_entry> found;
    return !table->get(key, found) ? "elsewhere" : found ? std::string(found->key()) : "absent";
  };
  serve(0, command_kind::put);
  CHECK(read(keys[0]) == keys[0]);
  CHECK(read(keys[1]) == "elsewhere");
  serve(1, command_kind::put);
  for (int i = 0; i < 600; ++i) REQUIRE(read(keys[i / 300]) + read(keys[0]) == keys[i / 300] + keys[0]);
  serve(0, command_kind::erase);
  CHECK(read(keys[0]) == "absent");
  table->serve(0, nullptr);
  CHECK(read(keys[0]) == "elsewhere");
  CHECK(read(keys[1]) == keys[1]);
  table->floors().raise(1, 2);
  CHECK(read(keys[1]) == "elsewhere");
}

}  // namespace route_test
