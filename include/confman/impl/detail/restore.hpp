// This unit defines restore and recovery.
#pragma once

#include "confman/detail/features/impl/restore.ipp"
#include "confman/detail/features/impl/restore_hosts.ipp"
