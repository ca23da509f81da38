// A part of the suite is compiled as C99.
#pragma once

#include "confman/confman.h"

#ifdef __cplusplus
extern "C" {
#endif

// Writes, reads and locks through `node`. Returns the line of the first check that fails, or 0.
int use_from_c(confman_node* node);

#ifdef __cplusplus
}
#endif
