// This part of confman/impl/src.hpp defines the transports and a member's client service.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/service.hpp"
#include "confman/impl/detail/transport.hpp"
