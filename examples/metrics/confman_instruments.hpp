// A map as observable instruments of OpenTelemetry. Copy this file.
#pragma once

#include <fmt/format.h>
#include <opentelemetry/metrics/async_instruments.h>
#include <opentelemetry/metrics/meter.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>

#include "confman/config_map.hpp"
#include "confman/prometheus.hpp"

// OpenTelemetry has no observable histogram. So each becomes the three counters of which Prometheus makes
// one: NAME_bucket with the attribute `le`, NAME_sum and NAME_count. The map must outlive this object.
class confman_instruments {
 public:
  confman_instruments(opentelemetry::metrics::Meter& meter, const confman::any_config_map& map) {
    using kind = confman::metric_family::kind;
    std::size_t index = 0;
    for (const confman::metric_family& family : confman::metric_families({})) {
      const auto add = [&](part shows, const char* suffix) {
        const std::string name = std::string(family.name) + suffix, help(family.help);
        instrument& made = all_.emplace_back(
            instrument{&map, index, shows,
                       family.type == kind::gauge ? meter.CreateDoubleObservableGauge(name, help)
                                                  : meter.CreateDoubleObservableCounter(name, help)});
        made.handle->AddCallback(&observe, &made);
      };
      if (family.type == kind::histogram) {
        add(part::buckets, "_bucket");
        add(part::sum, "_sum");
        add(part::count, "_count");
      } else {
        add(part::value, "");
      }
      ++index;
    }
  }
  confman_instruments(const confman_instruments&) = delete;
  confman_instruments& operator=(const confman_instruments&) = delete;
  ~confman_instruments() {
    for (instrument& one : all_) one.handle->RemoveCallback(&observe, &one);
  }

 private:
  enum class part { value, buckets, sum, count };
  struct instrument {
    const confman::any_config_map* map;
    std::size_t family;
    part shows;
    opentelemetry::nostd::shared_ptr<opentelemetry::metrics::ObservableInstrument> handle;
  };

  static void observe(opentelemetry::metrics::ObserverResult result, void* state) {
    using observer = opentelemetry::nostd::shared_ptr<opentelemetry::metrics::ObserverResultT<double>>;
    const instrument& self = *static_cast<const instrument*>(state);
    const observer to = opentelemetry::nostd::get<observer>(result);
    const auto families = confman::metric_families(self.map->metrics());
    for (const confman::metric_series& series : families[self.family].series) {
      std::map<std::string, std::string> labels(series.labels.begin(), series.labels.end());
      if (self.shows == part::value) to->Observe(series.value, labels);
      if (self.shows == part::sum) to->Observe(series.times.sum_seconds, labels);
      if (self.shows == part::count) to->Observe(static_cast<double>(series.times.count()), labels);
      if (self.shows != part::buckets) continue;
      std::uint64_t within = 0;
      for (std::size_t i = 0; i < series.times.buckets.size(); ++i) {
        const auto& bounds = confman::histogram::bounds;
        labels["le"] =
            i < bounds.size() ? fmt::format("{}", std::chrono::duration<double>(bounds[i]).count()) : "+Inf";
        to->Observe(static_cast<double>(within += series.times.buckets[i]), labels);
      }
    }
  }

  std::list<instrument> all_;  // the callbacks point into it
};
