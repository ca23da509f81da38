// The HTTP face of a map. README.md beside this file describes it for users.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "ask_leader.hpp"
#include "confman/detail/service/access.hpp"
#include "http_request.hpp"
#include "http_server.hpp"
#include "json.hpp"
#include "precondition.hpp"
#include "repeated_write.hpp"
#include "settings.hpp"
#include "store.hpp"
#include "watch_stream.hpp"
#include "workers.hpp"
#include "write_checks.hpp"

namespace confmand {

namespace rollout = confman::detail::rollout;

inline constexpr char version_header[] = "X-Confman-Version";
inline constexpr std::size_t page_bytes = 8 << 20;  // a page of a list ends early behind this

void set_json(response& res, json_writer& json);
void set_version(response& res, confman::version at);
void send_json(const call& c, json_writer& json);

// Each handler begins an operation of the map and returns; the operation's callback answers. The map's
// callbacks run on the same io_context as the connections, so they share everything without a lock.
class http_api final : private http_handler {
 public:
  // All three must outlive this, and this the last handler of `io`.
  http_api(asio::io_context& io, store& in, const settings& s);

  [[nodiscard]] http_server& server() noexcept { return server_; }
  // Ends the watches and takes no more requests. Posts `drained` when those under way are answered.
  void stop(std::function<void()> drained);

 private:
  struct write_job;
  using job = std::shared_ptr<write_job>;

  // --- http_api.cpp ---
  void handle(const call& c) override;
  [[nodiscard]] bool is_probe(const request& req) const override;
  void complete(response& res) const override;
  void dispatch(const route& r, const call& c);
  // Calls `next` when this node is as fresh as asked.
  void when_fresh(const call& c, const freshness& wanted, std::function<void()> next);
  // Throws the problem that answers the request if its read barrier has failed.
  void check_read_barrier(const call& c, bool linearizable, std::error_code error) const;
  // For JSON that may be large: a worker makes it, and it counts as memory until it is sent.
  void answer_by_worker(const call& c, std::function<void()> fill);
  // 307 to the leader. False if this node leads, or doesn't know the leader's HTTP address.
  [[nodiscard]] bool redirected(const call& c, const confman::node_status& s) const;
  [[nodiscard]] bool leader_known() const { return static_cast<bool>(store_.status().leader); }
  // Throws on a node that hasn't caught up since it was started.
  void require_ready() const;
  // Makes a transaction on a worker, and validates it. Calls `next` if it passes, also in a dry run.
  using shared_transaction = std::shared_ptr<const confman::transaction>;
  void validate(const call& c, const check_wishes& wishes, std::function<confman::transaction()> make,
                std::function<void(const shared_transaction&, const catalog::verdict&)> next);
  // Asks this member about the fleet or its rollouts, and calls `next` with the answer.
  template <class Request, class Next>
  void ask(const call& c, Request asked, const Next& next) {
    using answer = confman::result<typename Request::answer>;
    ask_store(store_, std::move(asked), rights(), guarded<const answer&>(c, [next](const answer& got) {
                if (!got) throw problem_of_control(got.error());
                next(*got);
              }));
  }

  // --- http_access.cpp; the checks throw the problem that answers the request ---
  void check_local_name(const request& req) const;
  void check_token(const request& req) const;
  void check_role(const route& r, const request& req) const;
  void require(const confman::detail::protocol::request_body& needed) const;
  [[nodiscard]] control::rights rights() const;
  [[nodiscard]] std::string actor_of(const std::string& claimed) const;
  [[nodiscard]] std::optional<note> note_of(const request& req) const;
  // Throws if the store is a client.
  [[nodiscard]] confman::config_map& own_member() const;

  // --- http_read.cpp ---
  void get_key(const route& r, const call& c);
  void send_value(const call& c, const std::string& key, const std::optional<confman::map_entry>& entry);
  [[nodiscard]] piece lend(const confman::map_entry& entry);
  void list_keys(const call& c);
  void list_tree(const call& c);
  void watch(const call& c);
  void open_watch(const call& c, const watch_streams::wish& wanted);

  // --- http_write.cpp ---
  void write(const route& r, const call& c);
  void validate_write(const job& w, std::shared_ptr<const catalog::catalog_set> catalogs, bool decided);
  void write_validated(const job& w);
  void write_at_current(const job& w);
  void attempt(const job& w, std::optional<std::uint64_t> expected);
  void submit(const job& w, std::optional<std::uint64_t> expected);
  void submit_noted(const job& w, std::uint64_t expected);
  void attempted(const job& w, std::error_code error, const confman::write_result& result);
  void check_repeated(const job& w, std::error_code error, const confman::write_result& result);
  static void answer_write(const job& w, std::error_code error, const confman::write_result& result);
  void open_session(const call& c);
  void use_session(const route& r, const call& c);

  // --- http_past.cpp ---
  void history(const route& r, const call& c);
  void diff(const call& c);
  void rollback(const call& c);

  // --- http_settings.cpp ---
  void list_settings(const call& c);
  void summarize_fleet(const call& c);

  // --- http_rollouts.cpp ---
  void list_rollouts(const call& c);
  void start_rollout(const call& c);
  void use_rollout(const route& r, const call& c);

  // --- http_admin.cpp ---
  void status(const call& c) const;
  void members(const call& c) const;
  void lag(const call& c);
  void metrics(const call& c) const;
  void readyz(const call& c);
  void change_members(const route& r, const call& c);
  void transfer(const call& c);
  void snapshot(const call& c);
  void backup(const call& c);
  // For what only the leader does: false on the leader, else 307 to it; throws if its address is not known.
  [[nodiscard]] bool sent_to_leader(const call& c) const;
  // Runs a blocking call of the leader's, and then `done` unless that has failed.
  void on_leader(const call& c, std::function<confman::failure()> change, std::function<void()> done);
  [[nodiscard]] std::string members_json(const confman::configuration& c) const;
  void leader_in_json(json_writer& json, const confman::node_status& s) const;
  void lag_through_client(const call& c);

  asio::io_context& io_;
  store& store_;
  const settings& settings_;
  std::optional<confman::detail::service::caller> role_;  // It limits every request.
  budget answers_;                                        // JSON that slow clients haven't taken yet
  std::map<const confman::record*, std::weak_ptr<const confman::map_entry>>
      lent_;                                 // values that are being sent
  std::optional<repeated_writes> repeated_;  // Only a member has sessions.
  write_checks checks_;
  leader_asker leader_;
  watch_streams watches_;
  http_server server_;
  workers workers_;
  // Changes of the cluster are rare, and their blocking forms say why they fail, where a callback gets a
  // code.
  workers administrators_;
  bool stopping_ = false;
};

}  // namespace confmand
