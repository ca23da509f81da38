// Entries of the log applied to the map, well-formed and not. Two replicas that take them by different ways,
// one of them through a snapshot in the middle, give the same answers and the same state. One of them
// remembers what was replaced, and tells how it was.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/map/difference.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "fuzz/kinds.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

std::vector<std::string> saved(const map_state& map) {
  std::vector<std::string> all;
  state_encoder encoder(map.capture());
  for (std::string block; encoder.next(block);) all.push_back(block);
  return all;
}

std::string key_of(fuzz::input& in) {
  constexpr const char* names[] = {"/a", "/ab", "/abc", "/b/1", "/b/2", "/b", "/\xff\x80", "/"};
  const std::size_t which = in.below(10);
  if (which < 8) return names[which];
  std::string key = "/";
  key += in.bytes(40);
  for (char& c : key)
    if (c == '\0') c = '0';
  return which == 9 ? key + std::string(in.below(470), 'k') : key;
}

std::string text_of(fuzz::input& in, std::size_t most) {
  std::string text(in.bytes(most));
  for (char& c : text) c = static_cast<char>(' ' + static_cast<unsigned char>(c) % 95);
  return text;
}

std::string items_of(fuzz::input& in, std::uint64_t place) {
  using confman::detail::item_kind;
  std::string items;
  bool begins = true;  // a branch
  for (std::size_t n = 1 + in.below(8); n != 0; --n) {
    const std::string key = key_of(in);
    detail::transaction_item item;
    std::string actor, value;
    item.kind = static_cast<item_kind>(1 + in.below(fuzz::item_kinds()));
    if (item.kind == item_kind::erase_below && key.back() != '/') item.kind = item_kind::put;
    if (item.kind == item_kind::note && !begins) item.kind = item_kind::put;
    if (item.kind != item_kind::otherwise) item.key = key;
    if (item.kind == item_kind::expect_revision) item.revision = in.number(place - 1);
    if (item.kind == item_kind::put || item.kind == item_kind::expect_value) value = in.bytes(40);
    if (item.kind == item_kind::note) {
      item.key = actor = "a" + text_of(in, 5);
      value = text_of(in, 40);
    }
    item.value = value;
    begins = item.kind == item_kind::otherwise;
    detail::append_item(items, item);
  }
  return items;
}

// In a session or by an upload now and then, whose bytes may be anything.
shared_bytes transaction_of(fuzz::input& in, std::uint64_t place) {
  const std::string items = items_of(in, place);
  command_view c;
  c.kind = command_kind::transaction;
  c.author = node_id(in.number(2));
  c.timestamp = static_cast<std::int64_t>(in.number(place * 1'000'000));
  const std::size_t way = in.below(8);
  if (way < 2) {  // the upload, or what names it
    c.upload = 1 + in.below(2);
    c.key = detail::transaction_upload_key;
  }
  if (way != 0) c.value = items;
  if (way == 1) {
    c.kind = command_kind::upload_piece;
    c.total_bytes = items.size();
    return encode(c);
  }
  if (in.below(4) == 0) {
    c.session = 1 + in.below(20);
    c.sequence = c.acknowledged = 1 + in.below(12);
  }
  return encode(c);
}

