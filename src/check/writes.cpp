#include "confman/check/writes.hpp"

#include "confman/check/detail/impl/writes.ipp"
