// settings_registry implements `settings`. It holds the keys, their values and their callbacks.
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

// Holds a setting's value and the layers that it comes from. registry_mutex() guards all fields.
struct kept_value : std::enable_shared_from_this<kept_value> {
  using content = setting_value::content;

  kept_value() = default;
  kept_value(const kept_value&) = delete;
  kept_value& operator=(const kept_value&) = delete;
  // A coroutine on another thread may still be reading one of the layers.
  ~kept_value() {
    if (!value) return;
    value->give_up(std::move(environment));
    value->give_up(std::move(replicated));
  }

  std::unique_ptr<setting_value> value;
  std::shared_ptr<settings_registry> registry;
  std::shared_ptr<key_record> key;
  const void* type = nullptr;
  std::string place;                    // the file and line of the first declaration
  std::string variable;                 // the name of the environment variable, or ""
  std::optional<refused_text> ignored;  // the variable's text, if it was rejected
  std::size_t users = 0;                // the number of settings, subscriptions and overrides
  bool lasting = false;                 // The value stays readable after its last user is gone.
  bool outdated = false;                // The key changed while the value had no user.
  content environment, replicated;
  std::vector<std::pair<const void*, content>> overrides;  // The last one wins.
  const pinnable* shown = nullptr;
  std::uint64_t revision = 0;           // the revision of `replicated`, or one at which the key was absent
  std::optional<refused_text> refused;  // the key's text, if it was rejected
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
  std::optional<std::string> text;  // the text from settings::set()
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

// Serializes the calls of one callback. A change during a call makes the calling thread call again. The
// constructing thread makes the first call, and changes wait for it.
class followed_call {
 public:
  followed_call(std::shared_ptr<kept_value> of, std::unique_ptr<setting_follower> follower)
      : of_(std::move(of)), follower_(std::move(follower)) {}

  // run_first() and run() propagate the callback's exceptions.
  void run_first() { run_as(caller_); }
  void run() { run_as({}); }
  // When this returns, no call is running on another thread, and none will start.
  CONFMAN_DECL void end() noexcept;
  [[nodiscard]] const std::shared_ptr<kept_value>& of() const noexcept { return of_; }

  std::optional<std::string> fault;  // what the last call threw; registry_mutex() guards it

 private:
  // Calls the callback if caller_ equals `now`. Otherwise the thread in caller_ repeats its call.
  CONFMAN_DECL void run_as(std::thread::id now);
  // Returns whether this is a forked child that lacks the thread that was in the callback.
  [[nodiscard]] bool caller_stayed_behind() const noexcept {
    return process_.forked_since() && caller_ != std::this_thread::get_id();
  }

  const std::shared_ptr<kept_value> of_;
  const std::unique_ptr<setting_follower> follower_;
  std::mutex mutex_;  // It guards the fields below, and is never held during a call.
  std::condition_variable returned_;
  std::thread::id caller_ = std::this_thread::get_id();  // the thread that is in the callback
  fork_mark process_;                                    // the process of that thread
  bool changed_ = false;
  bool ended_ = false;
};

// All registries share this mutex, so that fork() can take it and the child finds them consistent.
[[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL std::recursive_mutex& registry_mutex();

// Any thread may use a registry. Callbacks run without the lock. The lock is recursive, because the user's
// functions that parse and validate a value may declare settings themselves.
class settings_registry : public std::enable_shared_from_this<settings_registry> {
 public:
  using content = setting_value::content;
  using calls = setting_calls;

  // With `lasting`, values of literal keys outlive their settings, for reads while the process exits.
  explicit settings_registry(bool lasting) : lasting_(lasting) {}

  [[nodiscard]] CONFMAN_DECL setting_value& declare(const setting_key& key, const declaration& what);
  // This function is static, because `value` may hold the last reference to its registry.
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
  // The take functions and detach() do nothing unless `source` is the attached one.
  [[nodiscard]] CONFMAN_DECL calls take_all(const settings_source* source);
  [[nodiscard]] CONFMAN_DECL calls take_newer(const settings_source* source);
  [[nodiscard]] CONFMAN_DECL calls take(const settings_source* source,
                                        const std::vector<std::string_view>& keys);
  CONFMAN_DECL void detach(const settings_source* source) noexcept;
  // Returns a warning about a setting that is not attached to a map, or "" if there is none.
  [[nodiscard]] CONFMAN_DECL std::string unattached_warning() const;
  // Runs the callbacks. The caller must not hold the lock.
  CONFMAN_DECL void run(const calls& to_call);

 private:
  using lock = std::lock_guard<std::recursive_mutex>;
  static constexpr std::size_t max_told = 1000;
  static constexpr std::size_t max_unused = 8;  // the limit for each key

  // The functions below require the lock.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<key_record> record_of(std::string_view key);
  // Returns the values in use, sorted by key. It is a copy, because the user's functions may add values.
  [[nodiscard]] CONFMAN_DECL std::vector<std::shared_ptr<kept_value>> in_use() const;
  // Returns the message for an undeclared key, which suggests the most similar one.
  [[nodiscard]] CONFMAN_DECL std::string undeclared(std::string_view key) const;
  // Reads the environment variable. It is called when the value gets its first user.
  CONFMAN_DECL void read_environment(kept_value& value);
  // Explains why `other` does not share the value of `one`.
  [[nodiscard]] CONFMAN_DECL static std::string difference(const kept_value& one, const kept_value& other,
                                                           audience to);
  // Returns one message for each mistake in how the program declares or uses `value`.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> faults_of(const kept_value& value, audience to) const;
  // Reports each fault to the source once.
  CONFMAN_DECL void report_faults(const kept_value& value);
  CONFMAN_DECL void report_all_faults();
  [[nodiscard]] CONFMAN_DECL std::string refusal(const kept_value& value, audience to) const;
  // Loads the key's current text from settings::set() or from the source.
  CONFMAN_DECL void refresh(kept_value& value, calls& to_call);
  CONFMAN_DECL void replicate(kept_value& value, std::optional<std::string_view> text, std::uint64_t revision,
                              calls& to_call);
  // Takes the last valid value before revision `from` from the history. The registry misses that value if its
  // member has just started, or if several changes arrived at once.
  CONFMAN_DECL void look_back(kept_value& value, std::uint64_t from, calls& to_call);
  CONFMAN_DECL void take_from(const settings_source::moment& now, kept_value& value, calls& to_call);
  // Updates all values of `record` that are in use.
  CONFMAN_DECL void take_from(const settings_source::moment& now, const key_record& record, calls& to_call);
  CONFMAN_DECL void take_from(const settings_source::moment& now, calls& to_call);
  // Changes one layer, and then publishes the value of the highest layer.
  CONFMAN_DECL void put(kept_value& value, content& layer, content with, calls& to_call);
  CONFMAN_DECL void show(kept_value& value, calls& to_call);

  const bool lasting_;
  std::recursive_mutex& mutex_ = registry_mutex();  // It guards all fields below.
  std::unordered_map<std::string_view, std::shared_ptr<key_record>>
      records_;                           // The keys point into the records.
  std::unordered_set<std::string> told_;  // the faults already reported to the source
  const settings_source* source_ = nullptr;
  // Says which values apply: the registry's own at first, then the newer of both, and finally the source's.
  enum class origin : unsigned char { own, newer, source } origin_ = origin::own;
};

}  // namespace confman::detail
