#!/usr/bin/env bash
# Prometheus's own tool judges the text of real members and the alerts that are shipped. Alerts and guide must
# name the metrics that there are.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=tests/lib/packages.sh
source tests/lib/packages.sh
install_missing prometheus=promtool

directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
CONFMAN_METRICS_TEXTS=$directory "${BUILD_DIR:-build/release}/tests/confman_metrics_tests" \
  --test-case='the texts of a leader*' --minimal
for text in leader follower host; do
  grep -q '^confman_running.* 1$' "$directory/$text.txt"
  promtool check metrics <"$directory/$text.txt"
done

promtool check rules examples/metrics/alerts.yml
promtool test rules examples/metrics/alerts_test.yml

awk '$2 == "TYPE" { print $3 }' "$directory/leader.txt" "$directory/host.txt" | sort -u >"$directory/names"
# `confman metrics` adds some families.
grep -o 'confman_[a-z_]*' tools/confman/cluster/metrics_command.cpp | sort -u >"$directory/added"
unknown=$(grep -o 'confman_[a-z_]*' examples/metrics/alerts.yml | sed 's/_bucket$//' | sort -u |
  comm -23 - "$directory/names" | comm -23 - "$directory/added")
if [ -n "$unknown" ]; then
  echo "error: alerts.yml uses metrics that no member has: $unknown" >&2
  exit 1
fi
# shellcheck disable=SC2016  # the backquotes are Markdown's
sed -n 's/^| `\(confman_[a-z_]*\)` .*/\1/p' docs/reference/metrics.md | sort >"$directory/listed"
if ! diff "$directory/listed" "$directory/names"; then
  echo "error: the table of docs/reference/metrics.md (<) differs from a member's metrics (>)" >&2
  exit 1
fi
echo "metrics: $(wc -l <"$directory/names") families pass promtool, and the guide lists them all"
