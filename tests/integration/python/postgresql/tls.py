"""psycopg connects with TLS, and logs in with a certificate or a password. The certificates are in the folder
HOLDFAST_TLS, and that of `worker` belongs to the superuser `admin`.

Argument: the password of `admin`."""

import os
import struct
import sys
import threading

import psycopg

from helpers.checks import expect, refused, say
from helpers.postgresql_checks import Wire, connect, rejects, startup, value

FOLDER = os.environ["HOLDFAST_TLS"]
TLS = {"user": "admin", "sslmode": "verify-full", "sslrootcert": f"{FOLDER}/ca.pem"}
CERTIFIED = {**TLS, "sslcert": f"{FOLDER}/worker.pem", "sslkey": f"{FOLDER}/worker.key"}
os.chmod(CERTIFIED["sslkey"], 0o600)

text = os.urandom(500_000).hex()
for options in [CERTIFIED, {**TLS, "password": sys.argv[1]}, {**CERTIFIED, "sslnegotiation": "direct"}]:
    db = connect(**options)
    expect((value(db, "SELECT current_user"), value(db, "SELECT %s::text", [text]) == text), ("admin", True))

# The first function sends its request in plaintext, and the second one with TLS.
for cancel in [db.cancel, db.cancel_safe]:
    timer = threading.Timer(0.5, cancel)
    timer.start()
    rejects(db, "SELECT pg_sleep(60)", "57014")
    timer.join()

for options in [TLS, {**CERTIFIED, "user": "another"}]:
    refused(lambda: connect(**options), psycopg.OperationalError, "no password supplied")
refused(
    lambda: connect(user="admin", password=sys.argv[1], sslmode="disable"), psycopg.OperationalError, "requires TLS"
)

# Plaintext that follows the request for TLS is not taken for the first encrypted message.
wire = Wire(struct.pack(">ihh", 8, 1234, 5680))
expect(wire.file.read(1), b"N")
wire.send(struct.pack(">ihh", 8, 1234, 5679), startup(user="admin"))
expect(wire.file.read(2), b"S\x15", "the acceptance, and then an alert of TLS")
say("done")
