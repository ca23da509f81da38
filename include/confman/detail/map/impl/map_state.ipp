#pragma once

#include <algorithm>
#include <new>
#include <utility>

#include "confman/detail/map/clear_batch.hpp"
#include "confman/detail/map/impl/command.ipp"
#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

[[nodiscard]] inline published_state* make_state(trie_node_pool& pool) {
  return ::new (pool.allocate(sizeof(published_state))) published_state();
}

CONFMAN_DECL map_core::map_core() {
  published_state* const empty = make_state(garbage.pool());
  empty->epoch = epochs.current();
  epochs.publish(empty, empty->epoch);
  begin_edit(empty->epoch + 1);
}

// Nobody reads any more: the records of the newest version, published or not, are still the tree's.
CONFMAN_DECL map_core::~map_core() {
  tree.clear();
  system_tree.clear();
  const auto* const last = static_cast<const published_state*>(epochs.load_published());
  last->~published_state();
  garbage.pool().free(const_cast<published_state*>(last), sizeof(published_state));
}

CONFMAN_DECL map_reader::map_reader(std::shared_ptr<detail::map_core> core) noexcept
    : core_(std::move(core)), epochs_(core_->epochs) {}

// Every reader is part of a map_state.

CONFMAN_DECL result<map_snapshot> map_reader::at(std::uint64_t revision) const {
  return static_cast<const map_state*>(this)->history_.at(snapshot(), revision);
}

CONFMAN_DECL result<std::vector<difference>> map_reader::diff(std::uint64_t from, std::uint64_t to,
                                                              std::string_view prefix) const {
  return static_cast<const map_state*>(this)->history_.diff(snapshot(), from, to, prefix);
}

CONFMAN_DECL std::vector<change> map_reader::history(std::string_view key) const {
  return static_cast<const map_state*>(this)->history_.of(snapshot(), key);
}

CONFMAN_DECL std::uint64_t map_reader::oldest_revision() const {
  return static_cast<const map_state*>(this)->history_.oldest(revision());
}

CONFMAN_DECL bool map_reader::keeps_history() const noexcept {
  return static_cast<const map_state*>(this)->history_.enabled();
}

CONFMAN_DECL system_change_log& map_reader::system_changes() const noexcept {
  return static_cast<const map_state*>(this)->system_.changes();
}

CONFMAN_DECL watch_hub& map_reader::watches() noexcept {
  return static_cast<map_state*>(this)->watches_;
}

CONFMAN_DECL timeline_id map_reader::timeline() const noexcept {
  return static_cast<const map_state*>(this)->watches_.timeline();
}

CONFMAN_DECL void map_reader::set_timeline(timeline_id id) {
  watches().set_timeline(id);
}

CONFMAN_DECL map_state::map_state(history_limits history, std::size_t session_limit, format_number reads,
                                  std::uint64_t indexed_from)
    : map_reader(std::make_shared<detail::map_core>()),
      watches_(history, this),
      history_(history.replaced_bytes),
      index_(indexed_from),
      reads_(reads),
      sessions_(std::make_unique<detail::session_table>(session_limit)) {}

CONFMAN_DECL apply_result map_state::apply(const entry& e) {
  CONFMAN_ASSERT(e.index > next_.at.index, "entries are applied once, in order");
  if (!timed_.empty()) capture_before(e);
  apply_result answer;
  answer.at = {e.term, e.index};
  answer.revision = e.index.value();
  if (e.type != entry_type::command) {
    advance(answer.at);
    return answer;
  }
  const result<command_view> command = decode(e.payload, reads_);
  if (!command) {
    answer.code = command.error().code;
    if (answer.code == errc::format_unsupported) return answer;
  }
  advance(answer.at);
  if (!command) return answer;
  if (command->kind == command_kind::raise_format) {  // proposed by a leader's runtime, which has no clock
    raise_format(command->format);
    return answer;
  }
  if (command->kind == command_kind::time) {
    extra_.stamps.set(answer.revision, command->timestamp);
    return answer;
  }
  if (detail::is_of_live_sessions(command->kind)) {
    apply_live(*command, answer);
    return answer;
  }
  clock_.advance(command->author, command->timestamp, answer.revision);
  if (sessions_->size() != 0 || !uploads_.empty()) expire();
  if (command->session == 0 && detail::command_codec::writes_key(command->kind))
    write(*command, answer);
  else
    apply_special(*command, answer);
  return answer;
}

