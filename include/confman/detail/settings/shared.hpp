// CONFMAN_SHARED marks the symbols that a program shares with its plugins.
#pragma once

#include "confman/config.hpp"

#define CONFMAN_TEXT_OF(number) #number
#define CONFMAN_VERSION_TAG(major, minor) "confman" CONFMAN_TEXT_OF(major) "_" CONFMAN_TEXT_OF(minor)

// Stands in the attributes of what there is once in a process, however its parts hide their symbols. The tag
// becomes part of the symbol: a plugin that was built with another minor version, where these may look
// otherwise, has its own.
// On Windows each DLL that contains the library has its own in any case.
#if defined(_WIN32)
#define CONFMAN_SHARED
#else
#define CONFMAN_SHARED \
  gnu::visibility("default"), gnu::abi_tag(CONFMAN_VERSION_TAG(CONFMAN_VERSION_MAJOR, CONFMAN_VERSION_MINOR))
#endif
