// The precompiled header of the suites (cmake/confman-pch.cmake). These fixtures instantiate more than half
// of the templates that the tests use, so the compiler generates that code once instead of in each batch.
#pragma once

#include <doctest/doctest.h>

#include "lib/core_harness.hpp"
#include "lib/precompiled.hpp"
#include "net/client/harness.hpp"
#include "net/net_harness.hpp"
#include "reader/feed_world.hpp"
#include "storage/crash_file_system.hpp"
#include "storage/log_model.hpp"
#include "unit/group/group.hpp"
#include "unit/group/mixed_cluster.hpp"
#include "unit/map/replicas.hpp"
