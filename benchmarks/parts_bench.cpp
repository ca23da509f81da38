// The parts that a write passes, each beside the plain way to do the same: submission, codec, log and group
// commit. Both sides take turns, and a figure is the median of the rounds.
// Usage: parts_bench DIRECTORY [--quick]

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/strand.hpp>
#include <cereal/archives/binary.hpp>
#include <cereal/types/string.hpp>
#include <cstdio>
#include <filesystem>
#include <future>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "confman/api/core/chain.hpp"
#include "confman/confman.hpp"
#include "confman/detail/node/batching_queue.hpp"
#include "confman/storage/file_storage.hpp"
#include "goal.hpp"
#include "lib/temporary_directory.hpp"
#include "puts.hpp"
#include "raw_limits.hpp"
#include "require.hpp"
#include "samples.hpp"

namespace {

using namespace confman;
using namespace confman::detail;
using bench::at_least;
using bench::at_most;
using bench::cpu_ns;
using bench::figure;
using bench::goal;
using bench::microseconds_since;
using bench::repeated;
using bench::require;

int rounds = 21;
constexpr double seconds_on_disk = 0.25;  // of each side in each round
constexpr std::size_t value_bytes = 256;

// ---- submission

struct request final : node_request {
  [[nodiscard]] bool may_wait() const noexcept override { return true; }
  void deliver(request_receiver&) override {}
  void discard() noexcept override {}
  int opened = 0;
};
constexpr std::size_t letters = 200'000;

// CPU nanoseconds of all threads for each letter that `producers` threads submit to the thread of `queue`.
template <class Submit>
double submit_all(asio::io_context& queue, std::size_t producers, Submit submit) {
  std::vector<std::vector<request>> all(producers, std::vector<request>(letters / producers));
  queue.restart();
  auto work = asio::make_work_guard(queue);
  const double start = cpu_ns(CLOCK_PROCESS_CPUTIME_ID);
  std::thread consumer([&] { queue.run(); });
  std::vector<std::thread> threads;
  for (std::vector<request>& own : all)
    threads.emplace_back([&] {
      for (request& one : own) submit(one);
    });
  for (std::thread& t : threads) t.join();
  work.reset();
  consumer.join();
  const double took = cpu_ns(CLOCK_PROCESS_CPUTIME_ID) - start;
  for (const std::vector<request>& own : all)
    for (const request& one : own) CONFMAN_ASSERT(one.opened == 1, "each letter arrives once");
  return took / letters;
}

void measure_submission(std::size_t producers) {
  asio::io_context queue(1);
  const auto strand = asio::make_strand(queue);
  confman::detail::batching_queue box(letters);
  repeated posted, mailed;
  for (int round = 0; round < rounds; ++round) {
    posted.add(
        submit_all(queue, producers, [&](request& one) { asio::post(strand, [&one] { ++one.opened; }); }));
    mailed.add(submit_all(queue, producers, [&](request& one) {
      if (box.push(one) == confman::detail::batching_queue::pushed::wake_queue)
        asio::post(queue,
                   [&box] { box.take([](node_request& taken) { ++static_cast<request&>(taken).opened; }); });
    }));
  }
  const std::string name = fmt::format("submission_from_{}", producers);
  figure(name + "_strand_post", posted.median(), "ns");
  figure(name + "_mailbox", mailed.median(), "ns");
  goal(name + "/strand_post", mailed.over(posted), at_most(0.25));
}

// ---- codec

// The fields of a put, as a user of cereal would describe them.
struct plain_command {
  std::uint8_t format = 1, kind = 1;
  std::uint64_t expected_revision = 0, timestamp = 1, author = 1;
  std::string key, value;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(format, kind, expected_revision, timestamp, author, key, value);
  }
};

std::string cereal_encode(const plain_command& command) {
  std::ostringstream stream;
  cereal::BinaryOutputArchive{stream}(command);
  return std::move(stream).str();
}

plain_command cereal_decode(const std::string& bytes) {
  std::istringstream stream(bytes);
  plain_command command;
  cereal::BinaryInputArchive{stream}(command);
  return command;
}

// CPU nanoseconds to make one result and to destroy it.
template <class Make>
double time_each(Make make) {
  constexpr int calls = 100'000;
  const double start = cpu_ns();
  for (int i = 0; i < calls; ++i) {
    const auto made = make();
    asm volatile("" : : "r"(&made) : "memory");  // the compiler must not drop the work
  }
  return (cpu_ns() - start) / calls;
}

// A command of 248 bytes. The map's decoder checks it and gives views of key and value; cereal gives copies.
void measure_codec() {
  const plain_command plain{.key = std::string(32, '/'), .value = std::string(184, 'v')};
  const std::string plain_bytes = cereal_encode(plain);
  const shared_bytes bytes = bench::make_put(1, plain.key, plain.value).payload;
  const command_view command = *decode(bytes);
  repeated cereal_out, own_out, cereal_in, own_in;
  for (int round = 0; round < rounds; ++round) {
    cereal_out.add(time_each([&] { return cereal_encode(plain); }));
    own_out.add(time_each([&] { return encode(command); }));
    cereal_in.add(time_each([&] { return cereal_decode(plain_bytes); }));
    own_in.add(time_each([&] { return decode(bytes); }));
  }
  figure("encode_cereal", cereal_out.median(), "ns");
  figure("encode_command", own_out.median(), "ns");
  goal("encode/cereal", own_out.over(cereal_out), at_most(0.1));
  figure("decode_cereal", cereal_in.median(), "ns");
  figure("decode_command", own_in.median(), "ns");
  goal("decode/cereal", own_in.over(cereal_in), at_most(0.2));
}

