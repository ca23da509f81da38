// watch.
#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <limits>
#include <mutex>

#include "changes/catalogs.hpp"
#include "commands.hpp"
#include "exit_code.hpp"
#include "hosts/space_hints.hpp"
#include "hosts/spaces.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

// Prints on the client's thread, so that a slow reader holds the member's stream back.
class watch_printer {
 public:
  explicit watch_printer(const invocation& asked)
      : left_(asked.number("count").value_or(std::numeric_limits<std::uint64_t>::max())),
        values_(!asked.has("keys-only")),
        json_(asked.has("json")) {
    if (left_ == 0) wrong_usage("--count must be 1 or more");
  }

  void on_changes(const std::vector<key_change>& changes, timeline_id timeline) {
    guarded([&] {
      learn_secrets(changes);
      std::string lines;
      auto c = changes.begin();
      for (; c != changes.end() && left_ != 0; ++c, --left_) {
        lines += event_view(secrets.marked({*c}).front(), timeline, values_, json_);
        last_ = {std::max(last_.revision, c->made.revision), timeline};
      }
      print(lines);
      if (c != changes.end() && c->made.revision == last_.revision)
        tell(fmt::format(
            "confman: --count has ended the watch before the last change of revision {}. To miss none, "
            "resume with --after {}",
            last_.revision, resume_text({last_.revision - 1, timeline})));
    });
  }
  void on_partition(const partition_changes& batch) {
    guarded([&] {
      std::string lines = batch.anew ? resync_view(batch.partition, position_, json_) : "";
      if (batch.from_snapshot && !batch.anew)
        tell(
            fmt::format("confman: no replica of partition {} still has every change, so the next lines "
                        "show only the newest values",
                        batch.partition));
      if (batch.changes.empty()) position_ = batch.through;
      for (std::size_t i = 0; i < batch.changes.size() && left_ != 0; ++i, --left_) {
        position_ = position_after(batch, i, std::move(position_));
        lines += partition_event_view(secrets.marked({batch.changes[i]}).front(), position_, values_, json_);
      }
      print(lines);
      if (last_words_) last_words_->replace(how_to_resume());
      if (left_ == 0) tell(how_to_resume());
    });
  }
  void on_end(failure why) {
    const std::lock_guard wait(opening);
    if (std::exchange(left_, 0) == 0) return;
    if (why.code != errc::compacted && (last_words_ || last_.revision != 0))
      why.what += ". To resume: --after " + (last_words_ ? position_text(position_) : resume_text(last_));
    ended_.set_exception(std::make_exception_ptr(command_error(why)));
  }
  // The lines of text have no room for a position, so it is told when the watch ends. Hold `opening`.
  void begin_at(partition_position position) {
    position_ = std::move(position);
    last_words_.emplace(how_to_resume());
  }
  [[nodiscard]] std::future<void> end() { return ended_.get_future(); }

  std::mutex opening;  // held until the line that says where the watch begins is written
  // These two are set while `opening` is held. A deployment may declare further secrets at any time.
  secret_keys secrets;
  std::function<secret_keys(const std::string& prefix)> read_secrets_again;

 private:
  void learn_secrets(const std::vector<key_change>& changes) {
    std::optional<std::string> common;
    for (const key_change& one : changes) {
      if (!one.after || secrets.covers(one.key)) continue;
      if (!common) common = one.key;
      common->erase(std::ranges::mismatch(*common, one.key).in1, common->end());
    }
    if (!common || !read_secrets_again) return;
    if (result<secret_keys> now = attempt([&] { return read_secrets_again(*common); })) secrets.add(*now);
  }

  template <class Print>
  void guarded(const Print& print_lines) {
    const std::lock_guard wait(opening);
    try {
      if (left_ == 0) return;
      print_lines();
      if (left_ == 0) ended_.set_value();
    } catch (const std::exception&) {
      left_ = 0;
      ended_.set_exception(std::current_exception());
    }
  }
  [[nodiscard]] std::string how_to_resume() const { return "to resume: --after " + position_text(position_); }

