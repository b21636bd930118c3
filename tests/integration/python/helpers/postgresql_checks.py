"""Helpers of the programs that test PostgreSQL's protocol.

Most programs also pass on a real PostgreSQL. `HOLDFAST_POSTGRESQL` then has its address, and `PGDATABASE` names an
empty database."""

import os
import socket
import struct
import sys
import traceback

import psycopg

from helpers.checks import end_if_hanging, expect, refused, say

end_if_hanging()

HOST, PORT = os.environ["HOLDFAST_POSTGRESQL"].rsplit(":", 1)
DATABASE = os.environ.get("PGDATABASE", "postgres")
URL = f"postgresql+psycopg://postgres@{HOST}:{PORT}/{DATABASE}"


def connect(**options):
    return psycopg.connect(
        **{"host": HOST, "port": PORT, "user": "postgres", "dbname": DATABASE, "autocommit": True, **options}
    )


def rows(db, query, parameters=None, **options):
    return db.execute(query, parameters, **options).fetchall()


def value(db, query, parameters=None, **options):
    [(only,)] = rows(db, query, parameters, **options)
    return only


def fails(call, code):
    """Checks that `call` raises an error with this SQLSTATE, and returns the error."""
    error = refused(call, psycopg.Error)
    expect(error.sqlstate, code, str(error))
    return error


def rejects(db, query, code):
    return fails(lambda: db.execute(query), code)


def copy_out(db, statement):
    with db.cursor().copy(statement) as copy:
        return b"".join(copy)


def copy_in(db, statement, data, piece_bytes=7):
    cursor = db.cursor()
    with cursor.copy(statement) as copy:
        for start in range(0, len(data), piece_bytes):
            copy.write(data[start : start + piece_bytes])
    return cursor.rowcount


def run_checks(names, run=lambda check: check()):
    """Runs each function of a program whose name begins with `check_`, also after one has failed."""
    failed = []
    for name, check in list(names.items()):
        if name.startswith("check_"):
            try:
                run(check)
            except Exception:
                traceback.print_exc(limit=6)
                failed.append(name)
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")
    say("done")


def message(tag, *parts):
    """Returns a message. A part that is a string gets its zero byte."""
    body = b"".join(part.encode() + b"\0" if isinstance(part, str) else part for part in parts)
    return tag.encode() + struct.pack(">i", len(body) + 4) + body


def startup(version=(3, 0), **parameters):
    parameters = {"user": "postgres", "database": DATABASE, **parameters}
    return message("", struct.pack(">hh", *version), *(text for pair in parameters.items() for text in pair), "")


class Wire:
    """A connection without a driver."""

    def __init__(self, first=None):
        self.socket = socket.create_connection((HOST, int(PORT)), timeout=30)
        self.file = self.socket.makefile("rb")
        self.send(startup() if first is None else first)
        if first is None:
            self.key = dict(self.answers())["K"]

    def send(self, *messages):
        if messages:
            self.socket.sendall(b"".join(messages))

    def close(self):
        self.file.close()
        self.socket.close()

    def answers(self, until="Z"):
        """Returns the tag and the body of each message, up to one with a tag in `until` or the end of the
        connection."""
        found = []
        while not found or found[-1][0] not in until:
            try:
                header = self.file.read(5)
            except ConnectionResetError:
                header = b""
            if not header:
                return found + [("closed", b"")]
            found.append((chr(header[0]), self.file.read(struct.unpack(">i", header[1:])[0] - 4)))
        return found

    def ask(self, *messages, until="Z"):
        """Sends messages, and returns the tags of the answers. An error is shown as its SQLSTATE."""
        self.send(*messages)
        code = lambda body: next(field[1:].decode() for field in body.split(b"\0") if field.startswith(b"C"))
        return " ".join(code(body) if tag == "E" else tag for tag, body in self.answers(until))
