"""Follows the guide: looks for its signs, types its commands, and edits its files."""
import shutil
import time
from pathlib import Path

from harness import alerts, require, until

from . import guide
from .sites import CONFIG, PATIENCE, number_of


def insist(look, what, seconds=PATIENCE):
    """Calls look(), which gives (good, what it saw), until it is good."""
    def judge(looked):
        require(looked[0], f"{what}\ninstead:\n", str(looked[1])[-2500:])
        return looked[1]
    return until(look, judge, seconds, pause=0.4)


class Operator:
    def __init__(self, site):
        self.site = site
        self.remarks = set()  # what the result has to say beside "passed"
        self.logs_before, self.metrics_before = {}, {}

    def say(self, text):
        if text:
            print(text.rstrip("\n"), flush=True)

    def follow(self, *steps, node=None, away=None):
        """`node`: in the place of the guide's node2. `away`: a machine on which nobody can type."""
        for step in steps:
            text = step.for_node(node)
            if step.kind == "signs":
                for sign in guide.signs(text):
                    self.see(*sign)
            elif step.kind == "diff":
                first, *changes = text.splitlines()
                name, _, path = first.removeprefix("--- ").partition(":")
                require(path == CONFIG, "the test can't edit", path)
                file = Path(self.site.named[name].path(CONFIG))
                file.write_text(guide.edited(file.read_text(), changes))
            else:
                require(step.kind == "console", "the test can't follow a block of", step.kind)
                for command in guide.commands(text):
                    if command.machine != away:
                        self.type(command)

    def type(self, command):
        def attempt():
            status, output = self.site.shell(command.line, command.machine)
            good = status == command.status and all(guide.shows(output, line) for line in command.prints)
            return good, output + (f"(exit code {status})" if status else "")
        self.say(f"{time.strftime('%T')} {command.machine}$ {command.line}")
        wanted = f"`{command.line}` should end with {command.status} and print {command.prints or 'anything'}"
        self.say(insist(attempt, wanted, PATIENCE if command.repeats else 0))

    def all_is_well(self, with_metrics):
        """Only later lines of the logs, and later rises of counters, are signs."""
        self.logs_before = {node: len(self.site.journal(node)) for node in self.site.nodes}
        self.metrics_before = {node: self.site.metrics(node) for node in self.site.up() if with_metrics}

    def news(self, node):
        return self.site.journal(node)[self.logs_before[node]:]

    def see(self, where, sign, remark):
        def look():
            if where == "confman status":
                seen = self.site.shell(where)[1]
                return guide.shows(seen, sign), seen
            if where == "alert":
                return self.alert_fires(sign)
            source, _, whose = where.partition(" of ")
            node = self.site.leader() if whose == "the leader" else number_of(whose)
            if source == "log":
                seen = self.news(node)
                return guide.shows(seen, sign), seen
            require(source == "metrics", "the test can't look at", where)
            series, _, value = sign.partition(" ")
            now, before = self.site.metrics(node)[series], self.metrics_before[node].get(series)
            return now > before if remark == "rises" else now == float(value), f"{before}, then {now}"
        self.say(f"-- {where}: {sign} {remark}")
        self.say(insist(look, f"{where} should show: {sign} {remark}"))

    def alert_fires(self, name):
        """By Prometheus's own evaluation of the rules, if the members stayed as they are for 20 minutes:
        gauges keep their values, and counters rise each minute as they have since all was well."""
        if not shutil.which("promtool"):
            self.remarks.add("alerts skipped: promtool is missing (Debian: prometheus)")
            return True, ""
        rules, samples = alerts.RULES.read_text(), []
        for node in self.site.up():
            for key, value in self.site.metrics(node).items():
                metric = key.partition("{")[0]
                if metric not in rules:
                    continue
                counts = metric.endswith(("_total", "_bucket"))
                rise = value - self.metrics_before[node].get(key, 0) if counts else 0
                if metric.endswith("_timestamp_seconds"):
                    value -= time.time()  # promtool's clock begins at 0
                samples.append((f"node{node}", key, f"{value:f}+{rise:f}x20"))
        firing = {"expr": f'group(ALERTS{{alertname="{name}",alertstate="firing"}})', "eval_time": "20m",
                  "exp_samples": [{"labels": "{}", "value": 1}]}
        done = alerts.evaluate(self.site, "billing", samples, firing, PATIENCE)
        return done.returncode == 0, (done.stdout + done.stderr if done.returncode else "fires")
