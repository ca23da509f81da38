// Whole maps with TLS.
#include <optional>

#include "certificates.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Puts new keys through whichever member runs, and remembers those that were acknowledged.
class steady_writer {
 public:
  explicit steady_writer(tcp_cluster& cluster) : cluster_(cluster), thread_([this] { run(); }) {}
  ~steady_writer() { end(); }

  void restart(std::uint64_t id) {
    avoid(id);
    REQUIRE_FALSE(cluster_.stop(id));
    REQUIRE_FALSE(cluster_.start(id));
    avoid(0);
  }
  // Waits until each member has taken writes.
  void go_on() {
    const std::size_t before = rounds_;
    REQUIRE(eventually([&] { return rounds_ >= before + 5; }, 60s));
  }
  void check_nothing_lost() {
    end();
    for (std::uint64_t id = 1; id <= 3; ++id)
      CHECK(eventually([&] {
        return std::ranges::all_of(keys_,
                                   [&](const std::string& key) { return bool(cluster_[id].get(key)); });
      }));
  }

 private:
  void avoid(std::uint64_t id) {
    avoided_ = id;
    const std::size_t before = tries_;
    REQUIRE(eventually([&] { return tries_ > before; }, 60s));
  }
  void run() {
    for (std::size_t in_a_row = 0; !ending_; ++tries_) {
      const std::uint64_t id = tries_ % 3 + 1;
      const std::string key = "/load/" + std::to_string(tries_);
      std::error_code error = errc::stopped;
      if (id != avoided_) (void)cluster_[id].put(key, "value", error);
      if (!error) keys_.push_back(key);
      in_a_row = error ? 0 : in_a_row + 1;
      if (in_a_row >= 3) ++rounds_;
      std::this_thread::sleep_for(1ms);
    }
  }
  void end() {
    ending_ = true;
    if (thread_.joinable()) thread_.join();
  }

  tcp_cluster& cluster_;
  std::vector<std::string> keys_;
  std::atomic<std::uint64_t> avoided_{0};
  std::atomic<std::size_t> tries_{0}, rounds_{0};
  std::atomic<bool> ending_{false};
  std::thread thread_;
};

}  // namespace

TEST_CASE("a member doesn't start with a certificate that isn't its own") {
  const authority ca("1 2 admin");
  ca.issue("3", "staging");
  tcp_cluster cluster(3);
  for (const auto& [id, stem] : {std::pair(1, "member-2"), {1, "client-admin"}, {3, "member-3"}}) {
    options o = cluster.options_of(id);
    o.tls = ca.of(stem);
    const failure refused = cluster.start(o);
    CHECK(refused.code == errc::bad_certificate);
    CHECK_HAS(refused.what,
              "but this process is configured as node " + std::to_string(id) + " of cluster 'test'");
    CHECK(image_of(o.directory).empty());
  }
  options unnamed = cluster.options_of(3);
  unnamed.cluster.clear();
  unnamed.tls = ca.member(3);
  CHECK_FALSE(cluster.start(unnamed));
}

TEST_CASE("a member's metrics tell when its certificate and its authority end, also after a renewal") {
  const authority ca("1");
  const auto tls = ca.member(1);
  started_cluster alone(1, [&](options& o) { o.tls = tls; });
  const auto are_told = [&] {
    const metrics m = alone[1].metrics();
    return m.certificate_expiry.count() == tls->expiry().certificate &&
           m.authority_expiry.count() == tls->expiry().authority;
  };
  CHECK(eventually(are_told));
  ca.issue("1 --days 700");
  REQUIRE_FALSE(tls->reload());
  CHECK(eventually(are_told));
}

