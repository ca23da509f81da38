// The rule for custom transports must also hold for a later format.
#include "unit/group/custom_formats.cpp"  // NOLINT(bugprone-suspicious-include)
