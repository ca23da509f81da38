// Reading keys: values, lists, the tree, watches.
#include <utility>

#include "http_api.hpp"

namespace confmand {

namespace {

constexpr std::size_t default_page = 1000;
constexpr std::size_t small_value = 16 << 10;  // those are bounded by the number of connections
constexpr std::size_t replaced_values_at_once = 4;

// One page of keys.
class key_page {
 public:
  explicit key_page(std::size_t limit) : limit_(limit) {}

  // False: the page is full, and another follows.
  [[nodiscard]] bool has_room() {
    more_ = count_ == limit_ || entries_.size() > page_bytes;
    return !more_;
  }
  void add(std::string_view key, json_writer& entry) {
    entries_.raw({}, entry.finish());
    last_ = key;
    ++count_;
  }
  void finish(response& res, confman::version at) {
    json_writer json;
    json.string("version", to_string(at)).number("count", count_).boolean("more", more_);
    if (more_) json.bytes("next_start_after", last_);
    set_version(res, at);
    set_json(res, json.raw("entries", entries_.finish()));
  }

 private:
  const std::uint64_t limit_;
  json_writer entries_{'['};
  std::uint64_t count_ = 0;
  bool more_ = false;
  std::string last_;
};

}  // namespace

// --- one key ---

void http_api::get_key(const route& r, const call& c) {
  allow_parameters(c->req, {"consistency", "at_least", "revision"});
  check_key(r.key);
  const freshness wanted = wanted_freshness(c->req);
  const std::optional<std::uint64_t> revision = number_parameter(c->req, "revision");
  when_fresh(c, wanted, [this, c, key = r.key, wanted, revision] {
    const auto entry = std::make_shared<std::optional<confman::map_entry>>();
    if (revision) {
      workers_.require_room();
      const auto look_back = [this, c, key, entry, at = *revision] {
        const found_value then = store_.get_at(key, at);
        *entry = then.entry;
        set_version(c->res, then.at);
      };
      return workers_.run(c, look_back, [this, c, key, entry] { send_value(c, key, *entry); });
    }
    // A node that has just started may not have what the cluster has, and its reader would fall back to a
    // default. An old value is another matter: local reads may lag behind.
    const bool was_ready = store_.ready();
    const found_value now = store_.get(key);
    if (!wanted.linearizable && !was_ready && !now.entry) require_ready();
    set_version(c->res, now.at);
    send_value(c, key, now.entry);
  });
}

void http_api::send_value(const call& c, const std::string& key,
                          const std::optional<confman::map_entry>& entry) {
  if (!entry) throw own_problem(404, "key_not_found", "There is no such key", "there is no key " + key);
  c->res.headers["ETag"] = etag_of(entry->modify_revision());
  if (std::optional<problem> refusal = apply_condition(c->req, c->res)) throw *std::move(refusal);
  if (c->res.status != 304) c->res.set_content(lend(*entry), "application/octet-stream");
  c->res.headers["Confman-Create-Revision"] = std::to_string(entry->create_revision());
  c->res.headers["Confman-Key-Version"] = std::to_string(entry->key_version());
  c->res.headers["Confman-Written-At"] = to_string(entry->at());
  c->res.headers["Confman-Author"] = std::to_string(entry->author().value());
  c->send();
}

// A value that is being sent costs no memory, until its key is written: then slow clients alone keep it.
piece http_api::lend(const confman::map_entry& entry) {
  if (entry.value().size() <= small_value)
    return {entry.value(), std::make_shared<confman::map_entry>(entry)};
  std::erase_if(lent_, [](const auto& item) { return item.second.expired(); });
  if (const auto found = lent_.find(&*entry); found != lent_.end())
    return {entry.value(), found->second.lock()};
  std::size_t replaced = 0;
  confman::config_map* const map = store_.member();
  for (const auto& [record, owner] : lent_) {
    const auto current = map ? map->get(record->key()) : std::nullopt;
    if (!current || &**current != record) replaced += record->value().size();
  }
  if (replaced >= replaced_values_at_once * std::max(settings_.map.max_value_bytes, page_bytes))
    throw problem_with_text({confman::errc::busy,
                             "this large value can't be sent now, because slow clients are still downloading "
                             "old values that hold too much memory: retry later"});
  const auto owner = std::make_shared<const confman::map_entry>(entry);
  lent_[&*entry] = owner;
  return {entry.value(), owner};
}

// --- many keys ---

void http_api::list_keys(const call& c) {
  allow_parameters(c->req,
                   {"prefix", "contains", "limit", "start_after", "keys_only", "consistency", "at_least"});
  const auto fill = [this, c, prefix = prefix_parameter(c->req),
                     limit = limit_parameter(c->req, default_page),
                     keys_only = flag_parameter(c->req, "keys_only")] {
    const std::string part = lower_case(parameter(c->req, "contains").value_or(""));
    const auto catalogs = store_.catalogs();
    key_page page(limit);
    const key_range range{prefix, parameter(c->req, "start_after").value_or(""), keys_only};
    const confman::version at = store_.scan(range, [&](std::string_view, const confman::record* found, auto) {
      const confman::record& r = *found;
      if (!part.empty() && lower_case(r.key()).find(part) == std::string::npos) return true;
      if (!page.has_room()) return false;
      json_writer entry;
      entry.bytes("key", r.key());
      if (!keys_only)
        catalogs->is_strict_secret(r.key()) ? entry.boolean("secret", true) : value_in_json(entry, r.value());
      entry.number("revision", r.modify_revision())
          .number("create_revision", r.create_revision())
          .number("key_version", r.key_version())
          .string("version", to_string(r.at()));
      page.add(r.key(), entry);
      return true;
    });
    page.finish(c->res, at);
  };
  const freshness wanted = wanted_freshness(c->req);
  when_fresh(c, wanted, [this, c, fill, wanted] {
    if (!wanted.linearizable) require_ready();
    answer_by_worker(c, fill);
  });
}

void http_api::list_tree(const call& c) {
  allow_parameters(c->req, {"prefix", "limit", "start_after", "consistency", "at_least"});
  const auto fill = [this, c, prefix = directory_parameter(c->req),
                     limit = limit_parameter(c->req, default_page)] {
    key_page page(limit);
    const auto add = [&page](std::string_view key, const confman::record* found, std::uint64_t bytes) {
      if (!page.has_room()) return false;
      json_writer entry;
      entry.bytes("key", key).boolean("directory", found == nullptr);
      if (found)
        origin_in_json(entry.number("revision", found->modify_revision()).number("value_bytes", bytes),
                       *found);
      page.add(key, entry);
      return true;
    };
    page.finish(c->res,
                store_.scan({prefix, parameter(c->req, "start_after").value_or(""), true, true}, add));
  };
  const freshness wanted = wanted_freshness(c->req);
  when_fresh(c, wanted, [this, c, fill, wanted] {
    if (!wanted.linearizable) require_ready();
    answer_by_worker(c, fill);
  });
}

// --- watches ---

void http_api::watch(const call& c) {
  allow_parameters(c->req, {"prefix", "after", "timeline", "keys_only"});
  // A browser that reconnects says where it was, beside the `after` of its first request.
  const auto asked = number_parameter(c->req, "after"), seen = last_event_id(c->req);
  const std::uint64_t now = store_.at().index.value();
  const watch_streams::wish wanted{prefix_parameter(c->req), seen.value_or(asked.value_or(now)),
                                   flag_parameter(c->req, "keys_only"), seen.has_value(),
                                   timeline_parameter(c->req)};
  c->res.headers["Cache-Control"] = "no-store";
  if (c->req.method == "HEAD") {
    c->res.headers["Content-Type"] = "text/event-stream";
    c->res.has_length = false;
    return c->send();
  }
  if (seen.value_or(0) <= now) return open_watch(c, wanted);
  // Either this member is behind, or the cluster has never had that revision, as after a restore.
  store_.read_barrier(confman::linearizable,
                      guarded<std::error_code>(c, [this, c, wanted](std::error_code unknown) {
                        if (unknown || wanted.after <= store_.at().index.value())
                          return open_watch(c, wanted);
                        c->res.status = 204;
                        c->send();
                      }));
}

void http_api::open_watch(const call& c, const watch_streams::wish& wanted) {
  if (stopping_) throw problem_of(confman::errc::stopped);
  if (watches_.size() >= settings_.max_watches) {
    problem full = own_problem(503, "too_many_watches", "Too many watches",
                               "this process serves at most " + std::to_string(settings_.max_watches) +
                                   " watches (--max-watches): try another member, or retry later");
    full.retry_after_seconds = 5;
    throw full;
  }
  if (std::optional<problem> refusal = apply_condition(c->req, c->res)) throw *std::move(refusal);
  if (c->res.status == 304) return c->send();
  watches_.open(c, wanted);
}

}  // namespace confmand
