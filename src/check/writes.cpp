#include "confman/check/writes.hpp"

#include "confman/check/impl/writes.ipp"
