// What `settings` knows: keys, their values, and who follows them.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/settings/settings.hpp"
#include "confman/settings/subscription.hpp"

namespace confman::detail {

struct key_record;

// The text of a check or an exception is shortened to this many bytes.
inline constexpr std::size_t max_refusal_bytes = 1024;

// This is a text that a setting has refused. It is masked only when it is shown, because a later declaration
// can make the key secret.
struct refused_text {
  std::string quoted;
  std::string why;
  std::size_t hash = 0;  // It covers the whole text, whereas `quoted` has only the start.

  refused_text(std::string_view text, std::string reason)
      : quoted(detail::quoted(text)),
        why(one_line(std::move(reason), max_refusal_bytes)),
        hash(std::hash<std::string_view>()(text)) {}
  friend bool operator==(const refused_text&, const refused_text&) = default;
};

// Says who reads a message. Events go to the log of every process, so they quote no value of any setting.
enum class audience : unsigned char { log, caller };

// A value with the layers that it comes from. The book's lock guards all of it.
struct kept_value : std::enable_shared_from_this<kept_value> {
  using content = setting_value::content;

  kept_value() = default;
  kept_value(const kept_value&) = delete;
  kept_value& operator=(const kept_value&) = delete;
  // A coroutine on another thread may still look at one of them.
  ~kept_value() {
    if (!value) return;
    value->give_up(std::move(environment));
    value->give_up(std::move(replicated));
  }

  std::unique_ptr<setting_value> value;
  std::shared_ptr<settings_registry> registry;
  std::shared_ptr<key_record> key;
  const void* type = nullptr;
  std::string place;                    // file and line of its first declaration
  std::string variable;                 // of the environment; "" for none
  std::optional<refused_text> ignored;  // that variable's text, if it isn't in force
  std::size_t users = 0;                // settings, subscriptions and overrides
  bool lasting = false;                 // stays for readers when nobody uses it any more
  bool outdated = false;                // its key has changed while nobody used it
  content environment, replicated;
  std::vector<std::pair<const void*, content>> overrides;  // the last one wins
  const pinnable* shown = nullptr;
  std::uint64_t revision = 0;           // of `replicated`, or at which the key wasn't there
  std::optional<refused_text> refused;  // the text of the key, if it isn't in force
  setting_calls followers;

  [[nodiscard]] setting_layer layer() const noexcept {
    if (!overrides.empty()) return setting_layer::overridden;
    if (environment) return setting_layer::environment;
    return replicated ? setting_layer::replicated : setting_layer::initial;
  }
  [[nodiscard]] content best() const noexcept {
    if (!overrides.empty()) return overrides.back().second;
    if (environment) return environment;
    return replicated ? replicated : value->initial();
  }
};

struct key_record {
  std::string key;
  std::vector<std::shared_ptr<kept_value>> values;
  std::optional<std::string> text;  // from settings::set()
  bool secret = false;              // It stays set once any declaration has asked for it.

  // Every value, and every text that may be derived from one, passes through one of these before it is shown.
  [[nodiscard]] std::string masked(std::string value) const { return secret ? "(secret)" : std::move(value); }
  [[nodiscard]] std::string reason(std::string why) const {
    return secret ? "the reason is hidden, because the setting is secret" : std::move(why);
  }
  [[nodiscard]] std::string describe(const refused_text& refused, audience to) const {
    return (to == audience::log ? "" : masked(refused.quoted) + ": ") + reason(refused.why);
  }
  // Returns a value in a form that fits into a sentence.
  [[nodiscard]] std::string brief(const setting_value& of, const pinnable& value) const {
    return masked(one_line(of.text(value), 64));
  }
};

// One call at a time: a change that comes meanwhile has the thread that calls do so once more. The first call
// is that of the thread that makes this: changes wait for it.
class followed_call {
 public:
  followed_call(std::shared_ptr<kept_value> of, std::unique_ptr<setting_follower> follower)
      : of_(std::move(of)), follower_(std::move(follower)) {}

  // Both throw what the function throws.
  void run_first() { run_as(caller_); }
  void run() { run_as({}); }
  // No call begins after this, and none runs on another thread.
  CONFMAN_DECL void end() noexcept;
  [[nodiscard]] const std::shared_ptr<kept_value>& of() const noexcept { return of_; }

  std::optional<std::string> fault;  // what the last change's call threw; the lock of the books guards it

 private:
  // `now`: the thread that must be the caller for this one to call.
  CONFMAN_DECL void run_as(std::thread::id now);
  // In a child process: the thread that was in the function isn't here.
  [[nodiscard]] bool caller_stayed_behind() const noexcept {
    return process_.forked_since() && caller_ != std::this_thread::get_id();
  }

