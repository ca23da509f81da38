#!/usr/bin/env python3
"""Runs an installed confmand as a cluster of one: it must store a value, serve its page, and stop cleanly.

    tests/net/one_confmand.py CONFMAND SAMPLE

SAMPLE is the sample configuration. Flags replace its addresses and its directory.
"""

import http.client
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))
from ports import free_ports

PATIENCE = 60  # seconds for each step


def ask(port, method, path, body=None):
    """Returns the body of a successful response, or None."""
    connection = http.client.HTTPConnection('127.0.0.1', port, timeout=PATIENCE)
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.read() if response.status < 300 else None
    except ConnectionRefusedError:
        return None
    finally:
        connection.close()


def exercise(process, port):
    deadline = time.monotonic() + PATIENCE
    while ask(port, 'PUT', '/v1/kv/billing/workers', b'16') is None:
        if process.poll() is not None or time.monotonic() > deadline:
            sys.exit(f'error: confmand accepted no write; its exit status is {process.returncode}')
        time.sleep(0.05)
    if (value := ask(port, 'GET', '/v1/kv/billing/workers?consistency=linearizable')) != b'16':
        sys.exit(f'error: confmand returned {value} instead of 16')
    if b'<html' not in (ask(port, 'GET', '/') or b''):
        sys.exit('error: confmand does not serve its page')
    process.terminate()
    if process.wait(PATIENCE) != 0:
        sys.exit(f'error: confmand ended with status {process.returncode} after SIGTERM')


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('error: terminated'))  # confmand must end too.
    peer, port = free_ports(2)
    environment = {name: value for name, value in os.environ.items() if not name.startswith('CONFMAN_')}
    with tempfile.TemporaryDirectory() as folder:
        flags = ['--config', sys.argv[2], '--directory', f'{folder}/data', '--id', '1']
        flags += ['--members', f'1=127.0.0.1:{peer}', '--http', f'127.0.0.1:{port}']
        with subprocess.Popen([sys.argv[1], *flags], env=environment, stdin=subprocess.DEVNULL) as process:
            try:
                exercise(process, port)
            finally:
                process.kill()


if __name__ == '__main__':
    main()
