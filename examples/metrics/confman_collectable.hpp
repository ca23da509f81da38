// A map as a Collectable of prometheus-cpp. Copy this file.
#pragma once

#include <prometheus/collectable.h>
#include <prometheus/metric_family.h>

#include <chrono>
#include <cstddef>
#include <limits>
#include <string>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/prometheus.hpp"

// The map must outlive the Exposer that has this.
class confman_collectable : public prometheus::Collectable {
 public:
  explicit confman_collectable(const confman::any_config_map& map) : map_(map) {}

  [[nodiscard]] std::vector<prometheus::MetricFamily> Collect() const override {
    using kind = confman::metric_family::kind;
    std::vector<prometheus::MetricFamily> all;
    for (const confman::metric_family& family : confman::metric_families(map_.metrics())) {
      if (family.series.empty()) continue;
      prometheus::MetricFamily& made = all.emplace_back();
      made.name = family.name;
      made.help = family.help;
      made.type = family.type == kind::counter ? prometheus::MetricType::Counter
                  : family.type == kind::gauge ? prometheus::MetricType::Gauge
                                               : prometheus::MetricType::Histogram;
      for (const confman::metric_series& series : family.series) {
        prometheus::ClientMetric& metric = made.metric.emplace_back();
        for (const auto& [name, value] : series.labels) metric.label.push_back({name, value});
        metric.counter.value = metric.gauge.value = series.value;
        if (family.type == kind::histogram) metric.histogram = convert(series.times);
      }
    }
    return all;
  }

 private:
  static prometheus::ClientMetric::Histogram convert(const confman::histogram& times) {
    prometheus::ClientMetric::Histogram made;
    made.sample_sum = times.sum_seconds;
    for (std::size_t i = 0; i < times.buckets.size(); ++i) {
      made.sample_count += times.buckets[i];
      made.bucket.push_back(
          {made.sample_count, i < confman::histogram::bounds.size()
                                  ? std::chrono::duration<double>(confman::histogram::bounds[i]).count()
                                  : std::numeric_limits<double>::infinity()});
    }
    return made;
  }

  const confman::any_config_map& map_;
};