  const std::shared_ptr<kept_value> of_;
  const std::unique_ptr<setting_follower> follower_;
  std::mutex mutex_;  // guards what follows; never held during a call
  std::condition_variable returned_;
  std::thread::id caller_ = std::this_thread::get_id();  // the thread that is in the function
  fork_mark process_;                                    // the one of that thread
  bool changed_ = false;
  bool ended_ = false;
};

// Of all books: one, so that a fork can wait for it, and the child finds their contents whole.
[[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL std::recursive_mutex& registry_mutex();

// Thread safety: any thread. Followers are called without the lock. It may be taken again by the thread that
// has it: the user's functions that read and check a value may make settings of their own.
class settings_registry : public std::enable_shared_from_this<settings_registry> {
 public:
  using content = setting_value::content;
  using calls = setting_calls;

  // `lasting`: values of literal keys stay when their settings are gone, for readers while the process ends.
  explicit settings_registry(bool lasting) : lasting_(lasting) {}

  [[nodiscard]] CONFMAN_DECL setting_value& declare(const setting_key& key, const declaration& what);
  // Static: `value` may be all that keeps its book.
  CONFMAN_DECL static void release(const std::shared_ptr<kept_value>& value) noexcept;
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<followed_call> follow(
      kept_value& value, std::unique_ptr<setting_follower> follower);
  CONFMAN_DECL void unfollow(const std::shared_ptr<followed_call>& call) noexcept;
  CONFMAN_DECL void begin_override(kept_value& value, const void* id, content with);
  CONFMAN_DECL void end_override(kept_value& value, const void* id) noexcept;
  [[nodiscard]] CONFMAN_DECL explanation explain(const kept_value& value) const;

  CONFMAN_DECL failure set(std::string_view key, std::string_view text);
  [[nodiscard]] CONFMAN_DECL failure check(std::string_view key, std::string_view text) const;
  [[nodiscard]] CONFMAN_DECL std::vector<std::pair<std::string, explanation>> explain() const;
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> problems() const;

  [[nodiscard]] CONFMAN_DECL failure attach(const settings_source& source);
  // Of another source than the one attached they do nothing.
  [[nodiscard]] CONFMAN_DECL calls take_all(const settings_source* source);
  [[nodiscard]] CONFMAN_DECL calls take_newer(const settings_source* source);
  [[nodiscard]] CONFMAN_DECL calls take(const settings_source* source,
                                        const std::vector<std::string_view>& keys);
  CONFMAN_DECL void detach(const settings_source* source) noexcept;
  // A setting that follows nothing, and what to do about it; "" if there is none.
  [[nodiscard]] CONFMAN_DECL std::string left_alone() const;
  // Without the lock.
  CONFMAN_DECL void run(const calls& to_call);

 private:
  using lock = std::lock_guard<std::recursive_mutex>;
  static constexpr std::size_t max_told = 1000;
  static constexpr std::size_t max_unused = 8;  // of one key

  // All of them under the lock.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<key_record> record_of(std::string_view key);
  // The values that have users, sorted by key. A copy, since the user's functions may add some.
  [[nodiscard]] CONFMAN_DECL std::vector<std::shared_ptr<kept_value>> in_use() const;
  // Says that no setting has `key`, and which one may be meant.
  [[nodiscard]] CONFMAN_DECL std::string undeclared(std::string_view key) const;
  // Its first user comes.
  CONFMAN_DECL void read_environment(kept_value& value);
  // Why `other` doesn't share the value of `one`.
  [[nodiscard]] CONFMAN_DECL static std::string difference(const kept_value& one, const kept_value& other,
                                                           audience to);
  // What is wrong with the program where it uses that value, a sentence each.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> faults_of(const kept_value& value, audience to) const;
  // Tells the source, once each.
  CONFMAN_DECL void tell_faults(const kept_value& value);
  CONFMAN_DECL void tell_all_faults();
  [[nodiscard]] CONFMAN_DECL std::string refusal(const kept_value& value, audience to) const;
  // The value that the key has now, from wherever this book has it.
  CONFMAN_DECL void refresh(kept_value& value, calls& to_call);
  CONFMAN_DECL void replicate(kept_value& value, std::optional<std::string_view> text, std::uint64_t revision,
                              calls& to_call);
  // Takes the last good value before revision `from`, where this book missed it: its member has just started,
  // or several changes came at once.
  CONFMAN_DECL void look_back(kept_value& value, std::uint64_t from, calls& to_call);
  CONFMAN_DECL void take_from(const settings_source::moment& now, kept_value& value, calls& to_call);
  // Of all its values that are used.
  CONFMAN_DECL void take_from(const settings_source::moment& now, const key_record& record, calls& to_call);
  CONFMAN_DECL void take_from(const settings_source::moment& now, calls& to_call);
  // Changes one layer, then shows what wins.
  CONFMAN_DECL void put(kept_value& value, content& layer, content with, calls& to_call);
  CONFMAN_DECL void show(kept_value& value, calls& to_call);

  const bool lasting_;
  std::recursive_mutex& mutex_ = registry_mutex();  // guards everything below
  std::unordered_map<std::string_view, std::shared_ptr<key_record>>
      records_;                           // the keys stand in the records
  std::unordered_set<std::string> told_;  // to the source
  const settings_source* source_ = nullptr;
  // Whose values these are: their own until the source has some, then the newer of both, at last the
  // source's.
  enum class origin : unsigned char { own, newer, source } origin_ = origin::own;
};

}  // namespace confman::detail
