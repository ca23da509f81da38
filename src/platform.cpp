// The compiled bodies of the platform layer.
#include "confman/detail/platform/futex.hpp"
#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/platform/process_barrier.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/platform/time_since_boot.hpp"
#include "confman/detail/platform/volatile_storage.hpp"

#include "confman/detail/platform/impl/futex.ipp"
#include "confman/detail/platform/impl/lost_threads.ipp"
#include "confman/detail/platform/impl/process_barrier.ipp"
#include "confman/detail/platform/impl/this_thread.ipp"
#include "confman/detail/platform/impl/time_since_boot.ipp"
#include "confman/detail/platform/impl/volatile_storage.ipp"
