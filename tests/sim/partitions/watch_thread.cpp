#include "sim/partitions/watch_thread.hpp"

#include "sim/partitions/machine.hpp"

namespace confman::sim::detail::partitions {

watch_thread::watch_thread(stage& on, machine& of, const replica_table& replicas, std::uint64_t seed)
    : stage_(on),
      machine_(of),
      replicas_(replicas),
      dice_(seed),
      server_(of.id(), replicas, on.p.watch,
              {[this](node_id to, watch_answer&& answer) { send(to, std::move(answer)); },
               [this](watch_server::name which) { post([this, which] { server_.look(which, now()); }); }}),
      merger_(
          of.id(), replicas, seed >> 1, watch_merger::time(3 * on.p.timeout() / 1000),
          {[this](node_id to, watch_question&& question) { send(to, std::move(question)); },
           [this](std::uint64_t id, partitioned_batch&& batch) { receivers_.at(id)(std::move(batch)); },
           [this](std::uint64_t id) {
             if (starts_.note_begun(id)) machine_.later(0, [] {});
           },
           [this](const failure& what) { stage_.say("host {} warns: {}", machine_.id().value(), what.what); },
           [this](std::uint64_t id, std::vector<partition_id> left) {
             starts_.note_unheard(id, std::move(left));
           }}) {}

watch_merger::time watch_thread::now() const {
  return std::chrono::duration_cast<watch_merger::time>(machine_.boot_time());
}

void watch_thread::post(std::function<void()> work) {
  queue_.push_back(std::move(work));
  machine_.beside(dice_.skewed(0, stage_.p.watch_delay), [this] {
    const std::function<void()> next = std::move(queue_.front());
    queue_.pop_front();
    next();
    plan_timers();
  });
}

void watch_thread::plan_timers() {
  const auto after = [this](watch_merger::time delay, std::function<void()> work) {
    machine_.beside(static_cast<micros>(delay.count()) * 1000,
                    [this, work = std::move(work)] { post(work); });
  };
  if ((merger_.wants_ticks() || server_.wants_ticks()) && !std::exchange(ticking_, true))
    after(watch_merger::pause, [this] {
      ticking_ = false;
      server_.tick(now());
      merger_.tick(now());
    });
  if (merger_.wants_checks() && !std::exchange(checking_, true))
    after(watch_answer_interval, [this] {
      checking_ = false;
      merger_.check(now());
    });
}

std::uint64_t watch_thread::add(partitioned_watch_options what, receiver deliver) {
  const watch_starts::start start = starts_.add(replicas_, !what.after);
  receivers_[start.id] = std::move(deliver);
  post([this, start, what = std::move(what)] { merger_.add(start.id, what, start.here, now()); });
  return start.id;
}

void watch_thread::remove(std::uint64_t id) {
  post([this, id] {
    merger_.remove(id);
    receivers_.erase(id);
  });
}

void watch_thread::taken(std::uint64_t id, partition_id partition) {
  post([this, id, partition] { merger_.taken(id, partition, now()); });
}

void watch_thread::report_position(std::uint64_t id) {
  post([this, id] { merger_.report_position(id); });
}

void watch_thread::receive(node_id from, shared_bytes bytes) {
  post([this, from, bytes = std::move(bytes)] {
    result<watch_message> m = decode_watch_message(bytes.view());
    if (!m) return stage_.fail(promise::harness, "a watch's message can't be decoded: " + m.error().what);
    open(from, *std::move(m));
  });
}

void watch_thread::unreachable(node_id peer) {
  post([this, peer] { merger_.unreachable(peer, now()); });
}

void watch_thread::look_again() {
  post([this] {
    server_.look_at_all(now());
    merger_.look_again(now());
  });
}

void watch_thread::send(node_id to, watch_message&& m) {
  if (to == machine_.id()) return post([this, to, m = std::move(m)]() mutable { open(to, std::move(m)); });
  machine_.later(0, [this, to, bytes = encode_watch_message(m)] {
    machine_.own_host().send(to, watch_service_number, bytes);
  });
}

void watch_thread::open(node_id from, watch_message&& m) {
  if (const auto* const question = std::get_if<watch_question>(&m)) {
    stage_.say("host {} is asked by {}: feed {}, turn {}{}, group {}, after {}", machine_.id().value(),
               from.value(), question->stream_id % 1000, question->turn, question->ends ? ", ends" : "",
               group_of(question->partition).value(), question->what.after.value_or(0));
    return server_.ask(from, *question, now());
  }
  watch_answer& answer = std::get<watch_answer>(m);
  stage_.say("host {} is answered by {}: feed {}, turn {}, fate {}, {} changes through {}",
             machine_.id().value(), from.value(), answer.stream_id % 1000, answer.turn,
             static_cast<int>(answer.fate), answer.batch.changes.size(), answer.batch.through);
  if (from != machine_.id() && !answer.batch.changes.empty()) stage_.count("batches from another host");
  merger_.answered(from, std::move(answer), now());
}

}  // namespace confman::sim::detail::partitions
