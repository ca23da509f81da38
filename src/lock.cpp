// The compiled bodies of locks, elections and announcements.
#include "confman/lock.hpp"

#include "confman/detail/features/locks/impl/lock.ipp"
#include "confman/detail/features/locks/impl/lock_clients.ipp"
#include "confman/detail/features/locks/impl/lock_manager.ipp"
#include "confman/detail/map/impl/lock_turns.ipp"
