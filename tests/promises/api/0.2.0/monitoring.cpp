// What a member tells those who watch over it: events with a severity and a kind, figures, and their names in
// Prometheus, on which dashboards and alerts depend.
#include <confman/confman.hpp>
#include <confman/prometheus.hpp>

#include <atomic>
#include <string>

#include "alone.hpp"

int main() {
  job::within(240);
  std::atomic<bool> leads{false};
  alone one([&](confman::options& o) {
    o.on_log = [&](const confman::event& e) {
      if (e.severity == confman::severity::info && to_string(e.kind) == "leader" && !e.code && !e.what.empty())
        leads = true;
    };
  });
  confman::config_map& map = one.map();
  job::wait_for("the log tells who leads", [&] { return leads.load(); });

  std::error_code error;
  map.put("/a", "1");
  map.compare_exchange("/a", 0, "2", error);
  const confman::metrics m = map.metrics();
  job::expect(m.running && m.is_leader() && m.voters == 1 && m.peers.empty() && m.keys == 1, "the member");
  job::expect(m.count(confman::write_outcome::ok) == 1 && m.count(confman::write_outcome::compare_failed) == 1,
              "writes by outcome");
  job::expect(m.write_duration.count() == 2 && m.disk_sync_duration.quantile(0.99).count() > 0, "times");
  job::expect(m.queue(confman::queue_kind::writes).bound == one.options.max_pending_requests, "a queue's bound");

  const std::string text = confman::to_prometheus(m, {{"c", "eu"}});
  for (const std::string line :
       {"confman_running{c=\"eu\"} 1", "confman_has_leader{c=\"eu\"} 1", "confman_failure_tolerance{c=\"eu\"} 0",
        "confman_keys{c=\"eu\"} 1", "confman_writes_total{c=\"eu\",outcome=\"ok\"} 1",
        "confman_writes_total{c=\"eu\",outcome=\"unknown\"} 0", "confman_write_duration_seconds_count{c=\"eu\"} 2",
        "# TYPE confman_disk_sync_duration_seconds histogram"})
    job::expect(text.find("\n" + line + "\n") != std::string::npos, "the text lacks " + line);
  job::expect(confman::prometheus_content_type.starts_with("text/plain"), "the content type");
  job::expect(!confman::metric_families(m).empty(), "the families");
}
