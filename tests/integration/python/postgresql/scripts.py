"""Runs the golden scripts of the SQL engine on a server. `scripts.rs` describes their format.

The argument is the folder of the scripts."""

import pathlib
import re
import sys

from psycopg.pq import DiagnosticField, ExecStatus

from helpers.checks import say
from helpers.postgresql_checks import connect, rows

CASE = re.compile(r"^(?![>~\n]|--)((?s:.*?);)\n((?:(?:[>~]|--).*\n)*)", re.M)


def answer(db, type_names, statement):
    result = db.pgconn.exec_(statement.encode())
    if result.status == ExecStatus.FATAL_ERROR:
        return [f"ERROR {result.error_field(DiagnosticField.SQLSTATE).decode()}"]
    if result.status != ExecStatus.TUPLES_OK:
        return [result.command_status.decode()]
    columns = range(result.nfields)
    header = ", ".join(f"{result.fname(at).decode()} {type_names.get(result.ftype(at), 'enum')}" for at in columns)
    shown = lambda value: "NULL" if value is None else value.decode().replace("\n", "\\n")
    texts = ["|".join(shown(result.get_value(row, at)) for at in columns) for row in range(result.ntuples)]
    return [f"[{header}]", *(text.rstrip() for text in (texts if "ORDER BY" in statement.upper() else sorted(texts)))]


def differences(path):
    connect().execute(f'CREATE DATABASE "{path.stem}"')
    with connect(dbname=path.stem) as db:
        type_names = dict(rows(db, "SELECT oid, typname FROM pg_type"))
        for statement, lines in CASE.findall(path.read_text()):
            replaced, recorded = ([line[2:] for line in lines.split("\n") if line[:1] == mark] for mark in "~>")
            if (got := answer(db, type_names, statement)) != (replaced or recorded):
                yield f"{path.name}: {statement}\n  expected {replaced or recorded}\n  got      {got}"


if __name__ == "__main__":
    paths = sorted(pathlib.Path(sys.argv[1]).glob("*.sql"))
    found = [difference for path in paths for difference in differences(path)]
    assert paths and not found, "\n".join(found)
    say("done")
