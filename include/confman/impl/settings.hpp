// This part of confman/impl/src.hpp defines settings, rollouts and metrics.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/control.hpp"
#include "confman/impl/detail/prometheus.hpp"
#include "confman/impl/detail/settings.hpp"
