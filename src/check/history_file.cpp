#include "confman/check/history_file.hpp"

#include "confman/check/detail/impl/history_file.ipp"
