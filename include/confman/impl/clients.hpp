// This part of confman/impl/src.hpp defines clients and readers.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/client.hpp"
#include "confman/impl/detail/partitioned_client.hpp"
#include "confman/impl/detail/reader.hpp"
