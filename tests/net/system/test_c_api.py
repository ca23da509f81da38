"""The C API from outside: its header, its symbols, its examples, and the ways in which a process ends."""

import functools
import os
import re
import socket
import sys
from pathlib import Path

import harness
import pytest
from harness import ENVIRONMENT, ROOT, built, until

HEADER = (ROOT / 'include/confman/confman.h').read_text()
DEVELOPMENT = ['--confman-dev', '--confman-listen=127.0.0.1:0']
LIMIT_S = 120
run = functools.partial(harness.attempt, seconds=LIMIT_S)
passes = functools.partial(harness.run, seconds=LIMIT_S)


@pytest.fixture(autouse=True)
def build(options, monkeypatch):
    monkeypatch.setitem(ENVIRONMENT, 'LD_LIBRARY_PATH', options.build)
    monkeypatch.setitem(ENVIRONMENT, 'PYTHONPATH', 'examples/c')
    return options.build


@pytest.fixture
def c(cluster):
    """Its one member runs in development mode, and must end by SIGTERM with status 0."""
    yield (one := cluster(nodes=()))
    assert one.stop(1) == 0


def start(c, *command):
    program = c.members[1] = c.launch(*command, *DEVELOPMENT)
    c.addresses[1] = c.environment['CONFMAN_ADDRESS'] = program.wait_for(r'CONFMAN_ADDRESS=(\S+)\n')[1]
    return program


def follows_setting(c, *command):
    refused = run(*command)
    assert refused.returncode == 1 and 'CONFMAN_DEV=1' in refused.stderr, refused
    program = start(c, *command)
    program.wait_for(r'(?m)^4 workers\n')
    for value, reason in (('0', 'minimum'), ('many', 'whole number')):
        c('put', '/billing/workers', value, code=1).says(reason)
    c('put', '/billing/workers', '16')
    program.wait_for(r'(?m)^16 workers\n')
    c('settings', '--json').prints('Worker threads')
    return program


def test_c(c):
    follows_setting(c, built(c.build, 'follow_c'))


def test_a_misspelt_security_variable_stops_the_start(build):
    refused = run('env', 'CONFMAN_TLS=true', built(build, 'follow_c'), *DEVELOPMENT)
    assert refused.returncode == 1 and 'CONFMAN_TLS_CERTIFICATE' in refused.stderr, refused


def test_python(c):
    follows_setting(c, sys.executable, 'examples/c/follow.py')


def test_boost_server(c):
    program = follows_setting(c, built(c.build, 'boost_server'))
    port = int(program.wait_for(r'listening at 127.0.0.1:(\d+)\n')[1])
    with socket.create_connection(('127.0.0.1', port), LIMIT_S) as peer, peer.makefile() as lines:
        assert lines.read() == '16 workers\n'


def test_health(c):
    script = """
from ctypes import c_size_t, memmove
from follow import *
@CFUNCTYPE(c_int, c_void_p, c_void_p, c_size_t)
def health(_user, reason, capacity):
    memmove(reason, b'the pool is empty'.ljust(capacity, b'!'), capacity)
    return 1
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
lib.confman_options_new.restype = c_void_p
options, node = c_void_p(lib.confman_options_new()), c_void_p()
lib.confman_options_set_health(options, health, None)
lib.confman_options_set_version(options, b'2.4.1')
argv = (c_char_p * 4)(*map(os.fsencode, sys.argv))
check(lib.confman_start(b'billing', byref(c_int(3)), argv, options, byref(node)))
signal.sigwait({signal.SIGTERM})
"""
    start(c, sys.executable, '-c', script)
    until(
        lambda: c('fleet', '--all', '--json', code=None),
        lambda fleet: fleet.prints('the pool is empty', '2.4.1'),
    )


def test_outcome_unknown(c):
    """The member is paused while it has a client's write. A busy machine may drop the connection earlier."""
    script = """
from ctypes import c_size_t
from follow import *
member, node = int(sys.argv[1]), c_void_p()
check(lib.confman_connect(byref(c_int(4)), (c_char_p * 5)(*map(os.fsencode, sys.argv)), None, byref(node)))
def put():
    return lib.confman_put(node, b'/a', b'1', c_size_t(1), None)
code = 0
while code != 6:
    while put() != 0:
        pass
    os.kill(member, signal.SIGSTOP)
    code = put()
    os.kill(member, signal.SIGCONT)
assert b'may' in lib.confman_last_error(), lib.confman_last_error()
lib.confman_free(node)
"""
    member = start(c, built(c.build, 'follow_c'))
    flags = [f'--confman-address={c.addresses[1]}', '--confman-timeout=1s']
    passes(sys.executable, '-c', script, str(member.pid), *flags)


