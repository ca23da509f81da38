// Wraps the storage under test, and compares each result with the expected log.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/conformance/detail/expected_log.hpp"
#include "confman/conformance/finding.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman::conformance::detail {

// Returns the default open function, or an empty one if only the caller knows how to open the storage.
template <class Storage>
[[nodiscard]] auto usual_open() {
  using open =
      std::function<result<std::unique_ptr<Storage>>(const std::string&, const log_options&, recovered_log&)>;
  if constexpr (requires(const std::string& directory, const log_options& options, recovered_log& found) {
                  storage_traits<Storage>::open(directory, options, found);
                })
    return open(storage_traits<Storage>::open);
  else
    return open();
}

template <class Storage, class Subject>
class storage_member {
 public:
  static constexpr incarnation_id first_incarnation{0x1234567890ABCDEF};

  // Opens the storage in a new directory called `name`.
  storage_member(const Subject& subject, const std::string& name)
      : subject_(subject), directory_(subject.folder + "/" + name) {
    open();
  }

  expected_log log;  // what the storage should hold

  [[nodiscard]] static log_options options() {
    log_options o;
    o.cluster = cluster_id(7);
    o.node = node_id(1);
    o.group = group_id(1);
    o.fresh_incarnation = first_incarnation;
    o.segment_bytes = 64 << 10;  // Small segments make a segmented log use many files.
    return o;
  }

  [[nodiscard]] Storage& storage() { return *storage_; }
  [[nodiscard]] const recovered_log& found() const { return found_; }
  [[nodiscard]] const std::string& directory() const { return directory_; }

  void append(const write_batch& batch) { require_success(storage_->append(batch), "append()"); }
  void sync() {
    require_success(storage_->sync(), "sync()");
    synced();
  }
  void write(const write_batch& batch) {
    append(batch);
    sync();
  }
  // Records that all batches so far must survive a fault.
  void synced() { durable_ = log.batches(); }

  void close() { storage_.reset(); }
  void open(std::size_t committed_bytes = ~std::size_t{0}) {
    log_options o = options();
    o.committed_bytes = committed_bytes;
    // Each start offers a new incarnation, as a map does. Only a new directory may adopt it.
    o.fresh_incarnation = first_incarnation + starts_++;
    recovered_log found;
    auto opened = subject_.open(directory_, o, found);
    if (!opened) deviate("open() succeeds", "it returned " + describe(opened.error()));
    require(*opened != nullptr, "open() returns a storage", "it returned a null pointer");
    storage_ = *std::move(opened);
    found_ = std::move(found);
  }

  // Reopens the storage and checks what it recovers. A storage that is not durable is only compared.
  void restart(std::size_t committed_bytes = ~std::size_t{0}) {
    if (!subject_.durable) return compare();
    close();
    open(committed_bytes);
    check_start();
  }
  // Compares what the last open() recovered with the expected log.
  void check_start() {
    differs(log.now().difference(everything()),
            "open() recovers exactly the entries and state that were written");
    compare();
  }

  // Simulates a power loss. Returns false if the subject cannot do that.
  [[nodiscard]] bool lose_power() {
    const std::string left = subject_.lose_power(directory_);
    if (left.empty()) return false;
    close();
    directory_ = left;
    open_after_fault();
    return true;
  }
  // Opens the storage after a fault. Batches after the last sync may be missing.
  void open_after_fault() {
    open();
    const found_log all = everything();
    const auto batches = log.find(all, durable_);
    if (!batches)
      deviate(
          "after a crash, open() recovers every synced batch; unsynced batches at the end may be lost, but "
          "only as whole batches",
          "compared with the state at the last sync(): " + log.history()[durable_].difference(all));
    log.go_back_to(*batches);
    synced();  // Recovered data must be durable.
    compare();
  }

  // Compares the results of read() with the expected log.
  void compare() {
    const log_content& now = log.now();
    const log_index before = std::max(now.start.at.index, std::min(now.needed - 1, now.last()));
    differs(now.difference({now.place(before), read(before + 1, now.last()), now.state}),
            "read() returns what was appended");
  }

 private:
  static void differs(const std::string& difference, const char* expected) {
    if (!difference.empty()) deviate(expected, difference);
  }

  // Returns the whole log, including the entries that open() left on disk (recovered_log::left).
  [[nodiscard]] found_log everything() {
    found_log all{{found_.base, found_.base_hash}, {}, found_.state};
    if (found_.left) all.entries = read(found_.base.index + 1, found_.left->end.at.index);
    all.entries.insert(all.entries.end(), found_.entries.begin(), found_.entries.end());
    return all;
  }

  // Reads the entries in several calls, as a leader does for a lagging follower.
  [[nodiscard]] std::vector<entry> read(log_index from, log_index last) {
    std::vector<entry> all;
    while (from <= last) {
      const result<std::vector<entry>> some = storage_->read(from, last, 20'000);
      if (!some) deviate("read() succeeds", "it returned " + describe(some.error()));
      require(!some->empty(), "read() returns at least one entry if any exists",
              "it returned no entries for a read that starts at entry " + std::to_string(from.value()));
      all.insert(all.end(), some->begin(), some->end());
      from = from + some->size();
    }
    return all;
  }

  const Subject& subject_;
  std::string directory_;
  std::unique_ptr<Storage> storage_;
  recovered_log found_;
  std::size_t durable_ = 0;  // batches that were synced
  std::uint64_t starts_ = 0;
};

}  // namespace confman::conformance::detail
