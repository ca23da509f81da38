// A program that was compiled against 0.3.0 contains these signatures, numbers and layouts, and keeps working
// with each later libconfman-c.so.0. ../../surface/0.3.0/package.txt has the library's name and its symbols.
#include <confman/confman.h>
#include <stdio.h>

// A function whose type has changed conflicts with its declaration here.
const char* confman_last_error(void);
const char* confman_error_text(int);
const char* confman_version(void);
void confman_end_callbacks(void);
confman_setting* confman_declare_int(const char*, int64_t, int64_t, int64_t, const char*,
                                     const confman_setting_options*);
confman_setting* confman_declare_double(const char*, double, double, double, const char*,
                                        const confman_setting_options*);
confman_setting* confman_declare_duration(const char*, int64_t, int64_t, int64_t, const char*,
                                          const confman_setting_options*);
confman_setting* confman_declare_bool(const char*, int, const char*, const confman_setting_options*);
confman_setting* confman_declare_string(const char*, const char*, const char*,
                                        const confman_setting_options*);
int64_t confman_read_int(const confman_setting*);
double confman_read_double(const confman_setting*);
int64_t confman_read_duration_ms(const confman_setting*);
int confman_read_bool(const confman_setting*);
size_t confman_read_string(const confman_setting*, char*, size_t);
int confman_follow(confman_setting*, void (*)(void*, const confman_setting*), void*);
void confman_setting_free(confman_setting*);
confman_settings* confman_settings_new(void);
void confman_settings_free(confman_settings*);
confman_options* confman_options_new(void);
void confman_options_free(confman_options*);
void confman_options_set(confman_options*, const char*, const char*);
void confman_options_take_flags(confman_options*, int*, char**);
void confman_options_set_version(confman_options*, const char*);
void confman_options_close_directory(confman_options*, const char*);
void confman_options_set_settings(confman_options*, confman_settings*);
void confman_options_set_log(confman_options*, void (*)(void*, int, int, const char*), void*);
void confman_options_set_health(confman_options*, int (*)(void*, char*, size_t), void*);
int confman_start(const char*, int*, char**, const confman_options*, confman_node**);
int confman_connect(int*, char**, const confman_options*, confman_node**);
int confman_kind(const confman_node*);
int confman_ready(confman_node*);
int confman_wait_until_ready(confman_node*, int64_t);
int confman_reader_age(confman_node*, int64_t*);
void confman_stop(confman_node*);
void confman_free(confman_node*);
int confman_get(confman_node*, const char*, uint64_t, confman_entry**);
int confman_list(confman_node*, const char*, uint64_t, confman_entries**);
void confman_entry_free(confman_entry*);
void confman_entries_free(confman_entries*);
int confman_put(confman_node*, const char*, const void*, size_t, uint64_t*);
int confman_erase(confman_node*, const char*, uint64_t*);
int confman_compare_exchange(confman_node*, const char*, uint64_t, const void*, size_t, uint64_t*);
int confman_compare_erase(confman_node*, const char*, uint64_t, uint64_t*);
int confman_lock_acquire(confman_node*, const char*, int64_t, const confman_lock_options*, confman_lock**);
int confman_lock_held(const confman_lock*, int64_t);
uint64_t confman_lock_fence(const confman_lock*);
void confman_lock_release(confman_lock*);
int confman_lock_holder(confman_node*, const char*, confman_entry**);
int confman_announce(confman_node*, const char*, const void*, size_t, int64_t);
int confman_withdraw(confman_node*, const char*);
confman_transaction* confman_transaction_new(void);
void confman_transaction_free(confman_transaction*);
void confman_transaction_expect(confman_transaction*, const char*, uint64_t);
void confman_transaction_expect_value(confman_transaction*, const char*, const void*, size_t);
void confman_transaction_expect_lock(confman_transaction*, const confman_lock*);
void confman_transaction_put(confman_transaction*, const char*, const void*, size_t);
void confman_transaction_erase(confman_transaction*, const char*);
void confman_transaction_erase_below(confman_transaction*, const char*);
void confman_transaction_note(confman_transaction*, const char*, const char*);
int confman_commit(confman_node*, const confman_transaction*, uint64_t*);
int confman_validate(confman_node*, const confman_transaction*);
int confman_watch_start(confman_node*, const char*, const confman_watch_options*,
                        void (*)(void*, const confman_batch*), void*, confman_watch**);
void confman_watch_free(confman_watch*);

// Source code may also name these types. A name that is gone, or whose type has changed, fails to compile.
extern confman_change_callback change_callback;
extern void (*change_callback)(void*, const confman_setting*);
extern confman_log_callback log_callback;
extern void (*log_callback)(void*, int, int, const char*);
extern confman_health_callback health_callback;
extern int (*health_callback)(void*, char*, size_t);
extern confman_lock_callback lock_callback;
extern void (*lock_callback)(void*, confman_lock*);
extern confman_watch_callback watch_callback;
extern void (*watch_callback)(void*, const confman_batch*);
struct enumerations {
  enum confman_error error;
  enum confman_severity severity;
  enum confman_node_kind kind;
};

