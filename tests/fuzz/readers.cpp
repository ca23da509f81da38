// Inputs of readers and relays: gossip, the feed, and the file with their last state.
#include <map>
#include <string>
#include <vector>

#include "confman/detail/gossip/swim.hpp"
#include "confman/detail/reader/mirror.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

constexpr std::size_t longest_piece = 1023;
constexpr std::size_t reader_bytes = 1 << 20;

void expect_refusal(const failure& why) {
  fuzz::expect(why.code == errc::bad_frame || why.code == errc::protocol_mismatch,
               "the error is a usual one");
}

// The content hashes of the keys that a reader should have.
struct expected_keys {
  std::map<std::string, std::uint64_t> hashes;
  readers::page_reader items;

  void take(std::string_view page) {
    std::size_t budget = reader_bytes;
    std::vector<change> changes;
    if (items.read(page, budget, changes)) return;
    for (const change& c : changes)
      hashes[std::string(c.key())] = c.kind == change_kind::put ? c.entry->content_hash() : 0;
  }
  void begin_with(const map_view& state) {
    state.for_each_prefix("", [this](const record& r) {
      hashes[std::string(r.key())] = r.content_hash();
      return true;
    });
  }
  [[nodiscard]] std::uint64_t sum() const {
    std::uint64_t all = 0;
    for (const auto& key : hashes) all += key.second;
    return all;
  }
};

result<readers::saved_state> read_file(std::string_view file, std::string_view prefix) {
  const auto supply = [&file](std::span<char> into) {
    const std::size_t size = file.copy(into.data(), into.size());
    file.remove_prefix(size);
    return result<std::size_t>(size);
  };
  return readers::read_state(supply, "file", prefix, 4 * reader_bytes);
}

void check_saving(readers::mirror& copy) {
  if (copy.revision() == 0) return;
  const map_snapshot state = copy.map().snapshot();
  expected_keys keys;
  keys.begin_with(state);
  fuzz::expect(keys.sum() == copy.hash() && keys.sum() == state.state_hash(), "the hash is that of the keys");
  std::string file;
  (void)readers::write_state({{}, "/", state},
                             [&](std::string_view bytes) { return file += bytes, failure(); });
  result<readers::saved_state> found = read_file(file, "/");
  fuzz::expect(static_cast<bool>(found), "a reader can read the file that it has written");
  readers::mirror again("/", {}, 4 * reader_bytes);
  again.adopt(std::move(found->state));
  fuzz::expect(again.hash() == copy.hash() && again.revision() == copy.revision(),
               "and finds the same in it");
}

// The pages get the hash that they lead to, since no fuzzer could guess it.
void make_hash_right(std::vector<readers::feed_page>& pages, readers::mirror& copy) {
  expected_keys keys;
  if (pages.front().kind != readers::delivery_kind::everything) keys.begin_with(copy.map().snapshot());
  for (const readers::feed_page& page : pages) keys.take(page.items);
  for (readers::feed_page& page : pages) page.hash = keys.sum();
}

void deliver(const readers::feed_page& page, readers::mirror& copy) {
  const std::uint64_t revision = copy.revision(), hash = copy.hash();
  if (copy.take(page) || !page.last)
    return fuzz::expect(copy.revision() == revision && copy.hash() == hash, "only a whole delivery shows");
  fuzz::expect(copy.revision() >= revision, "a reader never goes back");
  fuzz::expect(copy.revision() == page.through.index.value() && copy.hash() == page.hash,
               "it has that state");
  check_saving(copy);
  (void)copy.collect();
}

std::string sealed_block(std::string_view bytes, bool last) {
  std::string block(4, '\0');
  bounded_writer out(block);
  out(static_cast<std::uint32_t>(bytes.size()), last);
  block += bytes;
  detail::store_integer(block.data(), crc32c(std::string_view(block).substr(4)));
  return block;
}

