// This header keeps an include path of release 0.2.0 working.
#pragma once

#include "confman/detail/storage/compression.hpp"

namespace confman {
using detail::compress_block;
using detail::decompress_block;
using detail::zstd_available;
}  // namespace confman