CONFMAN_DECL void map_state::advance(version to) {
  if (to.term != next_.at.term) history_.begin_term(to);
  next_.at = to;
  changed_ = true;
}

CONFMAN_DECL void map_state::raise_format(format_number to) {
  if (extra_.format < system_keys_format && to >= system_keys_format)
    system_.begin_history(next_.at.index.value());
  extra_.format = std::max(extra_.format, to);
}

CONFMAN_DECL failure map_state::apply_rest(const std::vector<entry>& log) {
  for (const entry& e : log) {
    const version last = applied();
    if (e.index == last.index && e.term != last.term) break;
    if (e.index > last.index && apply(e).code == errc::format_unsupported) return unreadable(e);
  }
  publish();
  return {};
}

CONFMAN_DECL failure map_state::unreadable(const entry& e) const {
  const result<command_view> command = decode(e.payload, reads_);
  const format_number written =
      e.payload.empty() ? format_number{0} : detail::command_codec::load<std::uint8_t>(e.payload.data());
  return {errc::format_unsupported,
          "entry " + std::to_string(e.index.value()) + " of term " + std::to_string(e.term.value()) +
              " in the log needs a newer confman version" +
              (command ? std::string() : " (" + command.error().what + ")") +
              "; nothing is lost. To continue, start " +
              first_release(std::max<format_number>(written, static_cast<format_number>(reads_ + 1))) +
              " on this member, with the same data directory. Choose the confman version that the other "
              "members run, or that this member ran before"};
}

CONFMAN_DECL void map_state::write(const command_view& command, apply_result& answer) {
  if (hides(command.key)) return write_hidden(command, answer);
  const record* const existing = core_->tree.seek(command.key);
  if (existing) {
    answer.existed = true;
    answer.previous_revision = existing->modify_revision();
    if (existing->owner() != 0) {
      answer.code = make_error_code(errc::key_owned);
      return;
    }
  }
  detail::record_builder* upload = nullptr;
  if (command.upload != 0) {
    upload = uploads_.complete(command, answer.revision, clock_.now());
    if (upload == nullptr) {
      answer.code = make_error_code(errc::upload_expired);
      return;
    }
  }
  if (detail::command_codec::compares(command.kind) && command.expected_revision != answer.previous_revision)
    answer.code = make_error_code(errc::compare_failed);
  else if (detail::command_codec::carries_value(command.kind))
    put(command, existing, upload, {});
  else if (existing)
    erase(existing, make_erasure(command, {}));
}

CONFMAN_DECL void map_state::apply_special(const command_view& command, apply_result& answer) {
  const std::uint64_t index = answer.revision;
  const std::int64_t now = clock_.now();
  bool done = true;
  switch (command.kind) {
    case command_kind::session_open:
      return sessions_->open(index, command.time_to_live_ms, now);
    case command_kind::session_close:
      done = sessions_->close(command.session, now);
      break;
    case command_kind::session_keep_alive:
      done = sessions_->keep_alive(command.session, command.acknowledged, index, now);
      break;
    case command_kind::upload_piece:
      if (!uploads_.add(command, index, now, [this](map_entry&& memory) { drop_upload(std::move(memory)); }))
        answer.code = make_error_code(errc::upload_expired);
      return;
    case command_kind::transaction:
      return command.session == 0 ? commit(command, answer) : write_in_session(command, answer);
      CONFMAN_NEXT(case command_kind::count : extra_.counter += command.expected_revision; return;)
    default:
      return write_in_session(command, answer);
  }
  if (!done) answer.code = make_error_code(errc::session_expired);
}

CONFMAN_DECL void map_state::write_in_session(const command_view& command, apply_result& answer) {
  using verdict = detail::session_table::verdict;
  const auto [what, known] = sessions_->use(command, answer.revision, clock_.now());
  switch (what) {
    case verdict::fresh:
      if (command.guarded) extra_.stamps.set(answer.revision, command.timestamp);
      if (command.kind == command_kind::transaction)
        commit(command, answer);
      else if (command.guarded && detail::oldest_lock(core_->tree.root(), command.key) != 0)
        answer.code = make_error_code(errc::lock_taken);
      else
        write(command, answer);
      // Like `busy`, this asks the caller to repeat the write under the same sequence. The repetition must
      // not get this as its answer.
      if (answer.code != errc::upload_expired) sessions_->remember(command, answer);
      return;
    case verdict::replay:
      if (known->code != 0) answer.code = make_error_code(static_cast<errc>(known->code));
      answer.at = known->at;
      answer.revision = known->at.index.value();
      answer.previous_revision = known->previous_revision;
      answer.existed = known->previous_revision != 0;
      answer.replayed = true;
      return;
    case verdict::expired:
      answer.code = make_error_code(errc::session_expired);
      return;
    case verdict::full:
      answer.code = make_error_code(errc::busy);
      return;
  }
}

