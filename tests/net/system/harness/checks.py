"""Assertions that explain themselves, and waits for conditions."""

import concurrent.futures
import time

PATIENCE = 40  # A busy machine may need this many seconds for one step.
Wrong = AssertionError


class Unavailable(Exception):
    """This machine or user cannot run the test. pytest skips it with this reason."""


def require(condition, *what):
    assert condition, " ".join(str(part)[:3000] for part in what)


def equal(got, wanted, what="got"):
    assert got == wanted, f"{what}: {got!r:.600} instead of {wanted!r:.600}"


def in_parallel(functions):
    """Calls all at once; raises what one of them raised."""
    with concurrent.futures.ThreadPoolExecutor(len(functions)) as pool:
        for done in [pool.submit(f) for f in functions]:
            done.result()


def until(observe, judge, seconds=PATIENCE, pause=0.03):
    """Returns judge(observe()) once its assertions hold. A failed assertion in observe() ends the wait.

    An OSError in observe() is retried, because a starting process has no port and no files yet.
    """
    deadline = time.monotonic() + seconds
    while True:
        retried = OSError
        try:
            seen = observe()
            retried = Wrong
            return judge(seen)
        except retried:
            if time.monotonic() >= deadline:
                raise
        time.sleep(pause)


def eventually(done, what, seconds=PATIENCE):
    """Returns the first true value of done()."""
    return until(done, lambda value: require(value, f"not within {seconds} s:", what) or value, seconds)
