// These handlers serve the paged requests: lists, histories, diffs, leases and backups.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/service/list_items.hpp"
#include "confman/detail/service/requests.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail::service {

struct page {
  protocol::answer_body body;
  bool last = true;
};
// Gives the next page, whose items have at most so many bytes unless there is only one. A pager that needs
// another turn gives protocol::nothing. Only the first page may be use_bulk: a client could not continue in
// the middle, because the member may have forgotten the revision by then.
using pager = std::function<result<page>(std::size_t bytes)>;

// Reads nothing until the connection has room for the first page. From the second page on it counts against
// options.clients.max_listings, since its pager keeps a state of the map.
class listing final : public task {
 public:
  using opener = std::function<result<pager>()>;

  listing(const request_context& o, opener open) : task(o.client, o.id), open_(std::move(open)) {}

  // Returns the function that lets it begin, or ends it with an error.
  [[nodiscard]] static std::function<void(const failure&)> prepare(const request_context& o, opener open) {
    const auto made = std::make_shared<listing>(o, std::move(open));
    o.client.add(made);
    return [weak = std::weak_ptr(made)](const failure& error) {
      const std::shared_ptr<listing> self = weak.lock();
      if (!self) return;
      if (error) return self->fail(error);
      self->may_begin_ = true;
      self->client_.schedule(*self);
    };
  }

  void resume() override {
    if (!may_begin_ || allowed_ == 0) return;
    if (!pages_) {
      result<pager> opened = open_();
      if (!opened) return fail(opened.error());
      pages_ = *std::move(opened);
    }
    result<page> next = pages_(client_.page_bytes());
    if (!next) return fail(next.error());
    if (!next->last && place_.amount() == 0) {
      if (failure full = client_.lacks(resource::listings)) return fail(std::move(full));
      place_.set(1);
    }
    if (!std::holds_alternative<protocol::nothing>(next->body)) answer(std::move(next->body), next->last);
    if (!next->last && allowed_ != 0) client_.schedule(*this);
  }

  void look(loop_time now) override {
    if (allowed_ == 0 && now - answered_at_ > client_.home.settings.clients.stall_timeout)
      fail(page_not_requested(client_.home));
  }

 private:
  opener open_;
  pager pages_;
  quota_guard place_ = client_.take(resource::listings, 0);
  bool may_begin_ = false;
};

// --- lists

// A pager examines at most this many keys in one turn, beyond those that it sends.
inline constexpr std::size_t keys_per_turn = 16384;

class list_pager {
 public:
  list_pager(map_snapshot state, protocol::list asked, bool redirects)
      : state_(std::move(state)), asked_(std::move(asked)), redirects_(redirects && !asked_.keys_only) {
    if (asked_.prefix.empty()) asked_.prefix = "/";
    left_ = asked_.limit == 0 ? ~std::uint64_t{0} : asked_.limit;
    after_ = key_past(asked_, asked_.start_after);
  }

  result<page> operator()(std::size_t bytes) {
    protocol::list_page made;
    made.at = state_.at();
    std::size_t size = 0;
    const bool full = walk(after_, [&](const record& r, std::string_view directory) {
      const std::size_t one = item_bytes(asked_, r, directory);
      if (left_ == 0 || (size != 0 && size + one > bytes)) return false;
      --left_;
      size += one;
      add_item(made, asked_, r, directory);
      return true;
    });
    made.truncated = full && left_ == 0;
    const bool last = !full || made.truncated;
    if (std::exchange(redirects_, false) && (size > ordinary_page_bytes || (!last && rest_is_bulk())))
      return page{protocol::use_bulk{}};
    return page{std::move(made), last};
  }

 private:
  // Calls visit(record, directory) for the items behind `after`, and moves `after` past each that it accepts.
  // Returns whether it has refused one.
  template <class Visit>
  bool walk(std::string& after, Visit visit) const {
    bool refused = false;
    // A directory ends the iteration, and the next one begins behind it.
    for (bool again = true; std::exchange(again, false);) {
      const std::string from = after;
      state_.for_each_prefix(asked_.prefix, from, [&](const record& r) {
        const std::string_view directory = listed_directory(asked_, r.key());
        refused = !visit(r, directory);
        if (refused) return false;
        again = !directory.empty();
        again ? after = last_key_in(directory) : after = r.key();
        return !again;
      });
    }
    return refused;
  }
  // Returns whether a later page has a large value, or there are too many items to find out.
  [[nodiscard]] bool rest_is_bulk() const {
    std::string after = after_;
    std::uint64_t seen = 0;
    bool bulk = false;
    walk(after, [&](const record& r, std::string_view directory) {
      if (seen == left_) return false;
      bulk = ++seen > keys_per_turn || item_bytes(asked_, r, directory) > ordinary_page_bytes;
      return !bulk;
    });
    return bulk;
  }

