// This program loads the library, starts a node whose callback runs all the time, and ends in the way that
// its argument names. It never calls confman_end_callbacks(), so exit() must do that.
#define _POSIX_C_SOURCE 200809L  // NOLINT(bugprone-reserved-identifier): POSIX defines it

#include <confman/confman.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LOAD(name) (*(void**)& api.name = dlsym(library, "confman_" #name))

static struct {
  __typeof__(confman_start)* start;
  __typeof__(confman_watch_start)* watch_start;
  __typeof__(confman_announce)* announce;
  __typeof__(confman_put)* put;
  __typeof__(confman_free)* free;
  __typeof__(confman_declare_bool)* declare_bool;
  __typeof__(confman_follow)* follow;
} api;
static confman_node* node;
static const char* how;
static int calls;

static int count_calls(int more) {
  return __atomic_add_fetch(&calls, more, __ATOMIC_SEQ_CST);
}

static void pause_ms(long milliseconds) {
  const struct timespec time = {0, milliseconds * 1000000};
  nanosleep(&time, NULL);
}

static void change_again(void* user, const confman_batch* batch) {
  (void)user;
  (void)batch;
  const int count = count_calls(1);
  if (count == 10 && strcmp(how, "exit-in-callback") == 0) exit(0);
  api.announce(node, "/count", &count, sizeof count, 0);
}

static void ignore_change(void* user, const confman_setting* setting) {
  (void)user;
  (void)setting;
}

// It is registered before the start, so it runs after the library's handler. Except with follow-first, it
// also runs after the library's static destructors.
static void at_exit(void) {
  const int before = count_calls(0);
  pause_ms(100);
  if (strcmp(how, "free-at-exit") == 0) {
    if (api.put(node, "/last", "1", 1, NULL) != CONFMAN_OK) _exit(3);
    if (api.put(node, "last", "1", 1, NULL) != CONFMAN_ERR_KEY_NOT_A_PATH) _exit(4);
    api.free(node);
  }
  // On a busy machine, one call may have been admitted and not counted when the library stopped waiting.
  puts(count_calls(0) <= before + 1 ? "ended" : "callbacks ran after exit()");
}

int main(int argc, char** argv) {
  if (argc < 2) return 2;
  how = argv[1];
  const int follows_first = strcmp(how, "follow-first") == 0;
  if (!follows_first && atexit(at_exit) != 0) return 2;
  void* const library = dlopen("libconfman-c.so.0", RTLD_NOW);
  if (!library || !LOAD(start) || !LOAD(watch_start) || !LOAD(announce) || !LOAD(put) || !LOAD(free))
    return 2;
  if (follows_first) {
    if (!LOAD(declare_bool) || !LOAD(follow)) return 2;
    if (api.follow(api.declare_bool("/flag", 0, NULL, NULL), ignore_change, NULL) != CONFMAN_OK) return 2;
    if (atexit(at_exit) != 0) return 2;
  }
  confman_watch* watch = NULL;
  if (api.start("endings", &argc, argv, NULL, &node) != CONFMAN_OK) return 2;
  if (api.watch_start(node, "/count", NULL, change_again, NULL, &watch) != CONFMAN_OK) return 2;
  if (api.announce(node, "/count", "", 0, 0) != CONFMAN_OK) return 2;
  if (strcmp(how, "dlclose") == 0) dlclose(library);
  while (count_calls(0) < 20) pause_ms(5);
  return 0;
}
