// The client service checks requests about partitioned keys, and bounds what they cost a host.
#include "confman/detail/catalog/store.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/service/partition_requests.hpp"
#include "confman/detail/service/served_partitions.hpp"
#include "confman/setting.hpp"
#include "lib/check_failure.hpp"
#include "unit/service/world.hpp"

namespace service_test {

using confman_test::check_failure;

namespace {

// It has four partitions, and lists the keys "/10000" and up.
struct fake_host final : service::served_partitions {
  struct counted_watch final : service::served_watch {
    void taken(partition_id) override { ++batches_taken; }
    void report_position() override {}
    std::size_t batches_taken = 0;
  };

  [[nodiscard]] std::uint32_t count() const noexcept override { return partitions; }
  [[nodiscard]] timeline_id timeline() const noexcept override { return timeline_id(1); }
  [[nodiscard]] partitioned_status status() const override { return shown; }
  [[nodiscard]] std::string encoded_health() const override { return encode_health(shown.health); }
  void serve(const service::request_context& o, p::request_body&& asked) override {
    service::serve_on_host(o, std::move(asked));
  }
  void route(route_request request, std::function<void(route_answer)> done) override {
    route_answer answer;
    answer.applied.revision = 7;
    ++requests;
    last = request;
    if (hangs || request.max_bytes > hangs_above) return pending.push_back(std::move(done));
    if (request.kind == route_kind::get || (request.kind == route_kind::list && hash_tag(request.key)))
      answer.versions.raise(partition_of(request.key, partitions), 7);
    std::size_t needed = 0;
    if (request.kind == route_kind::get_many) {
      answer.entries.assign(request.keys.size(), large);
      needed = request.keys.size() * large.value().size();
    }
    const std::string value(request.keys_only ? 0 : value_bytes, 'v');
    std::size_t bytes = 0;
    for (std::size_t i = 0; request.kind == route_kind::list && i < keys && !answer.more; ++i) {
      const std::string key = "/" + std::to_string(10000 + i);
      if (key <= request.start_after) continue;
      const map_entry entry = map_entry::adopt(record::create(key, value, {}, 1));
      bytes += listed_bytes(entry);
      if (answer.entries.empty()) needed = bytes;
      answer.more = answer.entries.size() == request.limit || bytes > request.max_bytes;
      if (!answer.more) answer.entries.push_back(entry);
    }
    if (request.keys_only) answer.withheld.assign(answer.entries.size(), value_bytes);
    if (needed > request.max_bytes) {
      answer = {};
      answer.error = failure(errc::value_too_large);
      answer.needed_bytes = needed;
    }
    entries_read += answer.entries.size();
    done(std::move(answer));
  }
  [[nodiscard]] std::shared_ptr<service::served_watch> watch(
      partitioned_watch_options, std::function<void(partitioned_batch)> to) override {
    deliver = std::move(to);
    return watched;
  }
  void change(shard_change, std::function<void(result<host_recovery_report>)> done) override {
    done(host_recovery_report());
  }
  [[nodiscard]] std::unique_ptr<backup_stream> backup(capture_timeout) override { return nullptr; }

