#!/usr/bin/env python3
"""store_secret.py CONFMAN ARCHIVE: stores a new secret, and certificates that CONFMAN issues from it.

The command line issues certificates for at most a year. This script therefore replaces their dates, and signs
them again with the key that docs/format/permissions.md derives from the secret. All other bytes stay.
"""

import hmac
import re
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

SEQUENCE, BIT_STRING, UTC_TIME, GENERALIZED_TIME = 0x30, 0x03, 0x17, 0x18
ED25519_KEY_HEAD = bytes.fromhex('302e020100300506032b657004220420')
VALIDITY_FIELD = 4


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=60).stdout


def encode(tag, body):
    size = len(body).to_bytes((len(body).bit_length() + 7) // 8, 'big')
    return bytes([tag]) + (size if len(body) < 0x80 else bytes([0x80 + len(size)]) + size) + body


def head_size(der):
    return 2 + max(der[1] - 0x80, 0)


def fields_of(sequence):
    rest, fields = sequence[head_size(sequence) :], []
    while rest:
        head = head_size(rest)
        end = head + (rest[1] if head == 2 else int.from_bytes(rest[2:head], 'big'))
        fields.append(rest[:end])
        rest = rest[end:]
    return fields


def authority_key(secret):
    extracted = hmac.digest(bytes(32), bytes.fromhex(secret.removeprefix('confman1_')[:64]), 'sha256')
    return ED25519_KEY_HEAD + hmac.digest(extracted, b'confman ca 1\x01', 'sha256')


def prolong(path, key):
    text = path.read_text()
    issued = re.match(r'.*?-----END CERTIFICATE-----\n', text, re.DOTALL)[0]
    content, algorithm, _ = fields_of(ssl.PEM_cert_to_DER_cert(issued))
    fields = fields_of(content)
    dates = encode(UTC_TIME, b'200101000000Z') + encode(GENERALIZED_TIME, b'21200101000000Z')
    fields[VALIDITY_FIELD] = encode(SEQUENCE, dates)
    content = encode(SEQUENCE, b''.join(fields))
    path.write_bytes(content)
    signature = output_of(
        'openssl', 'pkeyutl', '-sign', '-rawin', '-keyform', 'DER', '-inkey', key, '-in', path
    )
    signed = encode(SEQUENCE, content + algorithm + encode(BIT_STRING, b'\0' + signature))
    path.write_text(ssl.DER_cert_to_PEM_cert(signed) + text.removeprefix(issued))


def main(confman, archive):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        secret, key = folder / 'secret', folder / 'key'
        secret.touch(0o600)
        secret.write_bytes(output_of(confman, 'secret'))
        key.write_bytes(authority_key(secret.read_text()))
        for file, who, *flags in [
            ('client.pem', 'billing/web-7'),
            ('relay.pem', 'feeder/relay-1', '--relay'),
        ]:
            output_of(confman, 'certificate', who, folder / file, '--secret-file', secret, *flags)
            prolong(folder / file, key)
        flags = ['--owner=0', '--group=0', '--numeric-owner', '--mtime=@0']
        output_of('tar', '-C', folder, *flags, '-cJf', archive, 'client.pem', 'relay.pem', 'secret')


if __name__ == '__main__':
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