CONFMAN_DECL void map_state::expire() {
  sessions_->expire(clock_.now(), expired_per_entry);
  uploads_.expire(next_.at.index.value(), clock_.now(),
                  [this](map_entry&& memory) { drop_upload(std::move(memory)); });
}

CONFMAN_DECL void map_state::drop_upload(map_entry&& memory) {
  core_->records.release(memory.detach());
}

CONFMAN_DECL record::origin map_state::origin_of(const command_view& command, const record* existing,
                                                 const map_entry& note) const noexcept {
  record::origin from;
  from.at = next_.at;
  from.timestamp = extra_.stamps.started() ? extra_.stamps.at(next_.at.index.value()) : command.timestamp;
  from.author = command.author;
  from.create_revision = existing ? existing->create_revision() : next_.at.index.value();
  from.key_version = existing ? existing->key_version() + 1 : 1;
  from.note = note ? &*note : nullptr;
  return from;
}

CONFMAN_DECL void map_state::put(const command_view& command, const record* existing,
                                 detail::record_builder* upload, const map_entry& note, std::uint64_t owner) {
  // discard() will read the hash behind the old value. The processor fetches it while the new one is copied.
  if (existing) detail::prefetch(existing->value().data() + existing->value().size());
  record::origin from = origin_of(command, existing, note);
  from.owner = owner;
  // Two references: the tree's and that of the change event.
  const record* const added =
      upload ? upload->seal(from, 2) : core_->records.create(command.key, command.value, from, 2);
  if (upload) uploads_.taken(command);
  ++records_created_;
  change event{change_kind::put, next_.at, map_entry::adopt(added)};
  map_entry replaced = existing && watches_.wants_replaced() ? map_entry(*existing) : map_entry();
  const std::uint64_t previous = existing ? existing->modify_revision() : 0;
  core_->tree.put(added);
  index_.replace(added->key(), existing, added);
  history_.stage(next_.at, existing, *added);
  if (extra_.format >= system_keys_format && existing) system_.replaced(*existing, *added);
  next_.hash += added->content_hash();
  next_.record_bytes += added->heap_bytes();
  if (existing)
    discard(existing);
  else
    ++next_.count;
  if (owner != 0) live_.own(owner, added->key());
  watches_.stage(std::move(event), std::move(replaced), previous);
}

CONFMAN_DECL void map_state::erase(const record* existing, const map_entry& erasure) {
  change event{change_kind::erase, next_.at, map_entry(*existing), erasure};
  const std::uint64_t previous = existing->modify_revision();
  core_->tree.erase();
  index_.replace(existing->key(), existing, nullptr);
  history_.stage(next_.at, existing, *erasure);
  if (extra_.format >= system_keys_format) system_.replaced(*existing, *erasure);
  --next_.count;
  discard(existing);
  watches_.stage(std::move(event), {}, previous);
}

// A record of the running batch was never published, so a reader can only have reached it by the index.
CONFMAN_DECL void map_state::discard(const record* replaced) {
  if (replaced->owner() != 0) live_.disown(replaced->owner(), replaced->key());
  next_.hash -= replaced->content_hash();
  next_.record_bytes -= replaced->heap_bytes();
  if (replaced->modify_revision() > published_revision_ && !index_.current()) {
    ++records_discarded_;
    core_->records.release(replaced);
  } else {
    core_->garbage.retire(detail::trie_ref(replaced));
  }
}

CONFMAN_DECL void map_state::describe_next(published_state& state) {
  state.root = core_->tree.root();
  state.index = index_.current();
  state.at = next_.at;
  state.count = next_.count;
  state.state_hash = next_.hash;
  state.replica_hash = replica_hash();
  state.bytes = state_bytes();
  state.generation = core_->garbage.generation();
  state.system = system_.publish();
  state.format = extra_.format;
  state.had_writes = clock_.size() != 0;
}

