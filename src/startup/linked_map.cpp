#include "linked_map.hpp"

#include <algorithm>
#include <limits>
#include <new>
#include <utility>

#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/client/command_line.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "confman/detail/startup/resumed_read.hpp"
#include "confman/detail/transport/security_view.hpp"
#include "confman/transport/security.hpp"

namespace confman::detail::startup {

namespace {

// A machine may have only its member's certificate, which the other members accept from a client too.
class member_as_client final : public security_view {
 public:
  using security_view::security_view;

  [[nodiscard]] tls_identity self() const override {
    const tls_identity own = security_view::self();
    return own.member ? tls_identity{own.cluster, {}, "member"} : own;
  }
  [[nodiscard]] tls_stage stage() const noexcept override { return tls_stage::only; }
  // The member reports the events of its certificate.
  std::shared_ptr<void> observe(std::function<void(const event&)>) override { return nullptr; }
};

// In the first stage of a move to TLS, some members accept only plain text.
bool dials_with_tls(const options& of_member) {
  return of_member.tls && of_member.tls->stage() != tls_stage::accept;
}

reader_options reader_options_of(const options& member) {
  reader_options o;
  for (const auto& [id, address] : member.members) o.addresses.push_back(address);
  o.cluster = member.cluster;
  o.directory = member.directory;
  if (dials_with_tls(member)) o.tls = std::make_shared<member_as_client>(member.tls);
  o.request_timeout = member.request_timeout;
  o.max_pending_requests = member.max_pending_requests;
  o.max_state_bytes = std::numeric_limits<std::size_t>::max() / 4;  // The members enforce the limit.
  o.watch_history_changes = member.watch_history_changes;
  o.watch_history_bytes = member.watch_history_bytes;
  o.watch_buffer_changes = member.watch_buffer_changes;
  o.watch_buffer_bytes = member.watch_buffer_bytes;
  o.history_bytes = member.history_bytes;
  o.start_timeout = std::chrono::milliseconds(500);
  return o;
}

// A blocking write may wait for its route, then for the client, and then for the reader's source.
options map_options_of(options member) {
  member.request_timeout *= 3;
  return member;
}

template <class Operation>
class forwarded final : public node_request {
 public:
  explicit forwarded(Operation& operation) noexcept : operation_(operation) {}
  void deliver(request_receiver& to) override { to.accept(std::unique_ptr<forwarded>(this)->operation_); }
  void discard() noexcept override { std::unique_ptr<forwarded>(this)->operation_.abandon(); }

 private:
  Operation& operation_;
};

// This read calls a function when the member ends it, and then deletes itself.
class member_timeout final : public read_operation {
 public:
  explicit member_timeout(std::function<void()> then) noexcept : then_(std::move(then)) {
    mode = read_mode::applied_version;
    token = write_router::never_applied;
  }

  void complete(std::error_code) override { std::unique_ptr<member_timeout>(this)->then_(); }
  void abandon() noexcept override { delete this; }

 private:
  const std::function<void()> then_;
};

}  // namespace

// Gives a read to the reader itself, whichever route the node prefers.
class linked_node::own_read final : public node_request {
 public:
  own_read(linked_node& of, read_operation& read) noexcept : of_(of), read_(read) {}

  void deliver(request_receiver&) override {
    of_.reader_node::accept(std::unique_ptr<own_read>(this)->read_);
  }
  void discard() noexcept override { std::unique_ptr<own_read>(this)->read_.abandon(); }

 private:
  linked_node& of_;
  read_operation& read_;
};

// Delivers a request to the member, and turns a read into a resumed_read on the way. The object deletes
// itself.
class linked_node::with_resumed_reads final : public node_request, private request_receiver {
 public:
  with_resumed_reads(linked_node& of, node_request& request) noexcept : of_(of), request_(request) {}

  void deliver(request_receiver& to) override {
    const std::unique_ptr<with_resumed_reads> self(this);
    to_ = &to;
    request_.deliver(*this);
  }
  void discard() noexcept override { std::unique_ptr<with_resumed_reads>(this)->request_.discard(); }

