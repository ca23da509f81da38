#pragma once

#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/detail/partition/routing/route_gathering.hpp"
#include "confman/detail/partition/routing/route_texts.hpp"
#include "confman/detail/partition/routing/router.hpp"
#include "confman/detail/partition/routing/transaction_recovery.hpp"

namespace confman::detail {

class router::parts final : public host_listener, private route_receiver {
 public:
  parts(const router_options& options, route_host& below, hybrid_clock& clock)
      : links(options, below, clock, *this) {
    below.set_listener(this);
  }
  parts(const parts&) = delete;
  parts& operator=(const parts&) = delete;
  ~parts() {
    links.below.set_listener(nullptr);
    waiters_.for_each([this](waiter& w) { take(w).abandon(); });
  }

  void submit(route_operation& operation) {
    if (stopped_)
      return refuse(
          operation,
          {errc::stopped,
           worded("the map is not running: it was stopped, or it failed (see [[last_failure()]])")});
    if (failure wrong = check_request(operation.request)) return refuse(operation, std::move(wrong));
    if (std::max(waiters_.size(), writes_.size() + reads_.size()) >= links.options.max_waiting)
      return refuse(operation, failure(errc::busy));
    waiter& w = waiters_.add();
    w.operation = &operation;
    if (!by_operation_.empty()) by_operation_.emplace(operation.id, w.id);
    ++(operation.request.writes() ? waiting_writes : waiting_reads);
    if (links.partitions() != 0 && early_.empty()) return begin(w);
    early_.push_back(w.id);
  }

  void cancel(std::uint64_t id, std::error_code code) {
    if (by_operation_.empty())
      waiters_.for_each([this](const waiter& w) { by_operation_.emplace(w.operation->id, w.id); });
    for (auto at = by_operation_.find(id); at != by_operation_.end(); at = by_operation_.find(id)) {
      waiter* const w = waiters_.find(at->second);
      by_operation_.erase(at);
      if (w) refuse(take(*w), {code, code.message()});
    }
  }

  void tick(tick_count passed) {
    links.below.tick(passed);
    if (stopped_) return;
    // Replies that are here count before the deadlines do.
    proceed();
    service_.tick();
    writes_.tick();
    reads_.tick();
    recovery_.tick();
    std::erase_if(early_, [this](std::uint64_t id) { return ends_early(id); });
    waiters_.trim();
    if (!by_operation_.empty()) by_operation_ = decltype(by_operation_)();
  }

  [[nodiscard]] bool idle() const noexcept {
    return stopped_ || (writes_.size() + reads_.size() + early_.size() == 0 && recovery_.idle() &&
                        !service_.any_blocked() && !has_notes());
  }

  bool pump() {
    if (stopped_) return links.below.pump();
    proceed();
    links.flush();
    (void)service_.take_submitted();
    const bool more = links.below.pump();
    proceed();
    links.flush();
    return service_.take_submitted() || more || has_notes();
  }

  void stop() {
    if (stopped_) return;
    proceed();
    links.flush();
    stopped_ = true;
    for (const std::uint64_t id : early_)
      if (waiter* const w = waiters_.find(id)) refuse(take(*w), failure(errc::stopped));
    waiters_.for_each([this](waiter& w) {
      route_operation& operation = take(w);
      refuse(operation, failure(operation.request.writes() ? errc::outcome_unknown : errc::stopped));
    });
    links.below.stop();
  }

  // --- notes of the host ---

  void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override {
    if (service == route_service_number) {
      if (!stopped_) batches_.emplace_back(from, std::move(bytes));
    } else if (listener) {
      listener->on_message(from, service, std::move(bytes));
    }
  }
  void on_changed(partition_id partition) override {
    if (partition >= is_changed_.size()) is_changed_.resize(std::size_t{partition} + 1);
    if (!std::exchange(is_changed_[partition], 1)) changed_.push_back(partition);
    if (listener) listener->on_changed(partition);
  }
  void on_shard_map() override {
    if (listener) listener->on_shard_map();
  }
  void on_unreachable(node_id peer) override {
    if (std::find(unreachable_.begin(), unreachable_.end(), peer) == unreachable_.end())
      unreachable_.push_back(peer);
    if (listener) listener->on_unreachable(peer);
  }

