// Inputs of a partitioned map's hosts: their log, beats, the shard map, routed calls, and watches.
#include <map>
#include <string>
#include <vector>

#include "confman/detail/partition/coalesced_heartbeat.hpp"
#include "confman/detail/partition/routing/route_host.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/partition/watch/watch_merger.hpp"
#include "confman/detail/partition/watch/watch_server.hpp"
#include "fuzz/lone_host.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;
using fuzz::lone_host;

constexpr std::size_t longest_message = 1023;

// Gives each entry the hash that follows from the one before it, since no fuzzer could guess it.
std::string with_right_hashes(std::string_view block, std::map<group_id, chain_hash>& last) {
  namespace format = shared_log_format;
  std::string out(block.substr(0, 1));
  std::string_view rest = block.substr(out.size()), before = rest;
  for (format::record r; !rest.empty() && !format::decode(rest, r); before = rest) {
    std::vector<entry> entries;
    if (r.what == format::kind::begin) last[r.group] = r.about.base.hash;
    while (r.what == format::kind::entries && !r.entries.empty()) {
      entry& e = entries.emplace_back(format::take_entry(r.entries).at({}));
      e.hash = last[r.group] =
          extend_chain(last[r.group], e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
    }
    format::encode(out, r, entries);
  }
  return out.append(before);
}

// The log beneath is sound: log_image has the rest.
void write_blocks(memory_file_system& files, fuzz::input& in) {
  const bool right_hashes = in.flip();
  std::map<group_id, chain_hash> last;
  write_batch batch;
  chain_hash hash;
  while (!in.empty()) {
    const std::string_view block = in.bytes(longest_message);
    entry e{term_t(1),
            log_index(batch.entries.size() + 1),
            entry_type::command,
            shared_bytes::copy(right_hashes ? with_right_hashes(block, last) : std::string(block)),
            {}};
    e.hash = hash = extend_chain(hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
    batch.entries.push_back(std::move(e));
  }
  batch.state = hard_state{term_t(1), {}, log_index(batch.entries.size())};
  log_options how = lone_host::disk_options().log;
  how.group = all_groups;
  recovered_log found;
  auto opened = confman::log<memory_file_system>::open(files, "data", how, found);
  fuzz::expect(opened && !opened->append(batch) && !opened->sync(), "the blocks are written");
}

void check_shard_map(const shard_map& map) {
  const result<shard_map> again = decode_shard_map(encode_shard_map(map));
  fuzz::expect(again && *again == map, "hosts can read what a change makes of the shard map");
}

void change_shard_map(fuzz::input& in) {
  const std::string_view bytes = in.bytes(longest_message);
  result<shard_map> map = decode_shard_map(bytes);
  if (!map) return;
  fuzz::expect(encode_shard_map(*map) == bytes, "a shard map has one encoding");
  while (!in.empty()) {
    const std::size_t what = in.below(9);
    const auto partition = static_cast<partition_id>(in.below(map->shards.size()));
    const node_id host(1 + in.below(8)), to(1 + in.below(8));
    (void)founding_members(*map, partition);
    if (what == 6 && !map->find(host)) add_host(*map, host, true);
    if (what == 7) replenish(*map);
    if (what == 8) finish_move(map->shards[partition]);
    if (what < 6) {
      const shard_change change{static_cast<shard_change::action>(what), partition, host, to};
      if (result<shard_map> next = begin_change(*map, change)) map = std::move(next);
      (void)change_is_done(*map, change);
    }
    check_shard_map(*map);
  }
}

// Encodes again what it is given; replies get the numbers of requests that it has seen.
struct relay final : detail::route_receiver {
  void receive(node_id, detail::routed_write&& m) override { note(m); }
  void receive(node_id, detail::routed_query&& m) override { note(m); }
  void receive(node_id, detail::write_reply&& m) override { answer(m); }
  void receive(node_id, detail::query_reply&& m) override { answer(m); }

  void note(const auto& request) {
    requests.push_back(request.head.request);
    detail::append_routed(batch, request);
  }
  void answer(auto& reply) {
    if (!requests.empty()) reply.request = requests[reply.request % requests.size()];
    detail::append_routed(batch, reply);
  }

  std::vector<std::uint64_t> requests;
  std::string batch;
};

void serve_requests(fuzz::input& in) {
  lone_host one;
  fuzz::expect(!one.start() && one.groups->ready(), "a host founds its cluster");
  while (!in.empty()) {
    (void)one.receive(detail::route_service_number, in.bytes(longest_message));
    one.pass(2);
  }
  one.pass(4);
  fuzz::expect(!one.groups->failed(), "no request stops a host");
  relay reader;
  for (const message& sent : one.sent)
    if (const auto* const m = std::get_if<host_message>(&sent.body); m && m->service == route_service_number)
      fuzz::expect(detail::read_batch(node_id(1), m->bytes, reader), "others can read the replies");
}

// Host 2 has all partitions.
struct empty_host final : route_host {
  void set_listener(host_listener* to) override { listener = to; }
  void tick(tick_count passed) override { time += passed; }
  [[nodiscard]] tick_count quiet_ticks() const override { return 1; }
  bool pump() override { return false; }
  void stop() override {}
  void submit(partition_id, write_operation& w) override { w.complete(errc::not_a_member, {}); }
  void submit(partition_id, read_operation& r) override { r.complete(errc::not_a_member); }
  void send(node_id, std::uint8_t, shared_bytes bytes) override {
    fuzz::expect(detail::read_batch(self(), std::move(bytes), wire), "others can read the requests");
  }
  [[nodiscard]] node_id self() const noexcept override { return node_id(1); }
  [[nodiscard]] tick_count now() const noexcept override { return time; }
  [[nodiscard]] const shard_map& shards() const noexcept override { return map; }
  [[nodiscard]] bool silent(node_id) const noexcept override { return false; }
  [[nodiscard]] bool serves(partition_id) const noexcept override { return false; }
  [[nodiscard]] node_id leader_of(partition_id) const noexcept override { return node_id(2); }
  [[nodiscard]] const map_state* state(group_id) const noexcept override { return nullptr; }

  const shard_map map = found_shard_map({{node_id(2), incarnation_id(201)}}, 2, 1);
  host_listener* listener = nullptr;
  tick_count time = 0;
  relay wire;
};

struct counted_call final : route_operation {
  void complete(route_answer&& answer) override {
    ++ends;
    fuzz::expect(
        answer.error || request.kind != route_kind::get_many || answer.entries.size() == request.keys.size(),
        "get_many() has an entry for each key");
  }
  int ends = 0;
};

void take_replies(fuzz::input& in) {
  transaction t;
  for (const char* key : {"/a", "/b", "/c", "/d"}) t.expect(key, 0).put(key, "v");
  const std::string items = t.encoded();
  counted_call call;
  call.deadline = 30;
  call.request.kind = static_cast<route_kind>(in.below(9));
  call.request.freshness = static_cast<route_freshness>(in.below(3));
  call.request.key = "/a";
  call.request.value = items;
  call.request.keys = {"/a", "/b", "/c", "/d"};
  // The router refuses a time to live or a session id of 0.
  if (call.request.kind == route_kind::open_session) call.request.expected = in.flip() ? 60'000 : 0;
  if (call.request.kind == route_kind::close_session) call.request.session.id = in.below(2);
  empty_host below;
  hybrid_clock clock(std::chrono::seconds(1), [] { return std::chrono::microseconds(1); });
  router routes({}, below, clock);
  routes.submit(call);
  for (std::uint64_t number = 1; below.time <= 2 * call.deadline; ++number) {
    while (routes.pump()) continue;
    below.wire.batch.clear();
    detail::begin_batch(below.wire.batch, number);
    if (!in.empty()) (void)detail::read_batch({}, shared_bytes::copy(in.bytes(longest_message)), below.wire);
    below.listener->on_message(node_id(2), detail::route_service_number,
                               shared_bytes::copy(below.wire.batch));
    routes.tick(in.empty() ? 10 : 1);
  }
  fuzz::expect(call.ends == 1, "a call ends once, and in time");
}

// Of a transaction across partitions, as another host finds them.
void resolve_records(fuzz::input& in) {
  const std::string_view first = in.bytes(longest_message), second = in.rest();
  const auto intent = detail::decode_intent(first, 4);
  const auto decision = detail::decode_decision(second, 4);
  if (intent) fuzz::expect(detail::encode_intent(*intent) == first, "an intent has one encoding");
  if (!intent || !decision) return;
  (void)detail::decide_step("name", intent->items, *decision, decision->branch);
  (void)detail::resolve_step("name", intent->items, decision->branch);
}

// A host that has partition 0 and watches both: it gets questions, and answers from host 2.
struct watching_host {
  watching_host() {
    replicas.set_shards(found_shard_map({{node_id(1), {}}, {node_id(2), {}}}, 2, 1));
    replicas.serve(0, state);
    write();
    legs.add(1, {{}, {"/"}}, {}, now);
  }
  void write() {
    command_view put;
    put.kind = command_kind::put;
    put.key = put.value = "/a";
    (void)state->apply({term_t(1), state->applied().index + 1, entry_type::command, encode(put), {}});
    state->publish();
  }
  void take(detail::watch_message&& m) {
    if (auto* const answer = std::get_if<detail::watch_answer>(&m)) {
      answer->stream_id += asked.stream_id;
      answer->turn += asked.turn;
      legs.answered(node_id(2), std::move(*answer), now);
    } else {
      feeds.ask(node_id(2), std::get<detail::watch_question>(m), now);
    }
    if (std::exchange(delivered, false)) legs.taken(1, 1, now);
    write();
    feeds.look_at_all(now += std::chrono::milliseconds(300));
    feeds.tick(now);
    legs.tick(now);
    legs.check(now);
  }
  static void sendable(const detail::watch_message& m) {
    fuzz::expect(static_cast<bool>(detail::decode_watch_message(detail::encode_watch_message(m).view())),
                 "others can read what a host says of a watch");
  }
  void deliver(const partitioned_batch& batch) {
    delivered = !batch.error;
    for (const change& c : batch.changes) (void)c.key(), (void)c.actor(), (void)c.timestamp();
  }

  std::chrono::milliseconds now{0};
  const std::shared_ptr<map_state> state = std::make_shared<map_state>();
  detail::replica_table replicas;
  detail::watch_question asked;  // of host 2, last
  bool delivered = false;
  detail::watch_server feeds{
      node_id(1), replicas, {}, {[](node_id, detail::watch_answer&& a) { sendable(a); }, [](auto) {}}};
  detail::watch_merger legs{
      node_id(1),
      replicas,
      1,
      std::chrono::seconds(1),
      {[this](node_id to, detail::watch_question&& q) {
         sendable(q);
         if (to == node_id(2)) asked = std::move(q);
       },
       [this](std::uint64_t, partitioned_batch&& batch) { deliver(batch); }, [](std::uint64_t) {}}};
};

}  // namespace

FUZZ_TARGET(shared_log) {
  fuzz::input in(bytes);
  lone_host one;
  write_blocks(*one.files, in);
  if (const failure refused = one.start()) return fuzz::expect(!refused.what.empty(), "a refusal says why");
  const bool failed = static_cast<bool>(one.groups->failed());
  one.end();
  if (failed) return;
  const failure refused = one.start();
  fuzz::expect(!refused, ("a host that has run can open its log again: " + refused.what).c_str());
}

FUZZ_TARGET(hosts) {
  fuzz::input in(bytes);
  if (in.flip()) return change_shard_map(in);
  lone_host one;
  fuzz::expect(!one.start() && one.groups->ready(), "a host founds its cluster");
  // A leader that says that the host has lost entries stops it, as it would stop a member.
  while (!in.empty() && one.groups->failed().code != errc::log_damaged) {
    const std::string_view piece = in.bytes(longest_message);
    const result<detail::coalesced_heartbeat> beat = detail::decode_beat(piece);
    fuzz::expect(!one.receive(0, piece) == static_cast<bool>(beat), "a host refuses what is no beat");
    if (beat) fuzz::expect(detail::encode_beat(*beat).view() == piece, "a beat has one encoding");
    one.pass(2);
  }
}

FUZZ_TARGET(routes) {
  fuzz::input in(bytes);
  const std::size_t how = in.below(3);
  how == 0 ? serve_requests(in) : how == 1 ? take_replies(in) : resolve_records(in);
}

FUZZ_TARGET(partition_watches) {
  fuzz::input in(bytes);
  watching_host one;
  while (!in.empty()) {
    result<detail::watch_message> m = detail::decode_watch_message(in.bytes(longest_message));
    if (!m) return fuzz::expect(m.error().code == errc::bad_frame, "the error is bad_frame");
    watching_host::sendable(*m);
    one.take(*std::move(m));
  }
}
