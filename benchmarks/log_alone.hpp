// A member's log without the member: the most that a cluster could write.
#pragma once

#include <memory>
#include <string>

#include "confman/options.hpp"
#include "confman/storage/file_storage.hpp"
#include "job.hpp"
#include "lib/temporary_directory.hpp"
#include "puts.hpp"
#include "require.hpp"
#include "samples.hpp"

namespace bench {

class log_alone {
 public:
  explicit log_alone(const std::string& parent) : directory_(parent, "log-") {
    confman::options of_member;
    of_member.cluster = "bench";
    confman::log_options o;
    o.cluster = confman::identify_cluster(of_member);
    o.node = confman::node_id(1);
    o.fresh_incarnation = confman::incarnation_id(1);
    o.segment_bytes = of_member.segment_bytes;
    confman::recovered_log found;
    log_ = *confman::file_storage::open(directory_.path(), o, found);
    hash_ = found.before().hash;
  }

  // With one sync for the writes of all clients. Only append and sync are timed: in a member, other threads
  // make the entries and prepare the segments.
  double entries_per_second(const job& j) {
    double entries = 0, microseconds = 0;
    for (const auto begin = clock::now(); microseconds_since(begin) < j.seconds * 1e6;) {
      const confman::write_batch batch = next_batch(j);
      const auto start = clock::now();
      require(log_->append(batch));
      require(log_->sync());
      microseconds += microseconds_since(start);
      entries += static_cast<double>(j.clients);
      while (*log_->maintain()) {
      }
    }
    return entries / microseconds * 1e6;
  }

 private:
  confman::write_batch next_batch(const job& j) {
    const std::string value(j.bytes, 'v');
    confman::write_batch batch;
    batch.release_before = confman::log_index(next_ - 1);  // so that segments are recycled
    for (std::size_t i = 0; i < j.clients; ++i, ++next_) {
      confman::entry e = make_put(next_, key_of(j, next_).view(), value);
      e.hash = hash_ =
          confman::extend_chain(hash_, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
      batch.entries.push_back(std::move(e));
    }
    return batch;
  }

  const confman::testing::temporary_directory directory_;
  std::unique_ptr<confman::file_storage> log_;
  std::uint64_t next_ = 1;
  confman::chain_hash hash_;
};

}  // namespace bench
