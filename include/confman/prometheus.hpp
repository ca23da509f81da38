// These functions export a member's metrics to Prometheus. docs/reference/metrics.md lists the names.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/metrics.hpp"

namespace confman {

// Each label is a name and a value.
using metric_labels = std::vector<std::pair<std::string, std::string>>;

// Send this Content-Type with an HTTP response whose body comes from to_prometheus().
inline constexpr std::string_view prometheus_content_type = "text/plain; version=0.0.4; charset=utf-8";

// Returns the response to a scrape in the Prometheus text format, whatever the locale. Any thread may call
// it. Every series gets `labels`, such as {{"cluster", "eu"}}. In a label's name, invalid characters become
// '_', and "exported_" is prepended if the name is reserved, repeated or used by confman. In its value,
// invalid UTF-8 and control characters other than newline become U+FFFD.
[[nodiscard]] CONFMAN_DECL std::string to_prometheus(const metrics& m, const metric_labels& labels = {});

// This struct holds one series as data, for your own metrics library; see examples/metrics.
struct metric_series {
  metric_labels labels;
  double value = 0;  // A counter or a gauge has its value here.
  histogram times;   // A histogram has its value here.
};
// A family holds all series that have one name.
struct metric_family {
  enum class kind : std::uint8_t { counter, gauge, histogram };

  std::string_view name;  // `name` and `help` refer to string literals, so they never dangle.
  std::string_view help;
  kind type = kind::gauge;
  std::vector<metric_series> series;  // It is empty if the value is unknown, as lag is on a follower.
};
// Returns the metrics as data. The result always has the same families in the same order.
[[nodiscard]] CONFMAN_DECL std::vector<metric_family> metric_families(const metrics& m);

namespace detail {

// Works like to_prometheus(), for families that may hold the series of several members.
[[nodiscard]] CONFMAN_DECL std::string families_text(const std::vector<metric_family>& families,
                                                     const metric_labels& labels = {});

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/monitor/impl/prometheus.ipp"
#endif
