// The compiled bodies of the platform layer.
#include "confman/platform/futex.hpp"
#include "confman/platform/lost_threads.hpp"
#include "confman/platform/process_barrier.hpp"
#include "confman/platform/this_thread.hpp"
#include "confman/platform/time_since_boot.hpp"

#include "confman/platform/impl/futex.ipp"
#include "confman/platform/impl/lost_threads.ipp"
#include "confman/platform/impl/process_barrier.ipp"
#include "confman/platform/impl/this_thread.ipp"
#include "confman/platform/impl/time_since_boot.ipp"
