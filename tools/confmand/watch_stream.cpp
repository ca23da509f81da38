#include "watch_stream.hpp"

#include <asio/bind_executor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>

#include "http_request.hpp"
#include "json.hpp"

namespace confmand {

namespace {

using confman::errc;

constexpr auto heartbeat_interval = std::chrono::seconds(5);
constexpr std::size_t text_at_once = 16 << 10;  // all that a stream holds of its own, roughly
constexpr std::size_t large_value = 4 << 10;

// Without its id.
std::string event_of(const confman::change& c, bool keys_only, bool is_secret = false) {
  const bool put = c.kind == confman::change_kind::put;
  json_writer data;
  data.bytes("key", c.key()).number("revision", c.revision()).string("version", to_string(c.at));
  if (put && keys_only) data.number("value_bytes", static_cast<std::uint64_t>(c.entry.value().size()));
  if (put && !keys_only) is_secret ? data.boolean("secret", true) : value_in_json(data, c.entry.value());
  if (put)
    data.number("key_version", c.entry.key_version()).number("create_revision", c.entry.create_revision());
  else
    data.number("previous_revision", c.entry.modify_revision());
  return std::string("event: ") + (put ? "put" : "erase") + "\ndata: " + origin_in_json(data, c).finish() +
         "\n\n";
}

std::string error_event(const confman::failure& why, std::uint64_t through) {
  const problem p = problem_with_text(why);
  json_writer data;
  data.string("code", p.code).string("title", p.title).string("detail", p.detail).number("through", through);
  return "event: error\ndata: " + data.finish() + "\n\n";
}

std::string id_line(std::uint64_t revision) {
  return "id: " + std::to_string(revision) + "\n";
}

}  // namespace

// --- quiet prefixes ---

void quiet_prefixes::add(const std::string& prefix) {
  if (by_length_.empty() && map_) watch_all(map_->read().revision());
  ++by_length_[prefix.size()][prefix].streams;
}

void quiet_prefixes::remove(const std::string& prefix) {
  auto& same_length = by_length_[prefix.size()];
  if (--same_length[prefix].streams == 0) same_length.erase(prefix);
  if (same_length.empty()) by_length_.erase(prefix.size());
  if (by_length_.empty()) all_.reset();
}

std::uint64_t quiet_prefixes::advance(const std::string& prefix, std::uint64_t through) const {
  const bool has_all = by_length_.at(prefix.size()).at(prefix).changed_at <= through;
  return has_all ? std::max(through, through_) : through;
}

void quiet_prefixes::watch_all(std::uint64_t after) {
  all_.emplace(map_->watch("/", after, [this](const confman::change_batch& batch) { notice(batch); }));
}

void quiet_prefixes::notice(const confman::change_batch& batch) {
  for (const confman::change& c : batch.changes)
    for (auto& [length, prefixes] : by_length_)
      if (const auto found = prefixes.find(c.key().substr(0, length)); found != prefixes.end())
        found->second.changed_at = c.revision();
  through_ = std::max(through_, batch.through);
  if (batch.error.code == errc::watch_lagged) return watch_all(batch.through);
  if (batch.error.code != errc::compacted) return;
  // Changes are missing, and any prefix may have had one.
  const std::uint64_t now = map_->read().revision();
  for (auto& [length, prefixes] : by_length_)
    for (auto& [prefix, state] : prefixes) state.changed_at = now;
  watch_all(now);
}

// --- one stream ---

// Asks the map for the next changes only when the kernel has taken the last. So what a slow client hasn't
// read waits in the watch's buffer, which is bounded and shared by all watches of that prefix.
class watch_streams::stream : public std::enable_shared_from_this<stream> {
 public:
  stream(watch_streams& all, call c, wish wanted)
      : all_(all), call_(std::move(c)), wish_(std::move(wanted)), through_(wish_.after), timer_(all.io_) {}

  void begin() {
    all_.quiet_.add(wish_.prefix);
    if (const confman::failure refusal = check_timeline()) return end(refusal);
    if (const std::uint64_t now = all_.store_.at().index.value(); wish_.after > now)
      return end(
          {errc::revision_in_future, "the watch can't start after revision " + std::to_string(wish_.after) +
                                         ", because this member is only at revision " + std::to_string(now) +
                                         ": wait until it has caught up, or use another member"});
    reader_.emplace(all_.store_.watch(
        confman::watch_options{.prefixes = {wish_.prefix}, .after = wish_.after, .every_change = true}));
    ask();
    // If the map refuses the watch, it has posted that by now: so the status can still be 204.
    asio::post(all_.io_, [self = shared_from_this()] { self->open(); });
  }

  void end(const confman::failure& why) {
    if (wish_.reconnects && why.code == errc::compacted && !call_->answered()) {
      call_->res.status = 204;
      call_->send();
    } else {
      open();
      call_->end_stream(piece_of(error_event(why, through_)));
    }
    forget();
  }

