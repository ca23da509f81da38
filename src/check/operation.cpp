#include "confman/check/operation.hpp"

#include "confman/check/impl/operation.ipp"
