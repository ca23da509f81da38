#!/usr/bin/env python3
"""A Python program that follows a live setting through ctypes until SIGTERM (docs/develop/c-api.md).

./follow.py --confman-dev &
confman put /billing/workers 16
"""

import atexit
import os
import signal
import sys
from ctypes import CDLL, CFUNCTYPE, POINTER, byref, c_char_p, c_int, c_int64, c_void_p

ChangeCallback = CFUNCTYPE(None, c_void_p, c_void_p)

# ctypes must know the signatures, because it would otherwise cut pointers and numbers to 32 bits.
lib = CDLL('libconfman-c.0.dylib' if sys.platform == 'darwin' else 'libconfman-c.so.0')
lib.confman_last_error.restype = c_char_p
lib.confman_declare_int.argtypes = [c_char_p, c_int64, c_int64, c_int64, c_char_p, c_void_p]
lib.confman_declare_int.restype = c_void_p
lib.confman_read_int.argtypes = [c_void_p]
lib.confman_read_int.restype = c_int64
lib.confman_follow.argtypes = [c_void_p, ChangeCallback, c_void_p]
lib.confman_options_new.restype = c_void_p
lib.confman_options_set_strict.argtypes = lib.confman_options_free.argtypes = [c_void_p]
lib.confman_start.argtypes = [c_char_p, POINTER(c_int), POINTER(c_char_p), c_void_p, POINTER(c_void_p)]
lib.confman_free.argtypes = [c_void_p]
lib.confman_free.restype = None
# No callback may enter the interpreter while it shuts down.
atexit.register(lib.confman_end_callbacks)


def check(code: int) -> None:
    if code != 0:
        sys.exit(lib.confman_last_error().decode())


def resize_pool(_user: int | None, workers: int) -> None:
    print(lib.confman_read_int(workers), 'workers', flush=True)


# The library keeps only the callback's address, so this object must stay alive.
on_change = ChangeCallback(resize_pool)


def main() -> None:
    ending = {signal.SIGTERM, signal.SIGINT}
    signal.pthread_sigmask(signal.SIG_BLOCK, ending)

    workers = lib.confman_declare_int(b'/billing/workers', 4, 1, 10000, b'Worker threads', None)
    argv = (c_char_p * (len(sys.argv) + 1))(*map(os.fsencode, sys.argv))
    node = c_void_p()
    options = lib.confman_options_new()
    lib.confman_options_set_strict(options)
    failed = lib.confman_start(b'billing', byref(c_int(len(sys.argv))), argv, options, byref(node))
    lib.confman_options_free(options)
    check(failed)
    try:
        check(lib.confman_follow(workers, on_change, None))
        signal.sigwait(ending)  # The program's own work goes here.
    finally:
        lib.confman_free(node)


if __name__ == '__main__':
    main()
