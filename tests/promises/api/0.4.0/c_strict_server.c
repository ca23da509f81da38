// A C99 server runs without a cluster. It then starts a strict node, and exports that node's metrics.
#include <confman/confman.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define EXPECT(condition) expect_that(condition, #condition)

static void expect_that(int holds, const char* what) {
  if (holds) return;
  printf("wrong: %s (%s)\n", what, confman_last_error());
  fflush(stdout);
  _Exit(1);
}

static confman_node* start(const char* option, const char* value) {
  confman_options* const options = confman_options_new();
  confman_options_set(options, option, value);
  confman_options_set(options, "listen", "127.0.0.1:0");
  confman_options_set(options, "ready-timeout", "60s");
  confman_options_set(options, "request-timeout-ms", "40000");
  confman_options_set_strict(options);
  confman_node* node = NULL;
  EXPECT(confman_start("billing", NULL, NULL, options, &node) == CONFMAN_OK);
  confman_options_free(options);
  return node;
}

int main(void) {
  alarm(240);
  confman_setting* const workers = confman_declare_int("/billing/workers", 4, 1, 64, NULL, NULL);

  confman_node* node = start("kind", "none");
  EXPECT(confman_kind(node) == CONFMAN_KIND_NONE && confman_ready(node) && confman_has_values(node));
  EXPECT(confman_read_int(workers) == 4);
  confman_free(node);

  node = start("dev", "true");
  EXPECT(confman_put(node, "/billing/workers", "65", 2, NULL) == CONFMAN_ERR_BAD_VALUE);
  EXPECT(confman_put(node, "/billing/wrokers", "8", 1, NULL) == CONFMAN_ERR_BAD_VALUE);
  EXPECT(confman_put(node, "/billing/workers", "8", 1, NULL) == CONFMAN_OK);

  char* text = NULL;
  EXPECT(confman_metrics(node, &text) == CONFMAN_OK);
  EXPECT(text != NULL && strstr(text, "# TYPE confman_") != NULL);
  confman_text_free(text);
  int state = -1;
  EXPECT(confman_membership(node, &state, NULL, 0) == CONFMAN_OK && state == CONFMAN_MEMBER_VOTING);

  confman_stop(node);
  EXPECT(confman_metrics(node, &text) == CONFMAN_ERR_STOPPED);
  confman_free(node);
  confman_setting_free(workers);
  return 0;
}