 private:
  void accept(read_operation& read) override {
    auto* const resumed = new (std::nothrow) resumed_read(read, of_.resume_read());
    to_->accept(resumed ? *resumed : read);
  }
  void accept(write_operation& write) override { to_->accept(write); }
  void accept(cluster_operation& operation) override { to_->accept(operation); }
  void accept_cancel(std::uint64_t operation) override { to_->accept_cancel(operation); }
  void cancel_upload(std::uint64_t operation) override { to_->cancel_upload(operation); }
  void accept_wake() override { to_->accept_wake(); }
  void accept_control(node_id peer, const shared_bytes& bytes) override { to_->accept_control(peer, bytes); }
  void accept_lease_call(lease_call&& call, lease_handler&& done) override {
    to_->accept_lease_call(std::move(call), std::move(done));
  }

  linked_node& of_;
  node_request& request_;
  request_receiver* to_ = nullptr;
};

bool has_client_rights(const options& of_member) {
  return dials_with_tls(of_member) ? of_member.auto_join || holds_secret(of_member.tls)
                                   : !of_member.clients.plain;
}

linked_map::linked_map(const options& of_member, std::shared_ptr<readers::state_store> store)
    : any_config_map(map_options_of(of_member), true),
      link_(std::make_shared<linked_node>(own_executor(), reader_options_of(of_member), given_options(),
                                          of_member)) {
  link_->use_store(std::move(store));
  live_in(link_);
  borrow_locks([link = std::weak_ptr(link_),
                through_client = has_client_rights(of_member)]() -> std::shared_ptr<lock_manager> {
    const std::shared_ptr<linked_node> own = link.lock();
    if (!own) return nullptr;
    const std::shared_ptr<any_config_map> member = through_client ? nullptr : own->running_member();
    return member ? reader_access::locks_of(*member) : own->locks();
  });
  reader_access::settings_of(*this).report_process(of_member.process, link_->host(), link_,
                                                   reader_access::context_of(*this));
}

linked_node::linked_node(asio::any_io_executor callbacks, const reader_options& o, const options& of_map,
                         const options& of_member)
    : reader_node(std::move(callbacks), true, o, of_map, {}),
      has_client_rights_(has_client_rights(of_member)),
      token_(next_upload()),
      router_(*this, of_member.max_pending_requests),
      self_(of_member.self) {
  runtime_.expect_member();
  shown_ready_ = &joined_;
}

// --- the life cycle

void linked_node::begin_management(std::function<void()> wake) {
  wake_ = std::move(wake);
  managed_ = true;
}

void linked_node::on_manager_ended() {
  post([this] {
    managed_ = false;
    if (released_ && state_ == state::stopping) finish_stop();
  });
}

void linked_node::leave() {
  router_.end();
  reader_node::leave();
}

bool linked_node::release() {
  router_.end();
  (void)reader_node::release();
  released_ = true;
  if (!managed_) return true;
  wake_();
  return false;
}

// --- the member

void linked_node::set_member(std::shared_ptr<any_config_map> member, std::string cluster) {
  std::shared_ptr<any_node> node = reader_access::node_that_calls(*member);
  theirs_.name = std::move(cluster);
  theirs_.id = node->cluster();
  theirs_.replaces = node->replaces();
  const std::lock_guard lock(link_mutex_);
  member_ = std::move(member);
  member_node_ = std::move(node);
}

void linked_node::link() {
  const std::shared_ptr<any_node> member = member_node();
  // The first copy takes long for a large map, and the member's thread must keep answering its peers.
  if (!linked_) runtime_.begin_with_member(member->map(), theirs_);
  member->send_always(*new posted_task([this, &of = *member] {
    if (of.stops()) return;
    auto& map = static_cast<map_state&>(of.map());
    map.set_follower(*this);
    const bool follows = runtime_.follow_member(map, theirs_, map.revision(), {});
    runtime_.extend_history(map);
    const bool is_news = !linked_.exchange(true) || (follows && of.ready());
    if (follows && of.ready()) in_step_ = true;
    if (is_news) wake_();
  }));
}

void linked_node::on_version(map_state& map, std::uint64_t after, std::span<const kept_change> latest) {
  try {
    (void)runtime_.follow_member(map, theirs_, after, latest);
  } catch (const std::exception&) {  // The mirror may have half of a transaction, so the reader stops too.
    post([this, why = explain_exception()] { begin_stop(why); });
    throw;
  }
}

void linked_node::tell(const readers::member_news& news) {
  is_fresh_ = news.is_fresh;
  post([this, news] {
    if (!running()) return;
    // The client might refuse a write that the member takes as soon as it has a leader.
    const bool awaits_member = !has_client_rights_ && copy_.revision() == 0;
    const bool prefers = (runtime_.on_member(news) || awaits_member) && news.runs;
    {
      const std::lock_guard lock(link_mutex_);
      if (std::exchange(target_was_used_, false)) router_.on_bypass();
      if (!prefers) target_.reset();
    }
    router_.prefer_member(prefers);
    const std::shared_ptr<any_node> member = member_node();
    sharing_ = news.is_fresh && member && runtime_.share_with_member(member->map());
    route();
  });
}

void linked_node::clear_member() {
  std::shared_ptr<any_config_map> gone;
  {
    const std::lock_guard lock(link_mutex_);
    gone = std::exchange(member_, nullptr);
    member_node_.reset();
    target_.reset();
    is_member_ = false;
  }
  linked_ = in_step_ = false;
  post([this] { router_.on_member_ended(); });
  tell({});
}

std::shared_ptr<any_config_map> linked_node::own_member() const {
  const std::uint64_t seen = copy_.revision();
  std::shared_ptr<any_config_map> member = running_member();
  return member && (is_fresh_ || control_access::state(*member).revision() >= seen) ? member : nullptr;
}

std::shared_ptr<any_config_map> linked_node::running_member() const {
  if (forked()) return nullptr;
  const std::lock_guard lock(link_mutex_);
  return member_;
}

std::shared_ptr<any_node> linked_node::member_node() const {
  const std::lock_guard lock(link_mutex_);
  return member_node_;
}

std::shared_ptr<any_node> linked_node::call_target() const {
  if (refusal()) return nullptr;
  const std::lock_guard lock(link_mutex_);
  target_was_used_ = target_was_used_ || target_;
  return target_ && !target_->stops() ? target_ : nullptr;
}

// --- calls

std::error_code linked_node::send(node_request& request) {
  if (const std::error_code refused = refusal()) return refused;
  std::unique_lock lock(link_mutex_);
  if (const std::shared_ptr<any_node> target = target_) {
    target_was_used_ = true;
    lock.unlock();
    if (const std::error_code refused = bypass(*target, request); refused != errc::stopped) return refused;
    lock.lock();
  }
  return enqueue(request, std::move(lock));
}

std::error_code linked_node::send_whole(node_request& request) {
  if (const std::error_code refused = refusal()) return refused;
  std::unique_lock lock(link_mutex_);
  target_.reset();
  return enqueue(request, std::move(lock));
}

// Only a small write may wait, and so a request that may wait is no read.
std::error_code linked_node::bypass(any_node& member, node_request& request) {
  if (request.may_wait()) return member.send(request);
  auto guarded = std::make_unique<with_resumed_reads>(*this, request);
  const std::error_code refused = member.send(*guarded);
  if (!refused) (void)guarded.release();
  return refused;
}

// take_requests() looks at the mailbox under the lock, so a later call of this thread cannot overtake this
// one.
std::error_code linked_node::enqueue(node_request& request, std::unique_lock<std::mutex> lock) {
  const auto outcome = incoming_.push(request);
  lock.unlock();
  if (outcome == mailbox<node_request>::pushed::full) return errc::busy;
  wake(outcome);
  after_enqueue();
  return {};
}

std::optional<failure> linked_node::check_remotely(std::string_view items) {
  if (forked()) return failure(errc::process_forked);
  if (own_member()) return std::nullopt;
  result<control::verdict> answer = command_line::ask(members(), control::check_change{std::string(items)});
  if (!answer) return answer.error();
  catalog::verdict found;
  for (control::finding& one : answer->refusals)
    found.refusals.push_back({.message = std::move(one.message)});
  return found.as_failure();
}

std::size_t linked_node::take_requests() {
  const std::size_t taken = reader_node::take_requests();
  if (running() && router_.may_bypass()) {
    const std::lock_guard lock(link_mutex_);
    if (incoming_.size() == 0) target_ = member_node_;
  }
  return taken;
}

void linked_node::route() {
  if (!running()) return;
  router_.send_due();
  drain();
}

void linked_node::publish(readers::core_status&& seen, bool is_ready) {
  reader_node::publish(std::move(seen), is_ready);
  const bool was_writing = std::exchange(was_writing_, runtime_.is_writing());
  if (was_writing && !was_writing_ && router_.prefers_member()) post([this] { route(); });
}

template <class Operation>
std::error_code linked_node::forward(Operation& operation) {
  const std::shared_ptr<any_node> member = member_node();
  if (!member) return errc::stopped;
  auto request = std::make_unique<forwarded<Operation>>(operation);
  const std::error_code refused = member->send(*request);
  if (!refused) (void)request.release();
  return refused;
}

bool linked_node::to_member(write_operation& write) {
  const std::shared_ptr<any_node> member = member_node();
  if (!member || member->stops()) return false;
  std::error_code refused;
  const result<command_view> command =
      write.command.size() > max_piece_bytes ? decode(write.command) : command_view();
  if (command && command->value.size() > max_piece_bytes) {
    // The caller has encoded the value for the client, but a member takes it in pieces.
    prepared_write large{
        {}, write.repeatable, *command, std::string(command->key), shared_bytes::copy(command->value)};
    if (command->kind == command_kind::transaction) large.key = upload_key_of(command->value);
    large.last.value = {};
    forwarded<write_operation> unmeasured(write);
    refused = detail::send_write(member, write, unmeasured, std::move(large));
  } else {
    refused = forward(write);
  }
  if (refused && refused != errc::stopped) write.complete(refused, {});
  return refused != errc::stopped;
}

// A member that is still catching up takes the calls that the client cannot make.
void linked_node::to_client(write_operation& write) {
  bool is_for_member = write.live != nullptr;
  if (!is_for_member) {
    const result<command_view> command = decode(write.command);
    is_for_member = command && needs_member(*command);
  }
  if (!is_for_member || !to_member(write)) runtime_.accept(write);
}

void linked_node::await_member_timeout(std::uint64_t number) {
  auto read = std::make_unique<member_timeout>([this, number] {
    post([this, number] {
      router_.on_member_timeout(number);
      route();
    });
  });
  // A member that refuses the read is stopping, and may still complete writes until clear_member().
  const std::error_code refused = forward(*read);
  if (!refused) return (void)read.release();
  if (refused != errc::stopped) router_.on_member_timeout(number);
}

void linked_node::accept(write_operation& operation) {
  running() ? router_.add(operation) : operation.complete(errc::stopped, {});
}

std::function<void(read_operation&)> linked_node::resume_read() noexcept {
  return [this](read_operation& read) {
    own_read* const again = stops() ? nullptr : new (std::nothrow) own_read(*this, read);
    again ? send_always(*again) : read.complete(errc::stopped);
  };
}

void linked_node::accept(read_operation& operation) {
  if (running() && router_.prefers_member()) {
    auto resumed = std::make_unique<resumed_read>(operation, resume_read());
    if (!forward(*resumed)) return (void)resumed.release();
  }
  reader_node::accept(operation);
}

void linked_node::accept(cluster_operation& operation) {
  const std::error_code refused = running() ? forward(operation) : errc::stopped;
  if (refused == errc::stopped && running()) return reader_node::accept(operation);
  if (refused) operation.complete({refused, refused.message()}, {});
}

void linked_node::accept_cancel(std::uint64_t operation) {
  router_.cancel(operation, asio::error::operation_aborted);
  reader_node::accept_cancel(operation);
  if (const std::shared_ptr<any_node> member = member_node())
    member->send_always(*new cancel_request(operation));
}

void linked_node::accept_wake() {
  if (const std::shared_ptr<any_node> member = member_node()) member->send_always(*new wake_request());
}

// The member calls this while it completes a snapshot.
void linked_node::copy(version at, std::string path, std::function<void(result<version>)> done) {
  member_node()->copy_snapshot(at, path, std::move(done));
}

// --- reports

// While the member runs, its own events explain why there is no leader.
void linked_node::report(readers::reader_event what, severity level, const failure& why) {
  using kind = readers::reader_event;
  const bool is_of_search = what == kind::source_taken || what == kind::source_lost ||
                            what == kind::no_source || what == kind::stale;
  if (what == kind::not_upgraded && member_node()) return;
  if (!is_of_search || !member_node()) reader_node::report(what, level, why);
}

bool linked_node::show(const membership_status& status, node_id self, bool is_member) {
  std::unique_lock lock(link_mutex_);
  const bool changes = std::exchange(self_, self) != self || is_member != is_member_ ||
                       status.state != membership_.state || status.cause.what != membership_.cause.what;
  membership_ = status;
  const bool is_new_member = !std::exchange(is_member_, is_member) && is_member;
  // The process may not have noticed that it has had another member meanwhile.
  if (!is_new_member || !row_ || row_->member == 0) return changes;
  const std::shared_ptr<any_config_map> member = member_;
  fleet::process_row row = *row_;
  std::shared_ptr<const std::string> catalog = catalog_;
  lock.unlock();
  control_access::host_of(*member).publish(std::move(row), std::move(catalog), row_delivery({}));
  return changes;
}

membership_status linked_node::membership() const {
  if (forked()) return {member_state::suspended, failure(errc::process_forked)};
  const std::lock_guard lock(link_mutex_);
  return membership_;
}

std::optional<readers::instant> linked_node::fresh_as_of() const noexcept {
  const readers::instant now = reader_time(loop_);
  const std::optional<std::chrono::milliseconds> old = age();
  return old ? std::optional(now - *old) : std::nullopt;
}

// The members clear the member id in a row that comes from a reader. The member's copy therefore has the
// higher sequence, and prevails if both arrive.
void linked_node::publish_row(fleet::process_row row, std::shared_ptr<const std::string> catalog,
                              row_delivery delivery) {
  row.token = token_;
  row.sequence *= 2;
  fleet::process_row of_member = row;
  ++of_member.sequence;
  std::shared_ptr<any_config_map> member;
  {
    const std::lock_guard lock(link_mutex_);
    row_ = of_member;
    catalog_ = catalog;
    if (is_member_) member = member_;
  }
  if (!member) return as_process_host().publish(std::move(row), std::move(catalog), std::move(delivery));
  as_process_host().publish(std::move(row), catalog, row_delivery({}));
  control_access::host_of(*member).publish(std::move(of_member), std::move(catalog), std::move(delivery));
}

process_host linked_node::host() {
  process_host own = as_process_host();
  own.publish = [this](fleet::process_row row, std::shared_ptr<const std::string> catalog,
                       row_delivery delivery) {
    publish_row(std::move(row), std::move(catalog), std::move(delivery));
  };
  own.leads = [this] { return status().role == role::leader; };
  own.describe = [this](process_reporter::situation& at) {
    const std::lock_guard lock(link_mutex_);
    at.member = is_member_ ? self_.value() : 0;
    if (membership_.state == member_state::unlisted) return;
    const bool has_problem =
        membership_.lacks_vote() || (membership_.cause && membership_.state != member_state::removed);
    std::string problem = has_problem ? "it is " + std::string(to_string(membership_.state)) : std::string();
    if (has_problem && membership_.cause) problem += ": " + membership_.cause.what;
    at.machine = {self_.value(), has_problem, one_line(std::move(problem), fleet::max_reason_bytes)};
  };
  return own;
}

node_status linked_node::status() const {
  const std::shared_ptr<any_node> member = forked() ? nullptr : member_node();
  node_status now = member ? member->status() : reader_node::status();
  std::unique_lock lock(link_mutex_, std::defer_lock);
  if (!forked()) lock.lock();
  now.id = self_;
  if (forked()) return now;
  now.running = running();
  if (!now.problem) now.problem = membership_.cause;
  return now;
}

confman::metrics linked_node::metrics() const {
  const std::shared_ptr<any_config_map> member = running_member();
  confman::metrics m = member ? member->metrics() : reader_node::metrics();
  if (forked()) return m;
  // The member's events pass through this node, which has therefore counted them.
  m.events = {};
  count_events(m);
  m.membership = membership().state;
  return m;
}

}  // namespace confman::detail::startup
