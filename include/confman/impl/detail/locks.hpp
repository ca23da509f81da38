// This unit defines the parts of locks and elections that need Asio.
#pragma once

#include "confman/lock.hpp"

#include "confman/detail/features/locks/impl/lock_clients.ipp"
#include "confman/detail/features/locks/impl/member_locks.ipp"
#include "confman/detail/locks/impl/elected.ipp"
#include "confman/detail/locks/impl/lock_manager.ipp"
#include "confman/detail/locks/impl/lock_place.ipp"
