// These handlers serve the paged requests: lists, histories, diffs and backups.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/service/requests.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail::service {

struct page {
  protocol::answer_body body;
  bool last = true;
};
// Gives the next page, of about so many bytes; at least one entry, however large.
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
    answer(std::move(next->body), next->last);
    if (!next->last && allowed_ != 0) client_.schedule(*this);
  }

  void look(clock::time_point now) override {
    const std::chrono::milliseconds timeout = client_.home.settings.clients.stall_timeout;
    if (allowed_ == 0 && now - answered_at_ > timeout)
      fail({errc::timed_out, "the next page was not requested within " + std::to_string(timeout.count()) +
                                 " ms (options.clients.stall_timeout): restart the request"});
  }

 private:
  void fail(failure why) {
    client_.refuse(id, std::move(why));
    client_.remove(id);
  }

  opener open_;
  pager pages_;
  quota_guard place_ = client_.take(resource::listings, 0);
  bool may_begin_ = false;
};

// --- lists

class list_pager {
 public:
  list_pager(map_snapshot state, protocol::list asked) : state_(std::move(state)), asked_(std::move(asked)) {
    if (asked_.prefix.empty()) asked_.prefix = "/";
    left_ = asked_.limit == 0 ? ~std::uint64_t{0} : asked_.limit;
    after_ = asked_.start_after.substr(0, max_key_bytes);
    if (const std::string_view directory = directory_of(after_); !directory.empty())
      pass(std::string(directory));
  }

  result<page> operator()(std::size_t bytes) {
    protocol::list_page made;
    made.at = state_.at();
    std::size_t size = 0;
    bool full = false;
    // A directory ends the walk, and the next one begins behind it.
    for (bool again = true; std::exchange(again, false);) {
      const std::string from = after_;
      state_.for_each_prefix(asked_.prefix, from, [&](const record& r) {
        if ((full = left_ == 0 || size >= bytes)) return false;
        --left_;
        const std::string_view directory = directory_of(r.key());
        if ((again = !directory.empty())) {
          size += 4 + made.directories.emplace_back(directory).size();
          pass(made.directories.back());
          return false;
        }
        if (asked_.keys_only) made.value_bytes.push_back(r.value().size());
        size += wire_bytes(made.entries.emplace_back(asked_.keys_only ? without_value(r) : map_entry(r)));
        after_ = r.key();
        return true;
      });
    }
    made.truncated = full && left_ == 0;
    const bool last = !full || made.truncated;
    return page{std::move(made), last};
  }

 private:
  // Empty: the key is told as itself.
  [[nodiscard]] std::string_view directory_of(std::string_view key) const noexcept {
    if (!asked_.one_level || !key.starts_with(asked_.prefix)) return {};
    const std::size_t slash = key.find('/', asked_.prefix.size());
    return slash == std::string_view::npos ? std::string_view() : key.substr(0, slash + 1);
  }
  // Goes on behind the greatest key that there can be in it.
  void pass(std::string directory) {
    after_ = std::move(directory);
    after_.resize(max_key_bytes, '\xFF');
  }
  [[nodiscard]] static map_entry without_value(const record& r) {
    const map_entry note =
        map_entry::adopt(r.actor().empty() ? nullptr : record::create(r.actor(), r.comment(), {}, 1));
    return map_entry::adopt(record::create(r.key(), {},
                                           {r.create_revision(), r.at(), r.key_version(), r.timestamp(),
                                            r.author(), note ? &*note : nullptr, r.owner()},
                                           1));
  }

  map_snapshot state_;
  protocol::list asked_;
  std::string after_;
  std::uint64_t left_;
};

CONFMAN_DECL void handle(const request_context& o, protocol::list&& r) {
  const protocol::freshness fresh = r.fresh;
  const map_reader& state = o.client.home.map().state();
  o.when_fresh(fresh, listing::prepare(o, [&state, asked = std::move(r)]() -> result<pager> {
                 result<map_snapshot> then = asked.revision ? state.at(*asked.revision) : state.snapshot();
                 if (!then) return then.error();
                 return pager(list_pager(*std::move(then), asked));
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
                                     std::vector<Item> Page::*field) {
  if (!all) return all.error();
  return pager([items = *std::move(all), blank = std::move(blank), field,
                next = std::size_t{0}](std::size_t bytes) mutable -> result<page> {
    Page made = blank;
    for (std::size_t size = 0; next < items.size() && size < bytes; ++next)
      size += wire_bytes((made.*field).emplace_back(std::move(items[next])));
    return page{std::move(made), next == items.size()};
  });
}

CONFMAN_DECL void handle(const request_context& o, protocol::history&& r) {
  served_map& map = o.client.home.map();
  o.when_fresh(r.fresh, listing::prepare(o, [&map, key = std::move(r.key)] {
                 const version at = map.state().read().at();
                 const protocol::history_page blank{{}, map.state().oldest_revision(), at};
                 return in_pages(map.history(key), blank, &protocol::history_page::changes);
               }));
}

CONFMAN_DECL void handle(const request_context& o, protocol::diff&& r) {
  served_map& map = o.client.home.map();
  o.when_fresh(r.fresh, listing::prepare(o, [&map, from = r.from, to = r.to, prefix = std::move(r.prefix)] {
                 const protocol::diff_page blank{{}, to.value_or(map.state().revision())};
                 return in_pages(map.diff(from, blank.to, prefix), blank, &protocol::diff_page::differences);
               }));
}

CONFMAN_DECL void handle(const request_context& o, protocol::revert&& r) {
  const server& home = o.client.home;
  const auto only_page = [&home, what = std::move(r.what), to = r.to](std::size_t) -> result<page> {
    // Its values are copies, which must not wait for room.
    if (home.full(resource::answer_bytes))
      return bound_of(home.settings, resource::answer_bytes).refusal(false);
    const result<transaction> t = home.map().revert(what, to);
    if (!t) return t.error();
    return page{protocol::revert_answer{t->encoded()}};
  };
  o.when_fresh(r.fresh, listing::prepare(o, [only_page] { return result<pager>(only_page); }));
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

CONFMAN_DECL void handle(const request_context& o, protocol::backup&&) {
  server& home = o.client.home;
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
    waiting->client->guard([&] { begin(error ? error : file->open(at)); });
  });
}

}  // namespace confman::detail::service
