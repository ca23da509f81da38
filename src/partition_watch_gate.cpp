// This file compiles the bodies of the classes that delay writes for new watches.
#include "confman/detail/partition/impl/watch_gate.ipp"
