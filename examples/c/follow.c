// A C program that follows a live setting until SIGTERM (docs/develop/c-api.md):
//   cc follow.c $(pkg-config --cflags --libs confman-c) -o follow
//   ./follow --confman-dev &
//   confman put /billing/workers 16
#define _POSIX_C_SOURCE 200809L  // NOLINT(bugprone-reserved-identifier): POSIX defines it

#include <confman/confman.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

static void resize_pool(void* user, const confman_setting* workers) {
  (void)user;
  printf("%" PRId64 " workers\n", confman_read_int(workers));
  fflush(stdout);
}

int main(int argc, char** argv) {
  sigset_t ending;
  sigemptyset(&ending);
  sigaddset(&ending, SIGTERM);
  sigaddset(&ending, SIGINT);
  sigprocmask(SIG_BLOCK, &ending, NULL);

  confman_setting* workers = confman_declare_int("/billing/workers", 4, 1, 10000, "Worker threads", NULL);
  confman_node* node = NULL;
  confman_options* options = confman_options_new();
  confman_options_set_strict(options);
  const int failed = confman_start("billing", &argc, argv, options, &node);
  confman_options_free(options);
  if (failed || confman_follow(workers, resize_pool, NULL)) {
    fprintf(stderr, "%s\n", confman_last_error());
    return 1;
  }

  int received = 0;
  sigwait(&ending, &received);  // The server's own work goes here.
  confman_free(node);
  confman_setting_free(workers);
  return 0;
}
