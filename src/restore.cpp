#include "confman/impl/detail/restore.hpp"
