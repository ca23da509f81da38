"""This job ends with status 7 while its callback sleeps. It does not call confman_end_callbacks()."""

import ctypes as c
import sys
import threading
import time

lib = c.CDLL("libconfman-c.so.0")
lib.confman_declare_int.restype = c.c_void_p
numbers = map(c.c_int64, (4, 1, 99))
workers = c.c_void_p(lib.confman_declare_int(b"/billing/workers", *numbers, None, None))
called = threading.Event()


@c.CFUNCTYPE(None, c.c_void_p, c.c_void_p)
def changed(_user, _setting):
    if lib.confman_read_int(workers) != 4:
        called.set()
        time.sleep(0.3)


assert lib.confman_start(b"billing", None, None, None, c.byref(c.c_void_p())) == 0
lib.confman_follow(workers, changed, None)
print("server: waiting", flush=True)
called.wait()
sys.exit(7)
