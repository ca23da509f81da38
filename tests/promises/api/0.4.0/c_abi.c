// A program that was compiled against 0.4.0 also contains these signatures and numbers. That release adds no
// struct and no field, so ../0.3.0/c_abi.c has all layouts.
#include <confman/confman.h>
#include <stdio.h>

// A function whose type has changed conflicts with its declaration here.
void confman_options_set_strict(confman_options*);
int confman_after_fork(confman_node*);
int confman_has_values(confman_node*);
int confman_membership(confman_node*, int*, char*, size_t);
int confman_metrics(confman_node*, char**);
void confman_text_free(char*);

// Source code may name this type in both ways.
extern confman_member_state member_state;
extern enum confman_member_state member_state;

static int differences = 0;

static void expect_pinned(int holds, const char* what) {
  if (holds) return;
  printf("wrong: this no longer holds: %s\n", what);
  ++differences;
}

#define NUMBER(name, value) expect_pinned((name) == (value), #name " is " #value)

int main(void) {
  NUMBER(CONFMAN_KIND_NONE, 5);
  NUMBER(CONFMAN_MEMBER_UNLISTED, 0);
  NUMBER(CONFMAN_MEMBER_STANDBY, 1);
  NUMBER(CONFMAN_MEMBER_JOINING, 2);
  NUMBER(CONFMAN_MEMBER_VOTING, 3);
  NUMBER(CONFMAN_MEMBER_LEARNER, 4);
  NUMBER(CONFMAN_MEMBER_REMOVED, 5);
  NUMBER(CONFMAN_MEMBER_RETRYING, 6);
  NUMBER(CONFMAN_MEMBER_DAMAGED, 7);
  NUMBER(CONFMAN_MEMBER_SUSPENDED, 8);
  return differences == 0 ? 0 : 1;
}
