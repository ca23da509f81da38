// This unit defines restore and recovery.
#pragma once

#include "confman/detail/restore/impl/restore.ipp"
#include "confman/detail/restore/impl/restore_hosts.ipp"
