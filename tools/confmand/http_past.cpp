// The past: a key's history, what differs between two revisions, and going back to one.
#include <utility>

#include "confman/detail/map/system_state.hpp"
#include "http_api.hpp"

namespace confmand {

namespace {

using confman::errc;

constexpr std::size_t default_history = 100, default_differences = 1000;

template <class T>
T required(confman::result<T> found) {
  if (!found) throw problem_with_text(found.error());
  return *std::move(found);
}

std::uint64_t revision_parameter(const request& req, const char* name) {
  if (const auto revision = number_parameter(req, name)) return *revision;
  throw bad_request(std::string(name) + "= is missing: specify a revision");
}

json_writer& sized_value(json_writer& json, std::string_view value, bool keys_only) {
  if (!keys_only && value.size() <= largest_value_in_json) json.bytes("value", value);
  return json.number("value_bytes", static_cast<std::uint64_t>(value.size()));
}

// ?key= or ?prefix=
struct selection {
  std::string path;
  bool one_key = false;
};

selection wanted_keys(const request& req, std::string (*read_prefix)(const request&)) {
  const std::optional<std::string> key = parameter(req, "key");
  if (!key) return {read_prefix(req), false};
  if (parameter(req, "prefix")) throw bad_request("key= and prefix= can't be combined: choose one");
  check_key(*key);
  return {*key, true};
}

std::vector<confman::difference> differences(store& in, const selection& which, std::uint64_t from,
                                             std::uint64_t to) {
  std::vector<confman::difference> all = required(in.diff(from, to, which.path));
  if (which.one_key) std::erase_if(all, [&](const confman::difference& d) { return d.key() != which.path; });
  return all;
}

std::string json_of(const confman::difference& d, bool keys_only, bool is_secret) {
  json_writer json;
  origin_in_json(json.bytes("key", d.key()), d);
  if (is_secret) json.boolean("secret", true);
  for (const auto& [name, entry] : {std::pair("before", &d.before), std::pair("after", &d.after)}) {
    if (!*entry) continue;
    json_writer side;
    side.number("revision", entry->modify_revision());
    json.raw(name, sized_value(side, entry->value(), keys_only || is_secret).finish());
  }
  return json.finish();
}

struct way_back {
  selection which;
  std::uint64_t to = 0;
  std::optional<std::uint64_t> seen;  // of the map
  condition expected;                 // of the one key
  note noted;
};

way_back wanted_way_back(const request& req, const std::optional<note>& noted) {
  allow_parameters(req,
                   {"key", "prefix", "to", "seen", "actor", "comment", "force", "dry_run", "skip_trial"});
  if (!parameter(req, "key") && parameter(req, "prefix").value_or("").empty())
    throw bad_request("specify what to roll back: key=KEY, or prefix=DIRECTORY/ (prefix=/ for all keys)");
  if (!noted) throw bad_request("actor= is missing: the history must record who rolled back");
  const condition wanted = wanted_condition(req);
  way_back way{wanted_keys(req, directory_parameter), revision_parameter(req, "to"),
               number_parameter(req, "seen"), wanted, *noted};
  const bool names_revisions = (wanted.match && !wanted.match->any) || wanted.only_revision();
  if ((!wanted.empty() && !way.which.one_key) || (!way.seen && !names_revisions))
    throw bad_request(
        "specify the revision that you last read, so that no newer change is undone: add seen=REVISION with "
        "the map's revision, or, for a single key, send If-Match: \"REVISION\" or If-None-Match: *");
  return way;
}

problem changed_meanwhile(std::string_view key) {
  return problem_with_text(
      {errc::compare_failed,
       std::string(key) +
           " has changed since you read it; nothing was rolled back: read it again and retry"});
}

// Not by revert(), which takes a key that ends in '/' for a directory.
confman::transaction revert_key(store& in, const way_back& way) {
  const std::string& key = way.which.path;
  const confman::map_entry was = in.get_at(key, way.to).entry.value_or(confman::map_entry());
  const auto is = in.get(key).entry;
  const std::uint64_t revision = is ? is->modify_revision() : 0;
  if (!way.expected.allows(revision)) {
    problem p = changed_meanwhile(key);
    p.current_revision = revision;
    throw p;
  }
  confman::transaction t;
  if (was && !(is && is->value() == was.value())) t.expect(key, revision).put(key, was.value());
  if (!was && is) t.expect(key, revision).erase(key);
  return t;
}

// An expectation and a change for each key.
confman::transaction plan(store& in, const way_back& way) {
  confman::transaction t =
      way.which.one_key ? revert_key(in, way) : required(in.revert(way.which.path, way.to));
  // Afterwards, so that no change slips in between: the transaction expects the keys as they were above.
  if (way.seen)
    for (const confman::difference& d : differences(in, way.which, *way.seen, in.at().index.value()))
      if ((d.after ? d.after : d.before).owner() == 0)  // keys that go with a process are never touched
        throw changed_meanwhile(d.key());
  t.note(way.noted.actor, way.noted.comment);
  return t;
}

void send_rolled_back(const call& c, std::uint64_t keys, confman::version at) {
  set_version(c->res, at);
  json_writer json;
  send_json(
      c, json.number("changed", keys).number("revision", at.index.value()).string("version", to_string(at)));
}

}  // namespace

void http_api::history(const route& r, const call& c) {
  allow_parameters(c->req, {"limit", "before", "keys_only", "truncate"});
  check_key(r.key);
  require_ready();
  answer_by_worker(c, [this, c, key = r.key] {
    const std::size_t limit = limit_parameter(c->req, default_history);
    const bool keys_only = flag_parameter(c->req, "keys_only");
    const std::optional<std::uint64_t> before = number_parameter(c->req, "before");
    const std::optional<std::uint64_t> truncate = number_parameter(c->req, "truncate");
    const found_value now = store_.get(key);
    const confman::version at = now.at;
    std::vector<confman::change> all = required(store_.history(key));
    std::erase_if(all, [&](const confman::change& one) {
      return one.revision() > at.index.value() || (before && one.revision() >= *before);
    });
    json_writer changes('[');
    std::uint64_t last = 0;
    for (std::size_t count = 0; !all.empty() && count < limit && changes.size() <= page_bytes; ++count) {
      const confman::change& one = all.back();
      const bool put = one.kind == confman::change_kind::put;
      last = one.revision();
      json_writer json;
      origin_in_json(json.number("revision", last).string("kind", put ? "put" : "erase"), one);
      if (put && !confman::detail::value_is_kept(one))
        json.boolean("value_kept", false);
      else if (put && truncate && !keys_only)
        truncated_in_json(json, one.entry.value(), std::min<std::uint64_t>(*truncate, largest_value_in_json));
      else if (put)
        sized_value(json, one.entry.value(), keys_only);
      changes.raw({}, json.finish());
      all.pop_back();
    }
    json_writer json;
    json.bytes("key", key)
        .string("version", to_string(at))
        .number("oldest_revision", store_.oldest_revision());
    json.boolean("secret", store_.is_declared_secret(key))
        .boolean("exists", now.entry.has_value())
        .boolean("more", !all.empty());
    if (!all.empty()) json.number("next_before", last);
    set_version(c->res, at);
    set_json(c->res, json.raw("changes", changes.finish()));
  });
}

void http_api::diff(const call& c) {
  allow_parameters(c->req, {"from", "to", "prefix", "key", "limit", "start_after", "keys_only"});
  require_ready();
  answer_by_worker(c, [this, c] {
    const std::size_t limit = limit_parameter(c->req, default_differences);
    const bool keys_only = flag_parameter(c->req, "keys_only");
    const std::string start_after = parameter(c->req, "start_after").value_or("");
    const std::uint64_t from = revision_parameter(c->req, "from");
    const std::uint64_t to = number_parameter(c->req, "to").value_or(store_.at().index.value());
    const auto catalogs = store_.catalogs();
    json_writer entries('[');
    std::uint64_t count = 0;
    bool more = false;
    std::string last;
    for (const confman::difference& d :
         differences(store_, wanted_keys(c->req, prefix_parameter), from, to)) {
      if (d.key() <= start_after) continue;
      more = count == limit || entries.size() > page_bytes;
      if (more) break;
      entries.raw({}, json_of(d, keys_only, catalogs->is_strict_secret(d.key())));
      last = d.key();
      ++count;
    }
    json_writer json;
    json.number("from", from).number("to", to).number("count", count).boolean("more", more);
    if (more) json.bytes("next_start_after", last);
    set_json(c->res, json.raw("differences", entries.finish()));
  });
}

void http_api::rollback(const call& c) {
  const auto make = [this, way = wanted_way_back(c->req, note_of(c->req))] { return plan(store_, way); };
  check_wishes wishes = wanted_checks(c->req);
  wishes.now = true;
  validate(c, wishes, make, [this, c, wishes](const shared_transaction& t, const catalog::verdict& found) {
    if (wishes.dry_run) return send_dry_run(c, found);
    if (t->size() == 0) return send_rolled_back(c, 0, store_.at());
    const auto committed = [c, keys = t->size() / 2](std::error_code error,
                                                     const confman::commit_result& done) {
      if (error == errc::compare_failed) throw changed_meanwhile(done.failed_key);
      if (error) throw problem_with_text({error, done.what});
      send_rolled_back(c, keys, done.at);
    };
    const auto commit = [this, c, t, wishes, committed] {
      store_.commit(*t, skipped_by(wishes), guarded<std::error_code, confman::commit_result>(c, committed));
    };
    workers_.run(c, commit, [] {});
  });
}

}  // namespace confmand
