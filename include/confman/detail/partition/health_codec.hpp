// These functions encode a cluster_health for the status answer of the client protocol.
#pragma once

#include <string>
#include <string_view>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Encodes the health as docs/format/health.md describes. 1,024 partitions on 256 hosts take about 100 KB.
[[nodiscard]] CONFMAN_DECL std::string encode_health(const cluster_health& health);
// Decodes untrusted bytes. Trailing bytes of a later version are ignored. Errors: bad_frame.
[[nodiscard]] CONFMAN_DECL result<cluster_health> decode_health(std::string_view bytes);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/health_codec.ipp"
#endif
