// check_storage(): what is wrong with a storage is found, and under the right name.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/conformance/storage.hpp"

namespace {

using namespace confman;
using namespace confman::detail;
using confman::conformance::finding;

enum class fault {
  none,
  truncation_forgotten,
  reset_keeps_entries,
  release_takes_one_more,
  vote_forgotten,
  payload_cut_at_nul,
  sync_does_nothing,
  batches_tear,
  damage_unnoticed,
  boot_repeats,
  incarnation_changes,
  anybody_may_open,
  opened_twice,
  reads_too_much,
  reads_only_what_is_synced,
  throws_when_full,
  silent_when_full,
  goes_on_after_failure,
};

struct content {
  std::map<log_index, entry> entries;
  log_place base;
  hard_state state;
};

struct disk {
  content now, synced;
  cluster_id cluster;
  node_id node;
  incarnation_id incarnation;
  std::uint64_t boot = 0;
  bool open = false, full = false;
};

// As simple as a storage can be, on disks in memory, with one fault.
class shelf {
 public:
  shelf(disk& d, fault wrong) : disk_(d), wrong_(wrong) { disk_.open = true; }
  shelf(const shelf&) = delete;
  shelf& operator=(const shelf&) = delete;
  ~shelf() { disk_.open = false; }

  failure append(const write_batch& batch) {
    if (failure f = refused()) return f;
    content& c = disk_.now;
    if (batch.reset) {
      if (wrong_ != fault::reset_keeps_entries) c.entries.clear();
      c.base = *batch.reset;
    }
    if (batch.truncate_from && wrong_ != fault::truncation_forgotten)
      c.entries.erase(c.entries.lower_bound(*batch.truncate_from), c.entries.end());
    for (entry e : batch.entries) {
      if (wrong_ == fault::payload_cut_at_nul)
        e.payload = shared_bytes::copy(e.payload.view().substr(0, e.payload.view().find('\0')));
      c.entries[e.index] = e;
      if (wrong_ == fault::batches_tear && e.index == batch.entries.front().index) disk_.synced = c;
    }
    if (batch.state && wrong_ != fault::vote_forgotten) c.state = *batch.state;
    if (batch.release_before)
      release(c, *batch.release_before + (wrong_ == fault::release_takes_one_more ? 1 : 0));
    return {};
  }
  failure sync() {
    if (failure f = refused()) return f;
    if (wrong_ != fault::sync_does_nothing) disk_.synced = disk_.now;
    return {};
  }
  result<std::vector<entry>> read(log_index from, log_index last, std::size_t bytes) {
    const content& c = wrong_ == fault::reads_only_what_is_synced ? disk_.synced : disk_.now;
    if (from <= c.base.at.index) return failure(errc::compacted, "released");
    std::vector<entry> found;
    for (auto e = c.entries.find(from); e != c.entries.end() && e->first <= last; ++e) {
      if (!found.empty() && cost(e->second) > bytes && wrong_ != fault::reads_too_much) break;
      bytes -= std::min(bytes, cost(e->second));
      found.push_back(e->second);
    }
    return found;
  }

 private:
  static void release(content& c, log_index before) {
    const auto keep = c.entries.lower_bound(before);
    if (keep == c.entries.begin()) return;
    const entry& last = std::prev(keep)->second;
    c.base = {{last.term, last.index}, last.hash};
    c.entries.erase(c.entries.begin(), keep);
  }
  failure refused() {
    if (!disk_.full || wrong_ == fault::silent_when_full) return {};
    if (wrong_ == fault::throws_when_full) throw std::runtime_error("no space");
    if (wrong_ == fault::goes_on_after_failure) disk_.full = false;
    return {errc::storage_failed, "no space; free some"};
  }

