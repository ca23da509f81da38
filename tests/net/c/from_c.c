#include "from_c.h"

#include <string.h>

static int use_while_locked(confman_node* node, const confman_lock* lock) {
  uint64_t revision = 0;
  confman_transaction* const transaction = confman_transaction_new();
  confman_transaction_expect_lock(transaction, lock);
  confman_transaction_put(transaction, "/c/text", "from C", 6);
  const int committed = confman_commit(node, transaction, &revision);
  confman_transaction_free(transaction);
  if (committed != CONFMAN_OK) return __LINE__;

  confman_entries* found = NULL;
  if (confman_list(node, "/c/", revision, &found) != CONFMAN_OK) return __LINE__;
  const int is_right = found->size == sizeof *found && found->count == 1 &&
                       found->items[0]->size == sizeof(confman_entry) &&
                       found->items[0]->revision == revision && strcmp(found->items[0]->value, "from C") == 0;
  confman_entries_free(found);
  return is_right ? 0 : __LINE__;
}

int use_from_c(confman_node* node) {
  const confman_lock_options options = {.size = sizeof options, .who = "C"};
  confman_lock* lock = NULL;
  if (confman_lock_acquire(node, "/locks/c", -1, &options, &lock) != CONFMAN_OK) return __LINE__;
  const int failed_line = use_while_locked(node, lock);
  confman_lock_release(lock);
  return failed_line;
}
