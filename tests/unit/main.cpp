// First: with Zig's headers for macOS it declares nothing once another header has read a part of <float.h>.
#include <cfloat>

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <doctest/doctest.h>