  std::uint64_t left_;  // 0: it has ended
  const bool values_, json_;
  resume_point last_;
  partition_position position_;
  std::optional<tell_if_interrupted> last_words_;  // Only a watch of partitioned keys has them.
  std::promise<void> ended_;
};

// Both return the line that says where the watch begins.
std::string watch_revisions(cluster& in, const invocation& asked, watch_options what,
                            watch_listener listener) {
  if (asked.has("after")) {
    const std::optional<resume_point> point = parse_resume_point(asked.text("after"));
    if (!point)
      wrong_usage(in.is_partitioned()
                      ? "--after has a position of partitioned keys: watch them without --space config"
                      : "--after has a position of partitioned keys, but this cluster is not partitioned");
    what.after = point->revision;
    what.timeline = point->timeline;
  }
  const resume_point after = in.watch(std::move(what), std::move(listener));
  return fmt::format("watching after revision {}{}{}", after.revision, in_which_space(in),
                     after.timeline ? " (--after " + resume_text(after) + ")" : "");
}

std::string watch_partitions(cluster& in, const invocation& asked, const watch_options& what,
                             watch_listener listener, watch_printer& printer) {
  partitioned_watch_options parts{.keys = what.keys, .prefixes = what.prefixes};
  if (asked.has("after")) {
    const std::optional<partition_position> position = parse_position(asked.text("after"));
    if (!position)
      wrong_usage(
          "each partition counts its own revisions, so --after needs a position that `confman watch` or "
          "`confman ls --json` has printed. For a revision of the config space, add --space config");
    parts.after = position->versions;
    parts.timeline = position->timeline;
  }
  const partition_position after = in.watch(std::move(parts), std::move(listener));
  printer.begin_at(after);
  return fmt::format("watching the partitioned space (--after {})", position_text(after));
}

}  // namespace

void run_watch(const invocation& asked) {
  watch_options what;
  for (const std::string& name : asked.arguments)
    (name.ends_with('/') ? what.prefixes : what.keys).push_back(checked_key(name));
  if (const std::string after = asked.text("after");
      asked.has("after") && !parse_resume_point(after) && !parse_position(after))
    wrong_usage(
        "--after needs a revision, or a revision and its timeline such as 1200@6f1c09a2d4e87b35, or a "
        "position of partitioned keys such as 0:12,1:7@6f1c09a2d4e87b35, not " +
        excerpt(after));
  const auto printer = std::make_shared<watch_printer>(asked);
  std::future<void> ended = printer->end();
  cluster in(asked);
  std::unique_lock opening(printer->opening);
  const watch_listener listener{
      [printer](const auto& changes, timeline_id line) { printer->on_changes(changes, line); },
      [printer](const partition_changes& batch) { printer->on_partition(batch); },
      [printer](const failure& why) { printer->on_end(why); }};
  const std::string begun = in.on_partitions() ? watch_partitions(in, asked, what, listener, *printer)
                                               : watch_revisions(in, asked, what, listener);
  if (!asked.has("keys-only")) {
    // The printer runs on the thread of `in`, and so needs a client of its own.
    printer->read_secrets_again = [read = asked.has("json") ? read_strict_secrets : read_secrets,
                                   beside = std::make_shared<cluster>(asked)](const std::string& prefix) {
      return read(*beside, prefix);
    };
    printer->secrets = printer->read_secrets_again("/");
  }
  for (const std::string& key : what.keys) mention_directory(in, key);
  for (const std::string& name : asked.arguments) mention_config_space(in, asked, name);
  tell(begun);
  opening.unlock();
  while (ended.wait_for(100ms) != std::future_status::ready) end_if_output_is_closed();
  ended.get();
}

}  // namespace confman::cli
