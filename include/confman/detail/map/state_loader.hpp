// Turns a stream of blocks back into a state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/snapshot_meta.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/erasure_bounds.hpp"
#include "confman/detail/map/history_quotas.hpp"
#include "confman/detail/map/later_state.hpp"
#include "confman/detail/map/live_table.hpp"
#include "confman/detail/map/log_clock.hpp"
#include "confman/detail/map/published_state.hpp"
#include "confman/detail/map/record_builder.hpp"
#include "confman/detail/map/record_cache.hpp"
#include "confman/detail/map/session_table.hpp"
#include "confman/detail/map/state_format.hpp"
#include "confman/detail/map/trie_editor.hpp"
#include "confman/detail/map/trie_node_pool.hpp"
#include "confman/detail/map/upload_table.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A state without a map around it.
struct loaded_state {
  // Everything is made under one edit, so nothing is ever retired.
  struct nothing_retired {
    void retire(trie_ref) const { CONFMAN_ASSERT(false, "a tree that is being loaded has no reader"); }
  };

  loaded_state() { tree.begin_edit(1), system_tree.begin_edit(1); }
  ~loaded_state() { tree.clear(), system_tree.clear(); }
  loaded_state(const loaded_state&) = delete;
  loaded_state& operator=(const loaded_state&) = delete;

  // Takes over one reference to the record of a plain key or a system key. Precondition: the key is new.
  void add(const record* r) {
    const bool is_system = is_system_key(r->key());
    trie_editor<nothing_retired>& into = is_system ? system_tree : tree;
    [[maybe_unused]] const record* const there = into.seek(r->key());
    CONFMAN_ASSERT(there == nullptr, "a state has each key once");
    into.put(r);
    if (is_system) return system.enter(*r);
    ++count;
    hash += r->content_hash();
    record_bytes += r->heap_bytes();
  }

  // An entry of the log has left a trace in the state.
  void show(version place) {
    if (!latest || latest->term != place.term)
      latest = &terms.try_emplace(place.term, term_span{place.term, place.index, place.index}).first->second;
    latest->first = std::min(latest->first, place.index);
    latest->last = std::max(latest->last, place.index);
  }

  version at;
  std::map<term_t, term_span> terms;
  term_span* latest = nullptr;  // the one that was looked for last: mostly it is the next one, too
  std::uint64_t count = 0;
  std::uint64_t hash = 0;  // of the keys
  std::uint64_t record_bytes = 0;
  log_clock clock;
  later_state extra;
  std::unique_ptr<session_table> sessions = std::make_unique<session_table>();
  upload_table uploads;
  live_table live;
  std::optional<erasure_bounds> erasures;
  record_cache records;
  nothing_retired retire;
  std::unique_ptr<trie_node_pool> pool = std::make_unique<trie_node_pool>();
  trie_editor<nothing_retired> tree{*pool, retire};
  trie_editor<nothing_retired> system_tree{*pool, retire};
  system_version system;  // Its root is not set.
  std::unique_ptr<history_quotas> quotas = std::make_unique<history_quotas>();
};

// A state that was loaded and checked, to be adopted by a map. Thread safety: none; may go to another thread.
class loaded_map {
 public:
  // Precondition: the counts and the hash of `state` are those of its tree.
  explicit loaded_map(std::unique_ptr<detail::loaded_state> state) noexcept : state_(std::move(state)) {}

  // The last entry it contains.
  [[nodiscard]] version at() const noexcept { return state_->at; }
  // How many keys there are.
  [[nodiscard]] std::uint64_t size() const noexcept { return state_->count; }
  // What it shows of the log that made it.
  [[nodiscard]] std::vector<term_span> terms() const {
    std::vector<term_span> all;
    for (const auto& [term, span] : state_->terms) all.push_back(span);
    return all;
  }
  // Adds what is known about the erasures that led to this state, so that more watches can continue.
  void set_erasures(erasure_bounds erased) { state_->erasures = std::move(erased); }

 private:
  friend class map_state;

  std::unique_ptr<detail::loaded_state> state_;
};

// Builds a state beside the running map. It accepts any bytes: they give snapshot_damaged (format_unsupported
// for a stream of another format), and never more memory than the bytes appended, one value of at most
// max_large_value_bytes and the uploads' max_upload_bytes (untouched, where the stream doesn't fill it).
// Thread safety: one thread at a time, any thread.
class state_loader {
 public:
  // `reads`: the newest format; only tests have an older one than the build.
  CONFMAN_DECL explicit state_loader(format_number reads = newest_format);
  state_loader(const state_loader&) = delete;
  state_loader& operator=(const state_loader&) = delete;
  ~state_loader() = default;

  // Makes the loader verify, but drop, each plain key without a lease for which `keep` returns false.
  void keep_only(std::function<bool(const record&)> keep) { keep_ = std::move(keep); }
  // The replica hash of the whole state, once the first block is appended.
  [[nodiscard]] std::uint64_t hash() const noexcept { return expected_hash_; }

  // The next block, exactly as state_encoder::next() gave it. The first error sticks. Throws
  // std::bad_alloc.
  CONFMAN_DECL failure append(std::string_view block);
  // After the last block, once. Checks that nothing is missing and that the hash is the one captured.
  [[nodiscard]] CONFMAN_DECL result<loaded_map> finish();

 private:
  using tag = detail::state_format::tag;

  // Each reads one item after its tag, and returns what is wrong, or nullptr.
  const char* read_items();
  const char* read_item(tag t);
  const char* read_header();
  const char* read_clock();
  const char* read_session();
  const char* read_answer();
  const char* read_upload();
  const char* read_stamps();
  const char* read_fences();
  const char* read_live();
  const char* read_forgotten();
  const char* read_owner();
  const char* read_note();
  const char* read_entry();
  const char* read_more();
  const char* read_end();
  const char* check_place(tag t) noexcept;
  const char* finish_session();
  const char* add(const record* r);
  template <class Integer>
  Integer get() noexcept;
  [[nodiscard]] std::string_view get_bytes(std::size_t size) noexcept;
  failure fail(const char* why);

  const format_number reads_;
  std::unique_ptr<detail::loaded_state> state_;
  failure failed_;
  std::function<bool(const record&)> keep_;
  std::uint64_t dropped_hash_ = 0;
  std::string_view rest_;  // of the block being read
  std::uint64_t block_ = 0;
  tag last_ = tag{0};
  bool ended_ = false;
  // From the header: what is still to come.
  std::uint64_t entries_ = 0;
  std::uint32_t clocks_ = 0, sessions_ = 0, uploads_ = 0;
  std::uint64_t expected_hash_ = 0;
  std::string key_;          // of the last entry
  map_entry note_;           // the last one
  std::uint64_t owner_ = 0;  // of the next entry
  detail::session session_;
  std::uint32_t answers_ = 0;  // still to come of session_
  // The value that isn't complete: an entry's own, or the last upload's.
  std::optional<detail::record_builder> builder_;
  record::origin origin_;
  std::uint64_t missing_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/state_loader.ipp"
#endif