// ---- the log

// A log that syncs each entry by itself.
class single_appends {
 public:
  explicit single_appends(const std::string& directory) {
    log_options how;
    how.cluster = cluster_id(1);
    how.node = node_id(1);
    how.fresh_incarnation = incarnation_id(1);
    recovered_log found;
    log_ = *file_storage::open(directory, how, found);
    batch_.entries.push_back(
        {term_t(1), {}, entry_type::command, shared_bytes::copy(std::string(value_bytes, 'v')), {}});
  }

  bench::samples run() {
    // A member prepares the next segment on another thread.
    while (*log_->maintain()) {
    }
    bench::samples took;
    entry& e = batch_.entries.front();
    for (const auto begin = bench::clock::now(); microseconds_since(begin) < seconds_on_disk * 1e6;) {
      ++e.index;
      e.hash = extend_chain(e.hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
      const auto start = bench::clock::now();
      require(log_->append(batch_));
      require(log_->sync());
      took.values.push_back(microseconds_since(start));
    }
    return took;
  }

 private:
  std::unique_ptr<file_storage> log_;
  write_batch batch_;
};

// A cluster of one durable member, with writers that each put again as soon as they have their answer.
class many_writers {
 public:
  explicit many_writers(const std::string& directory) : map_(alone_in(directory)) {
    require(map_.start());
    map_.put("/bench/first", value_);  // waits for the election
  }

  double puts_per_second(int writers) {
    puts_ = 0;
    writing_ = writers;
    const auto done = std::make_shared<std::promise<void>>();
    const std::future<void> ended = done->get_future();
    begin_ = bench::clock::now();
    for (int i = 0; i < writers; ++i) write(i, done);
    ended.wait();
    if (error_) throw std::system_error(error_, "a put failed");
    return puts_ / microseconds_since(begin_) * 1e6;
  }

 private:
  static options alone_in(const std::string& directory) {
    asio::io_context io;
    const asio::ip::tcp::acceptor free_port(io, {asio::ip::address_v4::loopback(), 0});
    options how;
    how.self = 1;
    how.members = {{1, fmt::format("127.0.0.1:{}", free_port.local_endpoint().port())}};
    how.directory = directory;
    return how;
  }

  // One thread runs all handlers.
  void write(int writer, const std::shared_ptr<std::promise<void>>& done) {
    map_.async_put(fmt::format("/bench/{}", writer), value_,
                   [this, writer, done](std::error_code error, const write_result&) {
                     ++puts_;
                     if (error) error_ = error;
                     if (!error && microseconds_since(begin_) < seconds_on_disk * 1e6)
                       return write(writer, done);
                     if (--writing_ == 0) done->set_value();
                   });
  }

  const std::string value_ = std::string(value_bytes, 'v');
  bench::clock::time_point begin_;
  int puts_ = 0, writing_ = 0;
  std::error_code error_;
  config_map map_;
};

void measure_log(const std::string& directory) {
  single_appends single(directory + "/log");
  repeated bare, logged, one_by_one, grouped;
  for (int round = 0; round < rounds; ++round) {
    bare.add(bench::sync_appends(directory, value_bytes, true, seconds_on_disk).percentile(0.5));
    bench::samples took = single.run();
    logged.add(took.percentile(0.5));
    one_by_one.add(static_cast<double>(took.values.size()) / seconds_on_disk);
    // The member ends with its turn, so that its background work doesn't slow the other sides.
    grouped.add(many_writers(directory + "/member").puts_per_second(64));
    std::filesystem::remove_all(directory + "/member");
  }
  figure("bare_append_p50", bare.median(), "us");
  figure("log_append_p50", logged.median(), "us");
  goal("log_append/bare_append", logged.over(bare), at_most(1.2));
  figure("one_sync_each", one_by_one.median(), "writes/s");
  figure("group_commit_64", grouped.median(), "writes/s");
  goal("group_commit_64/one_sync_each", grouped.over(one_by_one), at_least(15));
}

}  // namespace

int main(int argc, char** argv) try {
  const bool quick = argc == 3 && std::string_view(argv[2]) == "--quick";
  if ((argc != 2 && !quick) || argv[1][0] == '-') {
    std::fputs("usage: confman_parts_bench DIRECTORY [--quick]\n", stderr);
    return 2;
  }
  if (quick) rounds = 7;
  const confman::testing::temporary_directory directory(argv[1], "parts-");
  for (const std::size_t producers : {1u, 2u, 4u}) measure_submission(producers);
  measure_codec();
  measure_log(directory.path());
} catch (const std::exception& error) {
  std::fprintf(stderr, "confman_parts_bench: %s\n", error.what());
  return 1;
}
