#!/usr/bin/env python3
"""The prototype behind ADR 27: a tree of 10,000 readers as arithmetic, without confman.

A tenth of the relays fall silent at the moment of a change. For each shape of the tree it prints how many
readers have the change within a second, and when the 99th of 100 has it.
"""

import random

READERS = 10_000
MEMBERS = 3
SILENT_BEATS = 2.5  # a reader gives its source up after so many heartbeats without a word


def arrivals(dice, fan_out, beat_ms, asked_at_once):
    relays = READERS // fan_out
    dead = set(dice.sample(range(relays), relays // 10))
    first_level = MEMBERS * fan_out
    has_it = {}
    for reader in range(READERS):
        if reader in dead:
            continue
        source = None if reader < first_level else (reader - first_level) // fan_out % relays
        hop = dice.uniform(1, 10)
        if source is None:
            has_it[reader] = hop
        elif source not in dead:
            has_it[reader] = has_it[source] + hop
        else:
            now = SILENT_BEATS * beat_ms - dice.uniform(0, beat_ms)
            while True:
                asked = dice.sample(range(min(reader, relays)), asked_at_once)
                alive = [has_it[other] for other in asked if other not in dead]
                if alive:
                    has_it[reader] = max(now + 3 * hop, min(alive)) + hop
                    break
                now += SILENT_BEATS * beat_ms
    return sorted(has_it.values())


def main():
    print('fan-out  heartbeat  asked at once  within 1 s (worst of 20)  99th of 100 (worst)')
    for fan_out in (8, 32, 64):
        for beat_ms in (100, 200, 400, 1000):
            for asked in (1, 2):
                runs = [arrivals(random.Random(seed), fan_out, beat_ms, asked) for seed in range(20)]
                share = min(sum(t <= 1000 for t in run) / len(run) for run in runs)
                late = max(run[len(run) * 99 // 100] for run in runs)
                print(f'{fan_out:7}  {beat_ms:6} ms  {asked:13}  {share:24.1%}  {late:16.0f} ms')


if __name__ == '__main__':
    main()
