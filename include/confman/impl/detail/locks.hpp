// This unit defines the parts of locks and elections that need Asio.
#pragma once

#include "confman/lock.hpp"

#include "confman/detail/config_map/impl/lock_clients.ipp"
#include "confman/detail/config_map/impl/member_locks.ipp"
#include "confman/detail/locks/impl/elected.ipp"
#include "confman/detail/locks/impl/lock_manager.ipp"
#include "confman/detail/locks/impl/lock_place.ipp"