  std::unique_ptr<route_host> own_host;  // first, since it goes last
  route_links links;
  host_listener* listener = nullptr;
  std::size_t waiting_writes = 0, waiting_reads = 0;

 private:
  struct waiter {
    std::uint64_t id = 0;
    route_operation* operation = nullptr;
    partition_id partition = 0;  // of a write
  };

  void receive(node_id from, routed_write&& m) override { service_.receive(from, std::move(m)); }
  void receive(node_id from, write_reply&& m) override { writes_.receive(from, m); }
  void receive(node_id from, routed_query&& m) override { service_.receive(from, std::move(m)); }
  void receive(node_id from, query_reply&& m) override { reads_.receive(from, std::move(m)); }

  [[nodiscard]] bool has_notes() const noexcept {
    return service_.can_proceed() || !batches_.empty() || !changed_.empty() || !unreachable_.empty();
  }

  // The host may add to each list meanwhile.
  void proceed() {
    for (std::size_t i = 0; i < batches_.size(); ++i)
      links.receive(batches_[i].first, std::move(batches_[i].second));
    batches_.clear();
    for (const node_id peer : std::exchange(unreachable_, {})) {
      writes_.unreachable(peer);
      reads_.unreachable(peer);
    }
    if (!early_.empty() && links.partitions() != 0)
      for (const std::uint64_t id : std::exchange(early_, {}))
        if (waiter* const w = waiters_.find(id)) begin(*w);
    service_.proceed();
    looked_at_.swap(changed_);
    for (const partition_id partition : looked_at_) {
      is_changed_[partition] = 0;
      writes_.changed(partition);
      service_.changed(partition);
      recovery_.changed(partition);
    }
    looked_at_.clear();
  }

  void begin(waiter& w) {
    const route_request& request = w.operation->request;
    if (request.kind == route_kind::commit) return begin_commit(w);
    if (!request.writes()) return gather(calls_, request, w.operation->deadline, handler_of(w));
    if (request.kind >= route_kind::open_session) return change_session(w);
    constexpr command_kind kinds[] = {command_kind::put, command_kind::erase, command_kind::compare_exchange,
                                      command_kind::compare_erase};
    const bool puts = request.kind == route_kind::put || request.kind == route_kind::compare_exchange;
    write(w, {partition_of(request.key, links.partitions()), w.operation->deadline,
              kinds[static_cast<std::size_t>(request.kind)], request.key,
              puts ? request.value : std::string_view(),
              request.kind >= route_kind::compare_exchange ? request.expected : 0});
  }

  void change_session(waiter& w) {
    const route_request& request = w.operation->request;
    if (request.partition >= links.partitions()) return refuse(take(w), failure(errc::bad_option));
    const auto kind =
        request.kind == route_kind::open_session ? command_kind::session_open : command_kind::session_close;
    write(w, {request.partition, w.operation->deadline, kind, {}, {}, request.expected, false, false});
  }

  void begin_commit(waiter& w) {
    const std::string_view items = w.operation->request.value;
    result<std::vector<transaction_part>> split = split_transaction(items, links.partitions());
    if (!split) return refuse(take(w), split.error());
    if (split->size() == 1)
      return write(w,
                   {split->front().partition, w.operation->deadline, command_kind::transaction, {}, items});
    transaction_coordinator::commit(calls_, *std::move(split), items, w.operation->deadline, handler_of(w));
  }

  // The handler is small enough to need no allocation.
  void write(waiter& w, partition_write what) {
    what.session = w.operation->request.session;
    w.partition = what.partition;
    writes_.write(what, [this, id = w.id](const stamped_result& outcome) {
      waiter* const still = waiters_.find(id);
      if (!still) return;
      route_answer answer;
      answer.error.code = outcome.code;
      answer.partition = still->partition;
      answer.applied = static_cast<const apply_result&>(outcome);
      answer.time = hybrid_time(outcome.stamp);
      if (still->operation->request.kind == route_kind::commit)
        answer.versions.raise(answer.partition, outcome.revision);
      complete(take(*still), std::move(answer));
    });
  }