  map_snapshot state_;
  protocol::list asked_;
  bool redirects_;
  std::string after_;
  std::uint64_t left_;
};

CONFMAN_DECL void handle(const request_context& o, protocol::list&& r) {
  if (r.partitioned) return handle_partitioned(o, std::move(r));
  const protocol::freshness fresh = r.fresh;
  const map_reader& state = o.client.home.map().state();
  o.when_fresh(
      fresh, listing::prepare(
                 o, [&state, redirects = o.client.redirects(), asked = std::move(r)]() -> result<pager> {
                   result<map_snapshot> then = asked.revision ? state.at(*asked.revision) : state.snapshot();
                   if (!then) return then.error();
                   return pager(list_pager(*std::move(then), asked, redirects));
                 }));
}

// --- the past

[[nodiscard]] inline std::size_t wire_bytes(const change& c) noexcept {
  return 17 + wire_bytes(c.entry) + wire_bytes(c.erasure);
}
[[nodiscard]] inline std::size_t wire_bytes(const difference& d) noexcept {
  return wire_bytes(d.before) + wire_bytes(d.after) + wire_bytes(d.erasure);
}

// Each page is `blank` with some of the items in it.
template <class Page, class Item>
[[nodiscard]] result<pager> in_pages(result<std::vector<Item>> all, Page blank,
                                     std::vector<Item> Page::*field, bool redirects) {
  if (!all) return all.error();
  const auto is_large = [](const Item& item) { return wire_bytes(item) > ordinary_page_bytes; };
  if (redirects && std::any_of(all->begin(), all->end(), is_large))
    return pager([](std::size_t) -> result<page> { return page{protocol::use_bulk{}}; });
  return pager([items = *std::move(all), blank = std::move(blank), field,
                next = std::size_t{0}](std::size_t bytes) mutable -> result<page> {
    Page made = blank;
    for (std::size_t size = 0; next < items.size(); ++next) {
      size += wire_bytes(items[next]);
      if (size > bytes && !(made.*field).empty()) break;
      (made.*field).push_back(std::move(items[next]));
    }
    return page{std::move(made), next == items.size()};
  });
}

CONFMAN_DECL void handle(const request_context& o, protocol::history&& r) {
  served_map& map = o.client.home.map();
  o.when_fresh(r.fresh, listing::prepare(o, [&map, redirects = o.client.redirects(), key = std::move(r.key)] {
                 const version at = map.state().read().at();
                 const protocol::history_page blank{{}, map.state().oldest_revision(), at};
                 return in_pages(map.history(key), blank, &protocol::history_page::changes, redirects);
               }));
}

CONFMAN_DECL void handle(const request_context& o, protocol::diff&& r) {
  served_map& map = o.client.home.map();
  o.when_fresh(r.fresh, listing::prepare(o, [&map, redirects = o.client.redirects(), from = r.from, to = r.to,
                                             prefix = std::move(r.prefix)] {
                 const protocol::diff_page blank{{}, to.value_or(map.state().revision())};
                 return in_pages(map.diff(from, blank.to, prefix), blank, &protocol::diff_page::differences,
                                 redirects);
               }));
}

CONFMAN_DECL void handle(const request_context& o, protocol::revert&& r) {
  const server& home = o.client.home;
  const auto only_page = [&home, what = std::move(r.what), to = r.to,
                          start_after = std::move(r.start_after)](std::size_t) -> result<page> {
    // Its values are copies, which must not wait for room.
    if (home.full(resource::answer_bytes))
      return bound_of(home.settings, resource::answer_bytes).refusal(false);
    const map_reader& state = home.map().state();
    const failure gone = start_after && to != 0 && !validate_key(what) ? state.at(to).error() : failure();
    const result<transaction> t = gone.code == errc::compacted
                                      ? revert_beyond_memory(state, what, to, gone, *start_after)
                                      : home.map().revert(what, to);
    if (!t) return t.error();
    return page{protocol::revert_answer{t->encoded()}};
  };
  o.when_fresh(r.fresh, listing::prepare(o, [only_page] { return result<pager>(only_page); }));
}

// --- leases

// Gives one page, but may need several turns to find its keys among the others.
class lease_pager {
 public:
  lease_pager(served_map& map, const protocol::list_leases& asked)
      : map_(map),
        state_(map.state().snapshot()),
        prefix_(asked.prefix.empty() ? "/" : asked.prefix),
        after_(asked.start_after.substr(0, max_key_bytes)) {
    made_.at = state_.at();
  }

