// Transports need this header too, so it is in their layer.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"
