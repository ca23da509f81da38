// The compiled bodies of restore and recovery.
#include "confman/restore.hpp"

#include "confman/detail/features/impl/restore.ipp"
#include "confman/detail/features/impl/restore_hosts.ipp"
