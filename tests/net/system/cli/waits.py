"""Waits for what a command shows, if a busy machine can make it show something else at first."""

from harness import until


def until_it_prints(c, words, *parts, code=0):
    """Repeats a command that changes nothing until it prints all parts. Every run must end with `code`."""
    return until(lambda: c(*words, code=code), lambda outcome: outcome.prints(*parts))


def until_it_says(c, words, *parts, code):
    """The same for standard error. A short --timeout may expire before any member has answered."""
    return until(lambda: c(*words, code=code), lambda outcome: outcome.says(*parts))
