// Which handler gets a request, and what all handlers share.
#include "http_api.hpp"

#include <algorithm>
#include <thread>

#include "page_files.hpp"

namespace confmand {

namespace {

constexpr std::size_t small_answer = 16 << 10;  // those are bounded by the number of connections
constexpr std::size_t answer_bytes_at_once = 256 << 20;
constexpr std::size_t max_waiting_for_workers = 1024;
constexpr std::size_t administrator_threads = 3, max_waiting_for_administrators = 16;

constexpr char policy_header[] = "Content-Security-Policy";
constexpr char policy_of_page[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
// Values are anybody's bytes: a browser must neither render nor run them.
constexpr char policy_of_data[] = "default-src 'none'; sandbox; frame-ancestors 'none'";

struct methods_of {
  resource what;
  const char* methods;
};

constexpr methods_of methods_there_are[] = {
    {resource::key, "GET, HEAD, PUT, DELETE, OPTIONS"},
    {resource::members, "GET, HEAD, POST, OPTIONS"},
    {resource::member, "DELETE, OPTIONS"},
    {resource::promote, "POST, OPTIONS"},
    {resource::demote, "POST, OPTIONS"},
    {resource::leader, "POST, OPTIONS"},
    {resource::snapshot, "POST, OPTIONS"},
    {resource::backup, "POST, OPTIONS"},
    {resource::rollback, "POST, OPTIONS"},
    {resource::rollouts, "GET, HEAD, POST, OPTIONS"},
    {resource::abort_rollout, "POST, OPTIONS"},
    {resource::promote_rollout, "POST, OPTIONS"},
    {resource::continue_rollout, "POST, OPTIONS"},
    {resource::sessions, "POST, OPTIONS"},
    {resource::session, "POST, DELETE, OPTIONS"},
};

const char* methods_for(resource what) {
  for (const methods_of& m : methods_there_are)
    if (m.what == what) return m.methods;
  return "GET, HEAD, OPTIONS";
}

bool contains_word(std::string_view list, std::string_view word) {
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(", "));
    if (item == word) return true;
    list.remove_prefix(std::min(list.size(), item.size() + 2));
  }
  return false;
}

const page_file* find_page_file(std::string_view path) {
  if (path == "/") path = "/index.html";
  for (const page_file& file : page_files())
    if (path.starts_with('/') && path.substr(1) == file.name) return &file;
  return nullptr;
}

void send_page_file(const call& c, const page_file& file) {
  const std::string type = file.name.ends_with(".html")  ? "text/html"
                           : file.name.ends_with(".css") ? "text/css"
                                                         : "text/javascript";
  c->res.set_content({file.bytes, nullptr}, type + "; charset=utf-8");
  c->res.headers[policy_header] = policy_of_page;
  c->res.headers["Cache-Control"] = "no-cache";  // an upgrade brings another page
  c->send();
}

}  // namespace

void set_json(response& res, json_writer& json) {
  res.set_content(piece_of(json.finish() + "\n"), "application/json");
}

void set_version(response& res, confman::version at) {
  res.headers[version_header] = to_string(at);
}

void send_json(const call& c, json_writer& json) {
  set_json(c->res, json);
  c->send();
}

http_api::http_api(asio::io_context& io, store& in, const settings& s)
    : io_(io),
      store_(in),
      settings_(s),
      answers_{answer_bytes_at_once},
      checks_(in),
      leader_(io),
      watches_(io, in),
      server_(io, {s.max_connections, s.map.max_value_bytes, s.idle_timeout, s.pause_timeout}, *this),
      workers_(io, std::min<std::size_t>(s.http_threads, std::max(2u, std::thread::hardware_concurrency())),
               max_waiting_for_workers),
      administrators_(io, administrator_threads, max_waiting_for_administrators) {
  if (const confman::config_map* const map = in.member()) repeated_.emplace(*map);
  if (!s.http_role.empty()) role_ = {s.http_role, {}, &s.map.clients.roles.at(s.http_role)};
}

void http_api::stop(std::function<void()> drained) {
  stopping_ = true;
  server_.stop(std::move(drained));
  watches_.close_all();
}

bool http_api::is_probe(const request& req) const {
  return req.reads() && (req.path() == "/healthz" || req.path() == "/readyz" || req.path() == "/metrics");
}

void http_api::complete(response& res) const {
  if (!res.headers.contains(version_header)) set_version(res, store_.at());
  if (const confman::timeline_id id = store_.timeline())
    res.headers["X-Confman-Timeline"] = timeline_text(id);
  res.headers.emplace(policy_header, policy_of_data);
  res.headers.emplace("X-Content-Type-Options", "nosniff");
}

void http_api::handle(const call& c) {
  const request& req = c->req;
  check_local_name(req);
  check_name(req, settings_.http_names);
  const route r = find_route(req.target);
  const page_file* const file = r.what == resource::none ? find_page_file(req.path()) : nullptr;
  if (r.what == resource::none && !file)
    throw problem_of_status(404,
                            "unknown path; see /, /v1/kv, /v1/tree, /v1/watch, /v1/history, /v1/diff, "
                            "/v1/rollback, /v1/settings, /v1/fleet, /v1/rollouts, /v1/status, "
                            "/v1/lag, /v1/members, /v1/leader, /v1/snapshot, "
                            "/v1/backup, /v1/sessions, /healthz, /readyz, /metrics");
  const std::string methods = methods_for(r.what);
  if (req.method == "OPTIONS" || !contains_word(methods, req.method)) {
    c->res.headers["Allow"] = methods;
    if (req.method != "OPTIONS")
      throw problem_of_status(405, req.method + " is not allowed here; allowed methods: " + methods);
    c->res.status = 204;
    return c->send();
  }
  if (file) return send_page_file(c, *file);
  check_token(req);
  if (!req.reads() && settings_.read_only)
    throw own_problem(
        403, "read_only", "This server is read-only",
        "this member was started with --read-only: use another member, or use the command line");
  if (!req.reads()) check_origin(req);
  check_role(r, req);
  store_.refresh(guarded<const confman::failure&>(c, [this, r, c](const confman::failure& unreached) {
    if (unreached) throw problem_with_text(unreached);
    dispatch(r, c);
  }));
}

