#include "sim/partitions/call_queue.hpp"

#include <memory>
#include <utility>

#include "sim/partitions/machine.hpp"

namespace confman::sim::detail::partitions {

static std::size_t waiting_writes(const machine& m) {
  return m.own_router().waiting_writes() + m.own_host().find(meta_group)->waiting_writes();
}

call_queue::call_queue(stage& on, machine& of) : stage_(on), machine_(of) {
  requests_.policy() = round_pacing(std::chrono::microseconds(on.p.fine_timers ? 0 : plan::tick));
}

void call_queue::send(bool may_wait, std::function<void()> deliver, std::function<void()> abandon) {
  auto* const queued = new request{may_wait, std::move(deliver), std::move(abandon)};
  if (requests_.push(*queued) == decltype(requests_)::pushed::wake_queue) machine_.input([this] { drain(); });
}

void call_queue::drain() {
  const auto until = machine_.leaves() ? std::nullopt : requests_.hold(machine_.steady());
  if (!until) return take();
  if (std::exchange(timer_, until) == until) return;
  machine_.at(*until, [this, until] {
    if (timer_ == until && requests_.holds()) drain();
  });
}

void call_queue::take() {
  if (requests_.size() > 1) stage_.count("calls that shared a paced round", requests_.size());
  std::size_t writes = 0;
  const std::size_t all = requests_.take([&](request& taken) {
    const std::unique_ptr<request> own(&taken);
    if (taken.may_wait()) ++writes;
    taken.deliver();
  });
  if (writes != 0) requests_.policy().took(machine_.steady(), waiting_writes(machine_), writes != all);
}

void call_queue::discard() {
  requests_.take([](request& taken) { std::unique_ptr<request>(&taken)->abandon(); });
}

void call_queue::follow_answers() {
  round_pacing& policy = requests_.policy();
  if (!policy.in_round()) return;
  policy.observe(machine_.steady(), waiting_writes(machine_), requests_.size());
  // The round has ended, so the deadline has changed.
  if (!policy.in_round() && policy.wanted(machine_.steady()) != 0) machine_.later(0, [this] { drain(); });
}

}  // namespace confman::sim::detail::partitions
