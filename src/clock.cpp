// The compiled bodies of the clock layer.
#include "confman/clock/hybrid_clock.hpp"
#include "confman/clock/lamport_clock.hpp"
#include "confman/clock/version_vector.hpp"

#include "confman/detail/clock/impl/hybrid_clock.ipp"
#include "confman/detail/clock/impl/version_vector.ipp"