  disk& disk_;
  fault wrong_;
};

result<std::unique_ptr<shelf>> open(disk& d, fault wrong, const log_options& options, recovered_log& found) {
  if (d.open && wrong != fault::opened_twice)
    return failure(errc::directory_in_use, "in use; stop the other");
  if (d.boot == 0) {
    d.cluster = options.cluster;
    d.node = options.node;
    d.incarnation = options.fresh_incarnation;
  }
  if (wrong == fault::incarnation_changes) d.incarnation = options.fresh_incarnation;
  if (wrong != fault::anybody_may_open) {
    if (d.cluster != options.cluster) return failure(errc::wrong_cluster, "of another cluster");
    if (d.node != options.node) return failure(errc::wrong_node, "of another node");
  }
  if (d.boot == 0 || wrong != fault::boot_repeats) ++d.boot;
  found.cluster = d.cluster;
  found.incarnation = d.incarnation;
  found.boot = d.boot;
  found.state = d.now.state;
  found.base = d.now.base.at;
  found.base_hash = d.now.base.hash;
  chain_hash hash = found.base_hash;
  for (const auto& [index, e] : d.now.entries) {
    hash = extend_chain(hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
    if (hash != e.hash && wrong != fault::damage_unnoticed && wrong != fault::payload_cut_at_nul)
      return failure(errc::log_damaged, "damaged");
    found.entries.push_back(e);
  }
  d.full = false;
  return std::make_unique<shelf>(d, wrong);
}

// The rules that a storage with this fault breaks.
std::vector<std::string> broken_rules(fault wrong) {
  std::map<std::string, disk> disks;
  conformance::storage_under_test<shelf> subject;
  subject.folder = "shelf";
  subject.open = [&](const std::string& directory, const log_options& options, recovered_log& found) {
    return open(disks[directory], wrong, options, found);
  };
  subject.lose_power = [&disks](const std::string& directory) {
    disk left = disks[directory];
    left.now = left.synced;
    left.open = false;
    disks[directory + "+"] = left;
    return directory + "+";
  };
  subject.damage = [&disks](const std::string& directory, const std::string&) {
    disks[directory].now.entries.begin()->second.payload = shared_bytes::copy("another");
    return true;
  };
  subject.break_writes = [&disks](shelf&) { disks["shelf/failing writes"].full = true; };
  std::vector<std::string> rules;
  for (const finding& f : check_storage(subject)) {
    CHECK_FALSE(f.expected.empty());
    CHECK_FALSE(f.happened.empty());
    CHECK_FALSE(f.why.empty());
    rules.push_back(f.rule);
  }
  return rules;
}

}  // namespace

TEST_CASE("a storage without a fault passes, and each fault is found under the name of its rule") {
  CHECK(broken_rules(fault::none).empty());
  struct known_fault {
    fault wrong;
    std::string rule;
  };
  const known_fault faults[] = {
      {fault::truncation_forgotten, "truncation"},
      {fault::reset_keeps_entries, "reset"},
      {fault::release_takes_one_more, "release"},
      {fault::vote_forgotten, "term and vote"},
      {fault::payload_cut_at_nul, "what was synced"},
      {fault::sync_does_nothing, "a crash"},
      {fault::batches_tear, "a crash"},
      {fault::damage_unnoticed, "a damaged disk"},
      {fault::boot_repeats, "the number of a start"},
      {fault::incarnation_changes, "the number of a start"},
      {fault::anybody_may_open, "whose directory it is"},
      {fault::opened_twice, "one at a time"},
      {fault::reads_too_much, "reading back"},
      {fault::reads_only_what_is_synced, "reading back"},
      {fault::throws_when_full, "failing writes"},
      {fault::silent_when_full, "failing writes"},
      {fault::goes_on_after_failure, "failing writes"},
  };
  for (const known_fault& f : faults) {
    const std::vector<std::string> rules = broken_rules(f.wrong);
    CHECK_MESSAGE(std::count(rules.begin(), rules.end(), f.rule) == 1, f.rule);
  }
}
