// A program sets every limit of a member and of its client, lists keys in pages, and reads every metric.
#include <asio/use_future.hpp>
#include <chrono>
#include <confman/client.hpp>
#include <confman/transport/host_addresses.hpp>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "../team.hpp"

using confman::errc;
using confman::metrics;
using confman::peer_metrics;
using std::chrono::milliseconds;
using namespace std::chrono_literals;

// Callers take references to fields, and pass them to std::min() and printf(), so the exact types matter.
template <class Type, class Struct, class... Fields>
constexpr bool are(Fields Struct::*...) {
  return (std::is_same_v<Type, Fields> && ...);
}
using limits = confman::client_access;
static_assert(are<std::size_t>(&limits::max_connections, &limits::max_handshakes, &limits::max_requests,
                               &limits::max_requests_per_connection, &limits::max_request_bytes,
                               &limits::max_request_bytes_per_connection, &limits::max_answer_bytes,
                               &limits::max_answer_bytes_per_connection, &limits::max_watches,
                               &limits::max_watches_per_connection, &limits::max_watch_combinations,
                               &limits::max_locks, &limits::max_locks_per_connection, &limits::max_listings,
                               &limits::max_listings_per_connection, &limits::max_readers));
static_assert(are<milliseconds>(&limits::hello_timeout, &limits::idle_timeout, &limits::stall_timeout));
static_assert(are<unsigned>(&limits::busy_time_percent, &limits::time_percent));
using choices = confman::client_options;
static_assert(are<milliseconds>(&choices::request_timeout, &choices::connect_timeout,
                                &choices::silence_timeout, &choices::close_timeout, &choices::backoff_min,
                                &choices::backoff_max, &choices::session_time_to_live));
static_assert(are<std::size_t>(&choices::max_pending_requests, &choices::max_pending_bytes,
                               &choices::max_result_bytes));
static_assert(are<std::uint64_t>(&metrics::voters, &metrics::learners, &metrics::leader_changes,
                                 &metrics::elections_won, &metrics::elections_lost, &metrics::log_bytes,
                                 &metrics::snapshot_bytes, &metrics::keys, &metrics::sessions,
                                 &metrics::live_sessions, &metrics::watches, &metrics::watches_lagged,
                                 &metrics::map_bytes, &metrics::log_cache_bytes, &metrics::history_bytes,
                                 &metrics::watch_history_bytes, &metrics::member_connections,
                                 &metrics::client_connections));
static_assert(are<std::int64_t>(&metrics::failure_tolerance));
static_assert(are<bool>(&metrics::running, &metrics::disk_is_slow, &metrics::counts_connections));
static_assert(are<confman::log_index>(&metrics::last_index, &metrics::commit_index, &metrics::applied_index,
                                      &metrics::snapshot_index));
static_assert(are<std::chrono::seconds>(&metrics::snapshot_time, &metrics::certificate_expiry,
                                        &metrics::authority_expiry));
static_assert(are<bool>(&peer_metrics::voter, &peer_metrics::connected, &peer_metrics::healthy,
                        &peer_metrics::lagging, &peer_metrics::needs_snapshot));
static_assert(are<std::uint64_t>(&peer_metrics::sent_bytes, &peer_metrics::lag_entries));
static_assert(are<milliseconds>(&peer_metrics::lag, &peer_metrics::silence));

// Designated initializers also depend on the order of the fields.
static confman::client_access access_limits() {
  const confman::client_role all{.read = {"/"}, .write = {"/"}, .administer = true, .relay = false};
  return {.enabled = true,
          .roles = {{"admin", all}},
          .plain = all,
          .max_connections = 100,
          .max_handshakes = 4,
          .max_requests_per_connection = 32,
          .max_requests = 128,
          .max_request_bytes_per_connection = 1 << 20,
          .max_request_bytes = 8 << 20,
          .max_answer_bytes_per_connection = 1 << 20,
          .max_answer_bytes = 8 << 20,
          .max_watches_per_connection = 4,
          .max_watches = 10,
          .max_watch_combinations = 10,
          .max_locks_per_connection = 2,
          .max_locks = 10,
          .max_listings_per_connection = 2,
          .max_listings = 10,
          .hello_timeout = 30s,
          .idle_timeout = 60s,
          .stall_timeout = 60s,
          .busy_time_percent = 100,
          .time_percent = 100,
          .max_readers = 4};
}

// Only the program's own look_up knows the member's name.
static confman::client_options options_for(const std::string& address) {
  return {.addresses = {"member.invalid" + address.substr(address.find(':'))},
          .learn_members = false,
          .cluster = "team",
          .tls = nullptr,
          .request_timeout = 30s,
          .connect_timeout = 20s,
          .silence_timeout = 20s,
          .close_timeout = 2s,
          .backoff_min = 10ms,
          .backoff_max = 200ms,
          .breaker_failures = 1000,
          .max_pending_requests = 64,
          .max_pending_bytes = 4 << 20,
          .max_result_bytes = 500'000,
          .session_time_to_live = 10min,
          .on_log = [](const confman::event&) {},
          .look_up = [](const std::string& host) -> confman::result<confman::host_addresses> {
            if (host != "member.invalid") return confman::failure(errc::bad_address, "the name is unknown");
            return confman::host_addresses{asio::ip::make_address("127.0.0.1")};
          }};
}

