// Links confman::c from C. A development member needs no files, and its flag overrides the user's variables.
#include <confman/confman.h>
#include <stdio.h>

int main(void) {
  char name[] = "test_package", dev[] = "--confman-dev", listen[] = "--confman-listen=127.0.0.1:0";
  char* arguments[] = {name, dev, listen, NULL};
  int count = 3;
  confman_setting* workers = confman_declare_int("/test/workers", 4, 1, 64, NULL, NULL);
  confman_node* node;
  if (confman_start(name, &count, arguments, NULL, &node)) return puts(confman_last_error()), 1;
  const int good = confman_kind(node) == CONFMAN_KIND_DEVELOPMENT && confman_read_int(workers) == 4;
  confman_free(node);
  confman_setting_free(workers);
  printf("confman::c %s: %s\n", confman_version(), good ? "ok" : "wrong");
  return good ? 0 : 1;
}
