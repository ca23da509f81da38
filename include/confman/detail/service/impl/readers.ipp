// These handlers serve feeds and gossip, on both members and relays.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/reader/member_feed.hpp"
#include "confman/detail/service/feed_server.hpp"
#include "confman/detail/service/requests.hpp"

namespace confman::detail::service {

// It lasts as long as its connection, under an id that no request can have.
class feed_server::fed_reader final : public task {
 public:
  static constexpr std::uint64_t task_id = 0;

  fed_reader(connection& of, feed_server& at) : task(of, task_id), link(++at.last_link_), feeds_(at) {
    feeds_.links_.emplace(link, this);
  }
  ~fed_reader() override {
    feeds_.links_.erase(link);
    // This is posted, because a connection may end while the feed server answers it.
    try_post(client_.home.loop, [weak = feeds_.weak_from_this(), gone = link] {
      if (const auto feeds = weak.lock(); feeds && !feeds->finished_) feeds->on_gone(gone);
    });
  }
  void look(loop_time) override {}
  [[nodiscard]] std::shared_ptr<connection> client() const { return client_.shared_from_this(); }

  const readers::link_id link;
  std::uint64_t request = 0;  // that waits for its answer; 0: none

 private:
  feed_server& feeds_;
};

CONFMAN_DECL void feed_server::ask(const request_context& o, readers::feed_request&& request) {
  auto fed = std::static_pointer_cast<fed_reader>(o.client.find(fed_reader::task_id));
  if (request.amends) return fed ? on_request(fed->link, std::move(request)) : void();
  if (!fed) o.client.add(fed = std::make_shared<fed_reader>(o.client, *this));
  if (fed->request != 0)
    return o.refuse(
        {errc::busy, "a reader's request is already pending on this connection: send one at a time"});
  fed->request = o.id;
  on_request(fed->link, std::move(request));
}

CONFMAN_DECL void feed_server::deliver(readers::link_id link, const readers::feed_answer& what) {
  const auto found = links_.find(link);
  if (found == links_.end() || found->second->request == 0) return;
  const std::uint64_t id = std::exchange(found->second->request, 0);
  const std::shared_ptr<connection> client = found->second->client();
  client->guard([&] { client->send({id, true, {}, protocol::carried_answer{encode(what)}}); });
}

CONFMAN_DECL void feed_server::dismiss(readers::link_id link) {
  const auto found = links_.find(link);
  if (found == links_.end()) return;
  const std::shared_ptr<connection> client = found->second->client();
  client->guard([&] {
    client->dismiss({errc::timed_out,
                     "the reader stopped requesting changes (it may be paused or overloaded), or a relay "
                     "needed its connection slot; a running reader reconnects by itself"});
  });
}

// Made for the first reader: a member without any has no watch and no timer for them.
class member_feed_server final : public feed_server, private readers::member_owner {
 public:
  explicit member_feed_server(server& at) : home_(at) {}

  void begin() {
    timer_ = home_.loop.make_timer(when_allowed([](member_feed_server& self) {
      self.timer_due_ = readers::instant::max();
      self.feed_->on_time(self.feed_time());
    }));
    const auto changed = [loop = &home_.loop, work = when_allowed([](member_feed_server& self) {
                                                self.feed_->on_change(self.feed_time());
                                              })] { try_post(*loop, work); };
    feed_.emplace(home_.source.state(),
                  readers::cluster_identity{home_.settings.cluster, home_.map().cluster()},
                  source_options_of(home_.settings.clients), static_cast<member_owner&>(*this), changed,
                  home_.loop.random(), feed_time());
    feed_->collect_rows(home_.control->rows());
    if (home_.settings.claim) feed_->set_list(home_.settings.claim->list);
  }

 private:
  // This time includes suspensions of the machine, as the ages of readers' states must.
  [[nodiscard]] readers::instant feed_time() const noexcept {
    return std::chrono::duration_cast<readers::instant>(home_.loop.boot_now());
  }

  // Returns a handler that runs `work` and then proceed(), unless the feed server has finished.
  template <class Work>
  [[nodiscard]] std::function<void()> guarded(Work work) {
    return [weak = weak_from_this(), work] {
      const auto self = std::static_pointer_cast<member_feed_server>(weak.lock());
      if (!self || self->finished_) return;
      work(*self);
      self->proceed();
    };
  }
  // Works like guarded(), but the handler waits for the share of ordinary work.
  template <class Work>
  [[nodiscard]] std::function<void()> when_allowed(Work work) {
    return [weak = weak_from_this(), job = guarded(work)] {
      const auto self = std::static_pointer_cast<member_feed_server>(weak.lock());
      if (self && !self->finished_) self->home_.share.defer(work_class::ordinary, job);
    };
  }