// A header, which ends with the hash of the keys, and pages.
std::string sealed_file(fuzz::input& in, bool right_hash) {
  std::string header(in.bytes(longest_piece)), pages;
  expected_keys keys;
  while (!in.empty()) {
    const std::string_view page = in.bytes(longest_piece);
    keys.take(page);
    pages += sealed_block(page, in.empty());
  }
  if (right_hash && header.size() >= 8) detail::store_integer(header.data() + header.size() - 8, keys.sum());
  return std::string("CFMREADR\1\0\0\0", 12) + sealed_block(header, false) + pages;
}

}  // namespace

// Messages, each after a pause.
FUZZ_TARGET(gossip) {
  fuzz::input in(bytes);
  constexpr std::size_t most = 4;
  gossip::instant now{};
  gossip::swim own(cluster_id(1), in.flip() ? "r:1" : "", 1, now, {.max_sources = most});
  own.describe("", 1, 32);
  const auto sendable = [](const gossip::message& m) {
    fuzz::expect(static_cast<bool>(gossip::decode(gossip::encode(m))), "others can read what a relay says");
  };
  while (!in.empty()) {
    now += std::chrono::milliseconds(100 * in.byte());
    own.tick(now);
    const std::string_view piece = in.bytes(longest_piece);
    if (const result<gossip::message> m = gossip::decode(piece); !m) {
      expect_refusal(m.error());
    } else {
      fuzz::expect(gossip::encode(*m) == piece, "a message has one encoding");
      if (const std::optional<gossip::message> answer = own.receive(*m, now)) sendable(*answer);
    }
    for (const gossip::envelope& out : own.take_outgoing()) sendable(out.body);
    fuzz::expect(own.table().size() <= most, "the table keeps its bound");
    for (const gossip::source& offer : own.sample("/", most))
      fuzz::expect(gossip::well_formed(offer), "readers can read the offers");
  }
}

// A request, or answers whose pages go to a reader's copy of the map.
FUZZ_TARGET(feed) {
  fuzz::input in(bytes);
  const std::size_t how = in.below(4);
  if (how == 0) {
    const std::string_view piece = in.rest();
    const result<readers::feed_request> asked = readers::decode_request(piece);
    if (!asked) return expect_refusal(asked.error());
    return fuzz::expect(piece.starts_with(readers::encode(*asked)), "a request has one encoding");
  }
  readers::mirror copy("/", {}, reader_bytes);
  std::vector<readers::feed_page> pages;
  while (!in.empty()) {
    const std::string_view piece = in.bytes(longest_piece);
    const result<readers::feed_answer> answer = readers::decode_answer(piece);
    if (!answer) return expect_refusal(answer.error());
    fuzz::expect(piece.starts_with(readers::encode(*answer)), "an answer has one encoding");
    const readers::instant asked = readers::instant() + std::chrono::hours(1);
    fuzz::expect(readers::fresh_as_of(asked, asked, answer->held_us, answer->age_us.value_or(0)) < asked,
                 "no state is fresher than its answer");
    pages.push_back(answer->page);
    if (!answer->page.last && !in.empty()) continue;
    if (how != 1) make_hash_right(pages, copy);
    for (const readers::feed_page& page : std::exchange(pages, {})) deliver(page, copy);
  }
}

FUZZ_TARGET(reader_file) {
  fuzz::input in(bytes);
  const std::size_t how = in.below(4);
  const std::string file = how == 0 ? std::string(in.rest()) : sealed_file(in, how != 1);
  const std::string prefix = how == 3 ? "/a" : "/";
  result<readers::saved_state> found = read_file(file, prefix);
  if (!found) {
    const std::error_code code = found.error().code;
    return fuzz::expect(code == errc::snapshot_damaged || code == errc::format_unsupported ||
                            code == errc::state_full || code == errc::bad_option,
                        "the error is one after which a reader starts without the file");
  }
  readers::mirror copy(prefix, {}, 4 * reader_bytes);
  copy.adopt(std::move(found->state));
  copy.map().snapshot().for_each_prefix("", [&](const record& r) {
    fuzz::expect(r.key().starts_with(prefix), "a reader has only the keys of its prefix");
    return true;
  });
  check_saving(copy);
}
