// This class writes, loads, sends and receives a group's snapshot files.
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/group/group_snapshots.hpp"
#include "confman/detail/map/erasure_bounds.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/storage/snapshot_backup.hpp"
#include "confman/detail/storage/snapshot_store.hpp"

namespace confman::detail {

// Loads the state of a snapshot file, and verifies each block as it is read. It fails with snapshot_damaged,
// format_unsupported, storage_failed, or what check_cancelled() returns before a block.
template <file_system FileSystem, class CheckCancelled>
[[nodiscard]] result<loaded_map> load_state(snapshot_reader<FileSystem>& from,
                                            CheckCancelled&& check_cancelled) {
  state_loader loader;
  std::string block;
  for (;;) {
    if (failure f = check_cancelled()) return f;
    const result<bool> more = from.next_block(block);
    if (!more) return more.error();
    if (!*more) break;
    if (failure f = loader.append(block)) return failure(f.code, from.path() + ": " + f.what);
  }
  result<loaded_map> map = loader.finish();
  if (!map) return failure(map.error().code, from.path() + ": " + map.error().what);
  if (map->at() != from.meta().at)
    return failure(errc::snapshot_damaged,
                   from.path() +
                       ": the snapshot is corrupt and can't be loaded: its header and its data disagree "
                       "about its last log entry; check the disk and memory of the member that wrote it");
  return map;
}

// The worker connects the map's stream of blocks to the store's files. Its functions block, and one thread at
// a time may call them. If memory runs out, only the current operation fails.
template <file_system FileSystem>
class snapshot_worker {
 public:
  // Any thread may set `cancelled`, which fails the current job with errc::stopped. It must outlive this.
  snapshot_worker(std::shared_ptr<FileSystem> system, snapshot_store<FileSystem> store,
                  const std::atomic<bool>& cancelled)
      : system_(std::move(system)), store_(std::move(store)), cancelled_(&cancelled) {}
  snapshot_worker(const snapshot_worker&) = delete;
  snapshot_worker& operator=(const snapshot_worker&) = delete;

  // Opens the store. It fails with the errors of snapshot_store::open().
  [[nodiscard]] static result<std::unique_ptr<snapshot_worker>> open(std::shared_ptr<FileSystem> system,
                                                                     const std::string& directory,
                                                                     const snapshot_options& options,
                                                                     const std::atomic<bool>& cancelled) {
    auto store = snapshot_store<FileSystem>::open(*system, directory, options);
    if (!store) return store.error();
    return std::make_unique<snapshot_worker>(std::move(system), *std::move(store), cancelled);
  }

  [[nodiscard]] const snapshot_store<FileSystem>& store() const noexcept { return store_; }

  // Loads the newest snapshot, if there is one. It fails with snapshot_damaged or storage_failed. A damaged
  // snapshot is skipped if the log is complete, which means that it begins with the first entry.
  [[nodiscard]] result<std::optional<loaded_snapshot>> load_newest(bool log_is_complete = false) {
    return caught("to load the newest snapshot", [&]() -> result<std::optional<loaded_snapshot>> {
      const snapshot_info* newest = store_.newest();
      if (!newest) return std::optional<loaded_snapshot>();
      const shared_bytes erased = read_erasures();
      result<loaded_snapshot> loaded = load(*newest);
      if (log_is_complete && loaded.error().code == errc::snapshot_damaged) {
        store_.reject(newest->meta.at, loaded.error());
        return load_newest(true);
      }
      if (!loaded) return loaded.error();
      (void)attach_erasures(*loaded, erased);
      return std::optional<loaded_snapshot>(*std::move(loaded));
    });
  }

  // Writes the captured state to a durable file. Older files remain until settle(). It fails with stopped,
  // storage_failed (the node continues), or sync_failed, which stops the node whichever function returns it.
  [[nodiscard]] result<snapshot_file> take(map_capture&& state, const snapshot_meta& meta) {
    return caught("to write a snapshot", [&]() -> result<snapshot_file> {
      auto writer = store_.begin(meta);
      if (!writer) return writer.error();
      const std::string erased = state.erasures().encode(meta);
      state_encoder encoder(std::move(state));
      std::string block;
      while (encoder.next(block)) {
        if (cancelled()) return stopped();
        if (failure f = writer->write(block)) return f;
      }
      write_erasures(erased);
      const result<snapshot_info> made = writer->commit_beside();
      if (!made) return made.error();
      snapshot_file file = file_of(*made);
      file.erasures = shared_bytes::copy(erased);
      return file;
    });
  }

