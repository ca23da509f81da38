"""Waits for what a command shows, if a busy machine can make it show something else at first."""

import time

from harness import PATIENCE, Wrong


def until(run, judge):
    """Returns judge(run()) once it raises nothing. A failure of run() itself ends the wait."""
    deadline = time.monotonic() + PATIENCE
    while True:
        outcome = run()
        try:
            return judge(outcome)
        except Wrong:
            if time.monotonic() >= deadline:
                raise
        time.sleep(0.05)


def until_it_prints(c, words, *parts, code=0):
    """Repeats a command that changes nothing until it prints all parts. Every run must end with `code`."""
    return until(lambda: c(*words, code=code), lambda outcome: outcome.prints(*parts))


def until_it_says(c, words, *parts, code):
    """The same for standard error. A short --timeout may expire before any member has answered."""
    return until(lambda: c(*words, code=code), lambda outcome: outcome.says(*parts))