def test_exports(build):
    declared = set(re.findall(r'(?m)^CONFMAN_API [^(]*\b(confman_\w+)\(', HEADER))
    listed = passes('nm', '--dynamic', '--defined-only', f'{build}/libconfman-c.so.0').splitlines()
    exported = {line.split()[-1] for line in listed}
    assert len(declared) > 50 and exported == declared, exported ^ declared
    tests = ''.join(path.read_text() for path in (Path(__file__), *ROOT.glob('tests/net/c/*.*')))
    assert not (untested := [name for name in declared if not re.search(rf'\b{name}\b', tests)]), untested


def test_comments():
    for comment, name in re.findall(r'((?://.*\n)+)CONFMAN_API [^(]*\b(\w+)\(', HEADER):
        assert all(topic in comment for topic in ('Ownership:', 'Threads:', 'Errors:')), name


def test_error_numbers():
    documented = re.findall(r'(?m)^\| (\d+) \| `(\w+)` \|', Path('docs/reference/errors.md').read_text())
    declared = re.findall(r'CONFMAN_ERR_(\w+) = (\d{1,3}),', HEADER)
    assert len(declared) > 50 and [(number, name.lower()) for name, number in declared] == documented


def test_standards():
    warnings = ['-Wall', '-Wextra', '-Wconversion', '-Wundef', '-pedantic', '-Werror']
    for compiler in ('gcc', 'clang'):
        for standard in ('c99', 'c17', 'c++11', 'c++14', 'c++17', 'c++20'):
            language = ['-xc++'] if '+' in standard else ['-xc', '-Wstrict-prototypes']
            command = [compiler, *language, f'-std={standard}', *warnings]
            passes(*command, '-Iinclude', '-fsyntax-only', '-', text='#include <confman/confman.h>\n')


def test_boost_included_first(build):
    assert passes(built(build, 'confman_boost_first')) == 'a = 1\n'


def test_any_header_follows_boost():
    """Each of these headers leads to Asio's executors in its own way. The preprocessor shows a clash."""
    for header in (
        'transport/tcp_transport',
        'transport/loopback_transport',
        'conformance/transport',
        'api/watch/watching',
        'api/watch/watch_reader',
        'api/locks/held_lock',
        'api/features/live_settings',
    ):
        text = f'#include <utility>\n#include <boost/asio/io_context.hpp>\n#include <confman/{header}.hpp>\n'
        output = passes('clang++', '-std=c++20', '-Iinclude', '-xc++', '-E', '-P', '-', text=text)
        assert output.count('\nnamespace asio_prefer_fn') <= 1, header


def test_boost_included_later():
    """The preprocessor finds the clash, so this case compiles nothing."""
    version = passes('g++', '-xc++', '-E', '-P', '-', text='#include <boost/version.hpp>\nBOOST_VERSION\n')
    clashes = 107400 <= int(version.split()[-1]) < 107700

    def errors(compiler, *headers):
        text = ''.join(f'#include <{header}>\n' for header in ('utility', *headers))
        flags = ['-std=c++20', '-Iinclude', '-DCONFMAN_COMPILED', '-xc++', '-E', '-o', os.devnull, '-']
        return re.findall(r'error: (.*)', run(compiler, *flags, text=text).stderr)

    boost = 'boost/asio/io_context.hpp'
    for compiler in ('g++', 'clang++'):
        found = errors(compiler, 'confman/confman.hpp', boost)
        if clashes:
            assert len(found) == 2, found
            assert 'include Boost.Asio first' in found[0] and 'confman ends here' in found[1], found
        else:
            assert not found, found
    assert not errors('clang++', 'confman/node.hpp', 'confman/confman.h', boost)
    assert not errors('clang++', boost, 'confman/node.hpp', 'confman/confman.h')
    assert not errors('clang++', 'boost/asio/buffer.hpp', 'confman/confman.hpp', 'asio.hpp')


def test_exit_and_dlclose(directory):
    program = directory / 'endings'
    passes('gcc', '-std=c99', '-Iinclude', 'tests/net/c/endings.c', '-o', program, '-ldl', '-pthread')
    for how in ('exit', 'exit-in-callback', 'free-at-exit', 'dlclose', 'follow-first'):
        assert passes(program, how, *DEVELOPMENT) == 'ended\n', how


def test_interpreter_shutdown():
    """Callbacks arrive all the time, and the program frees nothing."""
    script = """
import threading
from follow import *
workers = lib.confman_declare_int(b'/billing/workers', 4, 1, 10000, None, None)
node, argv = c_void_p(), (c_char_p * 4)(*map(os.fsencode, sys.argv))
check(lib.confman_start(b'billing', byref(c_int(3)), argv, None, byref(node)))
calls = threading.Semaphore(0)
def toggle(*_):
    calls.release()
    lib.confman_announce(node, b'/billing/workers', b'%d' % (lib.confman_read_int(workers) % 8 + 1), 1, 0)
lib.confman_announce.argtypes = [c_void_p, c_char_p, c_char_p, c_int64, c_int64]
callback = ChangeCallback(toggle)
check(lib.confman_follow(workers, callback, None))
for _ in range(20):
    calls.acquire()
"""
    passes(sys.executable, '-', *DEVELOPMENT, text=script)
