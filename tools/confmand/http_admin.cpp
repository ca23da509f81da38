// The cluster itself: status, metrics, members, leadership, snapshots.
#include <chrono>
#include <filesystem>
#include <thread>

#include "confman/prometheus.hpp"
#include "http_api.hpp"

namespace confmand {

namespace {

using confman::errc;

const char* role_name(confman::role r) {
  switch (r) {
    case confman::role::follower:
      return "follower";
    case confman::role::pre_candidate:
      return "pre_candidate";
    case confman::role::candidate:
      return "candidate";
    case confman::role::leader:
      return "leader";
  }
  return "unknown";
}

const char* kind_of(const confman::configuration& c, confman::node_id id) {
  const auto in = [id](const std::vector<confman::member>& list) {
    return std::any_of(list.begin(), list.end(), [id](const confman::member& m) { return m.id == id; });
  };
  if (in(c.incoming)) return "voter";
  return in(c.learners) ? "learner" : "leaving";  // the voters of a joint configuration's way out
}

std::string text_of(const std::vector<confman::member_change>& changes) {
  using action = confman::member_change::action;
  std::string text;
  for (const confman::member_change& c : changes) {
    text += text.empty() ? "" : ", ";
    switch (c.what) {
      case action::add_voter:
        text += "voter ";
        break;
      case action::add_learner:
        text += "learner ";
        break;
      case action::remove:
        text += "remove ";
        break;
      case action::update:
        text += "update ";
        break;
    }
    text += std::to_string(c.who.id.value());
  }
  return text;
}

std::string followers_json(const confman::metrics& m) {
  json_writer followers;
  for (const confman::peer_metrics& peer : m.peers) {
    json_writer json;
    json.boolean("connected", peer.connected)
        .boolean("healthy", peer.healthy)
        .number("lag_entries", peer.lag_entries)
        .number("lag_ms", static_cast<std::int64_t>(peer.lag.count()))
        .number("heard_ms", static_cast<std::int64_t>(peer.silence.count()));
    followers.raw(std::to_string(peer.id.value()), json.finish());
  }
  return followers.finish();
}

// Metrics of the server itself, beside the map's: a name that ends in _total is a counter.
void describe_metric(std::string& text, const std::string& name, const char* help) {
  text += "# HELP " + name + " " + help + "\n# TYPE " + name;
  text += name.ends_with("_total") ? " counter\n" : " gauge\n";
}

void add_metric(std::string& text, const std::string& name, const char* help, std::uint64_t value) {
  describe_metric(text, name, help);
  text += name + " " + std::to_string(value) + "\n";
}

}  // namespace

// --- what there is ---

std::string http_api::members_json(const confman::configuration& c) const {
  json_writer members;
  for (const confman::node_id id : c.ids()) {
    const confman::member& m = *c.find_member(id);
    json_writer json;
    json.string("address", m.address);
    if (const auto http = settings_.http_peers.find(id.value()); http != settings_.http_peers.end())
      json.string("http", http->second);
    json.string("kind", kind_of(c, id)).number("priority", std::uint64_t{m.priority});
    members.raw(std::to_string(id.value()), json.finish());
  }
  return members.finish();
}

void http_api::members(const call& c) const {
  allow_parameters(c->req, {});
  const confman::node_status s = store_.status();
  json_writer json;
  json.number("leader", s.leader.value())
      .boolean("change_under_way", s.change_under_way)
      .boolean("joint", s.members.joint());
  send_json(c, json.raw("members", members_json(s.members)));
}

void http_api::leader_in_json(json_writer& json, const confman::node_status& s) const {
  if (const auto http = settings_.http_peers.find(s.leader.value()); http != settings_.http_peers.end())
    json.string("leader_http", http->second);
  if (s.leader != s.id || !store_.member()) return;
  if (const confman::metrics m = own_member().metrics(); m.is_leader())
    json.raw("followers", followers_json(m));
}

void http_api::lag_through_client(const call& c) {
  answer_by_worker(c, [this, c] {
    const confman::result<confman::metrics> m = store_.metrics_of_leader();
    json_writer json;
    json.number("leader", store_.status().leader.value());
    if (m && m->is_leader()) json.raw("followers", followers_json(*m));
    if (!m) json.string("detail", "only the leader knows the replication lag: " + m.error().what);
    set_json(c->res, json);
  });
}

void http_api::status(const call& c) const {
  allow_parameters(c->req, {});
  const confman::node_status s = store_.status();
  const store_facts now = store_.facts();
  const bool sees_hash = !role_ || confman::detail::service::sees_everything(*role_);
  json_writer json;
  json.number("id", s.id.value())
      .string("role", role_name(s.role))
      .number("leader", s.leader.value())
      .number("term", s.term.value())
      .boolean("running", s.running)
      .number("first", s.first.value())
      .number("last", s.last.value())
      .number("stable", s.stable.value())
      .number("commit", s.commit.value())
      .number("applied", s.applied.value())
      .number("snapshot", s.snapshot.value())
      .boolean("change_under_way", s.change_under_way)
      .number("refused_by", s.refused_by.value())
      .string("version", to_string(now.at))
      .number("keys", now.keys)
      .number("bytes", now.bytes)
      // As text: a number of 64 bits doesn't survive every JSON reader.
      .string("state_hash", std::to_string(sees_hash ? now.state_hash : 0))
      .number("watches", static_cast<std::uint64_t>(watches_.size()))
      .raw("members", members_json(s.members))
      .string("cluster", now.cluster)
      .boolean("read_only", settings_.read_only)
      .number("oldest_revision", store_.oldest_revision());
  leader_in_json(json, s);
  set_version(c->res, now.at);
  send_json(c, json);
}

void http_api::lag(const call& c) {
  allow_parameters(c->req, {"local"});
  if (!store_.member()) return lag_through_client(c);
  const confman::node_status s = store_.status();
  const auto answer_here = [this, c, s](std::string_view detail) {
    json_writer json;
    leader_in_json(json.number("leader", s.leader.value()), s);
    if (!detail.empty()) json.string("detail", detail);
    send_json(c, json);
  };
  const auto leader = settings_.http_peers.find(s.leader.value());
  if (s.leader == s.id) return answer_here("");
  if (!s.leader)
    return answer_here("only the leader knows the replication lag, and this member has no known leader");
  if (flag_parameter(c->req, "local"))
    return answer_here("only the leader knows the replication lag: ask the leader");
  if (leader == settings_.http_peers.end())
    return answer_here(
        "only the leader knows the replication lag, and this member can't ask the leader: add the leader's "
        "address to --http-peers");
  using outcome = const confman::result<std::string>&;
  leader_.ask(leader->second, guarded<outcome>(c, [c, answer_here](outcome json) {
                if (!json) return answer_here(json.error().what);
                c->res.set_content(piece_of(*json), "application/json");
                c->send();
              }));
}

void http_api::metrics(const call& c) const {
  allow_parameters(c->req, {});
  std::string text = confman::to_prometheus(own_member().metrics());
  add_metric(text, "confmand_http_connections", "Open HTTP connections.", server_.connections());
  add_metric(text, "confmand_http_max_connections", "How many HTTP connections may be open.",
             settings_.max_connections);
  add_metric(text, "confmand_http_connections_refused_total",
             "HTTP connections refused because of the connection limit.", server_.refused());
  add_metric(text, "confmand_http_watches", "Open streams of server-sent events.", watches_.size());
  add_metric(text, "confmand_http_body_bytes", "Memory for the bodies of requests in progress.",
             server_.body_bytes());
  add_metric(text, "confmand_http_answer_bytes", "Memory for large responses that clients haven't read yet.",
             answers_.used);
  describe_metric(text, "confmand_http_responses_total", "HTTP responses, by status class.");
  for (const auto& [digit, count] : server_.answers())
    text += "confmand_http_responses_total{status=\"" + std::to_string(digit) + "xx\"} " +
            std::to_string(count) + "\n";
  c->res.set_content(piece_of(std::move(text)), confman::prometheus_content_type);
  c->send();
}

// Caught up means: this node has applied all that the leader had committed when it was asked.
void http_api::readyz(const call& c) {
  allow_parameters(c->req, {});
  if (!leader_known())
    throw not_ready("no leader is known: a majority of the members must run and reach each other");
  // The first of the two answers; probes have less patience than --request-timeout-ms.
  const auto patience = std::make_shared<asio::steady_timer>(io_, std::chrono::seconds(1));
  patience->async_wait(guarded<std::error_code>(c, [this, patience](std::error_code) {
    throw not_ready(store_.status().refused_by
                        ? "the cluster refuses this data directory, because this member's id is registered "
                          "with a different one: this member's log output says what to do"
                        : "this member hasn't caught up with the leader yet");
  }));
  store_.read_barrier(
      confman::linearizable, guarded<std::error_code>(c, [this, c, patience](std::error_code error) {
        patience->cancel();
        if (error) throw not_ready(problem_of(error).detail);
        send_json(c, json_writer().boolean("ready", true).number("leader", store_.status().leader.value()));
      }));
}

// --- what the leader does ---

bool http_api::sent_to_leader(const call& c) const {
  const confman::node_status s = own_member().status();
  if (redirected(c, s)) return true;
  if (s.leader == s.id) return false;
  problem p = problem_of_status(421, "only the leader can do this, and the leader is node " +
                                         std::to_string(s.leader.value()) +
                                         ": send the request there, or set --http-peers to enable redirects");
  p.leader = s.leader.value();
  throw p;
}

void http_api::on_leader(const call& c, std::function<confman::failure()> change,
                         std::function<void()> done) {
  administrators_.require_room();
  require_condition(c->req, find_route(c->req.target).what == resource::members);
  const auto error = std::make_shared<confman::failure>();
  administrators_.run(
      c, [error, change = std::move(change)] { *error = change(); },
      [this, c, error, done = std::move(done)] {
        if (error->code == errc::not_leader && sent_to_leader(c)) return;
        if (*error) throw problem_with_text(*error);
        done();
      });
}

void http_api::change_members(const route& r, const call& c) {
  using action = confman::member_change::action;
  if (sent_to_leader(c)) return;  // A follower may not know a new member yet.
  const confman::configuration now = own_member().members();
  std::vector<confman::member_change> changes;
  if (r.what == resource::members) {
    changes = wanted_changes(c->req, now);
  } else {
    allow_parameters(c->req, {"force"});
    const confman::node_id id(r.id);
    if (!now.contains(id)) throw problem_of(errc::not_a_member, "node " + std::to_string(r.id));
    const action what = r.what == resource::member    ? action::remove
                        : r.what == resource::promote ? action::add_voter
                                                      : action::add_learner;
    changes.push_back({what, {id, {}, {}, 1}});
  }
  const auto change = [this, changes, force = flag_parameter(c->req, "force")] {
    return force ? own_member().change_members(changes, confman::forced)
                 : own_member().change_members(changes);
  };
  on_leader(c, change, [this, c, text = text_of(changes)] {
    send_json(c, json_writer().string("changed", text).raw("members", members_json(own_member().members())));
  });
}

void http_api::transfer(const call& c) {
  if (sent_to_leader(c)) return;  // A follower may not know a new voter yet.
  allow_parameters(c->req, {"to"});
  const std::uint64_t to = number_parameter(c->req, "to").value_or(0);
  if (to != 0 && !own_member().members().is_voter(confman::node_id(to)))
    throw problem_with_text(
        {errc::not_a_member,
         "node " + std::to_string(to) +
             " is not a voter, so it can't become the leader: choose a voter from GET /v1/members"});
  const auto hand_over = [this, to]() -> confman::failure {
    if (to == settings_.map.self) return {};
    if (confman::failure error = own_member().transfer_leadership(to)) return error;
    // This node has stepped down; its status names the new leader a moment later.
    const auto another_leads = [this] {
      const confman::node_status now = own_member().status();
      return now.leader && now.leader != now.id;
    };
    for (int i = 0; i < 100 && !another_leads(); ++i)
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    return {};
  };
  on_leader(c, hand_over, [this, c] {
    send_json(c, json_writer().number("leader", own_member().status().leader.value()));
  });
}

// --- what each node does for itself ---

void http_api::snapshot(const call& c) {
  allow_parameters(c->req, {});
  administrators_.require_room();
  require_condition(c->req, false);
  const auto take = [this, c] {
    const confman::result<confman::version> at = own_member().take_snapshot();
    if (!at) throw problem_with_text(at.error());
    set_json(c->res, json_writer().string("version", to_string(*at)));
  };
  administrators_.run(c, take, [c] { c->send(); });
}

void http_api::backup(const call& c) {
  allow_parameters(c->req, {"name"});
  if (settings_.backup_directory.empty())
    throw own_problem(403, "backups_disabled", "Backups are disabled",
                      "backups are disabled on this member: start it with --backup-dir");
  const std::string name = file_name_parameter(c->req, "name");
  const std::string path = settings_.backup_directory + "/" + name;
  require_condition(c->req, false);
  const auto written = [c, name, path](std::error_code error, confman::version at) {
    std::error_code unknown;
    if (error == errc::bad_option && !std::filesystem::exists(path, unknown))
      throw not_ready("this member has nothing to back up yet: retry when /readyz reports that it is ready");
    if (error == errc::bad_option)
      throw own_problem(409, "backup_exists", "The backup already exists",
                        "the file " + name + " already exists: choose another name");
    if (error) throw problem_of(error);
    c->res.status = 201;
    send_json(c, json_writer().string("name", name).string("version", to_string(at)));
  };
  own_member().async_backup(path, guarded<std::error_code, confman::version>(c, written));
}

}  // namespace confmand
