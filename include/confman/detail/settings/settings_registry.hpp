// settings_registry implements `settings`. It holds the keys, their values and their callbacks.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/settings/candidate_moment.hpp"
#include "confman/detail/settings/setting_input.hpp"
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
  // The keys below a setting's key appear as the JSON object that they form.
  refused_text(const setting_input& input, std::string reason)
      : refused_text(input.text ? *input.text : std::string_view(document_of(input.keys)),
                     std::move(reason)) {}
  friend bool operator==(const refused_text&, const refused_text&) = default;
};

// Says who reads a message. Events go to the log of every process, so they quote no value of any setting.
enum class audience : unsigned char { log, caller };

// A setting has this layer while it uses a rollout's candidate.
struct candidate_layer {
  std::uint64_t rollout = 0;       // It is 0 if there is no candidate.
  std::uint64_t stamp = 0;         // the stamp of the input with the candidate's keys
  setting_value::content value{};  // It is null if the candidate restores the default.
};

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
    value->give_up(std::move(candidate.value));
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
  bool dynamic = false;                 // The first declaration used setting_key::dynamic().
  bool literal = false;                 // A declaration has had a literal key.
  bool read_early = false;              // The program read the default before a map was first attached.
  content environment, replicated;
  candidate_layer candidate;
  std::vector<std::pair<const void*, content>> overrides;  // The last one wins.
  const pinnable* shown = nullptr;
  std::uint64_t revision = 0;           // the revision of `replicated`, or one at which the key was absent
  std::optional<refused_text> refused;  // the key's text, if it was rejected
  std::uint64_t stamp = 0;              // the stamp of the last input, or 0 before the first
  std::uint64_t valid_at = 0;           // the source's revision when `replicated` was last current
  std::uint64_t declared_at = 0;        // the source's revision when the declaration read it
  std::vector<unknown_field> unknown;   // the parts of the current input that the type ignores
  std::vector<unknown_field> unknown_in_environment;
  setting_calls followers;

  [[nodiscard]] setting_layer layer() const noexcept {
    if (!overrides.empty()) return setting_layer::overridden;
    if (environment) return setting_layer::environment;
    return replicated || candidate.rollout != 0 ? setting_layer::replicated : setting_layer::initial;
  }
  [[nodiscard]] content best() const noexcept {
    if (!overrides.empty()) return overrides.back().second;
    if (environment) return environment;
    if (candidate.rollout != 0) return candidate.value ? candidate.value : value->initial();
    return replicated ? replicated : value->initial();
  }
  [[nodiscard]] bool is_shadowed() const noexcept { return layer() > setting_layer::replicated; }
  // Returns the rollout whose candidate readers get, or 0.
  [[nodiscard]] std::uint64_t shown_rollout() const noexcept { return is_shadowed() ? 0 : candidate.rollout; }
  // Returns the revision of the key's value that readers get, or 0 if they get another value.
  [[nodiscard]] std::uint64_t shown_revision() const noexcept {
    return replicated && !is_shadowed() && candidate.rollout == 0 ? revision : 0;
  }
};

// A record outlives its values for a while, so that short-lived settings share what it remembers. That memory
// is only text, because the code of the values may be in a plugin that is gone.
struct key_record {
  std::string key;
  std::vector<std::shared_ptr<kept_value>> values;
  bool secret = false;      // It stays set once any declaration has asked for it.
  bool takes_keys = false;  // A declaration has had a type that reads the keys below `key`.
  bool remembers = false;   // A declaration has had a value that does not last.
  input_memory inputs;

  std::uint64_t refused_stamp = 0;          // the stamp of the input that was refused last
  std::uint64_t refused_at = 0;             // the revision of that input
  std::uint64_t kept_revision = 0;          // the revision that stayed in force instead, or 0
  bool refusing = false;                    // The source still has that input, and counts it.
  std::vector<refused_text> told_refusals;  // the events about that input
  std::string refusal;                      // what problems() says about it while the record has no value
  std::set<std::size_t> told_ignored;       // the ids of the ignored parts that have had their event

  // The record's list node is here while it has values, and otherwise in the registry's list of idle records.
  // Moving it cannot fail.
  std::list<key_record*> node{this};
  std::list<key_record*>::iterator position = node.begin();
  std::size_t idle_bytes = 0;

