// reader_runtime is a whole reader on an event_loop: its core, its connections and its pending requests.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/reader/options.hpp"
#include "confman/config.hpp"
#include "confman/detail/node/reader/reader_links.hpp"
#include "confman/detail/node/reader/reader_requests.hpp"
#include "confman/detail/reader/reader_core.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail {

// It has no thread, socket, file or clock of its own, so the same seed and inputs give the same run. Any
// thread may use map() and options(). Only the loop's thread may call the other functions, except those for a
// member of the same process.
class reader_runtime final : private readers::reader_owner, private reader_links::receiver {
 public:
  using gossip_message = confman::detail::gossip::message;

  // The owner supplies the client, the disk and a relay's port. Only on_left() may call back, with close().
  class owner : public write_sender, public readers::source_owner {
   public:
    // Makes the client refuse the members of other clusters. A later call names a successor, for example.
    virtual void pin_client(const readers::cluster_identity& cluster) = 0;
    // Gives the client the members' addresses, because the configured ones may be relays or may be gone.
    virtual void tell_client(const std::vector<std::string>& addresses) = 0;
    // Writes the state file in the background, and then calls on_saved(). leave() does not wait for an
    // earlier save, so the saves must run in order.
    virtual void save(readers::state_to_save&& what) = 0;
    // Receives the status after each input. `is_ready` never returns to false.
    virtual void publish(readers::core_status&& seen, bool is_ready) = 0;
    virtual void report(readers::reader_event what, severity level, const failure& why) = 0;
    // Reports a write that failed for a reason that a person must correct.
    virtual void report_refusal(const failure& why) = 0;
    // leave() has ended, and the runtime is closed.
    virtual void on_left() = 0;

   protected:
    ~owner() = default;
  };

  // `seed` differs between processes; `secret` is that of core_options. The owner must outlive the runtime.
  CONFMAN_DECL reader_runtime(reader_options o, owner& of, std::uint64_t seed, std::uint64_t secret = 0);

  [[nodiscard]] map_reader& map() noexcept { return core_.map(); }
  [[nodiscard]] const reader_options& options() const noexcept { return options_; }

  // A relay that learns its port only when it listens calls this before start().
  void listen_at(std::string address) { core_.listen_at(std::move(address)); }
  void expect_list(std::uint64_t digest) noexcept { core_.expect_list(digest); }
  // Call it once. `saved` comes from readers::read_state(), with the prefix of the options.
  CONFMAN_DECL void start(event_loop& on, std::optional<readers::saved_state> saved);
  // Ends the requests and watches, saves the state, says goodbye to the source and to a relay's peers, and
  // then calls on_left().
  CONFMAN_DECL void leave();
  // Ends the requests and closes the connections at once. A started runtime must be closed before it is
  // destroyed, and must outlive the handlers that it has given to the client.
  CONFMAN_DECL void close();
  // An owner whose loop is destroyed before the runtime calls this first.
  void destroy_timer() noexcept { timer_.reset(); }

  // These functions take users' requests between start() and leave(); reader_requests describes them. Call
  // settle() after one or several of them.
  CONFMAN_DECL void accept(write_operation& write);
  CONFMAN_DECL void accept(read_operation& read);
  CONFMAN_DECL void accept(read_operation& read, readers::duration max_age);
  CONFMAN_DECL void cancel(std::uint64_t operation, std::error_code why);
  // Publishes the status, completes requests, and sets the timer.
  CONFMAN_DECL void settle();

  // Takes the row of the reader's process. It is ignored unless the runtime runs.
  CONFMAN_DECL void set_row(fleet::process_row row, std::shared_ptr<const std::string> catalog);
  CONFMAN_DECL void on_saved(const failure& outcome);
  // --- for a member of this process; reader_core describes them

  // Call this before start(). The runtime then becomes ready only with a fresh state, as a member does.
  void expect_member() noexcept {
    requires_fresh_ = true;
    core_.expect_member();
  }
  // The member's thread calls these two after start(). begin_with_member() may also run on another thread.
  CONFMAN_DECL void begin_with_member(map_reader& member, const readers::cluster_identity& theirs);
  CONFMAN_DECL bool follow_member(map_state& member, const readers::cluster_identity& theirs,
                                  std::uint64_t after, std::span<const kept_change> latest);
  // Lets watches resume at each revision that the member remembers. Only the member's thread may call it.
  CONFMAN_DECL void extend_history(map_state& member);
  // Returns whether the member should take the calls, because it is at least as likely to succeed as a
  // source. Call settle() afterwards.
  [[nodiscard]] CONFMAN_DECL bool on_member(const readers::member_news& news);
  [[nodiscard]] CONFMAN_DECL bool share_with_member(const map_reader& member);
  // Returns whether a write is on its way through the client.
  [[nodiscard]] bool is_writing() const noexcept { return waiting_ && waiting_->is_writing(); }

  // A relay's port passes its input to these functions.
  CONFMAN_DECL void on_request(readers::link_id reader, readers::feed_request&& request);
  CONFMAN_DECL void on_gone(readers::link_id reader);
  [[nodiscard]] CONFMAN_DECL std::optional<gossip_message> on_gossip(const gossip_message& m);

 private:
  enum class phase : std::uint8_t { idle, running, leaving, closed };

  [[nodiscard]] readers::instant now() const noexcept { return reader_time(*loop_); }
  CONFMAN_DECL void on_time();
  CONFMAN_DECL void direct_client();
  CONFMAN_DECL void wake_by(readers::instant due);

  // --- reader_links::receiver
  CONFMAN_DECL void on_feed(readers::link_id source, const readers::feed_answer& what) override;
  CONFMAN_DECL void on_lost(readers::link_id source, const failure& why) override;
  CONFMAN_DECL void on_gossip_answer(const gossip_message* reply) override;

  // --- readers::reader_owner
  void dial(readers::link_id source, const std::string& address) override {
    links_->dial(source, address, core_.required_name());
  }
  void ask(readers::link_id source, readers::feed_request&& what) override { links_->ask(source, what); }
  void close(readers::link_id source) override { links_->close(source); }
  void gossip(confman::detail::gossip::envelope&& what) override {
    links_->send_gossip(what, core_.required_name());
  }
  void answer(readers::link_id reader, readers::feed_answer&& what) override {
    owner_.answer(reader, std::move(what));
  }
  void hang_up(readers::link_id reader) override { owner_.hang_up(reader); }
  void save(readers::state_to_save&& what) override { owner_.save(std::move(what)); }
  void report(readers::reader_event what, severity level, const failure& why) override {
    owner_.report(what, level, why);
  }

  const reader_options options_;
  owner& owner_;
  readers::reader_core core_;
  // It guards core_, whose mirror a member writes on its own thread. Completions call settle() again.
  std::recursive_mutex core_mutex_;

  // start() sets these four, because a node's loop is constructed after its map, and because a process may
  // fork before it starts a reader.
  event_loop* loop_ = nullptr;
  std::unique_ptr<loop_timer> timer_;
  std::shared_ptr<reader_links> links_;
  std::optional<reader_requests> waiting_;

  phase phase_ = phase::idle;
  bool ready_ = false;
  bool requires_fresh_ = false;
  bool had_state_ = false;  // The map had a state when settle() last ran.
  readers::instant timer_due_ = readers::instant::max();
  readers::instant started_at_{0}, leaves_by_{0};
  std::string last_refusal_;
  readers::cluster_identity cluster_of_client_;
  std::vector<std::string> members_of_client_;
};

}  // namespace confman::detail
