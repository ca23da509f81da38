"""Prometheus's own evaluation of the shipped alert rules."""

import json

from .paths import ROOT
from .process import attempt

RULES = ROOT / "examples/metrics/alerts.yml"


def metrics_in(text):
    """Returns the value of each series."""
    rows = (line.rpartition(" ") for line in text.splitlines() if line[:1] != "#")
    return {series: float(value) for series, _, value in rows}


def evaluate(folder, job, samples, query, seconds):
    """Runs a test of promtool. A sample has an instance, a series, and its values in promtool's notation."""
    series = []
    for instance, key, values in samples:
        name, _, labels = key.rstrip("}").partition("{")
        series.append({"series": f'{name}{{job="{job}",instance="{instance}",{labels}}}', "values": values})
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [query]}
    name = folder.file("rules.yml", json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    return attempt("promtool", "test", "rules", folder.path(name), seconds=seconds)
