// The compiled bodies of locks, elections and announcements that need threads or Asio.
#include "confman/lock.hpp"

#include "confman/detail/features/locks/impl/lock_clients.ipp"
#include "confman/detail/features/locks/impl/member_locks.ipp"
#include "confman/detail/locks/impl/elected.ipp"
#include "confman/detail/locks/impl/lock_manager.ipp"
#include "confman/detail/locks/impl/lock_place.ipp"
