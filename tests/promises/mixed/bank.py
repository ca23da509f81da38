"""Transfers between accounts run in the background, and reveal lost, repeated, partial or reordered writes.

Each transfer is one transaction. It changes two accounts and adds a receipt, so the receipts determine what
the balances must be. Every reader of the accounts must see the same total.
"""

import itertools
import random
import threading

from peers import Refused, equal, eventually, require

ACCOUNTS = [f"/bank/accounts/{i}" for i in range(24)]
RECEIPTS = "/bank/receipts/"
BALANCE = 1000


class Bank:
    def __init__(self, tellers, watchers, partitions=1):
        self.tellers, self.watchers, self.partitions = tellers, watchers, partitions
        self.acknowledged, self.uncertain = {}, set()  # The first maps receipts to revisions.
        self.done = dict.fromkeys(tellers, 0)
        self.errors, self.serial, self.closing = [], itertools.count(), threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(teller,)) for teller in tellers]

    def __enter__(self):
        first = self.tellers[0].number("put", "/opened", "yes")
        for watcher in self.watchers:
            watcher.watch("/bank/", [first] if self.partitions == 1 else [0] * self.partitions)
        self.tellers[0]("commit", *(f"put {account} {BALANCE}" for account in ACCOUNTS))
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, error_type, *_):
        self.closing.set()
        if error_type is None:
            for thread in self.threads:
                thread.join()
            self.audit()

    def work(self, teller):
        try:
            while not self.closing.wait(0.1):
                self.transfer(teller)
        except Exception as error:  # The scenario's thread reports it.
            self.errors.append(error)

    def accounts(self, peer):
        command = ("many", *ACCOUNTS) if peer.role == "host" else ("list", "/bank/accounts/")
        found = peer.entries(*command)
        total = sum(int(entry.value) for entry in found.values())
        require(total == BALANCE * len(ACCOUNTS), peer, "reads a total of", total)
        return found

    def transfer(self, teller):
        source, target = random.sample(ACCOUNTS, 2)
        amount, receipt = random.randint(1, 9), f"{RECEIPTS}{next(self.serial)}"
        now = self.accounts(teller)
        items = [f"put {receipt} {source},{target},{amount}"]
        for key, change in ((source, -amount), (target, amount)):
            items.append(f"expect {key} {now[key].revision} put {key} {int(now[key].value) + change}")
        try:
            self.acknowledged[receipt] = teller.number("commit", *items)
            self.done[teller] += 1
        except Refused as refused:
            # A client resends a write in its session, but a member cannot tell what a lost leader did.
            if refused.code == "outcome_unknown" and teller.role == "member":
                self.uncertain.add(receipt)
            elif refused.code != "compare_failed":
                raise

    def wait(self, condition, what):
        def holds():
            if self.errors:
                raise self.errors[0]
            for watcher in self.watchers:
                require(not watcher.watch_problems, watcher, "reports:", watcher.watch_problems)
            return condition()

        eventually(holds, what)

    def progresses(self):
        """Waits until every teller has made a new transfer, and every watch has delivered it."""
        for teller, before in dict(self.done).items():
            # The first transfer to finish may have begun earlier, so this waits for two.
            self.wait(lambda t=teller, n=before: self.done[t] >= n + 2, f"{teller} commits")
        self.delivered(set(self.acknowledged))

    def delivered(self, keys):
        for watcher in self.watchers:
            self.wait(
                lambda watcher=watcher: keys <= {change.key for change in watcher.changes},
                f"the watch of {watcher} delivers every acknowledged transfer",
            )

    def audit(self):
        if self.errors:
            raise self.errors[0]
        self.tellers[0]("put", "/bank/closed", "yes")
        self.delivered({"/bank/closed"})
        stored = self.tellers[0].entries("list", "/bank/")
        receipts = {key: entry for key, entry in stored.items() if key.startswith(RECEIPTS)}
        require(
            not self.acknowledged.keys() - receipts.keys(),
            "acknowledged transfers are lost:",
            self.acknowledged.keys() - receipts.keys(),
        )
        refused = receipts.keys() - self.acknowledged.keys() - self.uncertain
        require(not refused, "refused transfers were applied:", refused)
        if self.partitions == 1:
            equal({key: receipts[key].revision for key in self.acknowledged}, self.acknowledged)
        balances = dict.fromkeys(ACCOUNTS, BALANCE)
        for entry in receipts.values():
            source, target, amount = entry.value.split(",")
            balances[source] -= int(amount)
            balances[target] += int(amount)
        equal({key: int(stored[key].value) for key in ACCOUNTS}, balances)
        for peer in {*self.tellers, *self.watchers}:
            require(peer.entries("list", "/bank/") == stored, peer, "differs from", self.tellers[0])
        for watcher in self.watchers:
            self.audit_watch(watcher, stored, len(ACCOUNTS) + 3 * len(receipts) + 1)

    def audit_watch(self, watcher, stored, count):
        self.wait(lambda: len(watcher.changes) >= count, f"the watch of {watcher} delivers {count} changes")
        changes = watcher.changes
        require(len(set(changes)) == len(changes) == count, "the watch of", watcher, "repeats changes")
        for partition in range(self.partitions):
            revisions = [change.revision for change in changes if change.partition == partition]
            require(revisions == sorted(revisions), "the watch of", watcher, "reorders changes")
        replayed = {change.key: (change.revision, change.value) for change in changes}
        require(replayed == stored, "the watch of", watcher, "does not lead to the stored state")
        first = self.watchers[0]
        require(set(changes) == set(first.changes), "the watches of", watcher, "and", first, "differ")
