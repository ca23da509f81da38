// This comes first: Zig's <cfloat> for macOS declares nothing once another header has read part of <float.h>.
#include <cfloat>

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <doctest/doctest.h>
