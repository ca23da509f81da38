#include "sim/partitions/watchers.hpp"

#include <algorithm>

namespace confman::sim::detail::partitions {

void host_watchers::start() {
  for (unsigned i = 0; i < stage_.p.watchers; ++i) {
    watcher& w = watchers_.emplace_back();
    draw_options(w);
    think(w);
  }
}

void host_watchers::draw_options(watcher& w) {
  w.what = {};
  w.what.prefixes = {dice_.pick("/", "/", "/a/", "/bank/", "/{together}/")};
  if (dice_.chance(300)) w.what.keys = {"/b/x", "/c/y"};
  w.what.every_change = dice_.chance(400);
  if (dice_.chance(300)) w.what.after.emplace();
  w.slow = dice_.chance(300);
}

void host_watchers::think(watcher& w) {
  stage_.after(dice_.below(2 * stage_.p.timeout()), [this, &w] {
    think(w);
    if (w.runs() && !calm_ && dice_.chance(200)) w.on->watches().report_position(w.id);
    if (w.runs() && clients_.usable(*w.on) && (calm_ || !dice_.chance(150))) return;
    end(w);
    if (!calm_ && dice_.chance(400)) draw_options(w);
    if (machine* const on = clients_.any_host()) begin(w, *on);
  });
}

void host_watchers::begin(watcher& w, machine& on) {
  stage_.say("a watch of {} begins on host {} after {}{}", w.what.prefixes[0], on.id().value(),
             w.what.after ? to_text(*w.what.after) : "now", w.what.every_change ? ", every change" : "");
  if (w.what.after && !w.what.after->entries().empty()) stage_.count("watches resumed");
  w.on = &on;
  w.life = on.life();
  w.referee.emplace(stage_.referee, w.what, on.id());
  w.id = on.watches().add(w.what, [this, &w, number = w.number](partitioned_batch&& batch) {
    if (number == w.number) receive(w, std::move(batch));
  });
  if (w.what.after || calm_) return;
  clients_.put_through(on, w.what.prefixes[0] == "/{together}/" ? "/{together}/x" : "/a/x");
}

void host_watchers::end(watcher& w) {
  if (w.runs()) w.on->watches().remove(w.id);
  w.on = nullptr;
  w.batches.clear();
  ++w.number;
}

void host_watchers::receive(watcher& w, partitioned_batch&& batch) {
  // Where all reads are local, a watch may get ahead of a replica that is cut off.
  if (stage_.p.gentle() || !is_fully_replicated(w.on->own_host().shards()))
    for (const change& c : batch.changes) stage_.referee.on_shown(w.on->id(), batch.partition, c.revision());
  w.batches.push_back(std::move(batch));
  const micros delay = w.slow && !calm_ ? dice_.skewed(0, 10 * stage_.p.timeout()) : dice_.below(200);
  w.on->beside(delay, [this, &w, number = w.number] {
    if (number == w.number) take(w);
  });
}

void host_watchers::take(watcher& w) {
  const partitioned_batch batch = std::move(w.batches.front());
  w.batches.pop_front();
  stage_.say("a watch on host {} gets {} changes of group {}{}{} through {} {}", w.on->id().value(),
             batch.changes.size(), group_of(batch.partition).value(), batch.from_snapshot ? ", a diff" : "",
             batch.anew ? ", anew" : "", to_text(batch.through), batch.error.what);
  stage_.judged([&] { w.referee->on_batch(batch); });
  if (batch.error || batch.anew || !batch.changes.empty())
    stage_.count(batch.error           ? "watches ended by compaction"
                 : batch.anew          ? "full resyncs"
                 : batch.from_snapshot ? "diffs"
                                       : "batches of changes");
  if (batch.error) {
    w.what.after.reset();
    return end(w);
  }
  w.what.after = batch.through;
  w.what.timeline = batch.timeline;
  if (!batch.changes.empty() || batch.anew) w.on->watches().taken(w.id, batch.partition);
}

void host_watchers::check_current() const {
  for (const watcher& w : watchers_) {
    if (!w.runs() || !w.referee) throw invariant_violation(promise::watch_live, "a watcher has no watch");
    w.referee->check_current();
  }
}

}  // namespace confman::sim::detail::partitions
