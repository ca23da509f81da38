// This header is the C API. It compiles as C99 and as C++11 or later, also with Boost.Asio. Link confman::c
// in CMake, or confman-c with pkg-config. docs/develop/c-api.md is the guide.
//
//   confman_setting* workers = confman_declare_int("/billing/workers", 4, 1, 64, "Worker threads", NULL);
//   confman_node* node;
//   if (confman_start("billing", &argc, argv, NULL, &node)) return puts(confman_last_error()), 1;
//   use(confman_read_int(workers));
//   confman_free(node);
//
// Errors: A function that can fail returns CONFMAN_OK or a confman_error, and confman_last_error() has the
// message. It then sets its output to null or 0. Every such function can fail with OUT_OF_MEMORY and SYSTEM,
// and with BAD_OPTION for a null pointer that is not called optional. Every call of a node can also fail with
// STOPPED, with PROCESS_FORKED, and with KEY_* for an invalid key. The comments omit the prefix CONFMAN_ERR_.
// "Cluster errors" are NO_LEADER, UNREACHABLE, BUSY, TIMED_OUT, NOT_ALLOWED, errors of TLS or of the
// cluster's identity, and WOULD_DEADLOCK in a callback of a member or reader. A write that fails was
// certainly not applied, unless the error is OUTCOME_UNKNOWN. No exception leaves the library, and it catches
// those of callbacks. A function that returns no error code accepts a null handle, and then does nothing or
// returns 0.
//
// Ownership: Functions copy their arguments. Keys and other texts end with a NUL, whereas a value is bytes
// with a size, and may be null if the size is 0. A `user` pointer is only passed to its callback.
//
// Threads: Callbacks run on threads of the library, which block all signals. A callback must return, and must
// not use longjmp() or pthread_exit(). No function is a cancellation point or async-signal-safe.
//
// Destruction: You may free handles in any order, on any thread and in any callback, but not while another
// thread of yours still uses them. When the function returns, the handle's callbacks have ended, so you may
// free their data. It therefore waits for them: do not hold a lock that they take. It does not wait for the
// callback that called it, nor for one that is itself waiting to free that callback's handle.
//
// Structs: Each struct begins with its size, and later versions add fields at the end. Zero a struct that you
// pass, and set `size` to its sizeof. Zero is the default of every field. An older library ignores the fields
// that it does not know if they are zero, and otherwise fails with UNSUPPORTED. In a struct that you receive,
// `size` tells which fields the library has.
#pragma once

#include <stddef.h>
#include <stdint.h>

#if !defined(_WIN32)
#define CONFMAN_API __attribute__((visibility("default")))
#elif defined(CONFMAN_BUILDING_C_API)
#define CONFMAN_API __declspec(dllexport)
#else
#define CONFMAN_API __declspec(dllimport)
#endif

