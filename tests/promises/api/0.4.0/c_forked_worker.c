// A C99 server forks a worker after its start. One call gives the worker live settings.
#include <confman/confman.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXPECT(condition) expect_that(condition, #condition)
#define AWAIT(condition) \
  for (int tries = 0; !(condition); poll(NULL, 0, 10)) expect_that(++tries < 4000, #condition)

static void expect_that(int holds, const char* what) {
  if (holds) return;
  printf("wrong: %s (%s)\n", what, confman_last_error());
  fflush(stdout);
  _Exit(1);
}

static int state_of(confman_node* node) {
  int state = -1;
  char cause[] = "old";
  EXPECT(confman_membership(node, &state, cause, sizeof cause) == CONFMAN_OK && cause[0] == '\0');
  return state;
}

int main(void) {
  EXPECT(CONFMAN_MEMBER_UNLISTED == 0 && CONFMAN_MEMBER_STANDBY == 1 && CONFMAN_MEMBER_JOINING == 2);
  EXPECT(CONFMAN_MEMBER_VOTING == 3 && CONFMAN_MEMBER_LEARNER == 4 && CONFMAN_MEMBER_REMOVED == 5);
  EXPECT(CONFMAN_MEMBER_RETRYING == 6 && CONFMAN_MEMBER_DAMAGED == 7 && CONFMAN_MEMBER_SUSPENDED == 8);

  confman_setting* const workers = confman_declare_int("/billing/workers", 4, 1, 64, NULL, NULL);
  confman_options* const options = confman_options_new();
  confman_options_set(options, "dev", "true");
  confman_options_set(options, "listen", "127.0.0.1:0");
  confman_node* node = NULL;
  EXPECT(confman_start("billing", NULL, NULL, options, &node) == CONFMAN_OK);
  confman_options_free(options);
  EXPECT(confman_has_values(node) && state_of(node) == CONFMAN_MEMBER_VOTING);
  EXPECT(confman_put(node, "/billing/workers", "16", 2, NULL) == CONFMAN_OK);

  const pid_t worker = fork();
  EXPECT(worker >= 0);
  if (worker == 0) {
    EXPECT(!confman_ready(node) && !confman_has_values(node));
    EXPECT(confman_after_fork(node) == CONFMAN_OK);
    EXPECT(confman_ready(node) && confman_has_values(node) && confman_read_int(workers) == 16);
    EXPECT(state_of(node) == CONFMAN_MEMBER_STANDBY);
    EXPECT(confman_put(node, "/billing/workers", "17", 2, NULL) == CONFMAN_OK);
    AWAIT(confman_read_int(workers) == 17);
    confman_free(node);
    _Exit(0);
  }
  int status = 1;
  EXPECT(waitpid(worker, &status, 0) == worker && status == 0);
  AWAIT(confman_read_int(workers) == 17);

  confman_stop(node);
  EXPECT(!confman_has_values(node));
  confman_end_callbacks();
  confman_free(node);
  return 0;
}