  // Every value, and every text that may be derived from one, passes through one of these before it is shown.
  [[nodiscard]] std::string masked(std::string value) const { return secret ? "(secret)" : std::move(value); }
  [[nodiscard]] std::string reason(std::string why) const {
    return secret ? "the reason is hidden, because the setting is secret" : std::move(why);
  }
  [[nodiscard]] std::string describe(const refused_text& refused, audience to) const {
    return (to == audience::log ? "" : masked(refused.quoted) + ": ") + reason(refused.why);
  }
  // Names a misspelt JSON member and the remedy, after the word "ignores". `where` says which text has it.
  [[nodiscard]] std::string describe(const unknown_field& member, const std::string& where = {}) const {
    return "the field " + masked(detail::quoted(member.field)) + where +
           ", because its type has no such field: correct the name, which resembles " +
           masked(detail::quoted(member.nearest));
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

  [[nodiscard]] bool is_deferred() const noexcept { return follower_->is_deferred(); }

  // registry_mutex() guards these fields.
  bool is_queued = false;                   // It waits for run_deferred().
  bool delays_use = true;                   // The value is in use only after the call.
  std::optional<std::string> fault;         // what the last call threw
  std::uint64_t rollout = 0, revision = 0;  // The last call began with this candidate or value of the key.
  // A call is due, or has not returned, for a change after this revision.
  std::optional<std::uint64_t> due_after, running_after;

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

// A process that names its program keeps this for each declaration. Like a key_record, it has only text.
struct declared_setting {
  const void* type = nullptr;
  std::string place;
  setting_declaration text;
  bool from_environment = false;
};

// All registries share this mutex, so that fork() can take it and the child finds them consistent.
[[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL std::recursive_mutex& registry_mutex();

// These are the registries and the running maps of the process. registry_mutex() guards them.
struct process_settings {
  std::set<const settings_registry*> registries;
  std::map<const void*, std::function<void()>> maps;  // See settings_binding::map_started().
};
[[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL process_settings& settings_in_process();

// Any thread may use a registry. Callbacks run without the lock. The lock is recursive, because the user's
// functions that parse and validate a value may declare settings themselves.
class settings_registry : public std::enable_shared_from_this<settings_registry> {
 public:
  using content = setting_value::content;
  using calls = setting_calls;

  // With `lasting`, values of literal keys outlive their settings, for reads while the process exits.
  CONFMAN_DECL explicit settings_registry(bool lasting);
  settings_registry(const settings_registry&) = delete;
  settings_registry& operator=(const settings_registry&) = delete;
  CONFMAN_DECL ~settings_registry();

  [[nodiscard]] CONFMAN_DECL setting_value& declare(const setting_key& key, const declaration& what);
  // This function is static, because `value` may hold the last reference to its registry.
  CONFMAN_DECL static void release(const std::shared_ptr<kept_value>& value) noexcept;
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<followed_call> follow(
      kept_value& value, std::unique_ptr<setting_follower> follower);
  CONFMAN_DECL void unfollow(const std::shared_ptr<followed_call>& call) noexcept;
  CONFMAN_DECL void begin_override(kept_value& value, const void* id, content with);
  CONFMAN_DECL void end_override(kept_value& value, const void* id) noexcept;
  [[nodiscard]] CONFMAN_DECL explanation explain(const kept_value& value) const;
  // Gives each element of `read` the content of the same element of `values`, at one revision of each source.
  CONFMAN_DECL static void read_together(std::span<const setting_value* const> values,
                                         std::span<content> read);

  CONFMAN_DECL failure set(std::string_view key, std::string_view text);
  [[nodiscard]] CONFMAN_DECL failure check(std::string_view key, std::string_view text) const;
  [[nodiscard]] CONFMAN_DECL std::vector<std::pair<std::string, explanation>> explain() const;
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> problems() const;

  [[nodiscard]] CONFMAN_DECL failure attach(const settings_source& source);
  // The take functions and detach() do nothing unless `source` is the attached one.
  [[nodiscard]] CONFMAN_DECL calls take_all(const settings_source* source, bool after_gap);
  [[nodiscard]] CONFMAN_DECL calls take_newer(const settings_source* source);
  [[nodiscard]] CONFMAN_DECL calls take(const settings_source* source,
                                        const std::vector<std::string_view>& keys, std::uint64_t through);
  CONFMAN_DECL calls detach(const settings_source* source) noexcept;

  // settings_binding describes these functions. They too do nothing unless `source` is the attached one.
  CONFMAN_DECL void begin_reports(const settings_source* source);
  [[nodiscard]] CONFMAN_DECL settings_report report(const settings_source* source) const;
  [[nodiscard]] CONFMAN_DECL key_reading reading_of(const settings_source* source,
                                                    std::string_view whole) const;
  [[nodiscard]] CONFMAN_DECL std::string check_candidate(const settings_source* source,
                                                         const setting_candidate& whole, bool is_trial) const;
  [[nodiscard]] CONFMAN_DECL std::string check_again(const settings_source* source) const;
  [[nodiscard]] CONFMAN_DECL calls use_candidates(const settings_source* source,
                                                  const std::vector<setting_candidate>& all);
  // Returns the declarations below the directory `below`, or below that of the source if it is empty.
  [[nodiscard]] CONFMAN_DECL std::vector<setting_declaration> declarations(std::string_view below) const;

  // See settings_binding::unattached_warning().
  [[nodiscard]] CONFMAN_DECL static std::string unattached_warning(bool of_any_object);

  // A declaration reads the source's newest revision, which the older values may not have reached. This
  // function advances them before a first call. The caller must not hold the lock.
  CONFMAN_DECL void catch_up();
  // Runs the callbacks. The caller must not hold the lock.
  CONFMAN_DECL void run(const calls& to_call);
  // See the functions of the same names in subscription.hpp.
  CONFMAN_DECL void run_deferred();
  CONFMAN_DECL void report_early_reads();
  CONFMAN_DECL void count_as_used(followed_call& call);
  // Tells the source, now or when there is one, about a mistake that concerns no single setting.
  CONFMAN_DECL void warn(std::string what);
  // These enclose each call of a callback. Between them, updates from the source wait.
  CONFMAN_DECL void enter(followed_call& call);
  CONFMAN_DECL void leave(followed_call& call, bool threw) noexcept;
  CONFMAN_DECL void report_hung(const followed_call& call);

 private:
  using lock = std::lock_guard<std::recursive_mutex>;
  using moment = settings_source::moment;
  using time_point = callback_clock::time_point;
  using records = std::vector<std::shared_ptr<key_record>>;
  using candidate_layers = std::map<std::shared_ptr<kept_value>, candidate_layer>;
  static constexpr std::size_t max_told = 1000;
  static constexpr std::size_t max_unused = 8;                          // the limit for each key
  static constexpr std::size_t max_idle_bytes = std::size_t{16} << 20;  // the limit for all idle records

  struct running_callback {
    const followed_call* call;
    std::thread::id thread;
    time_point hangs_at;
    bool reported = false;
  };
  struct waiting_update {
    std::function<void(calls&)> apply;
    std::thread::id thread = std::this_thread::get_id();
    calls due{};
    bool done = false;
  };
  struct failed_call {
    const followed_call* call;
    bool hangs;
    std::string reason;
  };
  // This is a key or a field that a setting ignores. The id is the same for as long as the mistake lasts.
  struct ignored_part {
    std::size_t id;
    std::string message;
  };

  // Runs apply() under the lock, once no other thread is in a callback that does not count as hung.
  [[nodiscard]] CONFMAN_DECL calls update(const settings_source* source, std::function<void(calls&)> apply);

  // The functions below require the lock.

  // --- settings.ipp ---
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<key_record> record_of(std::string_view key);
  // Returns the records of `key` and of the keys above it.
  [[nodiscard]] CONFMAN_DECL records records_over(std::string_view key) const;
  // Keeps a record without values if it remembers anything, and drops the oldest ones beyond the limit.
  CONFMAN_DECL void keep_idle(key_record& record) noexcept;
  CONFMAN_DECL void end_idle(key_record& record) noexcept;
  // Reads the environment variable. It is called when the value gets its first user.
  CONFMAN_DECL void read_environment(kept_value& value);
  // Changes one layer, and then publishes the value of the highest layer.
  CONFMAN_DECL void put(kept_value& value, content& layer, content with, calls& to_call);
  CONFMAN_DECL void show(kept_value& value, calls& to_call);

  // --- settings_updates.ipp ---
  // Returns the keys that apply now: those of the source, or else those of settings::set().
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<const moment> current() const;
  // Loads the key's current text from settings::set() or from the source.
  CONFMAN_DECL void refresh(kept_value& value, calls& to_call);
  CONFMAN_DECL void replicate(const moment& now, kept_value& value, const setting_input& input,
                              calls& to_call);
  CONFMAN_DECL void count_refusal(key_record& record, bool refusing) noexcept;
  // Returns whether a setting of `record` has refused the key's current input.
  [[nodiscard]] CONFMAN_DECL static bool still_refuses(const moment& now, const key_record& record);
  // Returns false, and the reason in `why`, if the value refuses the input.
  CONFMAN_DECL bool accept(kept_value& value, const setting_input& input, std::string& why, calls& to_call);
  CONFMAN_DECL void report_refusal(const kept_value& value, const refused_text& refused);
  // Finds the last valid value before `refused`. The registry misses that value if the setting is new, if its
  // member has just started, or if several changes arrived at once.
  CONFMAN_DECL void look_back(const moment& now, kept_value& value, const setting_input& refused,
                              calls& to_call);
  // These search the durable records or the history in memory, and return whether they have the answer.
  CONFMAN_DECL bool look_back_durably(const moment& now, kept_value& value, const setting_input& refused,
                                      calls& to_call);
  CONFMAN_DECL bool look_back_at_text(kept_value& value, std::uint64_t from, calls& to_call);
  CONFMAN_DECL bool look_back_at_keys(kept_value& value, const setting_input& refused, calls& to_call);
  CONFMAN_DECL void take_from(const moment& now, kept_value& value, bool if_changed, calls& to_call);
  // Updates all values of `record` that are in use, or else its memory.
  CONFMAN_DECL void take_from(const moment& now, key_record& record, bool if_changed, calls& to_call);
  CONFMAN_DECL void take_from(const moment& now, calls& to_call);
  // Updates the values whose input has changed.
  CONFMAN_DECL void take_changed(const moment& now, calls& to_call);
  CONFMAN_DECL void take_postponed(calls& to_call);
  // Returns whether a value in use differs from the source.
  [[nodiscard]] CONFMAN_DECL bool is_behind() const;
  CONFMAN_DECL void take_changes(const std::vector<std::string_view>& keys, std::uint64_t through,
                                 calls& to_call);

  // --- settings_candidates.ipp ---
  // These parse `candidate` into `read`, for one value or for all. `changed` is `now` with the candidate.
  // They return why a value refuses it, or "".
  [[nodiscard]] CONFMAN_DECL std::string read_candidate(const moment& now, const moment& changed,
                                                        const local_candidate& candidate, kept_value& value,
                                                        bool is_trial, candidate_layers& read) const;
  [[nodiscard]] CONFMAN_DECL std::string read_candidate(const moment& now, const moment& changed,
                                                        const local_candidate& candidate, bool is_trial,
                                                        candidate_layers& read) const;
  // Adds the candidates that apply at `now` to `changed`.
  CONFMAN_DECL void add_candidates(const moment& now, candidate_moment& changed) const;
  CONFMAN_DECL void put_candidate(kept_value& value, candidate_layer with, calls& to_call);
  // Updates the candidate layers of all values, after they have taken their keys from `now`.
  CONFMAN_DECL void take_candidates(const moment& now, calls& to_call);
  // Gives a value its candidate when it gets its first user.
  CONFMAN_DECL void join_candidates(kept_value& value);
  CONFMAN_DECL calls drop_candidates() noexcept;

  // --- settings_reports.ipp ---
  void notify() const noexcept {
    if (reports_) source_->changed();
  }
  // Remembers a declaration of `value` for the catalog.
  CONFMAN_DECL void note_declaration(const kept_value& value, const declaration& what);
  // Raises changed_at_ if a declaration reads one of `keys`.
  CONFMAN_DECL void note_changes(const std::vector<std::string_view>& keys);
  // Calls `visit` with the key and the declarations of each setting that reads `key`.
  template <class Visitor>
  void for_each_declared(std::string_view key, Visitor visit) const;
  // Returns nothing if the settings of a declared key simply follow it.
  [[nodiscard]] CONFMAN_DECL std::optional<settings_report::deviation> deviation_of(
      const std::string& key, const std::vector<declared_setting>& declared) const;
  // Returns the callbacks of `value` that hang, or that have thrown and are not being called again.
  [[nodiscard]] CONFMAN_DECL std::vector<failed_call> failed_calls(const kept_value& value) const;

  // --- settings_callbacks.ipp ---
  [[nodiscard]] callback_clock* clock() const noexcept { return source_ ? source_->clock() : nullptr; }
  // Returns the time until which the callbacks on other threads than `updater` delay an update.
  [[nodiscard]] CONFMAN_DECL time_point held_until(std::thread::id updater) const noexcept;
  CONFMAN_DECL void report_hung(running_callback& running);

  // --- settings_problems.ipp ---
  [[nodiscard]] CONFMAN_DECL std::string whole_key(std::string_view key) const;
  // Returns why the source can never give a value to a setting of `key`, or no failure.
  [[nodiscard]] CONFMAN_DECL failure refuse_key(const std::string& key, bool takes_keys) const;
  // Explains why `other` does not share the value of `one`.
  [[nodiscard]] CONFMAN_DECL static std::string difference(const kept_value& one, const kept_value& other,
                                                           audience to);
  // Returns one message for each mistake in how the program declares or uses `value`.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> faults_of(const kept_value& value, audience to) const;
  // Reports each fault to the source once.
  CONFMAN_DECL void report_faults(const kept_value& value);
  CONFMAN_DECL void report_all_faults();
  CONFMAN_DECL void report_unapplied();
  [[nodiscard]] CONFMAN_DECL std::string refusal(const kept_value& value, audience to) const;
  // Returns whether another setting is responsible for the key `path` below `record`.
  [[nodiscard]] CONFMAN_DECL bool has_own_setting(const key_record& record, std::string_view path) const;
  // Returns the first key below `record` that has no setting of its own, or "" if there is none.
  [[nodiscard]] CONFMAN_DECL std::string first_stray_key(const moment& now, const key_record& record) const;
  [[nodiscard]] CONFMAN_DECL std::vector<ignored_part> ignored_by(const moment& now,
                                                                  const kept_value& value) const;
  // Reports each part that the values of `record` ignore, unless it was reported and has not been fixed
  // since.
  CONFMAN_DECL void report_ignored(const moment& now, key_record& record);
  [[nodiscard]] CONFMAN_DECL static std::string hung_message(const followed_call& call);
  // Returns whether a map is running although nothing has ever given these settings a value.
  [[nodiscard]] CONFMAN_DECL bool is_forgotten() const noexcept;
  [[nodiscard]] CONFMAN_DECL std::string unattached_message(const kept_value& value) const;

  // --- settings_queries.ipp ---
  // Returns the values in use, sorted by key. It is a copy, because the user's functions may add values.
  [[nodiscard]] CONFMAN_DECL std::vector<std::shared_ptr<kept_value>> in_use() const;
  // Returns the message for an undeclared key, which suggests the most similar one.
  [[nodiscard]] CONFMAN_DECL std::string undeclared(std::string_view key) const;
  // Checks `text` as the text of the key of `value`.
  [[nodiscard]] CONFMAN_DECL static failure check_text(const kept_value& value, std::string_view text);
  // Checks `field` together with the other keys below the key of `value`.
  [[nodiscard]] CONFMAN_DECL failure check_field(const kept_value& value, field_key field) const;

  const bool lasting_;
  std::recursive_mutex& mutex_ = registry_mutex();  // It guards all fields below.
  process_settings& process_ = settings_in_process();
  std::unordered_map<std::string_view, std::shared_ptr<key_record>>
      records_;                  // The keys point into the records.
  std::list<key_record*> idle_;  // the records without values, least recently used first
  std::size_t idle_bytes_ = 0;
  own_texts own_;                         // the texts from settings::set()
  std::unordered_set<std::string> told_;  // the faults already reported to the source
  const settings_source* source_ = nullptr;
  bool was_attached_ = false;
  // Says which values apply: the registry's own at first, then the newer of both, and finally the source's.
  enum class origin : unsigned char { own, newer, source } origin_ = origin::own;
  std::uint64_t taken_at_ = 0;     // the source's revision at the last update
  std::uint64_t declared_at_ = 0;  // the source's revision at the last declaration that read it
  // catch_up() has made these calls due. The update for the same changes returns them.
  std::vector<std::weak_ptr<followed_call>> postponed_;
  std::vector<std::weak_ptr<followed_call>> deferred_;  // These calls wait for run_deferred().
  std::atomic<bool> has_deferred_{false};               // It may be read without the lock.
  std::atomic<bool> awaits_application_{false};         // run_deferred() has run, so the start is over.
  bool told_unapplied_ = false;
  std::vector<std::string> warnings_;  // They wait for a source.
  std::vector<running_callback> running_;
  std::vector<std::shared_ptr<waiting_update>> waiting_;

  bool reports_ = false;  // The source's process names its program. Only then are the fields below used.
  std::map<std::string, std::vector<declared_setting>, std::less<>> declared_;
  std::uint64_t declarations_ = 0;  // It counts the changes of declared_.
  std::uint64_t changed_at_ = 0;    // See settings_report.
  std::vector<local_candidate> candidates_;
  std::vector<std::shared_ptr<kept_value>> with_candidate_;  // These values are in use, and have that layer.
};

}  // namespace confman::detail