#ifdef __cplusplus
extern "C" {
#endif

// --- errors and the process ---

// The numbers never change. Those below 1000 are the numbers of confman::errc, which docs/reference/errors.md
// explains. Later versions may add codes.
enum confman_error {
  CONFMAN_OK = 0,
  CONFMAN_ERR_NOT_LEADER = 1,
  CONFMAN_ERR_NO_LEADER = 2,
  CONFMAN_ERR_BUSY = 3,
  CONFMAN_ERR_STOPPED = 4,
  CONFMAN_ERR_WOULD_DEADLOCK = 5,
  CONFMAN_ERR_OUTCOME_UNKNOWN = 6,
  CONFMAN_ERR_TIMED_OUT = 7,
  CONFMAN_ERR_KEY_EMPTY = 8,
  CONFMAN_ERR_KEY_NOT_A_PATH = 9,
  CONFMAN_ERR_KEY_HAS_NUL = 10,
  CONFMAN_ERR_KEY_TOO_LONG = 11,
  CONFMAN_ERR_VALUE_TOO_LARGE = 12,
  CONFMAN_ERR_BAD_OPTION = 13,
  CONFMAN_ERR_BAD_COMMAND = 14,
  CONFMAN_ERR_COMPARE_FAILED = 15,
  CONFMAN_ERR_COMPACTED = 16,
  CONFMAN_ERR_WATCH_LAGGED = 17,
  CONFMAN_ERR_REVISION_IN_FUTURE = 18,
  CONFMAN_ERR_DIRECTORY_IN_USE = 19,
  CONFMAN_ERR_WRONG_CLUSTER = 20,
  CONFMAN_ERR_WRONG_NODE = 21,
  CONFMAN_ERR_WRONG_INCARNATION = 22,
  CONFMAN_ERR_FORMAT_UNSUPPORTED = 23,
  CONFMAN_ERR_LOG_DAMAGED = 24,
  CONFMAN_ERR_STORAGE_FAILED = 25,
  CONFMAN_ERR_UNKNOWN_PEER = 26,
  CONFMAN_ERR_BAD_FRAME = 27,
  CONFMAN_ERR_PROTOCOL_MISMATCH = 28,
  CONFMAN_ERR_ADDRESS_IN_USE = 29,
  CONFMAN_ERR_BAD_ADDRESS = 30,
  CONFMAN_ERR_LOG_DIVERGED = 31,
  CONFMAN_ERR_TWO_LEADERS = 32,
  CONFMAN_ERR_CHANGE_IN_FLIGHT = 33,
  CONFMAN_ERR_BAD_CHANGE = 34,
  CONFMAN_ERR_NOT_A_MEMBER = 35,
  CONFMAN_ERR_ALREADY_A_MEMBER = 36,
  CONFMAN_ERR_LAST_VOTER = 37,
  CONFMAN_ERR_LEARNER_BEHIND = 38,
  CONFMAN_ERR_CHANGE_UNDONE = 39,
  CONFMAN_ERR_TRANSFER_FAILED = 40,
  CONFMAN_ERR_SNAPSHOT_DAMAGED = 41,
  CONFMAN_ERR_DIRECTORY_NOT_EMPTY = 42,
  CONFMAN_ERR_SESSION_EXPIRED = 43,
  CONFMAN_ERR_UPLOAD_EXPIRED = 44,
  CONFMAN_ERR_BAD_VALUE = 45,
  CONFMAN_ERR_SYNC_FAILED = 46,
  CONFMAN_ERR_STATE_FULL = 47,
  CONFMAN_ERR_MAJORITY_AT_RISK = 48,
  CONFMAN_ERR_PROCESS_FORKED = 49,
  CONFMAN_ERR_HISTORY_LOST = 50,
  CONFMAN_ERR_DIRECTORY_LOST = 51,
  CONFMAN_ERR_KEY_OWNED = 52,
  CONFMAN_ERR_CLOCK_AHEAD = 53,
  CONFMAN_ERR_LOCK_TAKEN = 54,
  CONFMAN_ERR_NOT_ALLOWED = 55,
  CONFMAN_ERR_BAD_CERTIFICATE = 56,
  CONFMAN_ERR_TLS_MISMATCH = 57,
  CONFMAN_ERR_UNREACHABLE = 58,
  CONFMAN_ERR_NOT_FOUND = 1000,      // The key does not exist.
  CONFMAN_ERR_UNSUPPORTED = 1001,    // This kind of node, or this version of the library, cannot do that.
  CONFMAN_ERR_OUT_OF_MEMORY = 1002,  // An allocation has failed.
  CONFMAN_ERR_SYSTEM = 1003          // The operating system has refused something, or a callback has thrown.
};

// Returns the message of the calling thread's last error, or "". It is one line of UTF-8 with the cause and
// the remedy. Ownership: It is valid until this thread's next error. Threads: Any. Errors: None.
CONFMAN_API const char* confman_last_error(void);
// Returns the general description of a code. Ownership: It is static. Threads: Any. Errors: None.
CONFMAN_API const char* confman_error_text(int code);
// Returns the library's version, such as "0.4.0". Ownership: It is static. Threads: Any. Errors: None.
CONFMAN_API const char* confman_version(void);
// Permanently ends all callbacks of the process, and waits for those that are running. A language runtime
// calls this before it shuts down. Except on Windows, exit() does the same, but waits for at most 1 s.
// Ownership: All handles stay valid. Threads: Any. Errors: None.
CONFMAN_API void confman_end_callbacks(void);

// --- settings ---

// A setting is a typed value that follows one key. It has its default until a node provides a value.
typedef struct confman_setting confman_setting;
// A group of settings follows one node. You need a group only for a second member or reader in one process.
typedef struct confman_settings confman_settings;

// These are the less common options of a setting.
typedef struct confman_setting_options {
  size_t size;              // Set it to the size of this struct.
  confman_settings* group;  // The setting belongs to this group, or by default to that of the process.
  const char* environment;  // The variable with this name, if it is set, overrides the cluster's value.
  int secret;               // If it is not 0, messages and the catalog hide the value.
  int staged;               // If it is not 0, members accept a client's change only from a rollout.
} confman_setting_options;

// These functions declare a setting, at any time, even before main(). A member or reader publishes it in the
// program's catalog, so that members refuse a client's invalid value. The limits are inclusive; INT64_MIN,
// INT64_MAX or an infinity means that there is none. `description` and `options` are optional. The node's log
// reports an invalid key, and the setting then keeps its default.
// Ownership: Free the setting with confman_setting_free(), or never. Threads: Any.
// Errors: They return null for a null key, a null default, unusable options, or if memory runs out.
CONFMAN_API confman_setting* confman_declare_int(const char* key, int64_t initial, int64_t min, int64_t max,
                                                 const char* description,
                                                 const confman_setting_options* options);
CONFMAN_API confman_setting* confman_declare_double(const char* key, double initial, double min, double max,
                                                    const char* description,
                                                    const confman_setting_options* options);
CONFMAN_API confman_setting* confman_declare_duration(const char* key, int64_t initial_ms, int64_t min_ms,
                                                      int64_t max_ms, const char* description,
                                                      const confman_setting_options* options);
CONFMAN_API confman_setting* confman_declare_bool(const char* key, int initial, const char* description,
                                                  const confman_setting_options* options);
CONFMAN_API confman_setting* confman_declare_string(const char* key, const char* initial,
                                                    const char* description,
                                                    const confman_setting_options* options);

// These functions return a setting's value with one atomic load. Ownership: Unchanged. Threads: Any.
// Errors: For null or a setting of another type they return 0, set the last error, and warn once on stderr.
CONFMAN_API int64_t confman_read_int(const confman_setting* setting);
CONFMAN_API double confman_read_double(const confman_setting* setting);
CONFMAN_API int64_t confman_read_duration_ms(const confman_setting* setting);
CONFMAN_API int confman_read_bool(const confman_setting* setting);
// Copies as much of a string as fits into `buffer`, with a final NUL, and returns the size of the whole
// string without the NUL, as snprintf() does. Ownership: The optional buffer is yours. Threads: Any. Errors:
// Those of confman_read_int(), after which the buffer holds "".
CONFMAN_API size_t confman_read_string(const confman_setting* setting, char* buffer, size_t capacity);

// This callback learns that a setting has a new value, which it can read from `setting`.
typedef void (*confman_change_callback)(void* user, const confman_setting* setting);
// Calls `on_change` on this thread before it returns, and then after each change, one call at a time. It
// replaces the setting's earlier callback as freeing the setting would, and null only ends that one.
// Ownership: `user` must be valid until then. Threads: Any. Errors: SYSTEM if the first call throws.
CONFMAN_API int confman_follow(confman_setting* setting, confman_change_callback on_change, void* user);
// Ends the setting's callback. Its key stays in the catalog if a node has supplied the setting.
// Ownership: It frees the handle. Threads: Any. Errors: None.
CONFMAN_API void confman_setting_free(confman_setting* setting);

// Creates an empty group. Ownership: Free it with confman_settings_free(). Threads: Any.
// Errors: It returns null if memory runs out.
CONFMAN_API confman_settings* confman_settings_new(void);
// Frees the handle of a group. Ownership: Its settings and its node keep working. Threads: Any. Errors: None.
CONFMAN_API void confman_settings_free(confman_settings* group);

// --- options ---

// These options add to those that a node reads from flags, variables and a file.
typedef struct confman_options confman_options;

// A line of the log has one of these severities.
enum confman_severity { CONFMAN_LOG_INFO = 0, CONFMAN_LOG_WARNING = 1, CONFMAN_LOG_ERROR = 2 };
// This callback receives each line of a node's log, one call at a time, and during the start also on the
// starting thread. `code` is a confman_error. `message` is valid during the call.
typedef void (*confman_log_callback)(void* user, int severity, int code, const char* message);
// This callback is called once a second. It returns 0 if the process is healthy. Otherwise it may write a
// text of at most `capacity` bytes to `reason`. An unhealthy process makes a rollout roll back.
typedef int (*confman_health_callback)(void* user, char* reason, size_t capacity);

// Creates empty options. Ownership: Free them with confman_options_free(). Threads: Any.
// Errors: It returns null if memory runs out.
CONFMAN_API confman_options* confman_options_new(void);
// Frees the options. Ownership: A node has its own copy. Threads: Any. Errors: None.
CONFMAN_API void confman_options_free(confman_options* options);
// Sets the program's default for a name of docs/reference/options.md, such as "directory". A file, variables
// and flags override it. Ownership: It copies both texts. Threads: One at a time.
// Errors: The start reports the mistakes of this and the following functions.
CONFMAN_API void confman_options_set(confman_options* options, const char* name, const char* value);
// Moves the --confman- flags from the arguments of main() to the options, for a server that starts its node
// later. It resolves relative paths at once.
// Ownership: It copies the flags. Threads: One at a time. Errors: The start reports them.
CONFMAN_API void confman_options_take_flags(confman_options* options, int* argc, char** argv);
// Sets the program's version, which the fleet's status shows.
// Ownership: It copies the text. Threads: One at a time. Errors: The start reports them.
CONFMAN_API void confman_options_set_version(confman_options* options, const char* version);
// Sets process_options::strict, which new programs should do.
// Ownership: Unchanged. Threads: One at a time. Errors: The start reports them.
CONFMAN_API void confman_options_set_strict(confman_options* options);
// Makes members refuse a client's new key below `directory`, such as "/billing/", unless a program declares
// it. Ownership: It copies the text. Threads: One at a time. Errors: The start reports them.
CONFMAN_API void confman_options_close_directory(confman_options* options, const char* directory);
// Makes the node supply the settings of `group`, instead of those of the process.
// Ownership: The options share the group. Threads: One at a time. Errors: The start reports them.
CONFMAN_API void confman_options_set_settings(confman_options* options, confman_settings* group);
// These functions set a callback, or remove it if it is null. Without a log callback, warnings go to stderr.
// Ownership: `user` must be valid until the node has stopped. Threads: One at a time. Errors: None.
CONFMAN_API void confman_options_set_log(confman_options* options, confman_log_callback on_log, void* user);
CONFMAN_API void confman_options_set_health(confman_options* options, confman_health_callback health,
                                            void* user);

// --- nodes ---

// A node is a running member, reader or client.
typedef struct confman_node confman_node;

// The kind says what a node is to its cluster.
enum confman_node_kind {
  CONFMAN_KIND_MEMBER = 1,       // It votes, and stores the log.
  CONFMAN_KIND_READER = 2,       // It follows the members.
  CONFMAN_KIND_DEVELOPMENT = 3,  // It is a cluster of one member, whose data ends with it.
  CONFMAN_KIND_CLIENT = 4,       // It sends each call to a member, and has no settings.
  CONFMAN_KIND_NONE = 5          // It has no cluster, and its settings keep their defaults.
};

// Starts a member or a reader of `program`, whichever its flags, variables and file say. It removes its flags
// from `argc` and `argv`, which are optional, as `options` is. It waits until the settings have the cluster's
// values, or logs a warning after the option ready-timeout. A forked child calls confman_after_fork().
// Ownership: Free `*node` with confman_free(). Threads: Any, unless another changes the environment.
// Errors: BAD_OPTION, BAD_ADDRESS, BAD_CERTIFICATE, ADDRESS_IN_USE, and those of the data directory;
// TIMED_OUT if a strict reader has no values after that wait, unless the option ready-on-defaults is set.
CONFMAN_API int confman_start(const char* program, int* argc, char** argv, const confman_options* options,
                              confman_node** node);
// Starts a client with the same flags, variables and file, and does not wait for the cluster.
// Ownership: Free `*node` with confman_free(). Threads: Any, unless another changes the environment.
// Errors: BAD_OPTION, BAD_ADDRESS, BAD_CERTIFICATE; UNSUPPORTED for settings, health or closed directories.
CONFMAN_API int confman_connect(int* argc, char** argv, const confman_options* options, confman_node** node);
// Returns a confman_node_kind. Ownership: Unchanged. Threads: Any. Errors: None.
CONFMAN_API int confman_kind(const confman_node* node);
// Gives a forked child a running node, which begins with the inherited values; see node::after_fork(). It
// does nothing in the process that started the node. Watches and locks stay with the parent. Ownership:
// Unchanged. Threads: No other may use the node meanwhile. Errors: Those of confman_start(); UNSUPPORTED for
// a client.
CONFMAN_API int confman_after_fork(confman_node* node);
// Returns 1 if a deployment may proceed to the next machine; see node::ready(). A client is ready once it has
// found a ready member. The call never blocks. Ownership: Unchanged. Threads: Any. Errors: None.
CONFMAN_API int confman_ready(confman_node* node);
// Returns 1 if the settings have values of the cluster, and not just their defaults. It is 0 for a client.
// The call never blocks. Ownership: Unchanged. Threads: Any. Errors: None.
CONFMAN_API int confman_has_values(confman_node* node);

// The state says what the member of this machine does; see member_state. Later versions add values.
typedef enum confman_member_state {
  CONFMAN_MEMBER_UNLISTED = 0,  // The process is a reader or a client.
  CONFMAN_MEMBER_STANDBY = 1,   // Another process of this machine runs the member.
  CONFMAN_MEMBER_JOINING = 2,   // The member is starting or catching up.
  CONFMAN_MEMBER_VOTING = 3,    // The member has caught up, and has a vote.
  CONFMAN_MEMBER_LEARNER = 4,   // The member has caught up, and has no vote.
  CONFMAN_MEMBER_REMOVED = 5,   // An operator has removed the member.
  CONFMAN_MEMBER_RETRYING = 6,  // The member has failed, and starts again by itself.
  CONFMAN_MEMBER_DAMAGED = 7,   // The member waits for the repair of its directory.
  CONFMAN_MEMBER_SUSPENDED = 8  // The member stays stopped until the process is restarted.
} confman_member_state;

// Gets a confman_member_state. Unless `size` is 0, it also writes why the member does not vote to `cause`,
// with a final NUL. Any cause fits into 4,097 bytes. From 17 bytes up to that, "..." replaces what does
// not fit. Ownership: Unchanged. Threads: Any. Errors: STOPPED.
CONFMAN_API int confman_membership(confman_node* node, int* state, char* cause, size_t size);
// Waits until the node is ready, for at most `limit_ms` unless that is negative. Ownership: Unchanged.
// Threads: Any. Errors: TIMED_OUT, WOULD_DEADLOCK, and the error with which the node has failed.
CONFMAN_API int confman_wait_until_ready(confman_node* node, int64_t limit_ms);
// Gets a bound on a reader's staleness: it has every write that is older. Ownership: Unchanged. Threads: Any.
// Errors: UNSUPPORTED unless the node is a reader; UNREACHABLE if it has not heard from a source yet.
CONFMAN_API int confman_reader_age(confman_node* node, int64_t* age_ms);
// Gets the node's metrics in the Prometheus text format, with a final NUL. It never waits for the cluster.
// Ownership: Free `*text` with confman_text_free(). Threads: Any. Errors: UNSUPPORTED for a client; STOPPED.
CONFMAN_API int confman_metrics(confman_node* node, char** text);
// Frees a text. Ownership: The text is invalid afterwards. Threads: Any. Errors: None.
CONFMAN_API void confman_text_free(char* text);
// Stops the node, and ends its callbacks and those of its watches and locks. Calls in progress on other
// threads and all later calls fail. It returns when the port and the directory are free, except in a
// callback, where another thread finishes the work. Ownership: The handle stays valid. Threads: Any. Errors:
// None.
CONFMAN_API void confman_stop(confman_node* node);
// Calls confman_stop(). Ownership: It frees the handle. Threads: Any. Errors: None.
CONFMAN_API void confman_free(confman_node* node);

// --- reads ---

// As `freshness`, this reads the state of the node, or of the member that answers a client. It may be stale.
#define CONFMAN_LOCAL UINT64_C(0)
// As `freshness`, this sees every write that was acknowledged before the call.
#define CONFMAN_LINEARIZABLE UINT64_MAX

// An entry is an immutable copy of one key, or one change that a watch reports.
typedef struct confman_entry {
  size_t size;               // The library's struct has this size.
  const char* key;           // The key ends with a NUL.
  const char* value;         // A NUL follows the value, which may also contain some. An erase has "".
  size_t value_size;         // The value has this many bytes, without the final NUL.
  int erased;                // It is 1 if the change has erased the key.
  uint64_t revision;         // This revision last changed the key.
  uint64_t create_revision;  // This revision created the key.
  int64_t timestamp_us;      // The change was made this many microseconds after 1970.
} confman_entry;

// These entries come from one revision.
typedef struct confman_entries {
  size_t size;                        // The library's struct has this size.
  size_t count;                       // There are this many entries.
  const confman_entry* const* items;  // The entries are in key order.
  uint64_t revision;                  // Start a watch after this revision to miss no change.
} confman_entries;

// Reads one key. `freshness` is CONFMAN_LOCAL, CONFMAN_LINEARIZABLE, or a revision that the result must
// include. Ownership: Free `*entry` with confman_entry_free(). Threads: Any. Errors: NOT_FOUND; UNSUPPORTED
// for a key outside a reader's prefix; cluster errors.
CONFMAN_API int confman_get(confman_node* node, const char* key, uint64_t freshness, confman_entry** entry);
// Lists the keys that begin with `prefix`, or all keys for "/". A reader lists only those that it holds.
// Ownership: Free `*entries` with confman_entries_free(). Threads: Any.
// Errors: UNSUPPORTED for a prefix outside a reader's; cluster errors.
CONFMAN_API int confman_list(confman_node* node, const char* prefix, uint64_t freshness,
                             confman_entries** entries);
// These functions free a result. Ownership: Do not free an item of a list. Threads: Any. Errors: None.
CONFMAN_API void confman_entry_free(confman_entry* entry);
CONFMAN_API void confman_entries_free(confman_entries* entries);

// --- writes ---

// These functions set a key, or erase it if it exists. They block until the write is durable, and store its
// revision in the optional `revision`. Ownership: They copy the arguments. Threads: Any.
// Errors: OUTCOME_UNKNOWN; VALUE_TOO_LARGE, STATE_FULL, KEY_OWNED, cluster errors; BAD_VALUE if a catalog
// refuses the write of a reader, a client or a strict member.
CONFMAN_API int confman_put(confman_node* node, const char* key, const void* value, size_t size,
                            uint64_t* revision);
CONFMAN_API int confman_erase(confman_node* node, const char* key, uint64_t* revision);
// These functions write only if the key's revision is `expected`, where 0 means that it must not exist.
// Ownership: They copy the arguments. Threads: Any. Errors: Those of confman_put(); UNSUPPORTED for a key
// outside a reader's prefix; COMPARE_FAILED, after which `revision` has the key's current revision.
CONFMAN_API int confman_compare_exchange(confman_node* node, const char* key, uint64_t expected,
                                         const void* value, size_t size, uint64_t* revision);
CONFMAN_API int confman_compare_erase(confman_node* node, const char* key, uint64_t expected,
                                      uint64_t* revision);

// --- locks and announcements ---

// A lock is held until it is released, or lost because its lease has expired.
typedef struct confman_lock confman_lock;
// This callback learns that a lock is lost, or has not been renewed for two thirds of its time to live.
typedef void (*confman_lock_callback)(void* user, confman_lock* lock);

// These are the options of a lock.
typedef struct confman_lock_options {
  size_t size;                    // Set it to the size of this struct.
  const char* who;                // This text describes the holder to other processes.
  confman_lock_callback at_risk;  // If it is set, a node that stops lets the lock expire.
  void* user;                     // `at_risk` receives this pointer.
  int64_t time_to_live_ms;        // The lock survives a silent holder for this long, by default 10 s.
} confman_lock_options;

// Acquires the lock `key`, in the order of the requests. It waits for at most `wait_ms` unless that is
// negative. `options` is optional. Ownership: Free `*lock` with confman_lock_release(). Threads: Any.
// Errors: LOCK_TAKEN, STATE_FULL, FORMAT_UNSUPPORTED, cluster errors; BAD_OPTION for the time to live.
CONFMAN_API int confman_lock_acquire(confman_node* node, const char* key, int64_t wait_ms,
                                     const confman_lock_options* options, confman_lock** lock);
// Returns 1 if the lock is held now and for `margin_ms` more. It only reads a clock. A 0 without a margin is
// final. Ownership: Unchanged. Threads: Any. Errors: None.
CONFMAN_API int confman_lock_held(const confman_lock* lock, int64_t margin_ms);
// Returns the fencing token, which is greater than that of every earlier holder.
// Ownership: Unchanged. Threads: Any. Errors: None.
CONFMAN_API uint64_t confman_lock_fence(const confman_lock* lock);
// Releases the lock, and does not wait for the cluster. Ownership: It frees the handle, which is necessary
// after a loss too. Threads: Any. Errors: None.
CONFMAN_API void confman_lock_release(confman_lock* lock);
// Reads the entry of a lock's holder, whose value is `who`. A member reads its own state.
// Ownership: Free `*entry` with confman_entry_free(). Threads: Any. Errors: NOT_FOUND, cluster errors.
CONFMAN_API int confman_lock_holder(confman_node* node, const char* key, confman_entry** entry);

// Creates or replaces an ephemeral key in the background. The cluster erases it when the node stops or is
// silent for `time_to_live_ms`, where 0 selects 10 s. The log reports later problems.
// Ownership: It copies the arguments. Threads: Any. Errors: VALUE_TOO_LARGE; BAD_OPTION for the time to live.
CONFMAN_API int confman_announce(confman_node* node, const char* key, const void* value, size_t size,
                                 int64_t time_to_live_ms);
// Erases an announced key in the background. Ownership: Unchanged. Threads: Any. Errors: The common ones.
CONFMAN_API int confman_withdraw(confman_node* node, const char* key);

// --- transactions ---

// A transaction lists changes that are applied in one revision if all of its expectations hold.
typedef struct confman_transaction confman_transaction;

// Creates an empty transaction. Ownership: Free it with confman_transaction_free(). Threads: Any.
// Errors: It returns null if memory runs out.
CONFMAN_API confman_transaction* confman_transaction_new(void);
// Frees a transaction, whether committed or not. Ownership: It frees the handle. Threads: Any. Errors: None.
CONFMAN_API void confman_transaction_free(confman_transaction* transaction);
// These functions add an expectation: that a key has this revision (0 if it must not exist) or this value, or
// that a lock is still held. Ownership: They copy the arguments. Threads: One at a time.
// Errors: The commit reports them, and applies nothing.
CONFMAN_API void confman_transaction_expect(confman_transaction* transaction, const char* key,
                                            uint64_t revision);
CONFMAN_API void confman_transaction_expect_value(confman_transaction* transaction, const char* key,
                                                  const void* value, size_t size);
CONFMAN_API void confman_transaction_expect_lock(confman_transaction* transaction, const confman_lock* lock);
// These functions add a change. `directory` ends with '/'. Ownership: They copy the arguments.
// Threads: One at a time. Errors: The commit reports them, and applies nothing.
CONFMAN_API void confman_transaction_put(confman_transaction* transaction, const char* key, const void* value,
                                         size_t size);
CONFMAN_API void confman_transaction_erase(confman_transaction* transaction, const char* key);
CONFMAN_API void confman_transaction_erase_below(confman_transaction* transaction, const char* directory);
// Records for the history who makes the changes, and optionally why. Ownership: It copies the texts.
// Threads: One at a time. Errors: The commit reports them, and applies nothing.
CONFMAN_API void confman_transaction_note(confman_transaction* transaction, const char* actor,
                                          const char* comment);
// Applies all changes or none, and stores the revision in the optional `revision`.
// Ownership: The transaction stays yours. Threads: Any.
// Errors: Those of confman_put() and of the transaction's items; COMPARE_FAILED, whose message names the key.
CONFMAN_API int confman_commit(confman_node* node, const confman_transaction* transaction,
                               uint64_t* revision);
// Checks a transaction against the catalogs and check functions. Only a strict member checks its own writes.
// Ownership: The transaction stays yours. Threads: Any. Errors: BAD_VALUE; BUSY just after the start;
// UNSUPPORTED on a reader or client, whose writes the members check. A listed node without a current member
// of its own asks another member instead. The call then blocks, and can fail like a linearizable read.
CONFMAN_API int confman_validate(confman_node* node, const confman_transaction* transaction);

// --- watches ---

// A watch reports the changes of some keys in order. If it falls behind the node's history, it reports only
// the last change of each key, unless its options have `every_change`.
typedef struct confman_watch confman_watch;

// A batch holds the changes of whole revisions in their order, except in a resync or after skipped changes.
// It and its entries are valid during the callback.
typedef struct confman_batch {
  size_t size;                          // The library's struct has this size.
  size_t count;                         // There are this many changes.
  const confman_entry* const* changes;  // Apply the changes in this order.
  // If it is 1, discard what you know of the keys. The batches from here to the first whose `through` is not
  // 0 contain all keys that exist.
  int resync;
  int error;            // If it is not 0, the watch has ended with this error, such as WATCH_LAGGED.
  const char* message;  // This text explains the error, or is "".
  uint64_t through;     // All changes up to this revision have been reported. Pass it as `after` to resume.
  uint64_t timeline;    // It identifies the cluster's history. Store it with `through`.
} confman_batch;
// This callback receives the batches of a watch, one call at a time.
typedef void (*confman_watch_callback)(void* user, const confman_batch* batch);

// These are the options of a watch.
typedef struct confman_watch_options {
  size_t size;        // Set it to the size of this struct.
  int exact_key;      // If it is not 0, the watch matches one key instead of a prefix.
  int every_change;   // If it is not 0, the watch ends with COMPACTED where it would otherwise skip changes.
  int resume;         // If it is not 0, `after` applies even if it is 0.
  uint64_t after;     // The watch begins after this revision, or by default now.
  uint64_t timeline;  // If the cluster has had another history since, the watch begins with a resync.
} confman_watch_options;

// Calls `on_batch` with the changes of the keys that begin with `prefix`. It sets `*watch` before the first
// call. `options` is optional. Ownership: Free `*watch` with confman_watch_free(). Threads: Any.
// Errors: UNSUPPORTED for a prefix outside a reader's; on a client, cluster errors and COMPACTED.
CONFMAN_API int confman_watch_start(confman_node* node, const char* prefix,
                                    const confman_watch_options* options, confman_watch_callback on_batch,
                                    void* user, confman_watch** watch);
// Ends a watch. Ownership: It frees the handle, which is necessary after an error in a batch too.
// Threads: Any. Errors: None.
CONFMAN_API void confman_watch_free(confman_watch* watch);

#ifdef __cplusplus
}
#endif
