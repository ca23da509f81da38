// This strict node declares settings and reports their values. With the argument `metrics`, it prints its
// metrics and ends.
#include <confman/confman.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char** argv) {
  const confman_setting_options staged = {.size = sizeof staged, .staged = 1};
  const confman_setting_options secret = {.size = sizeof secret, .secret = 1};
  confman_declare_duration("/billing/timeout", 250, 1, 60000, NULL, NULL);
  confman_declare_string("/billing/password", "none", NULL, &secret);
  confman_declare_int("/billing/quota", 10, 0, 100, NULL, &staged);

  confman_options* const options = confman_options_new();
  confman_options_set_strict(options);
  confman_options_set(options, "ready-timeout", "40s");
  confman_node* node = NULL;
  if (confman_start("billing", &argc, argv, options, &node)) return puts(confman_last_error()), 1;
  while (argc != 2 || strcmp(argv[1], "metrics") != 0) pause();

  char* text = NULL;
  if (confman_metrics(node, &text)) return puts(confman_last_error()), 1;
  fputs(text, stdout);
  confman_text_free(text);
  confman_free(node);
  return 0;
}
