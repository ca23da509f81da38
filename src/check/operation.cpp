#include "confman/check/operation.hpp"

#include "confman/check/detail/impl/operation.ipp"