TEST_CASE("large values, a snapshot and a newcomer over TLS") {
  const authority ca("1 2 3 4");
  started_cluster cluster(
      3,
      [&](options& o) {
        o.tls = ca.member(o.self);
        o.log_tail_bytes = o.log_tail_entries = 0;
        o.election_timeout = std::max(o.election_timeout, 400ms);  // the leader must outlast the large write
      },
      1);
  std::string large(5 << 20, '\0');
  for (std::size_t i = 0; i < large.size(); ++i) large[i] = static_cast<char>(i * 2654435761u >> 11);
  std::error_code error;
  const std::uint64_t writer = cluster.follower();
  (void)cluster[writer].put("/large", large, error);
  REQUIRE_FALSE(error);
  REQUIRE(cluster.converge(writer));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    REQUIRE(cluster[id].take_snapshot());
    REQUIRE(eventually([&] { return bool(cluster[id].status().snapshot); }));
  }

  REQUIRE_FALSE(cluster.start(cluster.joining_options(4, 1)));
  REQUIRE(eventually([&] { return cluster[4].members().is_voter(node_id(4)); }, 60s));
  REQUIRE(cluster.converge(writer));
  CHECK((cluster[4].get("/large")->value() == large));
  CHECK(cluster[4].status().snapshot);  // it has taken none itself
}

TEST_CASE("a cluster changes from plain text to TLS in three rolling restarts, and loses no write") {
  const authority ca("1 2 3");
  std::optional<tls_stage> stage;
  event_log log;
  started_cluster cluster(3, [&](options& o) {
    if (stage) o.tls = ca.member(o.self, *stage);
    o.on_event = [sink = log.sink()](const failure& f) {
      sink({severity::warning, event_kind::peer, f.code, f.what});
    };
  });
  steady_writer writer(cluster);
  writer.go_on();
  for (const tls_stage next : {tls_stage::accept, tls_stage::dial, tls_stage::only}) {
    stage = next;
    for (std::uint64_t id = 1; id <= 3; ++id) {
      writer.restart(id);
      writer.go_on();
    }
  }
  writer.check_nothing_lost();
  CHECK(log.with("plain text").empty());

  // A member whose configuration has lost its certificate stays outside.
  stage.reset();
  REQUIRE_FALSE(cluster.stop(3));
  REQUIRE_FALSE(cluster.start(3));
  CHECK(log.comes("refused this connection: the connecting side speaks plain text"));
  std::error_code error;
  (void)cluster[cluster.leader()].put("/secret", "1", error);
  CHECK_FALSE(error);
  CHECK(log.comes("the peer answers the TLS handshake in plain text"));
  CHECK_FALSE(cluster[3].get("/secret"));
}

TEST_CASE("a cluster changes its certificates and its authority under writes, without a restart") {
  const authority ca("1 2 3"), next("1 2 3");
  std::vector<std::shared_ptr<security>> all;
  event_log log;
  started_cluster cluster(3, [&](options& o) {
    tls_options files = ca.files("member-" + std::to_string(o.self));
    files.authority = ca / ("trusted-" + std::to_string(o.self));
    replace_file(files.authority, text_in(ca / "ca.crt"));
    o.tls = all.emplace_back(ca.load(files));
    o.on_log = log.sink();
  });
  steady_writer writer(cluster);
  writer.go_on();
  const auto on_each = [&](const std::function<void(const std::string&)>& change) {
    for (std::size_t id = 1; id <= 3; ++id) {
      change(std::to_string(id));
      REQUIRE_FALSE(all[id - 1]->reload());
      writer.go_on();
    }
  };
  on_each([&](const std::string& id) {
    replace_file(ca / ("trusted-" + id), text_in(ca / "ca.crt") + text_in(next / "ca.crt"));
  });
  on_each([&](const std::string& id) { ca.run("cp '" + next.beside("member-" + id) + "'.* ."); });
  CHECK(log.with("must reconnect").empty());
  on_each([&](const std::string& id) { replace_file(ca / ("trusted-" + id), text_in(next / "ca.crt")); });
  writer.check_nothing_lost();
  CHECK(log.comes("must reconnect, which it does by itself"));
  CHECK(eventually([&] { return log.with("the certificate is valid until").size() == 9; }));

  replace_file(ca / "member-1.key", "rubbish");
  CHECK(all[0]->reload());
  REQUIRE(log.comes("CAs stay in use"));
  CHECK(log.with("CAs stay in use")[0].kind == event_kind::security);
}
