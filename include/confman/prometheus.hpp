// A member's metrics by the names and in the text format of Prometheus. docs/reference/metrics.md lists them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/metrics.hpp"

namespace confman {

// Names and values.
using metric_labels = std::vector<std::pair<std::string, std::string>>;

// For the header Content-Type of an answer that holds to_prometheus().
inline constexpr std::string_view prometheus_content_type = "text/plain; version=0.0.4; charset=utf-8";

// The whole answer to a scrape, whatever the locale. Every series gets `labels`, such as {{"cluster", "eu"}}.
// Any label can be given: in its name what Prometheus doesn't allow becomes '_'; a name that confman uses
// itself, that is reserved or that came before gets "exported_" in front; in its value bytes that are no
// UTF-8, and control characters but the line feed, become U+FFFD. Threads: any.
[[nodiscard]] CONFMAN_DECL std::string to_prometheus(const metrics& m, const metric_labels& labels = {});

// One series before it is text, for a metrics library of your own: see examples/metrics.
struct metric_series {
  metric_labels labels;
  double value = 0;  // of a counter or a gauge
  histogram times;   // of a histogram
};
// All series of one name.
struct metric_family {
  enum class kind : std::uint8_t { counter, gauge, histogram };

  std::string_view name;  // a literal, as is the next
  std::string_view help;
  kind type = kind::gauge;
  std::vector<metric_series> series;  // none where this member can't know, as a follower can't others' lag
};
// Always the same families, in the same order.
[[nodiscard]] CONFMAN_DECL std::vector<metric_family> metric_families(const metrics& m);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/monitor/impl/prometheus.ipp"
#endif