CONFMAN_DECL void map_state::publish() {
  if (!changed_) return;
  changed_ = false;
  if (!timed_.empty()) end_timed_captures();
  detail::epoch_domain& epochs = core_->epochs;
  const auto* const old = static_cast<const detail::published_state*>(epochs.load_published());
  const std::uint64_t epoch = old->epoch + 1;
  if (!index_.suits(next_.count)) index_.restart(next_.count, epoch);
  index_.fill(core_->tree.root(), indexed_per_publish);
  detail::published_state* const state = detail::make_state(core_->garbage.pool());
  describe_next(*state);
  state->epoch = epoch;
  history_.announce();
  watches_.announce(state->revision());
  epochs.publish(state, epoch);
  core_->garbage.superseded(old, epoch);
  const std::uint64_t after = std::exchange(published_revision_, state->revision());
  core_->begin_edit(epoch + 1);
  if (follower_) follower_->on_version(*this, after, watches_.staged());
  watches_.dispatch();
  system_.changes().dispatch();
  for (map_entry& forgotten : watches_.forgotten()) core_->records.release(forgotten.detach());
  detail::clear_batch(watches_.forgotten());
  std::vector<map_entry>& large = core_->records.large();
  if (large.size() > kept_discarded)
    large.erase(large.begin(), large.end() - static_cast<std::ptrdiff_t>(kept_discarded));
  if (history_.discarded().size() > kept_discarded) history_.discarded().resize(kept_discarded);
  // Frees in portions that are worth the fence, and faster than this batch has added garbage.
  const std::size_t retired = core_->garbage.waiting();
  if (retired < collect_at_) return;
  free_some(collect_portion * 4 + 2 * (retired - retired_before_));
  collect_at_ = core_->garbage.waiting() + collect_portion;
  retired_before_ = core_->garbage.waiting();
}

CONFMAN_DECL std::size_t map_state::collect(std::size_t max_work) {
  const std::size_t freed = free_some(max_work);
  if (freed >= max_work) return freed;
  return freed + index_.fill(core_->tree.root(), std::min(max_work - freed, indexed_per_collect));
}

CONFMAN_DECL std::size_t map_state::free_some(std::size_t max_work) {
  const std::size_t freed = core_->garbage.collect(max_work);
  if (!core_->records.large().empty())
    core_->records.large().pop_back();
  else if (!core_->garbage.empty_pools().empty())
    core_->garbage.empty_pools().pop_back();
  else if (!old_sessions_.empty())
    old_sessions_.pop_back();
  else if (!history_.discarded().empty())
    history_.discarded().pop_back();
  else if (!index_.discarded().empty())
    index_.discarded().pop_back();
  index_.collect(core_->garbage.safe_epoch());
  return freed;
}

CONFMAN_DECL discarded_memory map_state::take_discarded() {
  discarded_memory all;
  all.records_.swap(core_->records.large());
  all.pools_.swap(core_->garbage.empty_pools());
  all.sessions_.swap(old_sessions_);
  all.history_.swap(history_.discarded());
  all.indexes_.swap(index_.discarded());
  return all;
}

CONFMAN_DECL std::uint64_t map_state::replica_hash() const noexcept {
  // The system keys of a reader's map are no part of its state: they are not in its captures.
  const std::uint64_t system = extra_.format >= system_keys_format ? system_.next().hash() : 0;
  return system + next_.hash + sessions_->hash() + uploads_.hash() + clock_.hash() + extra_.hash() +
         live_.hash() + (hidden_ ? hidden_->content_hash() : 0);
}

CONFMAN_DECL map_capture map_state::capture() const {
  CONFMAN_ASSERT(!changed_, "a capture is made of what is published");
  return map_capture(snapshot(), sessions_->image(), uploads_.images(), clock_, extra_, live_.image(),
                     watches_.erasures(), hidden_);
}