 private:
  // watch_options::timeline would make the watch wait for a majority, while heartbeats advance the id.
  [[nodiscard]] confman::failure check_timeline() const {
    const bool ready = all_.store_.ready();  // A member learns its timeline before it becomes ready.
    if (!wish_.timeline || wish_.timeline == all_.store_.timeline()) return {};
    if (!ready)
      return {errc::revision_in_future,
              "the watch can't start, because this member hasn't caught up since it started, and can't "
              "confirm the timeline: wait until it has caught up, or use another member"};
    return {errc::compacted, "the watch can't resume after revision " + std::to_string(wish_.after) +
                                 ", which belongs to another timeline: the cluster was restored or "
                                 "bootstrapped again. List the keys again, and watch after that list's "
                                 "revision, with its timeline"};
  }

  void open() {
    if (call_->answered()) return;
    call_->res.headers["Content-Type"] = "text/event-stream";
    call_->res.headers["X-Accel-Buffering"] = "no";  // else nginx holds events back
    call_->open_stream([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->forget();
    });
    say(": changes after revision " + std::to_string(wish_.after));
  }

  // A comment, and an id without data: a browser remembers that, and tells the page nothing.
  void say(const std::string& comment) {
    call_->write({piece_of(comment + "\n" + id_line(through_) + "\n")});
    await_heartbeat();
  }

  void await_heartbeat() {
    timer_.expires_after(heartbeat_interval);
    timer_.async_wait([self = shared_from_this()](std::error_code cancelled) {
      if (cancelled || self->over_) return;
      if (!self->batch_.changes.empty()) return self->await_heartbeat();  // it is busy with events
      // Between two batches of the history more is to come, of which quiet_prefixes knows nothing.
      if (!std::exchange(self->had_batch_, false))
        self->through_ = self->all_.quiet_.advance(self->wish_.prefix, self->through_);
      self->say(": still here");
    });
  }

  void ask() {
    batch_ = {};
    next_ = 0;
    const auto take = [self = shared_from_this()](std::error_code error, confman::watch_batch batch) {
      if (self->over_) return;
      if (error == errc::watch_lagged) self->through_ = std::max(self->through_, batch.through);
      if (error) return self->end({error, batch.error.what});
      self->open();
      self->had_batch_ = true;
      self->batch_ = std::move(static_cast<confman::change_batch&>(batch));
      self->write_some();
    };
    reader_->next(asio::bind_executor(all_.io_, take));
  }

  void write_some() {
    if (over_) return;
    std::vector<confman::change>& changes = batch_.changes;
    if (next_ == changes.size()) {
      through_ = std::max(through_, batch_.through);
      return ask();
    }
    std::string text;
    piece large;
    const auto catalogs = all_.store_.catalogs();
    while (next_ < changes.size() && text.size() < text_at_once && !large.owner) {
      const confman::change c = std::move(changes[next_++]);
      // The changes of a transaction share a revision, and come in one batch. A client that is cut off among
      // them must go on before that revision.
      const bool ends_revision = next_ == changes.size() || changes[next_].revision() != c.revision();
      through_ = ends_revision ? c.revision() : c.revision() - 1;
      text += id_line(through_);
      const bool is_secret = catalogs->is_strict_secret(c.key());
      if (!wish_.keys_only && !is_secret && c.entry.value().size() > large_value)
        large = all_.shared_event(c);
      else
        text += event_of(c, wish_.keys_only, is_secret);
    }
    call_->write({piece_of(std::move(text)), std::move(large)},
                 [self = shared_from_this()] { self->write_some(); });
  }

  void forget() {
    if (std::exchange(over_, true)) return;
    reader_.reset();
    batch_ = {};
    timer_.cancel();
    all_.quiet_.remove(wish_.prefix);
    all_.open_.erase(shared_from_this());
  }

  watch_streams& all_;
  const call call_;
  const wish wish_;
  std::uint64_t through_;  // the last id: no change up to here is missing in what was sent
  asio::steady_timer timer_;
  std::optional<confman::watch_reader> reader_;
  confman::change_batch batch_;  // that is being sent
  std::size_t next_ = 0;         // of its changes
  bool had_batch_ = false;       // since the last heartbeat
  bool over_ = false;
};

// --- all streams ---

void watch_streams::open(const call& c, wish wanted) {
  const auto made = std::make_shared<stream>(*this, c, std::move(wanted));
  open_.insert(made);
  made->begin();
}

void watch_streams::close_all() {
  for (const std::shared_ptr<stream>& s : std::vector(open_.begin(), open_.end()))
    s->end({errc::stopped,
            "this member is shutting down: resume the watch on another member, and send the id of the last "
            "event that you received as Last-Event-ID"});
}

piece watch_streams::shared_event(const confman::change& c) {
  const std::pair name(c.revision(), std::string(c.key()));
  std::shared_ptr<const std::string> text;
  if (const auto found = large_events_.find(name); found != large_events_.end()) text = found->second.lock();
  if (!text) {
    std::erase_if(large_events_, [](const auto& item) { return item.second.expired(); });
    large_events_[name] = text = std::make_shared<const std::string>(event_of(c, false));
  }
  return {*text, text};
}

}  // namespace confmand
