// The compiled bodies of locks, elections and announcements.
#include "confman/lock.hpp"

#include "confman/impl/lock.ipp"
#include "confman/impl/lock_clients.ipp"
#include "confman/impl/lock_desk.ipp"