  // Reads a piece of a file for a follower. The file stays readable after a newer one has replaced it; see
  // settle(). A follower that restarts the transfer may have found damage, so the file is then verified
  // first. It fails with snapshot_damaged, storage_failed or stopped.
  [[nodiscard]] result<shared_bytes> read(const piece_read& what) {
    return caught("to read a snapshot for a follower", [&]() -> result<shared_bytes> {
      auto found = std::find_if(sending_.begin(), sending_.end(),
                                [&what](const sent_file& s) { return s.file == what.file; });
      if (found == sending_.end()) {
        auto opened = store_.read(what.file.at);
        if (!opened) return opened.error();
        if (opened->digest() != what.file.digest || opened->size() != what.file.bytes)
          return failure(
              errc::snapshot_damaged,
              opened->path() +
                  " can't be sent to a follower, because the snapshot has changed on disk; the leader will "
                  "send a newer one. Check the disk, and whether another program writes to the file");
        found = sending_.insert(sending_.end(), {what.file, *std::move(opened), {}});
      }
      if (failure f = verify_again(*found, what)) {
        sending_.erase(found);
        return f;
      }
      shared_bytes::builder bytes(what.bytes);
      result<std::size_t> got = found->reader.read_raw(what.offset, {bytes.data(), bytes.size()});
      if (got && *got != what.bytes)
        got = failure(errc::snapshot_damaged,
                      found->reader.path() +
                          " can't be sent to a follower, because the snapshot is truncated at offset " +
                          std::to_string(what.offset + *got) +
                          "; the leader will send a newer one. Check the disk");
      if (got) return std::move(bytes).freeze();
      sending_.erase(found);
      return got.error();
    });
  }

  // Appends a piece to the file that is being received. After the last piece the file is verified and loaded,
  // and only then counts as a snapshot. Older files remain until settle().
  [[nodiscard]] result<received_piece> receive(const piece_write& piece) {
    auto outcome = caught("to receive a snapshot", [&] { return add(piece); });
    if (!outcome) receiving_.reset();
    return outcome;
  }

  // Lets a `good` snapshot replace the older ones, or sets a bad one aside. It closes the files that are not
  // in `sent`, which frees their disk space. It fails with storage_failed or sync_failed.
  [[nodiscard]] failure settle(const snapshot_file& file, bool good, const std::vector<snapshot_file>& sent) {
    return caught("to maintain the snapshots", [&]() -> failure {
      if (!good) return store_.set_aside(file.at);
      std::erase_if(sending_, [&sent](const sent_file& s) {
        return std::find(sent.begin(), sent.end(), s.file) == sent.end();
      });
      return store_.remove_older(file.at);
    });
  }

  // Copies the snapshot at `at`, or a newer one that has replaced it, to `path`, and returns the version that
  // it has copied. It fails with stopped or an error of export_snapshot().
  [[nodiscard]] result<version> copy(version at, const std::string& path) {
    return caught("to copy a snapshot", [&]() -> result<version> {
      const auto& all = store_.all();
      const bool there =
          std::any_of(all.begin(), all.end(), [at](const snapshot_info& info) { return info.meta.at == at; });
      if (!there && !all.empty() && all.back().meta.at.index > at.index) at = all.back().meta.at;
      const failure error = export_snapshot(store_, at, path, cancellation_check());
      if (error.code == errc::snapshot_damaged) store_.reject(at, error);
      if (error) return error;
      return at;
    });
  }

 private:
  using reader_type = snapshot_reader<FileSystem>;
  struct sent_file {
    snapshot_file file;
    snapshot_reader<FileSystem> reader;
    std::set<node_id> passed;  // These followers have received more than the first piece, or the whole file.
  };

