"""The content that a map must have, known from the writes that were sent and their answers alone."""

import collections
import copy
import itertools
import random
import struct
import threading
import time
import zlib

from .processes import Wrong, again_after, expect, expect_equal, expect_refusal, wait_for

BEGAN = time.time()
ERASED = b"erased"
BUSY_KEY = b"/data/busy"  # every writer changes it, so it has a history
ODD_KEYS = [b"/data/" + bytes(range(1, 256)), "/data/grün/日本語/ключ".encode(), b"/data/\xff", b"/data/\x7f",
            b"/data/CON", b"/data/con", b"/data/back\\slash\r\n\x1a", b"/data/{\x80\xfe}/tagged",
            b"/data/".ljust(512, b"k")]

Change = collections.namedtuple("Change", "revision key digest actor comment")
Entry = collections.namedtuple("Entry", "digest created modified version actor comment")


def digest(value):
    return b"%d:%d" % (len(value), zlib.crc32(value))


def rows(words, width):
    expect(len(words) % width == 0, f"{len(words)} words are no rows of {width}")
    return [words[i:i + width] for i in range(0, len(words), width)]


def check_time(micros, key):
    expect(BEGAN - 5 < int(micros) / 1e6 < time.time() + 5, f"{key[:60]} has the timestamp {int(micros)}")


def entries(words):
    """Those that belong to nobody: the keys of locks and announcements come and go by themselves."""
    found = {}
    for key, value, created, modified, version, actor, comment, micros, owner in rows(words, 9):
        check_time(micros, key)
        if owner == b"0":
            found[key] = Entry(value, int(created), int(modified), int(version), actor, comment)
    return found


def changes(words):
    found = []
    for revision, key, value, actor, comment, micros in rows(words, 6):
        check_time(micros, key)
        found.append(Change(int(revision), key, value, actor, comment))
    return found