// A command that decodes: only the state decides what becomes of it. `place`: the index it gets.
shared_bytes well_formed(fuzz::input& in, std::uint64_t place) {
  const std::string key = key_of(in);
  std::string value(in.bytes(60));
  command_view c;
  c.kind = static_cast<command_kind>(1 + in.below(fuzz::command_kinds()));
  if (c.kind == command_kind::transaction) return transaction_of(in, place);
  if (c.kind == command_kind::raise_format)
    c.format = static_cast<format_number>(newest_format + (in.byte() == 255 ? 1 : 0));
  c.author = node_id(in.number(2));
  c.timestamp = static_cast<std::int64_t>(in.flip() ? in.number(place * 1'000'000) : in.word());
  const bool writes = c.kind <= command_kind::compare_erase;
  const bool carries = c.kind == command_kind::put || c.kind == command_kind::compare_exchange;
  if (writes || c.kind == command_kind::upload_piece) c.key = key;
  if (carries && in.below(4) == 0) c.upload = 1 + in.below(5);
  if (carries && c.upload == 0) c.value = value;
  if (c.kind == command_kind::compare_exchange || c.kind == command_kind::compare_erase)
    c.expected_revision = in.number(place - 1 - in.below(8));
  if (writes ? in.flip()
             : c.kind == command_kind::session_close || c.kind == command_kind::session_keep_alive)
    c.session = 1 + in.below(20);
  if (writes && c.session != 0) {
    c.sequence = 1 + in.below(12);
    c.acknowledged = in.below(static_cast<std::size_t>(c.sequence) + 1);
  } else if (c.session != 0) {
    c.acknowledged = in.below(12);
  }
  if (c.kind == command_kind::session_open) c.time_to_live_ms = 1 + in.below(60'000);
  if (c.kind == command_kind::upload_piece) {
    value += 'v';
    c.value = value;
    c.upload = 1 + in.below(5);
    c.offset = in.below(80);
    c.total_bytes = c.offset + value.size() + in.below(80);
    if (in.byte() == 255) c.total_bytes = max_large_value_bytes;  // untouched memory, but it counts
  }
  return encode(c);
}

std::vector<entry> entries_of(fuzz::input& in) {
  std::vector<entry> all;
  std::uint64_t index = 0, term = 1;
  while (!in.empty() && all.size() < 200) {
    const std::uint8_t how = in.byte();
    entry e;
    index += how % 32 == 31 ? 1 + in.below(2000) * 1000 : 1;
    term += how % 16 == 15 ? 1 : 0;
    e.index = log_index(index);
    e.term = term_t(term);
    e.type = how < 8 ? entry_type::noop : how < 12 ? entry_type::configuration : entry_type::command;
    e.payload = how < 32    ? shared_bytes::copy(in.bytes(100))
                : how < 240 ? well_formed(in, index)
                            : transaction_of(in, index);
    all.push_back(e);
  }
  return all;
}

void through_a_snapshot(std::unique_ptr<map_state>& map) {
  map->publish();
  const std::vector<std::string> blocks = saved(*map);
  state_loader loader;
  for (const std::string& block : blocks) fuzz::expect(!loader.append(block), "a saved block is taken");
  auto loaded = loader.finish();
  fuzz::expect(static_cast<bool>(loaded), "a saved state is loaded");
  auto other = std::make_unique<map_state>(history_limits{16, 4096});
  other->adopt(std::move(*loaded));
  fuzz::expect(other->read().replica_hash() == map->read().replica_hash(), "a loaded state is the saved one");
  fuzz::expect(saved(*other) == blocks, "save, load, save gives the same bytes");
  map = std::move(other);
}

void check_bounds(const map_state& map) {
  const auto used = map.memory();
  fuzz::expect(used.sessions <= max_sessions && used.uploads <= max_uploads, "tables keep their bounds");
  fuzz::expect(used.upload_bytes <= max_upload_bytes + max_uploads * 2048, "uploads keep theirs");
  std::uint64_t keys = 0, sum = 0;
  std::string last;
  map.read().for_each_prefix("", [&](const record& r) {
    fuzz::expect(last < r.key(), "keys are in order");
    fuzz::expect(r.modify_revision() >= r.create_revision() && r.key_version() > 0, "revisions make sense");
    last = r.key();
    sum += r.content_hash();
    ++keys;
    return true;
  });
  fuzz::expect(keys == map.read().size() && sum == map.read().state_hash(), "count and hash are the map's");
}

// What the published versions were, by revision: their hashes.
using versions = std::map<std::uint64_t, std::uint64_t>;

std::uint64_t sum_of(const map_view& then) {
  std::uint64_t sum = 0, keys = 0;
  then.for_each_prefix("", [&](const record& r) {
    sum += r.content_hash();
    ++keys;
    return true;
  });
  fuzz::expect(keys == then.size(), "an earlier version has as many keys as it says");
  return sum;
}

// The newest versions again, with what differs between them, and what has become of each key.
void look_back(const map_state& map, const versions& all) {
  constexpr int most = 8;
  const std::uint64_t oldest = map.oldest_revision(), now = map.read().revision();
  int left = most;
  for (auto v = all.rbegin(); v != all.rend() && left != 0; ++v, --left) {
    const auto then = map.at(v->first);
    fuzz::expect(static_cast<bool>(then) == (v->first >= oldest), "a version is known from the oldest on");
    if (!then) return fuzz::expect(then.error().code == errc::compacted, "or no longer");
    fuzz::expect(then->state_hash() == v->second && sum_of(*then) == v->second, "it is what it was");
    const auto since = map.diff(v->first, now);
    fuzz::expect(since && since->size() == diff(*then, map.snapshot()).size(),
                 "differences are those of the versions");
    for (const difference& d : *since)
      fuzz::expect(d.after || (d.erasure && d.erasure.modify_revision() > v->first),
                   "an erase was made by somebody");
  }
  map.read().for_each_prefix("", [&](const record& r) {
    const std::vector<change> past = map.history(r.key());
    fuzz::expect(!past.empty() && &*past.back().entry == &r, "the history of a key ends with what is there");
    return --left > -most;
  });
}

}  // namespace

FUZZ_TARGET(commands) {
  fuzz::input in(bytes);
  const std::size_t portion = 1 + in.below(7), half = in.below(100);
  std::vector<entry> entries = entries_of(in);
  map_state one(history_limits{8, 2048, 40'000});
  versions published;
  auto two = std::make_unique<map_state>(history_limits{16, 4096});
  std::vector<apply_result> answers;
  std::optional<entry> later;  // of a format that this build doesn't read: the member ends there
  for (std::size_t i = 0; i < entries.size() && !later; ++i) {
    const std::uint64_t before = one.read().replica_hash();
    answers.push_back(one.apply(entries[i]));
    one.publish();
    published[one.read().revision()] = one.read().state_hash();
    if (answers.back().code != errc::format_unsupported) continue;
    fuzz::expect(one.read().replica_hash() == before && one.applied() < answers.back().at,
                 "what isn't known isn't applied");
    later = entries[i];
    entries.resize(i);
  }
  for (std::size_t at = 0; at < entries.size();) {
    const std::size_t count = std::min(portion, entries.size() - at);
    std::size_t next = at;
    const std::size_t done = two->apply_all(
        count, [&](std::size_t i) -> const entry& { return entries[at + i]; },
        [&](const entry&, const apply_result& answer) {
          fuzz::expect(answer == answers[next++], "replicas answer alike");
        });
    fuzz::expect(done == count, "all is applied");
    two->publish();
    if (at <= half && half < at + count) through_a_snapshot(two);
    at += count;
  }
  if (later)
    fuzz::expect(two->apply_all(
                     1, [&](std::size_t) -> const entry& { return *later; },
                     [](const entry&, const apply_result&) {}) == 0 &&
                     two->unreadable(*later).code == errc::format_unsupported,
                 "replicas stop alike");
  fuzz::expect(one.read().replica_hash() == two->read().replica_hash(), "replicas hold the same");
  fuzz::expect(saved(one) == saved(*two), "to the last byte");
  check_bounds(one);
  check_bounds(*two);
  look_back(one, published);
}