  std::uint32_t partitions = 4;
  partitioned_status shown;
  route_request last;  // Its views are invalid.
  bool hangs = false;
  std::size_t hangs_above = ~std::size_t{0};  // Reads with a greater max_bytes get no answer.
  std::uint32_t value_bytes = 1;
  std::vector<std::function<void(route_answer)>> pending;
  const map_entry large = map_entry::adopt(record::create("/k", std::string(40'000, 'v'), {}, 1));
  std::size_t keys = 0, requests = 0, entries_read = 0;
  std::shared_ptr<counted_watch> watched = std::make_shared<counted_watch>();
  std::function<void(partitioned_batch)> deliver;
};

struct host_world {
  std::shared_ptr<fake_host> host = std::make_shared<fake_host>();
  served_world world{[](options& o) {
                       o.clients.max_watches = 9;
                       o.clients.max_requests = 32;
                       o.clients.max_answer_bytes = std::size_t{2} << 20;
                       o.clients.roles["monitor"] = {};
                     },
                     host};

  host_world() = default;
  host_world(host_world&&) = delete;
  ~host_world() { host->pending.clear(); }
};

TEST_CASE_FIXTURE(host_world,
                  "service: a host refuses the key requests of protocol 1, but serves its locks") {
  test_peer& old = world.connect(old_hello);
  for (const p::request_body& asked :
       {p::request_body(p::get{"/a"}), p::request_body(p::list{}), p::request_body(p::open_session{1000}),
        p::request_body(p::watch{{{"/a"}}}), p::request_body(p::backup{})})
    check_failure(old.ask(asked).error, errc::protocol_mismatch, "upgrade");
  CHECK_FALSE(old.ask(p::lock{"/job"}).error);
  CHECK_FALSE(old.ask(p::status{}).error);
}

TEST_CASE_FIXTURE(host_world,
                  "service: a host opens the session that a hello announces in the key's partition") {
  world.backend.shown.leader = node_id(1);
  (void)world.connect({.session = {.time_to_live_ms = 60'000}});
  CHECK(host->requests == 0);
  test_peer& peer = world.connect({.session = {.time_to_live_ms = 60'000, .key_hash = key_hash("/a")}});
  const partition_id own = partition_of("/a", 4);
  CHECK((host->requests == 1 && host->last.partition == own));
  (void)peer.must(p::open_session{60'000, (own + 1) % 4});
  const p::once_token token{peer.must(p::open_session{60'000, own}).session, 1, 1};
  CHECK(host->requests == 2);
  CHECK_FALSE(peer.ask(p::write{.key = "/a", .once = token, .partitioned = true}).error);

  (void)world.connect({.session = {.time_to_live_ms = 60'000, .config_space = true}});
  world.loop.pass(5ms);
  CHECK(world.backend.map.sessions().size() == 1);
}

TEST_CASE_FIXTURE(host_world, "service: a host that lags does not refuse a key of a forgotten catalog") {
  world.backend.raise_to_system_keys();
  settings group;
  const setting<int> workers{group, "/billing/workers", 4};
  const catalog::entry billing = *catalog::parse_entry(group.catalog({.program = "billing"}));
  catalog::store catalogs;
  transaction t;
  t.put("/billing/workers", "5");
  test_peer& peer = world.connect();
  for (const p::request_body& asked :
       {p::request_body(p::write{.key = "/billing/workers", .partitioned = true}),
        p::request_body(p::commit{.items = t.encoded(), .partitioned = true})}) {
    (void)world.backend.apply_items(catalogs.publish(world.backend.map.snapshot(), billing)->value());
    CHECK(peer.ask(asked).error.code == errc::bad_value);
    world.backend.lacks_majority = true;
    CHECK(peer.ask(asked).error.code == errc::no_leader);
    world.backend.lacks_majority = false;
    world.backend.catch_up = [&] {
      (void)world.backend.apply_items(catalogs.erase(world.backend.map.snapshot(), billing.hash).value());
    };
    CHECK_FALSE(peer.ask(asked).error);
  }
  CHECK(host->requests == 2);
}

TEST_CASE_FIXTURE(host_world, "service: a host refuses requests beyond its limits, and ends a stalled list") {
  world.settings.max_value_bytes = 4;
  world.settings.clients.max_watch_combinations = 1;
  test_peer& peer = world.connect(bulk_hello);
  transaction t;
  check_failure(peer.ask(p::commit{.items = t.put("/a", "12345").encoded(), .partitioned = true}).error,
                errc::value_too_large, "'/a'");
  check_failure(peer.ask(p::change_hosts{{.lost = std::vector<node_id>(max_hosts + 1)}}).error,
                errc::bad_change, "at most 256 hosts");
  CHECK(host->requests == 0);
  (void)peer.must(p::watch_partitions{{.keys = {"/a", "/b"}}});
  check_failure(peer.ask(p::watch_partitions{{.keys = {"/a", "/c"}}}).error, errc::busy,
                "max_watch_combinations (1)");
  host->keys = 3000;
  (void)peer.must(p::list{.partitioned = version_vector()});
  check_failure(peer.await(peer.last_id, 35s).value().error, errc::timed_out,
                "not requested within 30000 ms");
}

TEST_CASE_FIXTURE(host_world, "service: a host reports a write that is too large to record its actor") {
  p::write large = put_of("/a", max_transaction_bytes);
  large.partitioned = true;
  (void)world.connect(bulk_hello, "writer").must(large);
  CHECK(host->last.kind == route_kind::put);
  const event& told = world.backend.events.at(0);
  CHECK((told.code == errc::value_too_large && told.what.find("less than 16 MiB") != std::string::npos));
}

TEST_CASE_FIXTURE(host_world, "service: a host without the shard map is not ready") {
  host->partitions = 0;
  test_peer& peer = world.connect();
  CHECK_FALSE(peer.must(p::ping{}).ready);
  CHECK(peer.ask(p::get_many{{"/a"}}).error.code == errc::no_leader);
  CHECK_FALSE(peer.ask(p::inspect_hosts{}).error);
  host->partitions = 4;
  CHECK(peer.must(p::ping{}).partitions == 4);
}

TEST_CASE_FIXTURE(host_world, "service: a session's proof holds only in its partition") {
  test_peer& peer = world.connect();
  const partition_id own = partition_of("/a", 4);
  const auto put_in = [&](partition_id partition) {
    const p::once_token token{peer.must(p::open_session{1000, partition}).session, 1, 1};
    return peer.ask(p::write{.key = "/a", .once = token, .partitioned = true}).error.code;
  };
  CHECK_FALSE(put_in(own));
  CHECK(put_in((own + 1) % 4) == errc::session_expired);
  CHECK(peer.ask(p::open_session{1000, 4}).error.code == errc::bad_option);

  transaction across;
  across.erase_below("/d/");
  const std::size_t before = host->requests;
  CHECK(peer.ask(p::commit{.items = across.encoded(), .once = {{7, 0}, 1, 1}, .partitioned = true})
            .error.code == errc::bad_option);
  CHECK(peer.ask(p::commit{.items = across.encoded(), .lease = {3, {}}, .partitioned = true}).error.code ==
        errc::bad_option);
  CHECK(peer.ask(p::get{"/a", {}, 3, version_vector()}).error.code == errc::bad_option);
  CHECK(host->requests == before);
}

TEST_CASE_FIXTURE(host_world, "service: a paged list reads each partitioned key once, and only on demand") {
  host->keys = 30'000;
  test_peer& peer = world.connect(bulk_hello);
  const std::uint64_t id = peer.send(p::list{.partitioned = version_vector()});
  world.loop.pass(1s);
  CHECK(host->entries_read <= 1024);
  std::size_t listed = 0;
  for (bool last = false; !last; peer.send(id, p::more{})) {
    const p::answer page = peer.await(id).value_or(p::answer());
    CHECK(p::answer_bytes(page) <= (256 << 10) + 100);
    listed += std::get<p::list_page>(page.body).entries.size();
    last = page.last;
  }
  CHECK((listed == host->keys && host->entries_read == host->keys));
  CHECK(host->requests <= 5);
}

TEST_CASE_FIXTURE(host_world,
                  "service: a partitioned watch waits for its client, and counts each partition") {
  test_peer& peer = world.connect();
  const p::watch_partitions all{{.prefixes = {"/"}, .after = version_vector()}};
  (void)peer.must(all);
  const std::uint64_t id = peer.start(all);
  CHECK(peer.ask(all).error.code == errc::busy);

  partitioned_batch batch;
  batch.changes.assign(2, {change_kind::put, {}, host->large});
  batch.before.resize(2);
  batch.through.raise(0, 5);
  host->deliver(batch);
  const auto first = peer.ask_more<p::partition_changes>(id);
  world.loop.pass(1s);
  CHECK((first.continues && first.moved.empty() && host->watched->batches_taken == 0));
  CHECK(peer.ask_more<p::partition_changes>(id).moved == batch.through.entries());
  CHECK(host->watched->batches_taken == 1);
}

TEST_CASE_FIXTURE(host_world, "service: any role sees the hosts, but not their incarnations") {
  const member first{node_id(1), incarnation_id(77), "a:1"};
  host->shown.hosts.incoming = {first};
  host->shown.shards = found_shard_map({first}, 4, 1);
  const auto incarnations = [](test_peer& peer) {
    const p::hosts_answer told = peer.must(p::inspect_hosts{});
    return std::pair(told.status.hosts.incoming.at(0).incarnation,
                     decode_shard_map(told.shards)->founders.at(0).incarnation);
  };
  test_peer& monitor = world.connect({}, "monitor");
  CHECK((incarnations(monitor) == std::pair(incarnation_id(), incarnation_id())));
  CHECK((incarnations(world.connect()) == std::pair(first.incarnation, first.incarnation)));
  CHECK_FALSE(monitor.must(p::status{.wants_health = true}).health.empty());
  CHECK(monitor.ask(p::change_hosts{}).error.code == errc::not_allowed);
  // Every client learns the timeline from the welcome.
  CHECK(founding_timeline(host->shown.shards).value() != first.incarnation.value());
}

TEST_CASE_FIXTURE(host_world, "service: a partition that does not answer leaves room for the others") {
  test_peer& peer = world.connect();
  const auto get = [](const std::string& key) { return p::get{key, {}, {}, version_vector()}; };
  host->hangs = true;
  for (int i = 0; i < 40; ++i) peer.send(get("/a"));
  CHECK(peer.ask(get("/a")).error.code == errc::busy);
  CHECK(host->pending.size() == 16);
  host->hangs = false;
  std::string other = "/b";
  while (partition_of(other, 4) == partition_of("/a", 4)) other += 'b';
  CHECK_FALSE(peer.ask(get(other)).error);
  host->pending.clear();
  CHECK_FALSE(peer.ask(get("/a")).error);
}

TEST_CASE_FIXTURE(host_world, "service: large reads and cancelled lists count as listings") {
  const p::get_many both{{"/a", "/b"}};
  CHECK(std::holds_alternative<p::use_bulk>(world.connect().ask(both).body));
  test_peer& peer = world.connect(bulk_hello);
  for (int i = 0; i < 10; ++i) CHECK(peer.must(both).entries.size() == 2);
  host->hangs = true;
  for (int i = 0; i < 4; ++i) {
    peer.send(both);
    peer.send(peer.send(p::list{.partitioned = version_vector()}), p::cancel{});
  }
  CHECK(peer.ask(both).error.what.find("max_listings") != std::string::npos);
  CHECK(host->pending.size() == 8);
}

TEST_CASE_FIXTURE(host_world, "service: large reads of partitioned keys share a limit on bytes") {
  const p::get_many large{std::vector<std::string>(60, "/a")};
  test_peer& peer = world.connect(bulk_hello);
  test_peer& other = world.connect(bulk_hello);
  host->keys = 2;
  host->value_bytes = 300'000;
  const std::uint64_t list = other.start(p::list{.partitioned = version_vector()});
  other.send(list, p::cancel{});

  host->hangs_above = std::size_t{1} << 20;
  peer.send(large);
  world.loop.pass(100ms);
  for (const p::request_body& asked :
       {p::request_body(large), p::request_body(p::list{.partitioned = version_vector()})})
    check_failure(other.ask(asked).error, errc::busy, "max_answer_bytes");
  CHECK(host->pending.size() == 1);
  CHECK(other.must(p::get_many{{"/a"}}).entries.size() == 1);
  CHECK(other.ask(p::get_many{std::vector<std::string>(7000, "/a")}).error.code == errc::value_too_large);

  // A list that has begun waits for room.
  host->value_bytes = 200'000;
  const std::uint64_t begun = other.start(p::list{.partitioned = version_vector()});
  host->value_bytes = 300'000;
  other.send(begun, p::more{});
  CHECK_FALSE(other.await(begun, 1s));
  host->hangs_above = ~std::size_t{0};
  host->pending.clear();
  CHECK(other.next<p::list_page>(begun).entries.size() == 1);
  CHECK(other.must(large).entries.size() == 60);
}

TEST_CASE_FIXTURE(host_world, "service: a slow list gives up its chunk, and still lists each key once") {
  host->keys = 12;
  host->value_bytes = 300'000;
  test_peer& slow = world.connect(bulk_hello);
  test_peer& other = world.connect(bulk_hello);
  const std::uint64_t id = slow.start(p::list{.partitioned = version_vector()});
  const p::get_many both{{"/a", "/b"}};
  CHECK(other.ask(both).error.code == errc::busy);
  world.loop.pass(1500ms);
  CHECK(other.must(both).entries.size() == 2);
  for (int i = 1; i < 12; ++i) {
    CHECK(slow.ask_more<p::list_page>(id).entries.at(0).key() == "/" + std::to_string(10000 + i));
  }
}

TEST_CASE_FIXTURE(host_world, "service: a list of partitioned keys without values fetches only their sizes") {
  host->keys = 2;
  host->value_bytes = 300'000;
  const p::list_page page = world.connect().must(p::list{.keys_only = true, .partitioned = version_vector()});
  CHECK(host->last.keys_only);
  CHECK((page.value_bytes.size() == 2 && page.value_bytes.at(1) == 300'000));
}

TEST_CASE_FIXTURE(host_world, "service: a watch of keys and tagged prefixes needs only their partitions") {
  version_vector theirs;
  for (const char* const key : {"/a", "/b", "/{t}/"}) theirs.raise(partition_of(key, 4), 7);
  test_peer& peer = world.connect();
  CHECK(peer.must(p::watch_partitions{{.keys = {"/a", "/b"}, .prefixes = {"/{t}/"}}}).moved ==
        theirs.entries());
  CHECK((host->requests == 3 && host->last.keys_only));
  (void)peer.must(p::watch_partitions{{.keys = {"/a"}, .prefixes = {"/d/"}}});
  CHECK((host->requests == 4 && host->last.kind == route_kind::list));
}

}  // namespace
}  // namespace service_test
