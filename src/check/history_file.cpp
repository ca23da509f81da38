#include "confman/check/history_file.hpp"

#include "confman/check/impl/history_file.ipp"
