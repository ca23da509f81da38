// A C99 server calls every function of the C API, as a member, a reader and a client.
#include <confman/confman.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// A binary of 0.3.0 passes this size of a struct, even after a later release has appended fields.
#define SIZE_UP_TO(type, last) (offsetof(type, last) + sizeof(((type*)0)->last))

#define EXPECT(condition) expect_that(condition, #condition)
#define SUCCEED(call) EXPECT((call) == CONFMAN_OK)
#define AWAIT(condition) \
  for (int tries = 0; !(condition); short_pause()) expect_that(++tries < 4000, #condition)

// The callbacks write these values, and the main thread waits for them.
enum observation { FOLLOWED, WATCHED, ERASED, THROUGH, TIMELINE, RESYNCS, LOG_LINES, PROBES, OBSERVATIONS };
static uint64_t observations[OBSERVATIONS];
static pthread_mutex_t observations_mutex = PTHREAD_MUTEX_INITIALIZER;

static char member_address[32];
static confman_setting *worker_count, *sample_share, *bank_timeout, *is_verbose, *bank_password;

static void expect_that(int holds, const char* what) {
  if (holds) return;
  printf("wrong: %s (%s)\n", what, confman_last_error());
  fflush(stdout);
  _Exit(1);
}

static void short_pause(void) {
  poll(NULL, 0, 10);
}

static void observe(enum observation which, uint64_t value) {
  pthread_mutex_lock(&observations_mutex);
  observations[which] = value;
  pthread_mutex_unlock(&observations_mutex);
}

static uint64_t observed(enum observation which) {
  pthread_mutex_lock(&observations_mutex);
  const uint64_t value = observations[which];
  pthread_mutex_unlock(&observations_mutex);
  return value;
}

static void note_setting(void* user, const confman_setting* changed) {
  EXPECT(user == observations);
  observe(FOLLOWED, (uint64_t)confman_read_int(changed));
}

static void note_batch(void* user, const confman_batch* batch) {
  EXPECT(user == observations && batch->size >= SIZE_UP_TO(confman_batch, timeline));
  EXPECT(batch->error == CONFMAN_OK && batch->message[0] == '\0');
  for (size_t i = 0; i < batch->count; ++i) {
    const enum observation which = batch->changes[i]->erased ? ERASED : WATCHED;
    observe(which, observed(which) + 1);
  }
  if (batch->resync) observe(RESYNCS, observed(RESYNCS) + 1);
  observe(TIMELINE, batch->timeline);
  observe(THROUGH, batch->through);
}

static void note_log_line(void* user, int severity, int code, const char* message) {
  EXPECT(user == observations && severity >= CONFMAN_LOG_INFO && message[0] != '\0');
  if (code == CONFMAN_ERR_BAD_VALUE) observe(LOG_LINES, observed(LOG_LINES) + 1);
}

static int report_health(void* user, char* reason, size_t capacity) {
  EXPECT(user == observations && reason != NULL && capacity != 0);
  observe(PROBES, observed(PROBES) + 1);
  return 0;
}

static void ignore_risk(void* user, confman_lock* lock) {
  EXPECT(user == observations && lock != NULL);
}

static int value_is(confman_node* node, const char* key, const char* value) {
  confman_entry* entry = NULL;
  const int code = confman_get(node, key, CONFMAN_LINEARIZABLE, &entry);
  EXPECT(code == CONFMAN_OK || code == CONFMAN_ERR_NOT_FOUND);
  const int same = value ? entry && strcmp(entry->value, value) == 0 : !entry;
  confman_entry_free(entry);
  return same;
}

static int validation_of(confman_node* node, const char* key, const char* value) {
  confman_transaction* const change = confman_transaction_new();
  confman_transaction_put(change, key, value, strlen(value));
  const int code = confman_validate(node, change);
  confman_transaction_free(change);
  return code;
}

static confman_node* start_billing_member(void) {
  const confman_setting_options staged = {.size = SIZE_UP_TO(confman_setting_options, staged), .staged = 1};
  const confman_setting_options secret = {
      .size = SIZE_UP_TO(confman_setting_options, staged), .environment = "BILLING_PASSWORD", .secret = 1};
  worker_count = confman_declare_int("/billing/workers", 4, 1, 64, "Worker threads", NULL);
  sample_share = confman_declare_double("/billing/share", 0.5, 0, 1, NULL, &staged);
  bank_timeout = confman_declare_duration("/billing/timeout", 250, 1, INT64_MAX, NULL, NULL);
  is_verbose = confman_declare_bool("/billing/verbose", 0, NULL, NULL);
  bank_password = confman_declare_string("/billing/password", "none", NULL, &secret);

  confman_options* const options = confman_options_new();
  confman_options_set(options, "dev", "true");
  confman_options_set(options, "ready-timeout", "40s");
  confman_options_set_version(options, "2.4.1");
  confman_options_close_directory(options, "/billing/");
  confman_options_set_log(options, note_log_line, observations);
  confman_options_set_health(options, report_health, observations);
  confman_node* node = NULL;
  int code = CONFMAN_ERR_ADDRESS_IN_USE;
  for (int attempt = 0; attempt < 100 && code == CONFMAN_ERR_ADDRESS_IN_USE; ++attempt) {
    // These ports are below those of outgoing connections.
    snprintf(member_address, sizeof member_address, "127.0.0.1:%d", 10000 + (getpid() + attempt) % 20000);
    char program[] = "billing", flag[] = "--confman-listen", own_flag[] = "--verbose";
    char* arguments[] = {program, flag, member_address, own_flag, NULL};
    int count = 4;
    code = confman_start("billing", &count, arguments, options, &node);
    EXPECT(count == 2 && arguments[1] == own_flag);
  }
  SUCCEED(code);
  confman_options_free(options);
  EXPECT(confman_kind(node) == CONFMAN_KIND_DEVELOPMENT && confman_ready(node));
  return node;
}

static void use_settings(confman_node* member, confman_node* client) {
  SUCCEED(confman_follow(worker_count, note_setting, observations));
  EXPECT(observed(FOLLOWED) == 4 && confman_read_double(sample_share) == 0.5);
  AWAIT(validation_of(member, "/billing/workers", "65") == CONFMAN_ERR_BAD_VALUE);
  EXPECT(strstr(confman_last_error(), "billing 2.4.1") != NULL);
  SUCCEED(validation_of(member, "/billing/workers", "64"));
  EXPECT(validation_of(client, "/billing/workers", "64") == CONFMAN_ERR_UNSUPPORTED);
  EXPECT(confman_put(client, "/billing/share", "1", 1, NULL) == CONFMAN_ERR_BAD_VALUE);
  EXPECT(confman_put(client, "/billing/unknown", "1", 1, NULL) == CONFMAN_ERR_BAD_VALUE);

  SUCCEED(confman_put(client, "/billing/workers", "8", 1, NULL));
  SUCCEED(confman_put(client, "/billing/timeout", "1.5s", 4, NULL));
  SUCCEED(confman_put(client, "/billing/verbose", "on", 2, NULL));
  SUCCEED(confman_put(client, "/billing/password", "swordfish", 9, NULL));
  char text[6];
  AWAIT(observed(FOLLOWED) == 8 && confman_read_string(bank_password, text, sizeof text) == 9);
  EXPECT(strcmp(text, "sword") == 0);
  AWAIT(confman_read_duration_ms(bank_timeout) == 1500 && confman_read_bool(is_verbose));

  SUCCEED(
      confman_put(member, "/billing/timeout", "soon", 4, NULL));  // A member's own writes are not checked.
  AWAIT(observed(LOG_LINES) != 0 && observed(PROBES) != 0);
  EXPECT(confman_read_duration_ms(bank_timeout) == 1500);
}

static void use_keys(confman_node* node) {
  uint64_t first = 0, second = 0, current = 0;
  SUCCEED(confman_compare_exchange(node, "/keys/a", 0, "1\0002", 3, &first));
  EXPECT(confman_compare_exchange(node, "/keys/a", 0, "2", 1, &current) == CONFMAN_ERR_COMPARE_FAILED);
  EXPECT(current == first);

  confman_transaction* const change = confman_transaction_new();
  confman_transaction_expect(change, "/keys/b", 0);
  confman_transaction_expect_value(change, "/keys/a", "1\0002", 3);
  confman_transaction_put(change, "/keys/b", NULL, 0);
  confman_transaction_erase(change, "/keys/absent");
  confman_transaction_erase_below(change, "/keys/old/");
  confman_transaction_note(change, "ann", "a reason");
  SUCCEED(confman_commit(node, change, &second));
  EXPECT(confman_commit(node, change, NULL) == CONFMAN_ERR_COMPARE_FAILED);
  confman_transaction_free(change);

  confman_entries* all = NULL;
  SUCCEED(confman_list(node, "/keys/", second, &all));
  EXPECT(all->size >= SIZE_UP_TO(confman_entries, revision) && all->count == 2 && all->revision >= second);
  const confman_entry* const a = all->items[0];
  EXPECT(a->size >= SIZE_UP_TO(confman_entry, timestamp_us) && strcmp(a->key, "/keys/a") == 0);
  EXPECT(a->value_size == 3 && memcmp(a->value, "1\0002", 4) == 0 && !a->erased);
  EXPECT(a->revision == first && a->create_revision == first && a->timestamp_us > 0);
  confman_entries_free(all);

  SUCCEED(confman_compare_erase(node, "/keys/a", first, NULL));
  SUCCEED(confman_erase(node, "/keys/b", &current));
  EXPECT(current > second && value_is(node, "/keys/a", NULL) && value_is(node, "/keys/b", NULL));
}

static void use_leases(confman_node* node, confman_node* rival) {
  const confman_lock_options how = {.size = SIZE_UP_TO(confman_lock_options, time_to_live_ms),
                                    .who = "first",
                                    .at_risk = ignore_risk,
                                    .user = observations,
                                    .time_to_live_ms = 120000};
  confman_lock *lock = NULL, *second = NULL;
  SUCCEED(confman_lock_acquire(node, "/locks/job", -1, &how, &lock));
  EXPECT(confman_lock_held(lock, 20000) && confman_lock_fence(lock) != 0);
  EXPECT(confman_lock_acquire(rival, "/locks/job", 0, NULL, &second) == CONFMAN_ERR_LOCK_TAKEN && !second);
  confman_entry* holder = NULL;
  SUCCEED(confman_lock_holder(node, "/locks/job", &holder));
  EXPECT(strcmp(holder->value, "first") == 0);
  confman_entry_free(holder);
  confman_transaction* const guarded = confman_transaction_new();
  confman_transaction_expect_lock(guarded, lock);
  confman_transaction_put(guarded, "/guarded", "1", 1);
  SUCCEED(confman_commit(node, guarded, NULL));
  confman_transaction_free(guarded);
  confman_lock_release(lock);

  SUCCEED(confman_announce(node, "/services/a", "here", 4, 120000));
  AWAIT(value_is(rival, "/services/a", "here"));
  SUCCEED(confman_withdraw(node, "/services/a"));
  AWAIT(value_is(rival, "/services/a", NULL));
}

static void use_watches(confman_node* node) {
  uint64_t before = 0, last = 0;
  SUCCEED(confman_put(node, "/watched", "1", 1, &before));
  SUCCEED(confman_erase(node, "/watched", NULL));
  SUCCEED(confman_put(node, "/watched/not", "1", 1, NULL));
  SUCCEED(confman_put(node, "/watched", "2", 1, &last));
  confman_watch_options how = {.size = SIZE_UP_TO(confman_watch_options, timeline),
                               .exact_key = 1,
                               .every_change = 1,
                               .resume = 1,
                               .after = before};
  confman_watch* watch = NULL;
  SUCCEED(confman_watch_start(node, "/watched", &how, note_batch, observations, &watch));
  AWAIT(observed(THROUGH) >= last);
  confman_watch_free(watch);
  EXPECT(observed(WATCHED) == 1 && observed(ERASED) == 1 && observed(RESYNCS) == 0 &&
         observed(TIMELINE) != 0);

  how.every_change = 0;
  how.timeline = observed(TIMELINE) == 1 ? 2 : 1;
  SUCCEED(confman_watch_start(node, "/watched", &how, note_batch, observations, &watch));
  AWAIT(observed(RESYNCS) == 1 && observed(WATCHED) == 2);
  confman_watch_free(watch);
}

int main(void) {
  alarm(240);
  EXPECT(strchr(confman_version(), '.') != NULL && confman_error_text(CONFMAN_ERR_NOT_FOUND)[0] != '\0');
  confman_node* const member = start_billing_member();

  confman_options* const options = confman_options_new();
  char program[] = "mail", flag[] = "--confman-address";
  char* arguments[] = {program, flag, member_address, NULL};
  int count = 3;
  confman_options_take_flags(options, &count, arguments);
  confman_options_set(options, "timeout", "40s");
  confman_node *client = NULL, *reader = NULL;
  SUCCEED(confman_connect(NULL, NULL, options, &client));
  confman_settings* const group = confman_settings_new();
  const confman_setting_options grouped = {.size = SIZE_UP_TO(confman_setting_options, staged),
                                           .group = group};
  confman_setting* const copy = confman_declare_int("/billing/workers", 1, 1, 64, NULL, &grouped);
  confman_options_set_settings(options, group);
  SUCCEED(confman_start("mail", NULL, NULL, options, &reader));
  confman_options_free(options);
  confman_settings_free(group);
  SUCCEED(confman_wait_until_ready(client, 40000));
  SUCCEED(confman_wait_until_ready(reader, -1));
  EXPECT(count == 1 && confman_kind(client) == CONFMAN_KIND_CLIENT);
  EXPECT(confman_kind(reader) == CONFMAN_KIND_READER);
  int64_t age_ms = -1;
  AWAIT(confman_reader_age(reader, &age_ms) == CONFMAN_OK && age_ms >= 0);
  EXPECT(confman_reader_age(member, &age_ms) == CONFMAN_ERR_UNSUPPORTED);

  use_settings(member, client);
  AWAIT(confman_read_int(copy) == 8);
  confman_node* const nodes[] = {member, reader, client};
  for (int i = 0; i < 3; ++i) {
    use_keys(nodes[i]);
    use_leases(nodes[i], nodes[(i + 1) % 3]);
  }
  use_watches(member);

  confman_free(client);
  confman_free(reader);
  confman_stop(member);
  EXPECT(!confman_ready(member) && confman_put(member, "/a", "1", 1, NULL) == CONFMAN_ERR_STOPPED);
  confman_end_callbacks();
  confman_free(member);
  confman_setting_free(copy);
  return 0;
}