  void on_request(readers::link_id link, readers::feed_request&& request) override {
    const readers::instant now = feed_time();
    describe(now);
    if (home_.settings.claim) home_.settings.claim->hear(request.held, home_.source.timeline());
    feed_->on_request(link, std::move(request), now);
    proceed();
  }
  void on_gone(readers::link_id link) override {
    feed_->on_gone(link);
    proceed();
  }
  std::optional<gossip::message> on_gossip(const gossip::message& m) override {
    return feed_->on_gossip(m, feed_time());
  }
  void finish() override {
    feed_server::finish();
    timer_->cancel();
    feed_.reset();
  }

  void answer(readers::link_id link, readers::feed_answer&& what) override { deliver(link, what); }
  void hang_up(readers::link_id link) override { dismiss(link); }
  void prove() override {
    if (home_.ended()) return;
    home_.map().read_barrier(linearizable, [weak = weak_from_this()](std::error_code code) {
      if (const auto self = std::static_pointer_cast<member_feed_server>(weak.lock()))
        self->guarded(
            [code](member_feed_server& feeds) { feeds.feed_->on_proof(!code, feeds.feed_time()); })();
    });
  }

  void describe(readers::instant now) {
    if (now < describe_at_) return;
    // A member that is not ready may learn its timeline at any moment, and its first state must carry it.
    if (home_.source.ready()) describe_at_ = now + std::chrono::milliseconds(200);
    const node_status status = home_.source.status();
    std::vector<std::string> others;
    for (const node_id id : status.members.ids())
      if (id != status.id) others.push_back(status.members.find_member(id)->address);
    // A member that is alone has nobody to send its readers to.
    const bool leads = status.role == role::leader && !others.empty();
    feed_->describe(leads, std::move(others), home_.source.timeline(), home_.source.replaces());
  }

  // This follows every call of the feed, which may have changed the table of rows.
  void proceed() {
    set_timer();
    const fleet::table& rows = home_.control->rows();
    const std::pair<std::uint64_t, std::uint64_t> now{rows.changes(), rows.stamp()};
    if (std::exchange(rows_seen_, now) != now) home_.control->on_change();
  }
  // The timer is only ever brought forward: most deadlines move on before they are reached.
  void set_timer() {
    const readers::instant due = feed_->next_time(), now = feed_time();
    if (due >= timer_due_) return;
    timer_due_ = due;
    timer_->set(home_.loop.now() + (std::max(due, now) - now));
  }

  server& home_;
  std::optional<readers::member_feed> feed_;
  std::unique_ptr<loop_timer> timer_;
  readers::instant timer_due_ = readers::instant::max();
  readers::instant describe_at_ = readers::instant::min();
  std::pair<std::uint64_t, std::uint64_t> rows_seen_{};
};

// Errors: stopped.
[[nodiscard]] inline result<feed_server*> feed_server_of(server& home) {
  if (home.ended()) return failure(errc::stopped, "it is shutting down");
  if (!home.readers) {
    if (!home.map().cluster()) return failure(errc::stopped, "it is still starting");
    const auto made = std::make_shared<member_feed_server>(home);
    made->begin();
    home.readers = made;
  }
  return home.readers.get();
}

CONFMAN_DECL void handle(const request_context& o, protocol::feed&& r) {
  result<readers::feed_request> asked = readers::decode_request(r.bytes);
  if (!asked) return o.refuse(asked.error());
  const caller& who = o.client.who();
  if (failure refused = authorize(who, protocol::list{asked->prefix})) return o.refuse(std::move(refused));
  if (failure refused = asked->offer || asked->relay != 0 ? authorize(who, protocol::gossip{}) : failure())
    return o.refuse(std::move(refused));
  const result<feed_server*> feeds = feed_server_of(o.client.home);
  if (!feeds) return o.refuse(feeds.error());
  const std::string& below = o.client.rights().declare_below;
  if (below.starts_with(asked->prefix)) asked->declares_below = below;
  asked->declares =
      who.rights->declare && (below.starts_with(asked->prefix) || asked->prefix.starts_with(below));
  (*feeds)->ask(o, *std::move(asked));
}

CONFMAN_DECL void handle(const request_context& o, protocol::gossip&& r) {
  const result<gossip::message> heard = gossip::decode(r.bytes);
  if (!heard) return o.refuse(heard.error());
  const result<feed_server*> feeds = feed_server_of(o.client.home);
  if (!feeds) return o.refuse(feeds.error());
  const std::optional<gossip::message> reply = (*feeds)->on_gossip(*heard);
  o.answer(protocol::carried_answer{reply ? encode(*reply) : std::string()});
}

}  // namespace confman::detail::service