  [[nodiscard]] result<received_piece> add(const piece_write& piece) {
    if (!receiving_ || !(receiving_file_ == piece.file)) {
      receiving_.reset();
      auto begun = store_.receive(piece.file.at, piece.file.digest, piece.file.bytes, cancellation_check());
      if (!begun) return begun.error();
      receiving_.emplace(*std::move(begun));
      receiving_file_ = piece.file;
    }
    if (piece.offset == receiving_->next())
      if (failure f = receiving_->write(piece.offset, piece.bytes.view())) return f;
    received_piece outcome;
    outcome.written.file = piece.file;
    outcome.written.next = receiving_->next();
    if (receiving_->next() < piece.file.bytes) return outcome;
    std::optional<loaded_map> state;
    const result<snapshot_info> made = receiving_->finish_with([&](reader_type& whole) -> failure {
      result<loaded_map> loaded = load_state(whole, cancellation_check());
      if (!loaded) return loaded.error();
      state.emplace(*std::move(loaded));
      return {};
    });
    if (!made) return made.error();
    receiving_.reset();
    outcome.written.complete = true;
    outcome.loaded.emplace(loaded_snapshot{made->meta, file_of(*made), *std::move(state)});
    if (attach_erasures(*outcome.loaded, piece.file.erasures)) write_erasures(piece.file.erasures.view());
    return outcome;
  }
  [[nodiscard]] bool cancelled() const noexcept { return cancelled_->load(std::memory_order_relaxed); }
  [[nodiscard]] auto cancellation_check() const {
    return [this] { return cancelled() ? stopped() : failure(); };
  }
  [[nodiscard]] failure verify_again(sent_file& sent, const piece_read& what) {
    failure bad;
    if (what.offset == 0)
      bad = sent.passed.erase(what.to) == 0 ? sent.reader.rewind() : sent.reader.verify(cancellation_check());
    if (what.offset != 0 || what.bytes == what.file.bytes) sent.passed.insert(what.to);
    return bad;
  }
  [[nodiscard]] static failure stopped() {
    return {errc::stopped, "the member is shutting down: the snapshot operation was cancelled"};
  }
  [[nodiscard]] static snapshot_file file_of(const snapshot_info& info) {
    return {info.meta.at, info.digest, info.bytes};
  }

  [[nodiscard]] result<loaded_snapshot> load(const snapshot_info& info) {
    auto reader = store_.read(info.meta.at);
    if (!reader) return reader.error();
    result<loaded_map> map = load_state(*reader, cancellation_check());
    if (!map) return map.error();
    return loaded_snapshot{info.meta, file_of(info), *std::move(map)};
  }

  // Returns whether the bytes are the summary of this snapshot.
  [[nodiscard]] static bool attach_erasures(loaded_snapshot& to, const shared_bytes& bytes) {
    std::optional<erasure_bounds> erased = erasure_bounds::decode(bytes.view(), to.meta);
    if (!erased) return false;
    to.map.set_erasures(*std::move(erased));
    to.file.erasures = bytes;
    return true;
  }
  // This file only spares watches an error after a restart, so it is not synced and its errors are ignored.
  [[nodiscard]] std::string erasures_path() const {
    return store_.directory() + '/' + store_.options().prefix + "snapshot-erasures";
  }
  void write_erasures(std::string_view bytes) {
    auto file = system_->open_file(erasures_path(), open_mode::create);
    if (file && !system_->resize(*file, 0)) (void)system_->write(*file, 0, {&bytes, 1});
  }
  [[nodiscard]] shared_bytes read_erasures() {
    auto file = system_->open_file(erasures_path(), open_mode::existing);
    if (!file) return {};
    const result<std::uint64_t> size = system_->size(*file);
    if (!size || *size > erasure_bounds::max_encoded_bytes) return {};
    std::string bytes(static_cast<std::size_t>(*size), '\0');
    if (!system_->read(*file, 0, {bytes.data(), bytes.size()})) return {};
    return shared_bytes::copy(bytes);
  }

  std::shared_ptr<FileSystem> system_;
  snapshot_store<FileSystem> store_;
  const std::atomic<bool>* cancelled_;
  std::vector<sent_file> sending_;
  std::optional<snapshot_receiver<FileSystem>> receiving_;
  snapshot_file receiving_file_;
};

}  // namespace confman::detail
