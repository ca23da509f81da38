// The compiled bodies of the log that all groups of a process share.
#include "confman/partition/host_disk.hpp"
#include "confman/partition/shared_log_format.hpp"
#include "confman/partition/shared_log_index.hpp"

#include "confman/partition/impl/host_disk_replay.ipp"
#include "confman/partition/impl/shared_log_format.ipp"
#include "confman/partition/impl/shared_log_index.ipp"