  [[nodiscard]] route_handler handler_of(const waiter& w) {
    return [this, id = w.id](route_answer&& answer) {
      if (waiter* const still = waiters_.find(id)) complete(take(*still), std::move(answer));
    };
  }

  // Whether the operation waits for the shard map no more.
  bool ends_early(std::uint64_t id) {
    waiter* const w = waiters_.find(id);
    if (!w || links.below.now() < w->operation->deadline) return !w;
    route_operation& operation = take(*w);
    refuse(operation,
           {operation.request.writes() ? errc::no_leader : errc::timed_out,
            "this host doesn't know the shard map yet, so nothing was done: a new cluster needs "
            "all of its hosts to start, and afterwards the directory group needs a majority of its voters"});
    return true;
  }

  [[nodiscard]] route_operation& take(waiter& w) {
    route_operation& operation = *w.operation;
    --(operation.request.writes() ? waiting_writes : waiting_reads);
    waiters_.remove(w);
    return operation;
  }
  static void complete(route_operation& operation, route_answer&& answer) {
    if (answer.error || operation.request.kind == route_kind::commit)
      explain_answer(operation.request, answer);
    operation.complete(std::move(answer));
  }
  static void refuse(route_operation& operation, failure why) {
    route_answer answer;
    answer.error = std::move(why);
    complete(operation, std::move(answer));
  }

  route_service service_{links};
  route_reads reads_{links};
  route_writes writes_{links, reads_};
  const route_calls calls_{links, reads_, writes_};
  transaction_recovery recovery_{calls_, service_};
  route_table<waiter> waiters_{0};
  // The ids of all waiters, or empty. It lasts from a cancel() to the next tick, so that many cancels share
  // one walk over the waiters, and calls that nobody cancels cost no allocation.
  std::unordered_multimap<std::uint64_t, std::uint64_t> by_operation_;
  std::vector<std::uint64_t> early_;  // wait for the shard map
  bool stopped_ = false;
  std::vector<std::pair<node_id, shared_bytes>> batches_;
  std::vector<partition_id> changed_, looked_at_;
  std::vector<std::uint8_t> is_changed_;
  std::vector<node_id> unreachable_;
};

CONFMAN_DECL router::router(const router_options& options, route_host& below, hybrid_clock& clock)
    : parts_(std::make_unique<parts>(options, below, clock)) {}

CONFMAN_DECL router::router(const router_options& options, std::unique_ptr<route_host> below,
                            hybrid_clock& clock)
    : router(options, *below, clock) {
  parts_->own_host = std::move(below);
}

CONFMAN_DECL router::~router() = default;

CONFMAN_DECL void router::set_listener(host_listener* listener) noexcept {
  parts_->listener = listener;
}

CONFMAN_DECL void router::share_floors(read_floors& floors) noexcept {
  parts_->links.shared_floors = &floors;
}

CONFMAN_DECL void router::submit(route_operation& operation) {
  parts_->submit(operation);
}

CONFMAN_DECL void router::cancel(std::uint64_t id, std::error_code code) {
  parts_->cancel(id, code);
}

CONFMAN_DECL tick_count router::now() const noexcept {
  return parts_->links.below.now();
}

CONFMAN_DECL void router::tick(tick_count passed) {
  parts_->tick(passed);
}

CONFMAN_DECL tick_count router::quiet_ticks() const {
  return parts_->idle() ? parts_->links.below.quiet_ticks() : 1;
}

CONFMAN_DECL bool router::pump() {
  return parts_->pump();
}

CONFMAN_DECL void router::stop() {
  parts_->stop();
}

CONFMAN_DECL std::size_t router::waiting_writes() const noexcept {
  return parts_->waiting_writes;
}

CONFMAN_DECL std::size_t router::waiting_reads() const noexcept {
  return parts_->waiting_reads;
}

CONFMAN_DECL const router_counters& router::counters() const noexcept {
  return parts_->links.counters;
}

}  // namespace confman::detail
