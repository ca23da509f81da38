// The compiled bodies of the log that all groups of a process share.
#include "confman/detail/partition/host_disk.hpp"
#include "confman/detail/partition/shared_log_format.hpp"
#include "confman/detail/partition/shared_log_index.hpp"

#include "confman/detail/partition/impl/host_disk_replay.ipp"
#include "confman/detail/partition/impl/shared_log_format.ipp"
#include "confman/detail/partition/impl/shared_log_index.ipp"