static void list_in_pages(confman::client& client) {
  for (int i = 0; i < 8; ++i) client.put("/big/" + std::to_string(i), std::string(100'000, 'x'));
  std::error_code error;
  job::expect(client.list("/big/", error).empty() && error == errc::value_too_large,
              "max_result_bytes doesn't limit a list");
  std::size_t pages = 0;
  std::string names;
  client.list_pages({.prefix = "/big/"}, [&](const confman::listing& page) {
    if (++pages == 1) client.put("/big/8", "The pages are of one revision, so they lack this key.");
    for (const confman::map_entry& entry : page.entries) names += entry.key().back();
    return true;
  });
  job::expect(pages > 1 && names == "01234567", "the pages have the keys " + names);
  pages = 0;
  client.list_pages(
      {.prefix = "/big/"}, [&](const confman::listing&) { return ++pages == 0; }, error);
  job::expect(!error && pages == 1, "list_pages() doesn't stop when it is told to");

  const confman::list_options some{
      .prefix = "/big/", .start_after = "/big/1", .limit = 2, .keys_only = true, .freshness = confman::local};
  const confman::listing part = client.async_list(some, asio::use_future).get();
  job::expect(part.truncated && part.entries.at(0).key() == "/big/2" && part.entries[0].value().empty() &&
                  part.value_bytes == std::vector<std::uint64_t>{100'000, 100'000},
              "a limited list of keys is wrong");
}

static void call_asynchronously(confman::client& client) {
  const std::uint64_t first = client.put("/a", "1").revision;
  client.put("/a", "2");
  const auto old = client.async_get_at("/a", first, asio::use_future).get();
  job::expect(old && old->value() == "1", "async_get_at() is wrong");
  job::expect(client.async_history("/a", asio::use_future).get().size() == 2, "async_history() is wrong");
  job::expect(client.async_diff(first, std::nullopt, "/a", asio::use_future).get().size() == 1,
              "async_diff() is wrong");
  client.commit(client.async_revert("/a", first, asio::use_future).get());
  job::expect(client.list("/a").at(0).value() == "1", "async_revert() is wrong");
  job::expect(!client.async_holder("/locks/a", asio::use_future).get(), "async_holder() is wrong");
  const confman::member_status status = client.async_status(confman::which_member(), asio::use_future).get();
  job::expect(!status.build.empty() && status.hash_revision > first, "async_status() is wrong");
}

static void compare_histogram(const confman::histogram& times) {
  std::uint64_t all = 0;
  for (const std::uint64_t bucket : times.buckets) all += bucket;
  job::expect(all > 0 && all == times.count() && times.sum_seconds > 0 &&
                  times.buckets.size() == confman::histogram::bounds.size() + 1,
              "a histogram is wrong");
}

// `served` is the member of the client, which has a session and a watch there.
static void read_metrics(team& members, confman::config_map& served) {
  std::error_code error;
  served.read_barrier(confman::linearizable, error);
  job::expect(!error && served.take_snapshot(), "the member takes no snapshot");
  metrics m;
  job::wait_for("the metrics show the snapshot and the connections", [&] {
    m = served.metrics();
    return m.has_leader() && m.snapshot_index.value() > 0 && m.snapshot_bytes > 0 && m.snapshot_time > 0s &&
           m.counts_connections && m.member_connections > 0 && m.client_connections > 0 && m.watches == 1 &&
           m.sessions > 0 && m.last_index >= m.commit_index && m.commit_index >= m.applied_index &&
           m.applied_index >= m.snapshot_index;
  });
  job::expect(m.leader_changes > 0 && m.log_bytes > 0 && m.map_bytes > 800'000 && m.watches_lagged == 0 &&
                  m.certificate_expiry == 0s && m.authority_expiry == 0s,
              "the member's figures are wrong");
  compare_histogram(m.linearizable_read_duration);
  for (const confman::queue_kind kind :
       {confman::queue_kind::mailbox, confman::queue_kind::uncommitted_entries,
        confman::queue_kind::uncommitted_bytes}) {
    const confman::queue_use use = m.queues.at(static_cast<std::size_t>(kind));
    job::expect(use.used < use.bound, "a queue is full");
  }
  job::expect(
      m.queues.size() == confman::queue_kind_count && m.writes.size() == confman::write_outcome_count &&
          m.events.size() == confman::severity_count && m.events[0].size() == confman::event_kind_count,
      "an array has another size");
  job::expect(m.count(confman::severity::info, confman::event_kind::life) > 0 &&
                  m.count(confman::write_outcome::invalid) + m.count(confman::write_outcome::rejected) == 0,
              "the counters are wrong");
  job::expect(!m.connections_refused.empty(), "the reasons for refusals are missing");
  for (const confman::refused_connections& refused : m.connections_refused)
    job::expect(!refused.reason.empty(), "a refusal has no reason");

  job::wait_for("the leader sees two healthy followers", [&] {
    m = members.leading().metrics();
    const peer_metrics* const peer = m.peer(confman::node_id(m.id.value() % 3 + 1));
    return m.failure_tolerance == 1 && m.elections_won > 0 && peer != nullptr && peer->voter &&
           peer->connected && peer->healthy && !peer->lagging && !peer->needs_snapshot &&
           peer->match == m.commit_index && peer->lag_entries == 0 && peer->lag == 0ms &&
           peer->sent_bytes > 0 && peer->round_trip.count() > 0;
  });
}

int main() {
  job::within(240);
  team members(3, [](confman::options& o) {
    o.clients = access_limits();
    o.history_bytes = 8 << 20;
  });
  confman::client_options options = options_for(members.founders().at(1));
  job::expect(!confman::validate(options), "good options are refused");
  confman::client client(options);
  list_in_pages(client);
  call_asynchronously(client);

  const confman::client_watch watch = client.watch("/a", [](const confman::change_batch&) {});
  const confman::result<std::uint64_t> begun = watch.wait_until_begun();
  job::expect(begun && *begun > 0, "the watch doesn't begin");
  read_metrics(members, members[0]);

  options.backoff_min = options.backoff_max + 1ms;
  job::expect(confman::validate(options).code == errc::bad_option, "backoff_min may exceed backoff_max");
}
