// This strict program uses only the C API. It writes the pairs of keys and values in its arguments, and
// prints a verdict for each.
#include <confman/confman.h>

#include <cstdio>
#include <cstring>

int main(int argc, char** argv) {
  confman_options* const options = confman_options_new();
  confman_options_set_strict(options);
  confman_node* node = nullptr;
  if (confman_start("writer", nullptr, nullptr, options, &node) != CONFMAN_OK)
    return std::puts(confman_last_error()), 1;
  confman_options_free(options);
  for (int i = 1; i + 1 < argc; i += 2) {
    const int code = confman_put(node, argv[i], argv[i + 1], std::strlen(argv[i + 1]), nullptr);
    std::puts(code == CONFMAN_OK              ? "accepted"
              : code == CONFMAN_ERR_BAD_VALUE ? "refused"
                                              : confman_last_error());
  }
  confman_free(node);
  return 0;
}