  result<page> operator()(std::size_t bytes) {
    std::size_t seen = 0;
    failure error;
    state_.for_each_prefix(prefix_, std::string(after_), [&](const record& r) {
      if (r.owner() != 0) error = add(r, bytes);
      if (++seen == keys_per_turn) after_ = r.key();
      return !error && !made_.truncated && seen != keys_per_turn;
    });
    if (error) return error;
    if (seen == keys_per_turn && !made_.truncated) return page{protocol::nothing{}, false};
    return page{std::move(made_)};
  }

 private:
  // A key is left out if its lease has ended since the snapshot.
  [[nodiscard]] failure add(const record& r, std::size_t bytes) {
    const result<lease_row> row = map_.find_lease(r.owner());
    if (!row) return row.error().code == errc::session_expired ? failure() : row.error();
    size_ += 17 + wire_bytes(r);
    made_.truncated = size_ > bytes && !made_.entries.empty();
    if (!made_.truncated)
      made_.entries.push_back(
          {map_entry(r), known_fence(row->fence_base, r.owner(), r.create_revision(), state_.revision()),
           static_cast<std::uint64_t>(row->time_to_live.count()), row->revoked});
    return {};
  }

  served_map& map_;
  map_snapshot state_;
  std::string prefix_;
  std::string after_;
  protocol::lease_page made_;
  std::size_t size_ = 0;
};

CONFMAN_DECL void handle(const request_context& o, protocol::list_leases&& r) {
  if (failure wrong = r.prefix.empty() ? failure() : validate_key(r.prefix))
    return o.refuse(std::move(wrong));
  served_map& map = o.client.home.map();
  o.when_fresh(
      {protocol::freshness::level::linearizable, {}},
      listing::prepare(o, [&map, asked = std::move(r)] { return result<pager>(lease_pager(map, asked)); }));
}

// --- backups

// The map writes the file into a folder of the data directory. Once it is open its name goes, so that the
// kernel frees it whenever the stream or the process ends.
class backup_file {
 public:
  explicit backup_file(std::string directory) : directory_(std::move(directory)) { remove(); }
  backup_file(backup_file&&) = delete;
  ~backup_file() {
    file_ = {};  // on Windows an open file may keep its folder
    remove();
  }

  [[nodiscard]] std::string path() const { return directory_ + "/backup"; }
  [[nodiscard]] failure make_directory() { return files_.make_directory(directory_); }
  [[nodiscard]] failure open(version at) {
    at_ = at;
    result<native_file_system::file> opened = files_.open_file(path(), open_mode::existing);
    remove();
    if (!opened) return opened.error();
    file_ = *std::move(opened);
    const result<std::uint64_t> size = files_.size(file_);
    if (size) total_ = *size;
    return size.error();
  }
  [[nodiscard]] result<page> next(std::size_t bytes) {
    protocol::backup_piece piece{at_, total_, offset_, {}};
    piece.bytes.resize(static_cast<std::size_t>(std::min<std::uint64_t>(bytes, total_ - offset_)));
    const result<std::size_t> got = files_.read(file_, offset_, {piece.bytes.data(), piece.bytes.size()});
    if (!got) return got.error();
    if (*got != piece.bytes.size())
      return failure(errc::storage_failed,
                     "the member's temporary backup file " + path() +
                         " was truncated while it was being sent: take the backup again");
    offset_ += *got;
    return page{std::move(piece), offset_ == total_};
  }

 private:
  void remove() { confman::detail::remove_tree(directory_); }

  const std::string directory_;
  native_file_system files_;
  native_file_system::file file_;
  version at_;
  std::uint64_t total_ = 0;
  std::uint64_t offset_ = 0;
};

CONFMAN_DECL void handle(const request_context& o, protocol::backup&& r) {
  server& home = o.client.home;
  if (home.partitions) return handle_partitioned(o, r);
  if (home.backup_directory.empty())
    return o.refuse({errc::storage_failed, "this member has no directory for a backup: use another member"});
  if (!home.backup.expired())
    return o.refuse(
        {errc::busy,
         "this member is already sending a backup: wait until it finishes, or use another member"});
  const result<call_pointer> waits = o.begin_call();
  if (!waits) return o.refuse(waits.error());
  const auto file = std::make_shared<backup_file>(home.backup_directory);
  if (failure error = file->make_directory()) return o.refuse(std::move(error));
  home.backup = file;
  report_administration(o.client, "take a backup");
  const auto begin = listing::prepare(
      o, [file] { return result<pager>([file](std::size_t bytes) { return file->next(bytes); }); });
  home.map().take_snapshot(file->path(), [waiting = *waits, file, begin](const failure& error, version at) {
    waiting->finish([&] { begin(error ? error : file->open(at)); });
  });
}

}  // namespace confman::detail::service
