// A C++11 server uses the C API. The numbers and layouts are those that compiled programs contain.
#include <confman/confman.h>
#include <unistd.h>

#include <atomic>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <string>

static_assert(CONFMAN_ERR_OUTCOME_UNKNOWN == 6 && CONFMAN_ERR_NOT_FOUND == 1000 &&
                  CONFMAN_ERR_UNSUPPORTED == 1001 && CONFMAN_ERR_OUT_OF_MEMORY == 1002 &&
                  CONFMAN_ERR_SYSTEM == 1003 && CONFMAN_KIND_CLIENT == 4 && CONFMAN_LOG_ERROR == 2,
              "numbers never change");
static_assert(sizeof(void*) != 8 ||
                  (offsetof(confman_setting_options, staged) == 28 &&
                   offsetof(confman_lock_options, time_to_live_ms) == 32 &&
                   offsetof(confman_watch_options, timeline) == 32 &&
                   offsetof(confman_entry, timestamp_us) == 56 && offsetof(confman_entries, revision) == 24 &&
                   offsetof(confman_batch, timeline) == 48),
              "structs grow only at the end");

static confman_setting* const workers = confman_declare_int("/billing/workers", 4, 1, 64, "Threads", nullptr);
static std::atomic<long long> followed{0}, watched{0};

static void expect(bool holds, const char* what) {
  if (holds) return;
  std::printf("wrong: %s (%s)\n", what, confman_last_error());
  std::exit(1);
}

static void on_change(void*, const confman_setting* changed) {
  followed = confman_read_int(changed);
}

static void on_batch(void*, const confman_batch* batch) {
  watched += static_cast<long long>(batch->count);
}

int main() {
  ::alarm(240);
  confman_options* const options = confman_options_new();
  confman_options_set(options, "dev", "true");
  confman_options_set(options, "listen", "127.0.0.1:0");
  confman_node* node = nullptr;
  expect(confman_start("billing", nullptr, nullptr, options, &node) == CONFMAN_OK, "the node starts");
  confman_options_free(options);
  expect(confman_follow(workers, on_change, nullptr) == CONFMAN_OK && followed == 4,
         "the default comes first");

  confman_watch* watch = nullptr;
  expect(confman_watch_start(node, "/billing/", nullptr, on_batch, nullptr, &watch) == CONFMAN_OK,
         "it watches");
  confman_lock_options how = {};
  how.size = sizeof how;
  how.who = "billing";
  confman_lock* lock = nullptr;
  expect(confman_lock_acquire(node, "/locks/a", -1, &how, &lock) == CONFMAN_OK, "the lock is free");
  confman_transaction* const change = confman_transaction_new();
  confman_transaction_expect_lock(change, lock);
  confman_transaction_put(change, "/billing/workers", "8", 1);
  uint64_t revision = 0;
  expect(confman_commit(node, change, &revision) == CONFMAN_OK, "the holder commits");
  while (followed != 8 || watched != 1) ::usleep(10000);

  confman_entry* entry = nullptr;
  expect(confman_get(node, "/billing/workers", revision, &entry) == CONFMAN_OK, "the key exists");
  expect(entry->revision == revision && std::string(entry->value) == "8", "the entry has the write");
  expect(confman_compare_erase(node, "/billing/workers", 1, nullptr) == CONFMAN_ERR_COMPARE_FAILED,
         "an old revision is refused");
  confman_free(node);
  confman_entry_free(entry);
  confman_transaction_free(change);
  confman_lock_release(lock);
  confman_watch_free(watch);
}