class Model:
    def __init__(self):
        self.log = []  # the changes that were acknowledged, or found later
        self.unanswered = []  # lists of changes without a revision: of each there may be all or nothing
        self.rounds = itertools.count(1)
        self.settings = [b"0", b"0", b"0"]

    def copy(self):
        other = copy.copy(self)
        other.log, other.unanswered = list(self.log), list(self.unanswered)
        return other

    def state(self, revision=float("inf")):
        keys = {}
        for c in sorted(c for c in self.log if c.revision <= revision):
            old = keys.pop(c.key, None)
            if c.digest != ERASED:
                keys[c.key] = Entry(c.digest, old.created if old else c.revision, c.revision,
                                    old.version + 1 if old else 1, c.actor, c.comment)
        return keys

    # --- writes ---

    def put(self, part, values):
        asked = [[Change(0, key, digest(value), b"", b"")] for key, value in values.items()]
        self.unanswered.extend(asked)
        revisions = list(map(int, part("put", *itertools.chain(*values.items()))))
        for write, revision in zip(asked, revisions, strict=True):
            if revision:
                self.acknowledge(write, [revision])
        expect(all(revisions), f"a put through {part} has failed")

    def erase(self, part, key):
        self.log.append(Change(part.number("erase", key), key, ERASED, b"", b""))

    def commit(self, part, values, note=(b"", b""), expected=()):
        """The value None erases."""
        words = [*(["note", *note] if note[0] else []), *(["expect", *expected] if expected else [])]
        for key, value in values.items():
            words += ["erase", key] if value is None else ["put", key, value]
        asked = [Change(0, k, ERASED if v is None else digest(v), *note) for k, v in values.items()]
        self.unanswered.append(asked)
        # A cluster's first transaction has to wait until every member has told which formats it reads.
        self.acknowledge(asked, map(int, again_after({"format_unsupported"}, part, "commit", *words)))

    def acknowledge(self, write, revisions):
        self.log.extend([c._replace(revision=r) for c, r in zip(write, revisions, strict=True)])
        self.unanswered.remove(write)

    def acknowledged(self, key, value, revision):
        self.log.append(Change(revision, key, digest(value), b"", b""))

    def write_some(self, part, large_bytes=0):
        """Every kind of write that members, hosts, clients and readers have in common."""
        number = next(self.rounds)
        draw = random.Random(number).randbytes
        own = b"/data/%d/" % number
        self.put(part, {key: draw(40) for key in ODD_KEYS})
        self.put(part, {BUSY_KEY: draw(8), own + b"bytes": bytes(range(256)) + b"\r\n\x1a\n",
                        own + b"empty": b"", own + b"gone": b"1"})
        if large_bytes:
            self.put(part, {b"/data/large": draw(500).hex().encode() * (large_bytes // 1000) + draw(7)})
        self.erase(part, own + b"gone")
        self.erase(part, BUSY_KEY)
        note = (f"jürgen@{part.process.platform.name}".encode(), f"two\nlines, 第{number}".encode())
        expected = (own + b"empty", self.state()[own + b"empty"].modified)
        self.commit(part, {BUSY_KEY: draw(8), own + b"new": draw(300), own + b"empty": None}, note, expected)
        expect_refusal("compare_failed", part, "commit", "expect", *expected, "put", own + b"never", "1")

    def write_settings(self, part):
        """Numbers that need all 64 bits. Every platform must write the same texts for them."""
        number = next(self.rounds)
        count, ratio, pause = -(2**62) - number, 0.1 + number / 7, (2**33 + number) * 1000 + 1
        bits = struct.unpack("<Q", struct.pack("<d", ratio))[0]
        texts = {"count": count, "ratio": ratio, "pause": f"{pause}ms", "weights": f"[{ratio}, {ratio}]"}
        for (name, text), revision in zip(texts.items(), part("set", count, bits, pause), strict=True):
            self.acknowledged(f"/settings/{name}".encode(), str(text).encode(), int(revision))
        self.settings = [b"%d" % n for n in (count, bits, pause, bits, bits)]

    # --- comparisons ---

    def settle(self, found):
        """Takes over those writes without an answer that have happened."""
        for write in list(self.unanswered):
            there = [c.key in found for c in write]
            if any(there):
                expect(all(there), f"there is half of the transaction of {write[0].key}")
                self.acknowledge(write, [found[c.key].modified for c in write])

    def compare_keys(self, part):
        """Returns all that the part has said of its keys, timestamps and owners too."""
        if part.kind == "host" and self.unanswered:
            # Only get_many() sees a transaction across partitions whole while it is being finished.
            self.settle(entries(part("get", *(c.key for write in self.unanswered for c in write))))
        elif part.kind in ("member", "reader"):
            part("catch_up")
        listed = part("list")[1:]
        found = entries(listed)
        self.settle(found)
        expect_equal(found, self.state(), f"the keys of {part}")
        expect_equal(list(found), sorted(found), f"the order of the keys of {part}")
        return listed

    def compare_history(self, part, whole=False):
        oldest, *words = part("history", BUSY_KEY)
        every = sorted(c for c in self.log if c.key == BUSY_KEY)
        earlier = [c for c in every if c.revision <= int(oldest)]
        wanted = [c for c in earlier[-1:] if c.digest != ERASED] + every[len(earlier):]
        expect_equal(changes(words), every if whole else wanted, f"the history of {part}")

    def compare_settings(self, part):
        wait_for(f"the settings of {part} are {self.settings}", lambda: part("settings") == self.settings)

    def compare_watch(self, part, since):
        """Its watch of /data/ began when the log had `since` changes."""
        wanted = sorted(c for c in self.log[since:] if c.key.startswith(b"/data/"))
        expect(wanted, "nothing was written for the watch to tell")
        wait_for(f"the watch of {part}", lambda: len(part("watched")) >= 6 * len(wanted))
        told = changes(part("watched"))
        expect_equal(sorted(told), wanted, f"the watch of {part}")
        if part.kind != "host":  # each partition has revisions of its own
            expect_equal([c.revision for c in told], [c.revision for c in wanted], f"the order of {part}")


class Load:
    """Writers of new keys. A writer ends when its process does; any other failure counts."""

    def __init__(self, writers):
        self.ending = False
        self.errors = []
        self.rounds = {part: 0 for _, part in writers}
        self.threads = [threading.Thread(target=self.write, args=pair, daemon=True) for pair in writers]
        for thread in self.threads:
            thread.start()

    def write(self, model, part):
        try:
            while not self.ending:
                own = b"/load/%d/" % next(model.rounds)
                model.put(part, {own + b"%d" % i: own * 40 for i in range(4)})
                model.commit(part, {own + b"one": own, own + b"other": own}, (b"load", b""))
                self.rounds[part] += 1
                # At full speed until the kill; later with pauses, which spare the processor.
                if self.errors:
                    time.sleep(0.1)
        except Wrong as error:
            self.errors.append((part, error))

    def goes_on(self, parts):
        """Waits until each of these has had writes acknowledged that began after this call."""
        goals = {part: self.rounds[part] + 2 for part in parts}

        def reached():
            for part, error in self.errors:
                expect(part not in goals, str(error))
            return all(self.rounds[part] >= goal for part, goal in goals.items())

        wait_for("writes go on", reached)

    def end(self, killed):
        self.ending = True
        for thread in self.threads:
            thread.join()
        for part, error in self.errors:
            expect(part.process is killed, str(error))
