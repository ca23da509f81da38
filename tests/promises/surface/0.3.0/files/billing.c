// This reader declares settings and reports their values. The quota 13 makes it unhealthy.
#include <confman/confman.h>
#include <stdio.h>
#include <unistd.h>

static int report_quota(void* quota, char* reason, size_t capacity) {
  snprintf(reason, capacity, "too many errors");
  return confman_read_int((const confman_setting*)quota) == 13;
}

int main(int argc, char** argv) {
  const confman_setting_options staged = {.size = sizeof staged, .staged = 1};
  const confman_setting_options secret = {.size = sizeof secret, .secret = 1};
  const confman_setting_options variable = {.size = sizeof variable, .environment = "BILLING_REGION"};
  confman_declare_duration("/billing/timeout", 250, 1, 60000, "Wait for the bank", NULL);
  confman_declare_string("/billing/password", "none", NULL, &secret);
  confman_declare_string("/billing/region", "eu", NULL, &variable);
  confman_setting* const quota = confman_declare_int("/billing/quota", 10, 0, 100, NULL, &staged);

  confman_options* const options = confman_options_new();
  confman_options_set_version(options, "2.4.1");
  confman_options_close_directory(options, "/billing/");
  confman_options_set_health(options, report_quota, quota);
  confman_node* node = NULL;
  if (confman_start("billing", &argc, argv, options, &node)) return puts(confman_last_error()), 1;
  for (;;) pause();
}