void http_api::dispatch(const route& r, const call& c) {
  switch (r.what) {
    case resource::key:
      return c->req.reads() ? get_key(r, c) : write(r, c);
    case resource::keys:
      return list_keys(c);
    case resource::tree:
      return list_tree(c);
    case resource::watch:
      return watch(c);
    case resource::history:
      return history(r, c);
    case resource::diff:
      return diff(c);
    case resource::rollback:
      return rollback(c);
    case resource::settings:
      return list_settings(c);
    case resource::fleet:
      return summarize_fleet(c);
    case resource::rollouts:
      return c->req.reads() ? list_rollouts(c) : start_rollout(c);
    case resource::rollout:
    case resource::abort_rollout:
    case resource::promote_rollout:
    case resource::continue_rollout:
      return use_rollout(r, c);
    case resource::status:
      return status(c);
    case resource::lag:
      return lag(c);
    case resource::members:
      return c->req.reads() ? members(c) : change_members(r, c);
    case resource::member:
    case resource::promote:
    case resource::demote:
      return change_members(r, c);
    case resource::leader:
      return transfer(c);
    case resource::snapshot:
      return snapshot(c);
    case resource::backup:
      return backup(c);
    case resource::sessions:
      return open_session(c);
    case resource::session:
      return use_session(r, c);
    case resource::metrics:
      return metrics(c);
    case resource::healthz:
      allow_parameters(c->req, {});
      return send_json(c, json_writer().boolean("alive", true));
    case resource::readyz:
      return readyz(c);
    case resource::none:
      return;
  }
}

// --- what handlers share ---

void http_api::when_fresh(const call& c, const freshness& wanted, std::function<void()> next) {
  if (!wanted.linearizable && !wanted.at_least) return next();
  store_.read_barrier(
      wanted.linearizable ? confman::linearizable : confman::at_least(*wanted.at_least),
      guarded<std::error_code>(c, [this, c, wanted, next = std::move(next)](std::error_code error) {
        check_read_barrier(c, wanted.linearizable, error);
        when_fresh(c, {false, wanted.linearizable ? wanted.at_least : std::nullopt}, next);
      }));
}

void http_api::check_read_barrier(const call& c, bool linearizable, std::error_code error) const {
  if (error == confman::errc::timed_out && linearizable && !leader_known()) error = confman::errc::no_leader;
  // A write has not been sent yet, and 504 would leave its outcome open.
  if (error == confman::errc::timed_out && c->req.method != "GET" && c->req.method != "HEAD")
    throw not_ready(
        "this member could not catch up with the leader in time, so nothing was changed: retry, or use "
        "another member");
  if (error) throw problem_of(error);
}

void http_api::require_ready() const {
  if (!store_.ready())
    throw not_ready(
        "this member hasn't caught up with the cluster since it started: retry, or use another member");
}

void http_api::validate(const call& c, const check_wishes& wishes, std::function<confman::transaction()> make,
                        std::function<void(const shared_transaction&, const catalog::verdict&)> next) {
  struct checked {
    confman::transaction t;
    catalog::verdict found;
  };
  const auto made = std::make_shared<checked>();
  const auto check = [this, made, wishes, make = std::move(make)] {
    made->t = make();
    if (made->t.size() != 0) made->found = checks_.check(made->t, wishes);
  };
  const auto passed = [made, next = std::move(next)](const catalog::verdict& found) {
    next(shared_transaction(made, &made->t), found);
  };
  const auto try_out = [this, c, made, wishes, passed] {
    if (!made->found.needs_trial || wishes.skip_trial) return passed(made->found);
    checks_.trial(c, made->t, made->found, passed);
  };
  // A member that lags may lack catalogs, and a rollback would find nothing to undo or miss new keys.
  when_fresh(c, {true, std::nullopt}, [this, c, check, try_out] {
    workers_.require_room();
    workers_.run(c, check, try_out);
  });
}

void http_api::answer_by_worker(const call& c, std::function<void()> fill) {
  workers_.require_room();
  workers_.run(c, std::move(fill), [this, c] {
    piece& body = c->res.body;
    if (body.bytes.size() > small_answer) {
      const auto counted = std::make_shared<std::pair<share, piece>>(share(), body);
      if (!counted->first.resize(answers_, body.bytes.size()))
        throw problem_with_text(
            {confman::errc::busy,
             "too many large responses are waiting for clients to read them: retry later"});
      body.owner = counted;
    }
    c->send();
  });
}

bool http_api::redirected(const call& c, const confman::node_status& s) const {
  if (!s.leader) throw problem_of(confman::errc::no_leader);
  const auto leader = settings_.http_peers.find(s.leader.value());
  if (s.leader == s.id || leader == settings_.http_peers.end()) return false;
  c->res.status = 307;
  c->res.headers["Location"] = "http://" + leader->second + c->req.target;
  c->send();
  return true;
}

}  // namespace confmand
