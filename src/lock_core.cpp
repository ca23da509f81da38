// The compiled bodies of locks and announcements that need neither threads nor Asio.
#include "confman/detail/locks/lock_core.hpp"

#include "confman/detail/locks/impl/core_announcements.ipp"
#include "confman/detail/locks/impl/core_leases.ipp"
#include "confman/detail/locks/impl/core_locks.ipp"
#include "confman/detail/locks/impl/lock_errors.ipp"
#include "confman/detail/map/impl/lock_turns.ipp"
