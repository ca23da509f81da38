// Without CONFMAN_COMPILED the bodies are inline, and an implementation header would export none of them.
#pragma once

#include "confman/config.hpp"

#if !defined(CONFMAN_COMPILED)
#error "the headers in confman/impl need CONFMAN_COMPILED: add -DCONFMAN_COMPILED for all your source files"
#include CONFMAN_ENDS_HERE
#endif