static int differences = 0;

static void expect_pinned(int holds, const char* what) {
  if (holds) return;
  printf("wrong: this no longer holds: %s\n", what);
  ++differences;
}

#define NUMBER(name, value) expect_pinned((name) == (value), #name " is " #value)
#define FIELD(type, field, offset, bytes)                                                  \
  expect_pinned(offsetof(type, field) == (offset) && sizeof(((type*)0)->field) == (bytes), \
                #type "." #field " has " #bytes " bytes at offset " #offset)
// A later release may append fields.
#define SIZE(type, bytes) expect_pinned(sizeof(type) >= (bytes), #type " has at least " #bytes " bytes")

static void compare_error_codes(void) {
  NUMBER(CONFMAN_OK, 0);
  NUMBER(CONFMAN_ERR_NOT_LEADER, 1);
  NUMBER(CONFMAN_ERR_NO_LEADER, 2);
  NUMBER(CONFMAN_ERR_BUSY, 3);
  NUMBER(CONFMAN_ERR_STOPPED, 4);
  NUMBER(CONFMAN_ERR_WOULD_DEADLOCK, 5);
  NUMBER(CONFMAN_ERR_OUTCOME_UNKNOWN, 6);
  NUMBER(CONFMAN_ERR_TIMED_OUT, 7);
  NUMBER(CONFMAN_ERR_KEY_EMPTY, 8);
  NUMBER(CONFMAN_ERR_KEY_NOT_A_PATH, 9);
  NUMBER(CONFMAN_ERR_KEY_HAS_NUL, 10);
  NUMBER(CONFMAN_ERR_KEY_TOO_LONG, 11);
  NUMBER(CONFMAN_ERR_VALUE_TOO_LARGE, 12);
  NUMBER(CONFMAN_ERR_BAD_OPTION, 13);
  NUMBER(CONFMAN_ERR_BAD_COMMAND, 14);
  NUMBER(CONFMAN_ERR_COMPARE_FAILED, 15);
  NUMBER(CONFMAN_ERR_COMPACTED, 16);
  NUMBER(CONFMAN_ERR_WATCH_LAGGED, 17);
  NUMBER(CONFMAN_ERR_REVISION_IN_FUTURE, 18);
  NUMBER(CONFMAN_ERR_DIRECTORY_IN_USE, 19);
  NUMBER(CONFMAN_ERR_WRONG_CLUSTER, 20);
  NUMBER(CONFMAN_ERR_WRONG_NODE, 21);
  NUMBER(CONFMAN_ERR_WRONG_INCARNATION, 22);
  NUMBER(CONFMAN_ERR_FORMAT_UNSUPPORTED, 23);
  NUMBER(CONFMAN_ERR_LOG_DAMAGED, 24);
  NUMBER(CONFMAN_ERR_STORAGE_FAILED, 25);
  NUMBER(CONFMAN_ERR_UNKNOWN_PEER, 26);
  NUMBER(CONFMAN_ERR_BAD_FRAME, 27);
  NUMBER(CONFMAN_ERR_PROTOCOL_MISMATCH, 28);
  NUMBER(CONFMAN_ERR_ADDRESS_IN_USE, 29);
  NUMBER(CONFMAN_ERR_BAD_ADDRESS, 30);
  NUMBER(CONFMAN_ERR_LOG_DIVERGED, 31);
  NUMBER(CONFMAN_ERR_TWO_LEADERS, 32);
  NUMBER(CONFMAN_ERR_CHANGE_IN_FLIGHT, 33);
  NUMBER(CONFMAN_ERR_BAD_CHANGE, 34);
  NUMBER(CONFMAN_ERR_NOT_A_MEMBER, 35);
  NUMBER(CONFMAN_ERR_ALREADY_A_MEMBER, 36);
  NUMBER(CONFMAN_ERR_LAST_VOTER, 37);
  NUMBER(CONFMAN_ERR_LEARNER_BEHIND, 38);
  NUMBER(CONFMAN_ERR_CHANGE_UNDONE, 39);
  NUMBER(CONFMAN_ERR_TRANSFER_FAILED, 40);
  NUMBER(CONFMAN_ERR_SNAPSHOT_DAMAGED, 41);
  NUMBER(CONFMAN_ERR_DIRECTORY_NOT_EMPTY, 42);
  NUMBER(CONFMAN_ERR_SESSION_EXPIRED, 43);
  NUMBER(CONFMAN_ERR_UPLOAD_EXPIRED, 44);
  NUMBER(CONFMAN_ERR_BAD_VALUE, 45);
  NUMBER(CONFMAN_ERR_SYNC_FAILED, 46);
  NUMBER(CONFMAN_ERR_STATE_FULL, 47);
  NUMBER(CONFMAN_ERR_MAJORITY_AT_RISK, 48);
  NUMBER(CONFMAN_ERR_PROCESS_FORKED, 49);
  NUMBER(CONFMAN_ERR_HISTORY_LOST, 50);
  NUMBER(CONFMAN_ERR_DIRECTORY_LOST, 51);
  NUMBER(CONFMAN_ERR_KEY_OWNED, 52);
  NUMBER(CONFMAN_ERR_CLOCK_AHEAD, 53);
  NUMBER(CONFMAN_ERR_LOCK_TAKEN, 54);
  NUMBER(CONFMAN_ERR_NOT_ALLOWED, 55);
  NUMBER(CONFMAN_ERR_BAD_CERTIFICATE, 56);
  NUMBER(CONFMAN_ERR_TLS_MISMATCH, 57);
  NUMBER(CONFMAN_ERR_UNREACHABLE, 58);
  NUMBER(CONFMAN_ERR_NOT_FOUND, 1000);
  NUMBER(CONFMAN_ERR_UNSUPPORTED, 1001);
  NUMBER(CONFMAN_ERR_OUT_OF_MEMORY, 1002);
  NUMBER(CONFMAN_ERR_SYSTEM, 1003);
}

static void compare_other_numbers(void) {
  NUMBER(CONFMAN_LOG_INFO, 0);
  NUMBER(CONFMAN_LOG_WARNING, 1);
  NUMBER(CONFMAN_LOG_ERROR, 2);
  NUMBER(CONFMAN_KIND_MEMBER, 1);
  NUMBER(CONFMAN_KIND_READER, 2);
  NUMBER(CONFMAN_KIND_DEVELOPMENT, 3);
  NUMBER(CONFMAN_KIND_CLIENT, 4);
  NUMBER(CONFMAN_LOCAL, 0);
  NUMBER(CONFMAN_LINEARIZABLE, UINT64_C(0xffffffffffffffff));
}

// These are the layouts of a 64-bit system.
// NOLINTBEGIN(bugprone-sizeof-expression): Some fields are pointers.
static void compare_layouts(void) {
  FIELD(confman_setting_options, size, 0, 8);
  FIELD(confman_setting_options, group, 8, 8);
  FIELD(confman_setting_options, environment, 16, 8);
  FIELD(confman_setting_options, secret, 24, 4);
  FIELD(confman_setting_options, staged, 28, 4);
  SIZE(confman_setting_options, 32);
  FIELD(confman_entry, size, 0, 8);
  FIELD(confman_entry, key, 8, 8);
  FIELD(confman_entry, value, 16, 8);
  FIELD(confman_entry, value_size, 24, 8);
  FIELD(confman_entry, erased, 32, 4);
  FIELD(confman_entry, revision, 40, 8);
  FIELD(confman_entry, create_revision, 48, 8);
  FIELD(confman_entry, timestamp_us, 56, 8);
  SIZE(confman_entry, 64);
  FIELD(confman_entries, size, 0, 8);
  FIELD(confman_entries, count, 8, 8);
  FIELD(confman_entries, items, 16, 8);
  FIELD(confman_entries, revision, 24, 8);
  SIZE(confman_entries, 32);
  FIELD(confman_lock_options, size, 0, 8);
  FIELD(confman_lock_options, who, 8, 8);
  FIELD(confman_lock_options, at_risk, 16, 8);
  FIELD(confman_lock_options, user, 24, 8);
  FIELD(confman_lock_options, time_to_live_ms, 32, 8);
  SIZE(confman_lock_options, 40);
  FIELD(confman_batch, size, 0, 8);
  FIELD(confman_batch, count, 8, 8);
  FIELD(confman_batch, changes, 16, 8);
  FIELD(confman_batch, resync, 24, 4);
  FIELD(confman_batch, error, 28, 4);
  FIELD(confman_batch, message, 32, 8);
  FIELD(confman_batch, through, 40, 8);
  FIELD(confman_batch, timeline, 48, 8);
  SIZE(confman_batch, 56);
  FIELD(confman_watch_options, size, 0, 8);
  FIELD(confman_watch_options, exact_key, 8, 4);
  FIELD(confman_watch_options, every_change, 12, 4);
  FIELD(confman_watch_options, resume, 16, 4);
  FIELD(confman_watch_options, after, 24, 8);
  FIELD(confman_watch_options, timeline, 32, 8);
  SIZE(confman_watch_options, 40);
}
// NOLINTEND(bugprone-sizeof-expression)

int main(void) {
  compare_error_codes();
  compare_other_numbers();
  if (sizeof(void*) == 8) compare_layouts();
  return differences == 0 ? 0 : 1;
}
