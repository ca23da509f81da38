// metrics.
#include <algorithm>
#include <set>

#include "changes/catalogs.hpp"
#include "cluster/cluster.hpp"
#include "commands.hpp"
#include "confman/prometheus.hpp"
#include "exit_code.hpp"
#include "system/terminal.hpp"

namespace confman::cli {
namespace {

metric_labels labels_of_member(node_id id, const std::string& address) {
  return {{"instance", address}, {"member", std::to_string(id.value())}};
}

// A reader cannot report that it is cut off, but the members miss it. One that was replaced does not count.
double cut_off_processes(cluster& in, const survey& all) {
  std::set<std::pair<std::string, std::string>> lost, live;
  for (const control::listed_process& one : listed_processes(in, all)) {
    if (one.status.state == detail::fleet::presence::lost) lost.emplace(one.program, one.status.row.name);
    if (one.status.state == detail::fleet::presence::live) live.emplace(one.program, one.status.row.name);
  }
  return static_cast<double>(
      std::ranges::count_if(lost, [&](const auto& one) { return !live.contains(one); }));
}

metric_family member_up_family() {
  return {
      "confman_member_up", "1 if the member has answered `confman metrics`.", metric_family::kind::gauge, {}};
}

std::string metrics_of_cluster(cluster& in, const invocation& asked) {
  const auto listed = asked.chosen_members.empty() ? std::vector<std::string>() : asked.addresses();
  const survey all = in.ask_members();
  std::vector<metric_family> families = metric_families({});
  for (metric_family& family : families) family.series.clear();
  metric_family up = member_up_family();
  for (const node_id id : all.members().ids()) {
    const metric_labels labels = labels_of_member(id, all.members().find_member(id)->address);
    const member_report* const report = all.answer_of(id);
    up.series.push_back({labels, report ? 1.0 : 0.0, {}});
    if (!report) continue;
    std::vector<metric_family> own = metric_families(report->figures);
    for (std::size_t i = 0; i < own.size(); ++i)
      for (metric_series& series : own[i].series) {
        series.labels.insert(series.labels.begin(), labels.begin(), labels.end());
        families[i].series.push_back(std::move(series));
      }
  }
  // After a restore, a listed machine may never have joined.
  if (listed.size() > up.series.size())
    for (const std::string& address : listed)
      if (std::ranges::none_of(all.members().ids(),
                               [&](node_id id) { return all.members().find_member(id)->address == address; }))
        up.series.push_back({{{"instance", address}}, 0, {}});
  families.push_back(std::move(up));
  families.push_back({"confman_cut_off_processes",
                      "Lost processes that no live one of their name replaces.",
                      metric_family::kind::gauge,
                      {{{}, cut_off_processes(in, all), {}}}});
  return detail::families_text(families);
}

}  // namespace

void run_metrics(const invocation& asked) {
  if (asked.has("json"))
    wrong_usage("metrics prints the format of Prometheus: for JSON, run `confman status --json`");
  if (!asked.has("http")) {
    cluster in(asked);
    return print(metrics_of_cluster(in, asked));
  }
  invocation quick = asked;  // Prometheus waits 10 s by default.
  quick.waits_for_cluster = false;
  quick.flags.emplace("timeout", "2s");
  std::string last_problem;
  (void)cluster(quick);  // This refuses unusable options at the start.
  // A new client follows a restore, and reads the secret again. A failed scrape would fire none of the
  // alerts.
  serve_metrics(asked, [&] {
    const result<std::string> text = attempt([&] {
      cluster in(quick);
      return metrics_of_cluster(in, asked);
    });
    if (std::exchange(last_problem, text.error().what) != text.error().what && !text)
      tell("confman: " + last_problem);
    if (text) return *text;
    metric_family up = member_up_family();
    for (const std::string& address : asked.addresses())
      up.series.push_back({{{"instance", address}}, 0, {}});
    return detail::families_text({up});
  });
}

}  // namespace confman::cli