CONFMAN_DECL void map_state::adopt(loaded_map&& loaded) {
  CONFMAN_ASSERT(loaded.state_ != nullptr, "a loaded state is adopted once");
  detail::loaded_state& from = *loaded.state_;
  CONFMAN_ASSERT(!changed_ && from.at.index >= next_.at.index, "a state is replaced by a later one");
  take_hidden(from);
  const map_snapshot before = snapshot();
  detail::epoch_domain& epochs = core_->epochs;
  const auto* const old = static_cast<const detail::published_state*>(epochs.load_published());
  const std::uint64_t epoch = old->epoch + 1;
  index_.restart(from.count, epoch);
  detail::published_state* const state = detail::make_state(*from.pool);
  from.sessions->set_limit(sessions_->limit());
  old_sessions_.push_back(std::exchange(sessions_, std::move(from.sessions)));
  uploads_.clear([this](map_entry&& memory) { drop_upload(std::move(memory)); });
  std::swap(uploads_, from.uploads);
  clock_ = from.clock;
  extra_ = from.extra;
  live_.become(std::move(from.live));
  next_ = {from.at, from.count, from.hash, from.record_bytes};
  records_created_ += from.count;
  skip_timed_captures();

  detail::trie_node_pool& pool = *from.pool;
  core_->garbage.replaced(old, epoch, std::move(from.pool));
  core_->tree.replace(pool, from.tree.root(), from.tree.node_bytes());
  from.tree.replace(pool, {}, 0);
  core_->system_tree.replace(pool, from.system_tree.root(), from.system_tree.node_bytes());
  from.system_tree.replace(pool, {}, 0);
  const bool had_system_keys = system_.next().count != 0;
  std::shared_ptr<const void> quotas = system_.adopt(from.system, std::move(from.quotas));
  if (had_system_keys) history_.discarded().push_back(std::move(quotas));
  std::optional<erasure_bounds> erased = std::move(from.erasures);
  loaded.state_.reset();

  describe_next(*state);
  state->epoch = epoch;
  history_.restart(next_.at);
  watches_.announce(state->revision());
  epochs.publish(state, epoch);
  published_revision_ = state->revision();
  core_->begin_edit(epoch + 1);
  watches_.restart(before, snapshot(), std::move(erased));
  if (follower_) follower_->on_version(*this, published_revision_, {});
  system_.changes().dispatch();
  for (map_entry& forgotten : watches_.forgotten()) core_->records.release(forgotten.detach());
  detail::clear_batch(watches_.forgotten());
}

CONFMAN_DECL void map_state::adopt_backup(loaded_map&& loaded) {
  CONFMAN_ASSERT(loaded.state_ != nullptr, "a loaded state is adopted once");
  loaded.state_->live.forget_incarnations();
  adopt(std::move(loaded));
}

CONFMAN_DECL void map_state::skip_to(log_index revision) {
  CONFMAN_ASSERT(!changed_ && revision > next_.at.index, "a published state moves to a later revision");
  if (extra_.stamps.started()) {
    const std::int64_t now = std::exchange(extra_.stamps, {}).at(next_.at.index.value());
    extra_.stamps.set(revision.value(), now);
  }
  // The base may wrap around, because only its sum with a revision matters.
  if (extra_.fenced_in) extra_.fence_base -= revision - next_.at.index;
  advance({next_.at.term, revision});
  publish();
}

CONFMAN_DECL std::size_t map_state::growth(const command_view& command) noexcept {
  // Bytes that a new key adds to the tree nodes above it, on average.
  constexpr std::size_t trie_node_share = 32;
  if (command.kind == command_kind::transaction) return detail::largest_branch(command.value);
  std::size_t value = 0;
  if (command.kind == command_kind::upload_piece) {
    if (command.offset != 0) return 0;
    value = static_cast<std::size_t>(command.total_bytes);
  } else if (command.upload != 0 || !detail::command_codec::carries_value(command.kind)) {
    return 0;
  } else {
    value = command.value.size();
  }
  return record::heap_bytes(sizeof(record) + command.key.size() + value) + trie_node_share;
}

// Nodes count twice: their pool keeps about as much again, for the versions that are being made and read.
CONFMAN_DECL std::size_t map_state::state_bytes() const noexcept {
  return next_.record_bytes + 2 * core_->tree.node_bytes() + sessions_->bytes() + uploads_.bytes() +
         live_.bytes();
}

CONFMAN_DECL map_state::memory_figures map_state::memory() const noexcept {
  memory_figures figures;
  figures.live_records =
      records_created_ + system_.records_created() - records_discarded_ - core_->garbage.records_released();
  figures.live_nodes = core_->garbage.blocks_in_use();
  figures.node_bytes = core_->garbage.bytes_in_use();
  figures.backlog = core_->garbage.backlog();
  figures.collect_steps = core_->garbage.steps();
  figures.sessions = sessions_->size();
  figures.session_bytes = sessions_->bytes();
  figures.uploads = uploads_.size();
  figures.upload_bytes = uploads_.bytes();
  figures.history_bytes = history_.bytes();
  figures.discarded = core_->records.large().size() + core_->garbage.empty_pools().size() +
                      old_sessions_.size() + history_.discarded().size() + index_.discarded().size();
  return figures;
}

}  // namespace confman::detail
