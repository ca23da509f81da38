// This header compiles the library's function bodies once, for a program that links no library of confman.
// Define CONFMAN_COMPILED for all source files, and include this header in exactly one of them. The compiler
// needs less memory if each of the headers below has a source file of its own instead.
#pragma once

#include "confman/impl/clients.hpp"
#include "confman/impl/core.hpp"
#include "confman/impl/member.hpp"
#include "confman/impl/network.hpp"
#include "confman/impl/partitions.hpp"
#include "confman/impl/settings.hpp"
