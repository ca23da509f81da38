// A member's metrics in a host that uses OpenTelemetry. This host exports to its standard output.
#include <opentelemetry/exporters/ostream/metric_exporter_factory.h>
#include <opentelemetry/sdk/metrics/export/periodic_exporting_metric_reader_factory.h>
#include <opentelemetry/sdk/metrics/meter_provider.h>

#include <iostream>

#include "confman/confman.hpp"
#include "confman_instruments.hpp"
#include "one_member.hpp"

int main() {
  confman::config_map map(one_member("with_opentelemetry"));
  if (confman::failure failed = map.start()) return std::cerr << failed.what << "\n", 1;
  map.put("/billing/rate", "5");

  namespace sdk = opentelemetry::sdk::metrics;
  sdk::MeterProvider provider;
  provider.AddMetricReader(sdk::PeriodicExportingMetricReaderFactory::Create(
      opentelemetry::exporter::metrics::OStreamMetricExporterFactory::Create(), {}));

  const confman_instruments instruments(*provider.GetMeter("confman"), map);

  return provider.ForceFlush() ? 0 : 1;
}
